import { afterAll, beforeAll, expect, test } from 'vitest';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { BRIEF_PATIENCE_MS, NoAnswer, WireClient } from '../../support/wire/wire-client.ts';

const CLUSTER_ID = 'b2RyYWRlay1hcGktdmVycw';
const OWN_NODE_ID = 1;

const folder = temporaryFolder('api-versions');
const brokers: BrokerProcess[] = [];

beforeAll(async () => {
  for (const launch of [odradek(), await apacheKafka('4.4.0')]) {
    const workDirectory = `${folder.path}/${launch.name}`;
    const broker = await ClusterProcess.createSingle(launch, { workDirectory, clusterId: CLUSTER_ID });
    brokers.push(broker);
    await broker.start();
  }
});

afterAll(async () => {
  for (const broker of brokers) await broker.dispose();
  folder.remove();
});

async function errorOf(port: number, clusterId: string | null, nodeId: number): Promise<number | string> {
  const client = await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS });
  const software = { clientSoftwareName: 'wire', clientSoftwareVersion: '1' };
  const body = { ...software, clusterId, nodeId };
  try {
    return (await client.send(API_VERSIONS, 5, body)).errorCode;
  } catch (error) {
    if (error instanceof NoAnswer) return error.kind;
    throw error;
  } finally {
    client.close();
  }
}

test('ApiVersions 5 answers each mixture of cluster and node as Apache Kafka 4.4 does', async () => {
  const [ours, theirs] = brokers;
  for (const kind of ['port', 'controllerPort'] as const) {
    const answers = async (broker: BrokerProcess) => {
      const found = new Map<string, number | string>();
      for (const clusterId of [null, '', CLUSTER_ID, 'another']) {
        for (const nodeId of [-1, -2, OWN_NODE_ID, 7]) {
          found.set(`${clusterId} ${nodeId}`, await errorOf(broker[kind], clusterId, nodeId));
        }
      }
      return found;
    };
    expect(await answers(ours!), kind).toEqual(await answers(theirs!));
  }
});

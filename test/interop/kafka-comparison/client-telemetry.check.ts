import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ZERO_UUID } from '../../../src/common/base/uuid.ts';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { GET_TELEMETRY_SUBSCRIPTIONS } from '../../../src/common/protocol/messages/71-get-telemetry-subscriptions.ts';
import { PUSH_TELEMETRY } from '../../../src/common/protocol/messages/72-push-telemetry.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';

const SET = 0;
const GZIP = 1;
const RESERVED_ID = 'AAAAAAAAAAAAAAAAAAAAAQ';
const MAX_BYTES = 1_048_576;

const folder = temporaryFolder('client-telemetry');
const brokers: BrokerProcess[] = [];

beforeAll(async () => {
  for (const launch of [odradek(), await apacheKafka('4.4.0')]) {
    const broker = await ClusterProcess.createSingle(launch, {
      workDirectory: `${folder.path}/${launch.name}`,
    });
    brokers.push(broker);
  }
  await Promise.all(brokers.map(broker => broker.start()));
});

afterAll(async () => {
  for (const broker of brokers) await broker.dispose();
  folder.remove();
});

/** A client that pushes its metrics, or what it should not. */
class PushingClient {
  private readonly wire: WireClient;
  private instanceId = ZERO_UUID;
  private subscriptionId = 0;

  private constructor(wire: WireClient) {
    this.wire = wire;
  }

  static async open(port: number): Promise<PushingClient> {
    return new PushingClient(await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS }));
  }

  async subscriptions(clientInstanceId = this.instanceId): Promise<object> {
    const answer = await this.wire.send(GET_TELEMETRY_SUBSCRIPTIONS, 0, {
      clientInstanceId,
    });
    const { errorCode, clientInstanceId: given, subscriptionId, ...told } = answer;
    if (errorCode === Errors.NONE) {
      this.instanceId = given;
      this.subscriptionId = subscriptionId;
    }
    return { error: errorName(errorCode), ...told, requestedMetrics: told.requestedMetrics.toSorted() };
  }

  async push(more: object = {}): Promise<string> {
    const { errorCode } = await this.wire.send(PUSH_TELEMETRY, 0, {
      clientInstanceId: this.instanceId,
      subscriptionId: this.subscriptionId,
      terminating: false,
      compressionType: 0,
      metrics: Buffer.from('metrics'),
      ...more,
    });
    return errorName(errorCode);
  }

  close(): void {
    this.wire.close();
  }
}

/** Sets what one subscription is. */
async function subscribe(port: number, values: Readonly<Record<string, string>>): Promise<void> {
  const wire = await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS });
  const configs = Object.entries(values).map(([name, value]) => ({ name, configOperation: SET, value }));
  const resources = [{ resourceType: ConfigResourceType.CLIENT_METRICS, resourceName: 'wire', configs }];
  const body = { resources, validateOnly: false };
  const answer = await wire.send(INCREMENTAL_ALTER_CONFIGS, 1, body);
  wire.close();
  expect(answer.responses.map(({ errorCode }) => errorName(errorCode))).toEqual(['NONE']);
}

/** What a broker answers to good and bad requests, each by a client of its own unless the order matters. */
async function answersOf({ port }: BrokerProcess): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {};
  const withClient = async (
    name: string,
    ask: (client: PushingClient) => Promise<unknown>,
  ): Promise<void> => {
    const client = await PushingClient.open(port);
    answers[name] = await ask(client);
    client.close();
  };
  await withClient('without a subscription', client => client.subscriptions());
  await subscribe(port, { metrics: 'b.metric,a.metric', 'interval.ms': '3600000', match: 'client_id=wi.e' });
  // The broker acts on a configuration a moment after it is committed.
  await expect
    .poll(async () => {
      const client = await PushingClient.open(port);
      const told = await client.subscriptions();
      client.close();
      return told;
    })
    .toMatchObject({ requestedMetrics: ['a.metric', 'b.metric'] });
  await withClient('one after the other', async client => [
    await client.subscriptions(),
    await client.subscriptions(),
    await client.push(),
    await client.push(),
    await client.push({ terminating: true }),
    await client.push({ terminating: true }),
    await client.push(),
  ]);
  const bad: Record<string, object> = {
    'no instance id': { clientInstanceId: ZERO_UUID },
    'a reserved instance id': { clientInstanceId: RESERVED_ID },
    'another subscription': { subscriptionId: 1 },
    'an unknown codec': { compressionType: 9 },
    'a negative codec': { compressionType: -1 },
    'too much': { metrics: Buffer.alloc(MAX_BYTES + 1) },
    'too much when decompressed': { compressionType: GZIP, metrics: gzipSync(Buffer.alloc(8 * MAX_BYTES)) },
    'no gzip': { compressionType: GZIP },
    nothing: { metrics: Buffer.alloc(0) },
  };
  for (const [name, more] of Object.entries(bad)) {
    await withClient(name, async client => {
      await client.subscriptions();
      const error = await client.push(more);
      return [error, (await client.subscriptions()) as unknown];
    });
  }
  return answers;
}

test('telemetry requests are answered as by Apache Kafka 4.4', async () => {
  const [ours, theirs] = await Promise.all(brokers.map(answersOf));
  expect(ours).toEqual(theirs);
  expect(ours!['nothing']).toEqual(['NONE', expect.objectContaining({ error: 'THROTTLING_QUOTA_EXCEEDED' })]);
});

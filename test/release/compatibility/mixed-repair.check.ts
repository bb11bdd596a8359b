import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { readTopic, writeTopic } from '../../support/clients/kcat-records.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';

const TEST_MS = 420_000;
const PATIENCE = { timeout: 90_000, interval: 100 };
const RECORDS = ['first', 'second', 'third', 'fourth'].map(value => ({ key: value, value }));

/** Node 1 is this version, and node 2 is the peer. Apache Kafka does not serve ReadReplica. */
const PEERS = [
  { peer: 'the last release', launch: () => releasedOdradek(LAST_RELEASE), repairers: [1, 2] },
  { peer: 'Apache Kafka', launch: () => apacheKafka(), repairers: [1] },
];

describe.each(PEERS)('beside a broker of $peer', ({ launch, repairers }) => {
  let cluster: ClusterProcess;
  let folder: ReturnType<typeof temporaryFolder>;

  beforeAll(async () => {
    folder = temporaryFolder('mixed-repair');
    cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: [
        { id: 1, roles: ['broker'], launch: odradek() },
        { id: 2, roles: ['broker'], launch: await launch() },
        { id: 3, roles: ['controller'], launch: odradek() },
      ],
      properties: { 'healing.scrub.interval.ms': '1000', 'min.insync.replicas': '1' },
    });
    await cluster.start();
  }, TEST_MS);

  afterAll(async () => {
    await cluster?.dispose();
    folder?.remove();
  });

  function segmentsOn(id: number, topic: string): string[] {
    const directory = join(cluster.node(id).process.dataDirectory, `${topic}-0`);
    const names = readdirSync(directory).filter(name => name.endsWith('.log'));
    return names.sort().map(name => join(directory, name));
  }

  const bytesOn = (id: number, topic: string): Buffer =>
    Buffer.concat(segmentsOn(id, topic).map(path => readFileSync(path)));

  /** Gives each record a segment of its own, lets `corrupt` change the second one on node `id`, and awaits the repair. */
  async function expectRepair(id: number, topic: string, policy: string, corrupt: (path: string) => unknown) {
    const source = 3 - id;
    const configs = { 'segment.ms': '100', 'cleanup.policy': policy, 'min.compaction.lag.ms': '3600000' };
    await createTopic(cluster, { name: topic, partitions: 1, assignments: [[source, id]], configs });
    await cluster.waitUntilHealthy([topic]);
    for (const record of RECORDS) {
      await writeTopic(cluster.bootstrap, topic, [record]);
      await sleep(200);
    }
    const whole = bytesOn(source, topic);
    expect(bytesOn(id, topic)).toEqual(whole);

    await corrupt(segmentsOn(id, topic)[1]!);

    const isRepair = (line: string) => line.includes('repaired from a verified copy') && line.includes(topic);
    await expect
      .poll(() => readFileSync(cluster.node(id).process.logFile, 'utf8').split('\n').find(isRepair), PATIENCE)
      .toContain(`broker ${source}`);
    await expect.poll(() => bytesOn(id, topic), PATIENCE).toEqual(whole);
    await cluster.waitUntilHealthy([topic]);
    expect(await readTopic(cluster.bootstrap, topic)).toMatchObject(RECORDS);
  }

  test.each(repairers)(
    'node %i repairs a corrupt batch from the other one',
    id =>
      expectRepair(id, `corrupt-on-${id}`, 'delete', path => {
        const bytes = readFileSync(path);
        bytes[bytes.length - 2]! ^= 1;
        writeFileSync(path, bytes, { flag: 'r+' });
      }),
    TEST_MS,
  );

  test.each(repairers)(
    'node %i repairs a compacted log that has lost a segment from the other one',
    id =>
      expectRepair(id, `lost-on-${id}`, 'compact', async path => {
        const { process } = cluster.node(id);
        await process.stop();
        rmSync(path);
        await process.start();
      }),
    TEST_MS,
  );
});

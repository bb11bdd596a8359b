import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic, reassign, waitForReassignment } from '../../support/processes/cluster-process-admin.ts';
import { localTieredProperties } from '../../support/local-tiered-storage/local-tiered-storage.ts';
import { localSegments, type PartitionView, viewOf, waitUntilTiered, withClient } from './partition-view.ts';

/* Apache Kafka with LocalTieredStorage and Odradek share one tier: one after the other, and in one cluster. */

const TIERED = {
  'remote.storage.enable': 'true',
  'internal.segment.bytes': '1024',
  'local.retention.bytes': '1',
};
/** The key of the look-up of the greatest timestamp with read_committed. */
const GREATEST_COMMITTED = '1 -3';
/** The ids of the nodes of the mixed cluster. */
const [APACHE, ODRADEK] = [1, 2];
/** Values of a tiered topic at the borders of Apache Kafka's rules. */
const CONFIG_CASES = [
  'cleanup.policy=compact',
  'cleanup.policy=compact,delete',
  'cleanup.policy=',
  'retention.ms=10 local.retention.ms=10',
  'retention.ms=10 local.retention.ms=11',
  'retention.ms=10 local.retention.ms=-1',
  'retention.ms=-1 local.retention.ms=-1',
  'retention.bytes=0 local.retention.bytes=1',
  'retention.bytes=10 local.retention.bytes=-1',
  'remote.log.copy.disable=true',
  'remote.log.copy.disable=true local.retention.ms=5',
  'remote.log.copy.disable=true local.retention.bytes=5',
  'remote.log.copy.disable=true local.retention.bytes=5 retention.bytes=5',
  'local.retention.ms=5 remote.copy.lag.ms=5',
  'local.retention.ms=5 remote.copy.lag.ms=6',
  'local.retention.ms=0 remote.copy.lag.ms=6',
  'retention.ms=5 remote.copy.lag.ms=6',
  'retention.ms=-1 remote.copy.lag.ms=6',
  'local.retention.bytes=5 remote.copy.lag.bytes=6',
  'remote.copy.lag.bytes=6',
  'remote.storage.enable=false retention.ms=10 local.retention.ms=11',
];

async function setUp(label: string) {
  const folder = temporaryFolder(label);
  onTestFinished(folder.remove);
  const tier = join(folder.path, 'tier');
  mkdirSync(tier);
  const properties = {
    ...(await localTieredProperties(tier)),
    'remote.log.manager.task.interval.ms': '200',
    'log.retention.check.interval.ms': '200',
    'log.initial.task.delay.ms': '0',
    'log.segment.delete.delay.ms': '0',
    'transaction.state.log.num.partitions': '1',
  };
  const tierFiles = () =>
    readdirSync(tier, { recursive: true, encoding: 'utf8' }).filter(name => /\d{20}-/.test(name));
  return {
    path: folder.path,
    properties,
    tierFiles,
    apache: await launchOf('apache-kafka-4.4.0'),
    ours: await launchOf('odradek'),
  };
}

/** Writes batches, and remembers their timestamps. These lie after those of markers, and do not always rise. */
class Writer {
  readonly timestamps: number[] = [];
  /** The greatest timestamp of each batch. */
  readonly greatest: number[] = [];
  private readonly firstMs = Date.now() + 1_800_000;

  /** Returns the values. `isNewest` gives the batch the highest timestamp: Apache Kafka finds that only on its disk. */
  async write(producer: WireProducer, topic: string, label: string, isNewest = false): Promise<string[]> {
    const count = this.timestamps.length;
    const baseTimestamp = this.firstMs + 10 * count - (count % 5 === 4 && !isNewest ? 75 : 0);
    const values = [0, 1, 2].map(index => `${label} ${count}.${index}`.padEnd(40, '.'));
    const records = values.map((value, index) => ({ value, timestampDelta: index }));
    await producer.produce(topic, 0, { baseTimestamp, records, gzip: count % 3 === 0 });
    this.greatest.push(baseTimestamp + records.length - 1);
    this.timestamps.push(baseTimestamp + (count % 4));
    return values;
  }
}

function create(broker: BrokerProcess, name: string, values: Record<string, string>, validateOnly = false) {
  const configs = Object.entries(values).map(([key, value]) => ({ name: key, value }));
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  return withClient(broker, async client => {
    const answer = await client.send(CREATE_TOPICS, 7, {
      topics,
      timeoutMs: 30_000,
      validateOnly,
    });
    return answer.topics[0]!.errorCode;
  });
}

async function verdictsOf(broker: BrokerProcess): Promise<string[]> {
  const verdicts: string[] = [];
  for (const text of CONFIG_CASES) {
    const values = Object.fromEntries(text.split(' ').map(pair => pair.split('=')));
    verdicts.push(
      `${text}: ${await create(broker, 'tried', { 'remote.storage.enable': 'true', ...values }, true)}`,
    );
  }
  return verdicts;
}

test('Apache Kafka, Odradek and Apache Kafka again give the same records and offsets from one tier', async () => {
  const { path, properties, tierFiles, apache, ours } = await setUp('tier-exchange');
  const broker = await ClusterProcess.createSingle(apache, { workDirectory: path, properties });
  const { port } = broker;
  onTestFinished(() => broker.kill());
  const writer = new Writer();
  const expected: string[] = [];

  await broker.start();
  const verdicts = await verdictsOf(broker);
  expect(await create(broker, 'orders', TIERED)).toBe(0);
  await expect.poll(() => localSegments(broker, 'orders')).toEqual([0]);
  const open = (id: string | null) => WireProducer.open(port, id, { timeoutMs: 600_000 });
  const producers = [await open(null), await open('short'), await open('long')] as const;
  const [plain, short, long] = producers;
  onTestFinished(() => producers.forEach(each => void each.close()));

  /** The long transaction spans several segments, and is aborted. The next one stays open for the next broker. */
  const fill = async (): Promise<void> => {
    await long.addPartitions('orders', 0);
    await writer.write(long, 'orders', 'aborted');
    for (let round = 0; round < 8; round++) {
      expected.push(...(await writer.write(plain, 'orders', 'plain')));
      const commits = round % 3 !== 1;
      await short.addPartitions('orders', 0);
      const values = await writer.write(short, 'orders', commits ? 'committed' : 'aborted');
      await short.end(commits);
      if (commits) expected.push(...values);
    }
    await long.end(false);
    for (let count = 0; count < 6; count++) expected.push(...(await writer.write(plain, 'orders', 'plain')));
    await long.addPartitions('orders', 0);
    await writer.write(long, 'orders', 'aborted', true);
  };
  const handOver = async (next: BrokerLaunch): Promise<void> => {
    await fill();
    await waitUntilTiered(broker, 'orders');
    const before = await viewOf(broker, 'orders', writer.timestamps);
    expect(before.committed[0]).toEqual(expected);
    await broker.stop();
    const files = tierFiles();
    broker.switchTo(next);
    await broker.start();
    await waitUntilTiered(broker, 'orders');
    const after = await viewOf(broker, 'orders', writer.timestamps);
    // The greatest timestamp is in the open transaction. Apache Kafka then names no committed record.
    const [ofApache, ofOdradek] = next === ours ? [before, after] : [after, before];
    expect(ofApache.offsets[GREATEST_COMMITTED]).toMatchObject({ errorCode: 0, offset: -1, timestamp: -1 });
    expect(ofOdradek.offsets[GREATEST_COMMITTED]).toMatchObject({
      errorCode: 0,
      timestamp: Math.max(...writer.greatest.slice(0, -1)),
    });
    for (const view of [before, after]) delete view.offsets[GREATEST_COMMITTED];
    expect(after).toEqual(before);
    expect(tierFiles()).toEqual(files);
    for (const producer of producers) await producer.reconnect(port);
  };

  await handOver(ours);
  expect(await verdictsOf(broker)).toEqual(verdicts);
  await handOver(apache);

  // Apache Kafka goes on where Odradek has stopped, and can delete the segments of both.
  await fill();
  await waitUntilTiered(broker, 'orders');
  expect((await viewOf(broker, 'orders', [])).committed[0]).toEqual(expected);
  const request = { topicNames: ['orders'], timeoutMs: 30_000 };
  await withClient(broker, client => client.send(DELETE_TOPICS, 5, request));
  await expect.poll(tierFiles).toEqual([]);
});

test('in a mixed cluster, a new follower of either kind starts from the tier and then leads', async () => {
  const { path, properties, apache, ours } = await setUp('tier-mixed');
  const cluster = await ClusterProcess.create({
    workDirectory: path,
    nodes: [
      { id: APACHE, roles: ['broker'], launch: apache },
      { id: ODRADEK, roles: ['broker', 'controller'], launch: ours },
    ],
    properties: {
      ...properties,
      'min.insync.replicas': '1',
      'broker.session.timeout.ms': '18000',
      'rlmm.config.remote.log.metadata.topic.replication.factor': '2',
    },
  });
  onTestFinished(() => cluster.dispose());
  await cluster.start();

  const writer = new Writer();
  const processOf = (id: number): BrokerProcess => cluster.node(id).process;
  const settledView = async (topic: string, id: number): Promise<PartitionView> => {
    await waitUntilTiered(processOf(id), topic);
    return viewOf(processOf(id), topic, writer.timestamps);
  };
  const fill = async (topic: string, id: number): Promise<PartitionView> => {
    await createTopic(cluster, { name: topic, partitions: 1, assignments: [[id]], configs: TIERED });
    await cluster.waitUntilHealthy([topic]);
    // Only the snapshot in the tier tells a follower of the first producer.
    for (const batches of [1, 20]) await write(topic, id, batches);
    const view = await settledView(topic, id);
    expect([view.batches.length, view.producers.length]).toEqual([21, 2]);
    return view;
  };
  const write = async (topic: string, id: number, batches: number): Promise<void> => {
    const producer = await WireProducer.open(processOf(id).port, null);
    for (let left = batches; left > 0; left--) await writer.write(producer, topic, 'plain', left === 1);
    producer.close();
  };
  const move = async (topic: string, id: number): Promise<PartitionView> => {
    const replicas = new Map([[0, [id]]]);
    await reassign(cluster, topic, replicas);
    await waitForReassignment(cluster, topic, replicas);
    return settledView(topic, id);
  };

  const ofApache = await fill('from-apache', APACHE);
  expect(await move('from-apache', ODRADEK)).toEqual(ofApache);
  // Apache Kafka 4.4 forgets the producers that only the tier has, also from a snapshot that it has stored itself.
  expect(await move('from-apache', APACHE)).toEqual({ ...ofApache, producers: ofApache.producers.slice(1) });

  const ofOdradek = await fill('from-odradek', ODRADEK);
  expect(await move('from-odradek', APACHE)).toEqual({
    ...ofOdradek,
    producers: ofOdradek.producers.slice(1),
  });

  // Each kind copies on after the segments of the other.
  for (const [id, other] of [
    [APACHE, ODRADEK],
    [ODRADEK, APACHE],
  ] as const) {
    await write('from-odradek', id, 10);
    const view = await settledView('from-odradek', id);
    expect(await move('from-odradek', other)).toEqual({ ...view, producers: expect.anything() });
  }
  expect((await settledView('from-odradek', APACHE)).committed[0]).toHaveLength(41 * 3);
});

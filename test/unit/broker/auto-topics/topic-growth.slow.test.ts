import { Kafka, logLevel } from 'kafkajs';
import { afterEach, expect, test } from 'vitest';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import { drainRecords, undrainRecords } from '../../../../src/broker/metadata/drain-marks.ts';
import { MetadataDelta } from '../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import type { MetadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import type { BrokerToControllerChannel } from '../../../../src/broker/channels/controller/broker-to-controller-channel.ts';
import { TopicGrowth } from '../../../../src/broker/auto-topics/topic-growth.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { TestCluster, type TestNode } from '../../../support/in-process/test-cluster.ts';
import { testConfig } from '../controller/support/controller-harness.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { until } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';
import { broker, partition, topic } from '../server/handlers/cluster-image.ts';

const ROLES = ['broker,controller', 'broker', 'broker'] as const;

let cluster: TestCluster;

afterEach(async () => {
  await cluster?.close();
});

async function commit(node: TestNode, offset: string): Promise<void> {
  const kafka = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 20 } });
  const admin = kafka.admin();
  await admin.connect();
  if (!(await admin.listTopics()).includes('t')) await admin.createTopics({ topics: [{ topic: 't' }] });
  await admin.setOffsets({ groupId: 'g', topic: 't', partitions: [{ partition: 0, offset }] });
  await admin.disconnect();
}

function offsetsReplicas(node: TestNode): number[][] {
  const topic = node.server.services!.metadata().topics.topic('__consumer_offsets');
  return (topic?.partitions ?? []).map(({ isr }) => [...isr].sort());
}

test('an internal topic that was made while one broker was up gets replicas on those that join', async () => {
  cluster = await TestCluster.create({ roles: ROLES, properties: { 'default.replication.factor': '1' } });
  const [first, second, third] = cluster.nodes;
  await first!.server.start();
  await commit(first!, '1');
  expect(offsetsReplicas(first!)).toEqual(Array(6).fill([1]));
  await Promise.all([second!.server.start(), third!.server.start()]);
  const all = JSON.stringify(Array(6).fill([1, 2, 3]));
  await until('replicas on all brokers', () => JSON.stringify(offsetsReplicas(first!)) === all, {
    timeout: 30_000,
  });
  const leaders = first!.server.services!.metadata().topics.topic('__consumer_offsets')!.partitions;
  expect(new Set(leaders.map(({ replicas }) => replicas[0])).size).toBe(3);
  await commit(first!, '2');
}, 60_000);

test('a replication factor that the configuration sets is kept, and who waits for it is told the key', async () => {
  const properties = { 'offsets.topic.replication.factor': '3' };
  cluster = await TestCluster.create({ roles: ['broker,controller'], properties });
  const [node] = cluster.nodes;
  await node!.server.start();
  const find = () =>
    sendOnce(node!.port, FIND_COORDINATOR, 6, {
      coordinatorKeys: ['g'],
    });
  let message: string | null = null;
  for (let i = 0; i < 100 && !message?.includes('cannot'); i++) {
    const [found] = (await find()).coordinators;
    expect(found!.errorCode).toBe(Errors.COORDINATOR_NOT_AVAILABLE);
    message = found!.errorMessage;
  }
  const reason =
    'INVALID_REPLICATION_FACTOR: replication factor 3 is out of reach: only 1 broker(s) are registered that take new ' +
    'replicas. The factor is that of offsets.topic.replication.factor: lower it, or start more brokers';
  expect(message).toBe(`The coordinator is not available. __consumer_offsets cannot be created: ${reason}`);
  const lines = node!.logger.entries.filter(({ fields }) => fields['topic'] === '__consumer_offsets');
  expect(lines.map(({ fields }) => fields['reason'])).toEqual([reason]);
}, 60_000);

test('replicas are added when a broker joins, on other racks and hosts first, and not when somebody takes them away', async () => {
  const clock = new ManualRuntime();
  const asked: { partitionIndex: number; replicas: number[] }[][] = [];
  const channel = {
    send: async (_api: unknown, request: { topics: { partitions: (typeof asked)[number] }[] }) => {
      asked.push(...request.topics.map(({ partitions }) => partitions));
      return { errorCode: 0, responses: [] };
    },
  } as unknown as BrokerToControllerChannel;
  const growth = new TopicGrowth(clock, silentLogger, channel, testConfig(), 1);
  let image = MetadataImage.EMPTY;
  const publish = async (...records: MetadataRecord[]) => {
    const delta = new MetadataDelta(image);
    for (const record of records) delta.replay(record);
    image = delta.apply({ lastContainedOffset: 0, lastContainedEpoch: 0, lastContainedLogTimeMs: 0 });
    growth.onMetadataUpdate(delta, image);
    await clock.pass(10_000);
    return asked.splice(0);
  };
  const offsets = 'b2Zmc2V0c29mZnNldHNvZg';
  const three = { replicas: [1, 2, 3], leader: 1 };
  const brokers = [broker(1, { rack: 'a' }), broker(2, { rack: 'a' })];
  expect(
    await publish(
      ...brokers,
      topic('__consumer_offsets', offsets),
      partition(offsets, 0, { replicas: [1, 2] }),
    ),
  ).toEqual([]);
  expect(await publish(broker(3, { rack: 'b', fenced: true }))).toEqual([]);
  expect(await publish(broker(3, { rack: 'b' }))).toEqual([
    [{ partitionIndex: 0, replicas: [1, 2, 3], plannedFrom: [1, 2] }],
  ]);
  expect(await publish(partition(offsets, 0, three))).toEqual([]);
  expect(await publish(partition(offsets, 0, { replicas: [1] }))).toEqual([]);
  expect(await publish(broker(3, { rack: 'b', epoch: 9 }))).toEqual([]);
  expect(await publish(broker(4, { rack: 'a' }))).toEqual([
    [{ partitionIndex: 0, replicas: [1, 3, 2], plannedFrom: [1] }],
  ]);
  // Broker 2 now shares the host of broker 1.
  expect(await publish(broker(2, { rack: 'a', host: 'host1' }), broker(5, { rack: 'a' }))).toEqual([
    [{ partitionIndex: 0, replicas: [1, 3, 4], plannedFrom: [1] }],
  ]);
  // A cordoned broker and a drained one are passed over, although each has a rack of its own.
  const cordoned = broker(6, { rack: 'c', logDirs: [offsets], cordonedLogDirs: [offsets] });
  expect(
    await publish(
      cordoned,
      broker(7, { rack: 'd' }),
      ...drainRecords(image.configs, [7], 0),
      broker(8, { rack: 'a' }),
    ),
  ).toMatchObject([[{ replicas: [1, 3, 4] }]]);
  expect(await publish(...undrainRecords(image.configs, [7]))).toMatchObject([[{ replicas: [1, 3, 7] }]]);
  growth.close();
});

test('a topic with the default factor gets replicas on brokers that start late, and one with a chosen factor none', async () => {
  cluster = await TestCluster.create({ roles: ROLES });
  const [first, ...late] = cluster.nodes;
  await first!.server.start();
  const topics = [-1, 1].map(factor => ({
    name: `factor${factor}`,
    numPartitions: 2,
    replicationFactor: factor,
  }));
  await sendOnce(first!.port, CREATE_TOPICS, 7, { topics, timeoutMs: 5_000 });
  const { metadata } = first!.server.services!;
  const inSync = (name: string) =>
    metadata()
      .topics.topic(name)!
      .partitions.map(({ isr }) => isr.length);
  for (const [slot, node] of late.entries()) {
    await node.server.start();
    await expect.poll(() => inSync('factor-1'), { timeout: 30_000 }).toEqual([slot + 2, slot + 2]);
  }
  await expect
    .poll(() => metadata().configs.topic('factor-1').get('min.insync.replicas'), { timeout: 30_000 })
    .toBe('02');
  expect(inSync('factor1')).toEqual([1, 1]);
}, 90_000);

test('topics grow although their leader was down while the other brokers joined', async () => {
  cluster = await TestCluster.create({ roles: ['controller', 'broker', 'broker', 'broker'] });
  const [controller, first, ...late] = cluster.nodes;
  await Promise.all([controller!.server.start(), first!.server.start()]);
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: -1 }];
  await sendOnce(first!.port, CREATE_TOPICS, 7, { topics, timeoutMs: 5_000 });
  await first!.server.stop();
  await Promise.all(late.map(({ server }) => server.start()));
  await first!.restart();
  const inSync = () => controller!.server.metadata()!.topics.partition('orders', 0)!.isr.length;
  await expect.poll(inSync, { timeout: 30_000 }).toBe(3);
}, 90_000);

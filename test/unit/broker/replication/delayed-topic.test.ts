import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import type { FetchRequest } from '../../../../src/common/protocol/messages/01-fetch.ts';
import type { Input } from '../../../../src/common/protocol/schema.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { sleep } from '../../../../src/common/runtime/waits.ts';
import { batch, type TestBroker, TestCluster, TOPIC, TOPIC_ID } from './replication-fixture.ts';

const HOUR_MS = 3_600_000;

/** Two replicas with a delay of one second, and one record that was appended at the time 0. */
async function started(logDirs = ['/data'], partitions = 1) {
  const logConfig = { deliveryDelayMs: 1_000, messageTimestampType: 'LogAppendTime' } as const;
  const cluster = new TestCluster([1, 2], { logConfig, logDirs });
  await cluster.start(...Array.from({ length: partitions }, () => ({ replicas: [1, 2] })));
  const [leader, follower] = [cluster.broker(1), cluster.broker(2)];
  const appended = leader.append(batch());
  await cluster.clock.settle();
  return { cluster, leader, follower, appended };
}

async function fetch(broker: TestBroker, fetchOffset: number, more: Input<typeof FetchRequest> = {}) {
  const topics = [
    { topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }] },
  ];
  const { sessionId, responses } = (await broker.fetch({ minBytes: 1, topics, ...more }))!;
  const { records, errorCode, highWatermark, lastStableOffset } = responses[0]?.partitions[0] ?? {};
  const offsets = Array.from(batchesOf(records ?? Buffer.alloc(0)), ({ baseOffset }) => baseOffset);
  return { sessionId, errorCode, offsets, ends: [highWatermark, lastStableOffset] };
}

async function endAt(broker: TestBroker, more: object = {}) {
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  return (await broker.listOffsets({ replicaId: -1, topics, ...more })).topics[0]!.partitions[0]!.offset;
}

describe('a topic with a delay', () => {
  it('is replicated and acknowledged at once, and no replica tells a consumer of its records', async () => {
    const { cluster, leader, follower, appended } = await started();
    expect(appended.result).toMatchObject({ errorCode: Errors.NONE });
    await cluster.run(1_000);
    for (const broker of [leader, follower]) {
      expect(broker.ends).toEqual([1, 1]);
      expect(await fetch(broker, 0)).toMatchObject({ errorCode: Errors.NONE, offsets: [], ends: [0, 0] });
    }
    expect([await endAt(leader), await endAt(leader, { isolationLevel: 1 })]).toEqual([0, 0]);
    await cluster.run(50);
    for (const broker of [leader, follower])
      expect(await fetch(broker, 0)).toMatchObject({ offsets: [0], ends: [1, 1] });
    expect(await endAt(leader)).toBe(1);
  });

  it('wakes the long poll of a session that does not name the partition', async () => {
    const { cluster, leader } = await started();
    const { sessionId } = await fetch(leader, 0, { sessionEpoch: 0 });
    const poll = fetch(leader, 0, { sessionId, sessionEpoch: 1, topics: [], maxWaitMs: 30_000 });
    const answered = poll.then(() => cluster.clock.nowMs);
    await cluster.run(1_500);
    expect([await answered, (await poll).offsets]).toEqual([1_050, [0]]);
  });

  it('lets a consumer wait that is ahead of the due records, without an error or a negative lag', async () => {
    const { cluster, leader } = await started();
    leader.append(batch());
    await cluster.run(100);
    expect(await fetch(leader, 1)).toMatchObject({ errorCode: Errors.NONE, offsets: [], ends: [1, 1] });
  });

  it('gives a rehearsal all committed records', async () => {
    const { cluster, leader } = await started();
    cluster.isLinked = () => false;
    leader.append(batch(), 1);
    await cluster.run(100);
    expect(await fetch(leader, 0, { ignoresDelay: true })).toMatchObject({ offsets: [0], ends: [1, 1] });
    expect(await endAt(leader, { ignoresDelay: true })).toBe(1);
  });

  it('gives a repair the uncommitted records too, and does not count that as replication', async () => {
    const { cluster, leader, follower } = await started();
    cluster.isLinked = () => false;
    leader.append(batch(), 1);
    await cluster.run(100);
    const offsetsOf = async (broker: TestBroker, offset: number) => {
      const { records } = await broker.readReplica({
        topicId: TOPIC_ID,
        partition: 0,
        offset,
        maxBytes: 10_000,
      });
      return Array.from(batchesOf(records ?? Buffer.alloc(0)), ({ baseOffset }) => baseOffset);
    };
    expect(await offsetsOf(leader, 0)).toEqual([0, 1]);
    expect(await offsetsOf(follower, 0)).toEqual([0]);
    await offsetsOf(leader, 2);
    expect(await endAt(leader, { ignoresDelay: true })).toBe(1);
  });

  it.each([0, HOUR_MS, -HOUR_MS])(
    'keeps its time under a new leader whose clock differs by %i ms',
    async skewMs => {
      const { cluster, follower } = await started();
      await cluster.run(300);
      const { clock } = cluster.clock;
      const { wallMs } = clock;
      clock.wallMs = () => wallMs() + skewMs;
      await cluster.elect(2);
      follower.append(batch());
      await cluster.run(700);
      expect(await endAt(follower)).toBe(0);
      await cluster.run(300);
      expect(await endAt(follower)).toBe(1);
      await cluster.run(50);
      expect(await endAt(follower)).toBe(2);
    },
  );

  it('is not delayed again by a replica that has caught up', async () => {
    const { cluster, leader, follower } = await started();
    await follower.crash();
    await cluster.elect(1, [1]);
    leader.append(batch());
    await cluster.run(600);
    await follower.start();
    await cluster.publish();
    await cluster.run(400);
    expect([follower.log.highWatermark, follower.log.upperBound('highWatermark')]).toEqual([2, 0]);
    await cluster.run(50);
    expect(follower.log.upperBound('highWatermark')).toBe(2);
  });

  it('deletes only due records on request', async () => {
    const { cluster, leader } = await started();
    await cluster.run(500);
    leader.append(batch());
    await cluster.run(600);
    expect(() => leader.partition().deleteRecordsOnLeader(2)).toThrow('from offset 1 on are not due yet');
    expect(leader.partition().deleteRecordsOnLeader(-1)).toBe(1);
  });

  it.each([-1, 1])('deletes the due records up to %i when it has not searched for them yet', async offset => {
    const { cluster, leader } = await started();
    await cluster.run(500);
    const { log } = leader;
    log.updateConfig({ ...log.config, deliveryDelayMs: 100 });
    const entry = { topicPartition: { topic: TOPIC, partition: 0 }, offset };
    const deleted = new Promise(resolve => leader.replicaManager.deleteRecords([entry], 5_000, resolve));
    await cluster.run(1_000);
    expect(await deleted).toEqual([{ errorCode: Errors.NONE, lowWatermark: 1 }]);
  });

  it('deletes nothing after a search that outlasts the request, which holds up no other partition', async () => {
    const { cluster, leader } = await started(undefined, 2);
    const { log } = leader;
    const delay = log.readers.readLimit!;
    const refresh = delay.refresh.bind(delay);
    // A search in the tier can take this long.
    delay.refresh = () => sleep(cluster.clock.timers, 2_000).then(refresh);
    const entries = [0, 1].map(partition => ({ topicPartition: { topic: TOPIC, partition }, offset: -1 }));
    const deleted = new Promise(resolve => leader.replicaManager.deleteRecords(entries, 500, resolve));
    await cluster.run(3_000);
    expect(await deleted).toEqual([
      { errorCode: Errors.REQUEST_TIMED_OUT, lowWatermark: 0 },
      { errorCode: Errors.NONE, lowWatermark: 0 },
    ]);
    expect([log.logStartOffset, log.upperBound('highWatermark')]).toEqual([0, 1]);
  });

  it('neither deletes nor reports an end while its due records are not known', async () => {
    const { cluster, leader } = await started();
    await cluster.run(1_100);
    const { log } = leader;
    const { config } = log;
    log.updateConfig({ ...config, deliveryDelayMs: 0 });
    log.updateConfig(config);
    expect([log.upperBound('highWatermark'), log.knownVisibleEnd]).toEqual([0, undefined]);
    expect(() => leader.partition().deleteRecordsOnLeader(-1)).toThrow('the due records are not known');
    await cluster.run(50);
    expect(log.knownVisibleEnd).toBe(1);
  });

  it('moves to another log directory with its waiting records', async () => {
    const { cluster, leader } = await started(['/data', '/other']);
    const target = leader.log.logDirectory === '/data' ? '/other' : '/data';
    leader.replicaManager.alterReplicaLogDir({ topic: TOPIC, partition: 0 }, target);
    const poll = fetch(leader, 0, { maxWaitMs: 30_000 }).then(() => cluster.clock.nowMs);
    await cluster.run(900);
    expect(leader.log.logDirectory).toBe(target);
    await cluster.run(600);
    expect(await poll).toBe(1_050);
  });
});

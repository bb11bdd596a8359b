import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batch, type TestBroker, TestCluster, TOPIC, TOPIC_ID } from './replication-fixture.ts';

const MIB = 1024 * 1024;
const RESERVE = 2 * MIB;

async function clusterOf(replicas: number[], logger = new MemoryLogger()): Promise<TestCluster> {
  const cluster = new TestCluster(replicas, { logger });
  cluster.minFreeBytes = RESERVE;
  await cluster.start({ replicas });
  for (let i = 0; i < 4; i++) cluster.broker(1).append(batch(1));
  await cluster.run(1_000);
  return cluster;
}

function leave({ disk }: TestBroker, bytes: number): void {
  disk.capacityBytes = disk.usedBytes + bytes;
}

describe('a leader that is short of space', () => {
  it('opens a new replica that found the disk full when there is room again', async () => {
    const cluster = new TestCluster([1], { lines: 'replica.lag.time.max.ms=1000' });
    await cluster.start({ replicas: [1] });
    const leader = cluster.broker(1);
    const opened: string[] = [];
    leader.replicaManager.onOpenedLate = ({ name }) => opened.push(name);
    leave(leader, 0);
    cluster.partitions = [cluster.partitions[0]!, cluster.partitions[0]!];
    await cluster.publish();
    await cluster.clock.pass(2_000);
    expect(leader.append(batch(1), 1, 1).result).toMatchObject({ errorCode: Errors.KAFKA_STORAGE_ERROR });
    leave(leader, 10 * MIB);
    await cluster.clock.pass(2_000);
    const appended = leader.append(batch(1), 1, 1);
    await cluster.clock.settle();
    expect([appended.result?.errorCode, opened]).toEqual([Errors.NONE, [`${TOPIC}-1`]]);
  });

  it('refuses producers with a code that they retry, and goes on with all else', async () => {
    const cluster = await clusterOf([1, 2]);
    const leader = cluster.broker(1);
    leave(leader, RESERVE - 1);
    await cluster.run(1_000);
    for (const acks of [-1, 1, 0]) {
      expect(leader.append(batch(1), acks).result).toMatchObject({ errorCode: Errors.KAFKA_STORAGE_ERROR });
    }
    expect(leader.ends).toEqual([4, 4]);
    // Reads, deletes, what coordinators write and what followers fetch of it.
    const topics = [
      { topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MIB }] },
    ];
    const read = await leader.fetch({ maxWaitMs: 0, minBytes: 1, maxBytes: MIB, topics });
    expect(read!.responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(0);
    leader.partition().appendAsLeader(batch(1), -1, { origin: 'coordinator' });
    const deleted: number[] = [];
    const entry = { topicPartition: { topic: TOPIC, partition: 0 }, offset: 2 };
    leader.replicaManager.deleteRecords([entry], 5_000, ([result]) => deleted.push(result!.errorCode));
    await cluster.run(1_000);
    expect(deleted).toEqual([Errors.NONE]);
    cluster.expectSameLogs(1, 2);
    expect(leader.ends).toEqual([5, 5]);
    await cluster.run(60_000);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    leave(leader, 2 * RESERVE);
    await cluster.run(1_000);
    const again = leader.append(batch(1));
    await cluster.run(1_000);
    expect(again.result).toMatchObject({ errorCode: Errors.NONE });
  });
});

describe('a follower that is short of space', () => {
  it('fetches nothing that it has no room for, leaves the ISR, and comes back by itself', async () => {
    const logger = new MemoryLogger();
    const cluster = await clusterOf([1, 2], logger);
    leave(cluster.broker(2), RESERVE - 1);
    await cluster.run(1_000);
    // Nothing new: it has all, and stays in sync.
    await cluster.run(60_000);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    const waiting = cluster.broker(1).append(batch(1, 100));
    await cluster.run(1_000);
    const fetches = cluster.fetches;
    await cluster.run(20_000);
    expect(waiting.result).toBeUndefined();
    expect(cluster.fetches - fetches).toBeLessThan(5);
    expect(cluster.broker(2).ends).toEqual([4, 4]);
    await cluster.run(30_000);
    expect(cluster.partitions[0]!.isr).toEqual([1]);
    expect(waiting.result).toMatchObject({ errorCode: Errors.REQUEST_TIMED_OUT });
    const without = cluster.broker(1).append(batch(1));
    await cluster.run(100);
    expect(without.result).toMatchObject({ errorCode: Errors.NONE });
    expect(logger.entries.filter(({ level }) => level === 'error')).toEqual([]);
    leave(cluster.broker(2), 2 * RESERVE);
    await cluster.run(5_000);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    cluster.expectSameLogs(1, 2);
  });

  const advise = (cluster: TestCluster, ...sickBrokers: number[]): void =>
    cluster
      .broker(1)
      .replicaManager.onAdvice({ timeoutMs: 5_000, recoveryMs: 0, sickBrokers, soundDirectories: [] });

  it('holds up no write after it was dropped, while a new controller has not heard of its disk', async () => {
    const cluster = await clusterOf([1, 2, 3]);
    leave(cluster.broker(3), 0);
    advise(cluster, 3);
    cluster.broker(1).append(batch(1, 100));
    await cluster.run(5_000);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    advise(cluster);
    const appended = cluster.broker(1).append(batch(1));
    await cluster.run(100);
    expect(appended.result).toMatchObject({ errorCode: Errors.NONE });
  });

  it('holds up a write from outside the ISR only until it is known to be sick, also without further writes', async () => {
    const cluster = await clusterOf([1, 2, 3]);
    leave(cluster.broker(3), 0);
    cluster.broker(1).append(batch(1, 100), 1);
    await cluster.run(100);
    const [partition] = cluster.partitions;
    cluster.partitions = [{ ...partition!, isr: [1, 2], partitionEpoch: partition!.partitionEpoch + 1 }];
    cluster.broker(1).log.maybeIncrementHighWatermark(5);
    await cluster.publish();
    // The high watermark waits only for a replica that has caught up since it left the ISR.
    cluster.broker(1).partition().replica(3)!.removedMs = Number.NEGATIVE_INFINITY;
    const appended = cluster.broker(1).append(batch(1));
    await cluster.run(2_000);
    expect([appended.result, cluster.partitions[0]!.isr]).toEqual([undefined, [1, 2]]);
    advise(cluster, 3);
    await cluster.run(1_000);
    expect(appended.result).toMatchObject({ errorCode: Errors.NONE });
  });

  const deletions = [
    { deletedTo: 9, isRestarted: false, what: 'frees what the leader deletes, and tells it so' },
    { deletedTo: 9, isRestarted: true, what: 'frees what the leader deletes when it starts on a full disk' },
    { deletedTo: 11, isRestarted: false, what: 'frees all that it has when the leader deletes more' },
    { deletedTo: 11, isRestarted: true, what: 'frees all of it when it starts on a full disk' },
  ];
  for (const { deletedTo, isRestarted, what } of deletions) {
    it(what, async () => {
      const cluster = new TestCluster([1, 2], { logConfig: { segmentBytes: MIB, fileDeleteDelayMs: 1_000 } });
      cluster.minFreeBytes = RESERVE;
      await cluster.start({ replicas: [1, 2] });
      const follower = cluster.broker(2);
      for (let i = 0; i < 10; i++) cluster.broker(1).append(batch(1, MIB / 2));
      await cluster.run(1_000);
      expect(follower.log.logEndOffset).toBe(10);
      if (isRestarted) await follower.crash();
      leave(follower, 0);
      cluster.broker(1).append(batch(1, 100), 1);
      if (isRestarted) {
        await follower.start();
        await cluster.publish();
      }
      await cluster.run(60_000);
      expect([follower.log.logEndOffset, cluster.partitions[0]!.isr]).toEqual([10, [1]]);
      const deleted: number[] = [];
      const entry = { topicPartition: { topic: TOPIC, partition: 0 }, offset: deletedTo };
      cluster.broker(1).replicaManager.deleteRecords([entry], 10_000, ([result]) => {
        deleted.push(result!.errorCode);
      });
      await cluster.run(10_000);
      expect(follower.log.logStartOffset).toBe(deletedTo);
      expect(deleted).toEqual([Errors.NONE]);
      expect(follower.logManager.hasOfflineLogDirs).toBe(false);
      expect(follower.log.logEndOffset).toBe(11);
      expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    });
  }

  it('outlives a write that has no room, and has what the leader has when there is some', async () => {
    const cluster = await clusterOf([1, 2]);
    const { disk } = cluster.broker(2);
    await cluster.clock.settle();
    leave(cluster.broker(2), 60);
    cluster.broker(1).append(batch(1, 500));
    await cluster.run(3_000);
    expect(cluster.broker(2).ends).toEqual([4, 4]);
    expect(cluster.broker(2).logManager.hasOfflineLogDirs).toBe(false);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await cluster.run(5_000);
    cluster.expectSameLogs(1, 2);
    expect(cluster.broker(2).ends).toEqual([5, 5]);
  });
});

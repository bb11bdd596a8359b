import { describe, expect, it } from 'vitest';
import { batch, TestCluster } from '../replication-fixture.ts';

const PRODUCER = { producerId: 7, producerEpoch: 0, baseSequence: 0 };

/** Broker 1 has an open transaction at offsets 2 to 5 that nobody else has. Broker 2 leads, and starts at 6. */
async function divergedBelowStart(laterRecords: number): Promise<TestCluster> {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  cluster.broker(1).append(batch(2));
  await cluster.clock.pass(500);
  cluster.isLinked = () => false;
  cluster.reachable = id => id === 2;
  cluster.broker(1).log.appendAsLeader(batch(4, 20, { ...PRODUCER, isTransactional: true }), 0);
  await cluster.elect(2, [2]);
  for (let i = 0; i < 4 + laterRecords; i++) cluster.broker(2).append(batch(1));
  await cluster.clock.pass(100);
  cluster.broker(2).log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
  return cluster;
}

async function reconnect(cluster: TestCluster): Promise<void> {
  cluster.isLinked = () => true;
  cluster.reachable = () => true;
  await cluster.publish();
}

describe('a follower whose log ends at the log start of its leader (R1)', () => {
  it.each([0, 2])('drops the records that the leader cannot confirm; %i records follow', async later => {
    const cluster = await divergedBelowStart(later);
    await reconnect(cluster);
    await cluster.run(1_500);
    const { log } = cluster.broker(1);
    expect([log.segments.first!.baseOffset, log.producerState.activeProducers.size]).toEqual([6, 0]);
    expect([log.logEndOffset, log.lastStableOffset]).toEqual([6 + later, 6 + later]);
    expect(cluster.partitions[0]!.isr.toSorted()).toEqual([1, 2]);
  });

  it('does not join the ISR before it has dropped them', async () => {
    const cluster = await divergedBelowStart(0);
    await reconnect(cluster);
    expect(cluster.broker(1).log.producerState.activeProducers.size).toBe(1);
    expect(cluster.partitions[0]!.isr).toEqual([2]);
  });

  it('drops them also after it has waited for room on its disk', async () => {
    const cluster = await divergedBelowStart(2);
    const { disk, log } = cluster.broker(1);
    disk.capacityBytes = disk.usedBytes;
    log.appendAsLeader(batch(1), 0);
    await cluster.clock.settle();
    await reconnect(cluster);
    for (let i = 0; i < 7; i++) await cluster.clock.pass(1_000);
    expect([log.isOffline, log.highWatermark]).toEqual([false, 2]);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    for (let i = 0; i < 4; i++) await cluster.clock.pass(1_000);
    expect([
      log.segments.first!.baseOffset,
      log.producerState.activeProducers.size,
      log.logEndOffset,
    ]).toEqual([6, 0, 8]);
  });

  it('keeps its producers if it has followed the deletion, also under a new leader epoch', async () => {
    const cluster = new TestCluster([1, 2]);
    await cluster.start({ replicas: [1, 2] });
    cluster.broker(1).append(batch(2, 10, PRODUCER));
    await cluster.elect(1);
    await cluster.run(600);
    cluster.broker(1).log.maybeIncrementLogStartOffset(2, 'DeleteRecords');
    await cluster.run(600);
    await cluster.elect(1);
    await cluster.run(600);
    const { log } = cluster.broker(2);
    expect([log.logStartOffset, log.producerState.activeProducers.size]).toEqual([2, 1]);
  });
});

describe('a follower that has emptied its log (R8)', () => {
  it('reports the new end only when it is on disk', async () => {
    const cluster = new TestCluster([1, 2]);
    cluster.isLinked = () => false;
    await cluster.start({ replicas: [1, 2], isr: [1] });
    cluster.broker(1).append(batch(6));
    await cluster.clock.settle();
    cluster.broker(1).log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
    const { disk, log } = cluster.broker(2);
    disk.hangs = path => path === log.directory;
    await reconnect(cluster);
    await cluster.run(600);
    expect([log.logEndOffset, cluster.partitions[0]!.isr]).toEqual([6, [1]]);
    disk.hangs = undefined;
    disk.release();
    await cluster.run(600);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
  });
});

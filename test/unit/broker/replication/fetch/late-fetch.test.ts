import { describe, expect, it } from 'vitest';
import { batch, TestCluster, TOPIC_ID } from '../replication-fixture.ts';

const LAG_MAX_MS = 2_000;

/** Broker 1 leads, and broker 2 has its first two records. */
async function started(sessionSlots: number): Promise<TestCluster> {
  const lines = `replica.lag.time.max.ms=${LAG_MAX_MS}\nmax.incremental.fetch.session.cache.slots=${sessionSlots}`;
  const cluster = new TestCluster([1, 2], { lines });
  await cluster.start({ replicas: [1, 2] });
  cluster.broker(1).append(batch(2));
  await cluster.run(100);
  return cluster;
}

/** Holds the next `count` fetches, each on its own connection. Returns the functions that deliver them. */
async function holdFetches(cluster: TestCluster, count: number): Promise<(() => void)[]> {
  const held: (() => void)[] = [];
  cluster.holdsFetch = (_request, deliver) => held.length < count && held.push(deliver) > 0;
  await cluster.run(1_500);
  expect(held).toHaveLength(count);
  return held;
}

describe.each([
  ['with a session', 10],
  ['without a session', 0],
])('fetches that arrive after their follower has reconnected, %s', (_name, sessionSlots) => {
  it('do not take the follower of an idle partition out of the ISR', async () => {
    const cluster = await started(sessionSlots);
    const held = await holdFetches(cluster, 3);
    cluster.broker(1).append(batch(3));
    await cluster.run(600);
    for (const deliver of held) deliver();
    await cluster.run(3 * LAG_MAX_MS);
    expect(cluster.broker(1).partition().replica(2)!.logEndOffset).toBe(5);
    expect(cluster.alterPartitionRequests).toEqual([]);
  });

  it('do not hide that the follower keeps fetching, and do not delay the next write', async () => {
    const cluster = await started(sessionSlots);
    for (const deliver of await holdFetches(cluster, 3)) deliver();
    await cluster.run(3 * LAG_MAX_MS);
    const leader = cluster.broker(1);
    const nowMs = cluster.clock.clock.monotonicMs();
    expect(leader.partition().replica(2)!.isFetching(nowMs, LAG_MAX_MS)).toBe(true);
    const write = leader.append(batch(1));
    await cluster.run(50);
    expect(write.result).toBeDefined();
    expect(leader.ends).toEqual([3, 3]);
  });
});

describe.each([0, -1])(
  'a fetch with session epoch %i, of a follower that copies its log anew',
  sessionEpoch => {
    /** Broker 1 leads and has five records. The test fetches for broker 2. */
    async function leading(isr: number[]) {
      const cluster = new TestCluster([1, 2]);
      cluster.isLinked = () => false;
      await cluster.start({ replicas: [1, 2], isr });
      const leader = cluster.broker(1);
      leader.append(batch(5));
      await cluster.run(50);
      const fetch = async (fetchOffset: number, connectionId: string): Promise<void> => {
        const partitions = [{ partition: 0, currentLeaderEpoch: 0, fetchOffset, partitionMaxBytes: 1_000 }];
        const replicaState = { replicaId: 2, replicaEpoch: cluster.broker(2).epoch };
        const topics = [{ topicId: TOPIC_ID, partitions }];
        await leader.fetch(
          { replicaState, maxWaitMs: 0, sessionEpoch, topics },
          undefined,
          undefined,
          connectionId,
        );
        await cluster.run(50);
      };
      await fetch(0, 'old');
      await fetch(0, 'new');
      return { cluster, leader, fetch };
    }

    it('does not raise the high watermark if it is late', async () => {
      const { leader, fetch } = await leading([1, 2]);
      await fetch(5, 'old');
      expect(leader.ends).toEqual([5, 0]);
      await fetch(3, 'new');
      await fetch(3, 'new');
      expect(leader.ends).toEqual([5, 3]);
    });

    it('does not bring the follower into the ISR if it is late', async () => {
      const { cluster, fetch } = await leading([1]);
      await fetch(5, 'old');
      expect(cluster.partitions[0]!.isr).toEqual([1]);
      await fetch(5, 'new');
      await fetch(5, 'new');
      expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    });
  },
);

it('a follower that reconnects with new records commits them without waiting for further ones', async () => {
  const cluster = await started(10);
  let isHeld = false;
  cluster.holdsFetch = () => !isHeld && (isHeld = true);
  cluster.broker(1).append(batch(3));
  await cluster.run(200);
  expect([isHeld, cluster.broker(1).ends]).toEqual([true, [5, 5]]);
});

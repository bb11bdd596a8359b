import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batch, TestCluster, TOPIC_ID } from './replication-fixture.ts';

describe('a leader that stays leader in a new epoch', () => {
  it('acknowledges what it was sent before, as after a reassignment that removes a replica (R4)', async () => {
    const cluster = new TestCluster([1, 2, 3]);
    await cluster.start({ replicas: [1, 2, 3] });
    await cluster.broker(3).crash();
    const written = cluster.broker(1).append(batch());
    await cluster.clock.settle();
    // This one is written when the epoch has begun.
    const staged = cluster.broker(1).append(batch());
    expect([written.result, staged.result]).toEqual([undefined, undefined]);
    const [old] = cluster.partitions;
    const { directories } = old!;
    cluster.partitions = [{ ...old!, replicas: [1, 2], directories: directories.slice(0, 2), isr: [1, 2] }];
    await cluster.elect(1);
    await cluster.run(600);
    expect(written.result).toMatchObject({ errorCode: Errors.NONE, baseOffset: 0 });
    expect(staged.result).toMatchObject({ errorCode: Errors.NONE, baseOffset: 1 });
    cluster.expectSameLogs(1, 2);
  });

  it('refuses them when another broker has led in between, as far as it knows', async () => {
    const cluster = new TestCluster([1, 2]);
    await cluster.start({ replicas: [1, 2] });
    cluster.isLinked = () => false;
    const append = cluster.broker(1).append(batch());
    await cluster.clock.settle();
    await cluster.elect(2);
    await cluster.elect(1);
    expect(append.result).toMatchObject({ errorCode: Errors.NOT_LEADER_OR_FOLLOWER });
  });

  it('does not count on what followers had before an epoch that it never heard of (R3)', async () => {
    const cluster = new TestCluster([1, 2, 3]);
    await cluster.start({ replicas: [1, 2, 3] });
    cluster.isLinked = from => from !== 2;
    const append = cluster.broker(1).append(batch());
    await cluster.clock.settle();
    expect(cluster.broker(1).partition().replica(3)!.logEndOffset).toBe(1);
    // Broker 3 has the record, until it follows broker 2, which has not. Broker 1 hears of neither.
    cluster.isLinked = (from, to) => from === 3 && to === 2;
    cluster.reachable = id => id !== 1;
    await cluster.elect(2);
    await cluster.run(600);
    expect(cluster.broker(3).ends).toEqual([0, 0]);
    cluster.isLinked = from => from === 2;
    cluster.reachable = () => true;
    await cluster.elect(1);
    await cluster.run(600);
    expect(cluster.broker(2).log.logEndOffset).toBe(1);
    expect([append.result, cluster.broker(1).log.highWatermark]).toEqual([undefined, 0]);
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect(append.result).toMatchObject({ errorCode: Errors.NONE });
    cluster.expectSameLogs(1, 2, 3);
  });
});

describe('a fetch of a follower', () => {
  it('tells how far it is with all partitions, also where the answer is full before they are read', async () => {
    const cluster = new TestCluster([1, 2]);
    cluster.isLinked = () => false;
    await cluster.start({ replicas: [1, 2] }, { replicas: [1, 2] });
    const leader = cluster.broker(1);
    for (let i = 0; i < 5; i++) leader.append(batch(1, 1000), 1, 0);
    const append = leader.append(batch(), -1, 1);
    await cluster.clock.settle();
    const fetch = async (sessionId: number, sessionEpoch: number, offsets: readonly number[]) => {
      const partitions = offsets.map((fetchOffset, partition) => {
        return { partition, fetchOffset, currentLeaderEpoch: 0, partitionMaxBytes: 100_000 };
      });
      const replicaState = { replicaId: 2, replicaEpoch: 102 };
      const topics = [{ topicId: TOPIC_ID, partitions }];
      const answer = await leader.fetch({
        ...{ replicaState, maxWaitMs: 0, minBytes: 1, maxBytes: 1000, sessionId, sessionEpoch, topics },
      });
      await cluster.clock.settle();
      return answer!;
    };
    const { sessionId } = await fetch(0, 0, [0, 0]);
    expect(append.result).toBeUndefined();
    const { responses } = await fetch(sessionId, 1, [1, 1]);
    expect(responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(1000);
    expect(append.result).toMatchObject({ errorCode: Errors.NONE });
  });

  it.each([101, 103])(
    'with the broker epoch %i does not count for a member of the ISR that has 102',
    async replicaEpoch => {
      const cluster = new TestCluster([1, 2]);
      cluster.isLinked = () => false;
      await cluster.start({ replicas: [1, 2] });
      const leader = cluster.broker(1);
      const append = leader.append(batch(), -1, 0);
      await cluster.clock.settle();
      const partitions = [{ partition: 0, fetchOffset: 1, currentLeaderEpoch: 0, partitionMaxBytes: 1000 }];
      const answer = await leader.fetch({
        ...{ replicaState: { replicaId: 2, replicaEpoch }, maxWaitMs: 0, minBytes: 1, maxBytes: 1000 },
        topics: [{ topicId: TOPIC_ID, partitions }],
      });
      await cluster.clock.settle();
      expect(answer!.responses[0]!.partitions[0]!.errorCode).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
      expect(append.result).toBeUndefined();
    },
  );
});

describe('the high watermark of a replica', () => {
  it('is exact once it has committed the records of earlier leaders, until it follows another leader', async () => {
    const cluster = new TestCluster([1, 2]);
    await cluster.start({ replicas: [1, 2] });
    const exact = () => [1, 2].map(id => cluster.broker(id).log.completeness.isHighWatermarkExact);
    expect(exact()).toEqual([true, false]);
    cluster.isLinked = () => false;
    cluster.broker(1).append(batch());
    await cluster.clock.settle();
    await cluster.elect(-1);
    await cluster.elect(1);
    expect(exact()).toEqual([true, false]);
    await cluster.elect(2);
    await cluster.elect(1);
    expect(exact()).toEqual([false, false]);
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect(exact()).toEqual([true, false]);
  });
});

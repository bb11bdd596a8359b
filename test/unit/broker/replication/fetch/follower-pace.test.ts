import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batch, lingeredBatch, TestCluster, TOPIC_ID } from '../replication-fixture.ts';

/** Three replicas on a machine whose event loops wait for a core for `machine.waitShare` of their time. */
async function clusterWith(waitShare: number) {
  const cluster = new TestCluster([1, 2, 3]);
  const machine = { waitShare };
  let [askedMs, waitedMs] = [0, 0];
  cluster.clock.clock.coreWaitMs = () => {
    waitedMs += (cluster.clock.nowMs - askedMs) * machine.waitShare;
    askedMs = cluster.clock.nowMs;
    return waitedMs;
  };
  await cluster.start({ replicas: [1, 2, 3] });
  const leader = cluster.broker(1);
  /** Writes a record in each of the next 100 ms. Returns the fetches of one follower, and the longest wait of a write. */
  const measure = async (records: () => Buffer) => {
    const { fetches } = cluster;
    const outcomes = [];
    let longestMs = 0;
    for (let ms = 0; ms < 120; ms++) {
      if (ms < 100) outcomes.push(leader.append(records()));
      await cluster.clock.settle();
      const oldest = outcomes.findIndex(({ result }) => result === undefined);
      if (oldest >= 0) longestMs = Math.max(longestMs, ms + 1 - oldest);
      await cluster.clock.pass(1);
    }
    expect(outcomes.map(({ result }) => result?.errorCode)).toEqual(outcomes.map(() => Errors.NONE));
    cluster.expectSameLogs(1, 2, 3);
    return { fetches: (cluster.fetches - fetches) / 2, longestMs };
  };
  /** The leader judges by the writes before, so these are of the same kind. */
  const write = async (records = lingeredBatch) => {
    await measure(records);
    return measure(records);
  };
  await cluster.run(2_000);
  return { cluster, leader, machine, write };
}

describe('the pace at which a leader answers its followers', () => {
  it.each([0, 0.05])('delays no write if the leader waits for a core for %f of its time', async waitShare => {
    const { write } = await clusterWith(waitShare);
    expect(await write()).toEqual({ fetches: 100, longestMs: 0 });
  });

  it.each([
    [0.105, 5],
    [0.9, 15],
  ])('gathers writes if it waits for %f of its time, for %i ms', async (waitShare, intervalMs) => {
    const { write } = await clusterWith(waitShare);
    const { fetches, longestMs } = await write();
    expect(Math.abs(fetches - 100 / intervalMs)).toBeLessThan(2);
    expect(longestMs).toBe(intervalMs);
  });

  it.each([
    ['single records', () => batch(1)],
    ['records of one moment', () => lingeredBatch(1)],
    ['full batches', () => lingeredBatch(5, 8_000)],
  ])('delays no %s, whose producers wait for the answers', async (_name, records) => {
    const { write } = await clusterWith(0.9);
    await write();
    expect(await write(records)).toEqual({ fetches: 100, longestMs: 0 });
  });

  it('ends when cores are free again', async () => {
    const { cluster, machine, write } = await clusterWith(0.9);
    await write();
    machine.waitShare = 0;
    await cluster.run(2_000);
    expect(await write()).toEqual({ fetches: 100, longestMs: 0 });
  });

  it('does not delay a write that follows a pause', async () => {
    const { cluster, leader, write } = await clusterWith(0.9);
    await write();
    await cluster.clock.pass(15);
    const outcome = leader.append(batch(1));
    await cluster.clock.settle();
    expect(outcome.result?.errorCode).toBe(Errors.NONE);
  });

  it.each([
    [1_000, false],
    [300_000, true],
  ])('answers a follower that is %i bytes behind at once: %s', async (bytes, isAnswered) => {
    const { cluster, leader, write } = await clusterWith(0.9);
    await write();
    const fetchOffset = leader.log.logEndOffset;
    leader.append(batch(1, bytes));
    await cluster.clock.settle();
    let hasAnswer = false;
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }];
    const replicaState = { replicaId: 2, replicaEpoch: cluster.broker(2).epoch };
    const answer = leader
      .fetch({ replicaState, maxWaitMs: 500, minBytes: 1, topics: [{ topicId: TOPIC_ID, partitions }] })
      .finally(() => {
        hasAnswer = true;
      });
    await cluster.clock.settle();
    expect(hasAnswer).toBe(isAnswered);
    await cluster.clock.pass(15);
    expect((await answer)!.responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(bytes);
  });
});

import { describe, expect, it } from 'vitest';
import { CORRUPTION_PATIENCE_MS } from '../../../../src/broker/replication/fetch/corruption-patience.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { batch, TestCluster, TOPIC_ID } from './replication-fixture.ts';

const FIRST_SEGMENT = '/data/t-0/00000000000000000000.log';

/**
 * Two partitions of nine records, three in a segment, led by broker 1 and followed by broker 2. Broker 1 has started
 * anew with `change` made to the first segment of partition 0; broker 2 has nothing and cannot reach it,
 * unless it is in `isr`.
 */
async function corruptCluster(
  change: (content: Buffer, batchBytes: number) => Buffer,
  isr = [1],
): Promise<TestCluster> {
  const batchBytes = batch().length;
  const cluster = new TestCluster([1, 2], { logConfig: { segmentBytes: 3 * batchBytes } });
  cluster.isLinked = () => isr.length > 1;
  await cluster.start({ replicas: [1, 2], isr }, { replicas: [1, 2], isr });
  for (let i = 0; i < 9; i++) {
    for (const partition of [0, 1]) cluster.broker(1).append(batch(), -1, partition);
    await cluster.clock.settle();
  }
  const { disk } = cluster.broker(1);
  await cluster.broker(1).logManager.shutdown(1);
  await cluster.broker(1).crash();
  disk.setContent(FIRST_SEGMENT, change(Buffer.from(disk.contentOf(FIRST_SEGMENT)), batchBytes));
  await cluster.broker(1).start();
  await cluster.publish();
  return cluster;
}

/** The offsets that a consumer without a session gets of both partitions by one fetch, or the error code. */
async function fetched(cluster: TestCluster, from: readonly number[]): Promise<(number[] | number)[]> {
  const partitions = from.map((fetchOffset, partition) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: 100_000,
  }));
  const answer = await cluster.broker(1).fetch({
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1_000_000,
    sessionEpoch: -1,
    topics: [{ topicId: TOPIC_ID, partitions }],
  });
  return answer!.responses[0]!.partitions.map(({ errorCode, records }) =>
    errorCode === Errors.NONE ? Array.from(batchesOf(records!), each => Number(each.baseOffset)) : errorCode,
  );
}

describe('a corrupt log on a leader', () => {
  it('holds up neither consumers nor followers, of other partitions nor of its own, by a stray byte', async () => {
    const cluster = await corruptCluster(content => Buffer.concat([content, Buffer.alloc(1)]));
    expect(await fetched(cluster, [3, 0])).toEqual([
      [3, 4, 5],
      [0, 1, 2],
    ]);
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect([0, 1].map(index => cluster.broker(2).partition(index).log!.logEndOffset)).toEqual([9, 9]);
    expect(cluster.partitions.map(({ isr }) => isr)).toEqual([
      [1, 2],
      [1, 2],
    ]);
  });

  it('gives consumers and followers what stands before the corruption, and all of other partitions', async () => {
    const cluster = await corruptCluster((content, batchBytes) => content.fill(0, 2 * batchBytes));
    expect(await fetched(cluster, [0, 0])).toEqual([
      [0, 1],
      [0, 1, 2],
    ]);
    expect(await fetched(cluster, [2, 3])).toEqual([Errors.CORRUPT_MESSAGE, [3, 4, 5]]);
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect([0, 1].map(index => cluster.broker(2).partition(index).log!.logEndOffset)).toEqual([2, 9]);
    expect(cluster.partitions.map(({ isr }) => isr)).toEqual([[1], [1, 2]]);
  });

  it('lets consumers retry for a while if another replica is in sync, and then names the corruption', async () => {
    const cluster = await corruptCluster((content, batchBytes) => content.fill(0, 2 * batchBytes), [1, 2]);
    expect(await fetched(cluster, [2, 3])).toEqual([Errors.KAFKA_STORAGE_ERROR, [3, 4, 5]]);
    await cluster.run(2 * CORRUPTION_PATIENCE_MS);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    expect(await fetched(cluster, [2, 3])).toEqual([Errors.CORRUPT_MESSAGE, [3, 4, 5]]);
  });
});

it('a follower follows the start of a leader whose oldest segment is missing', async () => {
  const cluster = await corruptCluster(content => content, [1, 2]);
  const starts = () =>
    [1, 2].map(id => cluster.broker(id).logManager.getLog({ topic: 't', partition: 0 })!.logStartOffset);
  cluster.broker(1).disk.removeFileSync(FIRST_SEGMENT);
  expect((await fetched(cluster, [0]))[0]).toBe(Errors.OFFSET_OUT_OF_RANGE);
  cluster.broker(1).append(batch(), -1, 0);
  await cluster.run(5_000);
  expect(cluster.broker(2).logManager.getLog({ topic: 't', partition: 0 })!.logEndOffset).toBe(10);
  expect(starts()).toEqual([3, 3]);
});

it.each([5, 6])(
  'a leader without its epoch file confirms no epoch that may end in a hole up to %i',
  async end => {
    const size = batch().length;
    const cluster = new TestCluster([1]);
    await cluster.start({ replicas: [1], isr: [1] });
    const broker = cluster.broker(1);
    const lastFetchedEpoch = broker.log.latestEpoch!;
    for (let offset = 0; offset < 6; offset++) {
      if (offset === 3) await cluster.elect(1);
      broker.append(batch());
      await cluster.clock.settle();
    }
    const fetchAt = async (fetchOffset: number) => {
      const partitions = [{ partition: 0, fetchOffset, lastFetchedEpoch, partitionMaxBytes: 1 }];
      const answer = await broker.fetch({ sessionEpoch: -1, topics: [{ topicId: TOPIC_ID, partitions }] });
      return answer!.responses[0]!.partitions[0]!.errorCode;
    };
    for (const isFirst of [true, false]) {
      await broker.logManager.shutdown(1);
      await broker.crash();
      broker.disk.corrupt(FIRST_SEGMENT, 2 * size, Buffer.alloc((end - 2) * size));
      if (isFirst) broker.disk.removeFileSync('/data/t-0/leader-epoch-checkpoint');
      await broker.start();
      await cluster.publish();
      expect([await fetchAt(1), await fetchAt(end)]).toEqual([Errors.NONE, Errors.CORRUPT_MESSAGE]);
    }
  },
);

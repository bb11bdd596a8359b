import { describe, expect, it } from 'vitest';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { batch, type TestBroker, TestCluster, TOPIC_ID } from '../replication-fixture.ts';

const LARGE_BYTES = 5000;
const SMALL_BYTES = 900;

/** Partitions on one broker that reads them from its disk: number i has `counts[i]` batches of `sizes[i]` bytes. */
async function coldCluster(
  sizes: readonly number[],
  counts: readonly number[],
  beforeStart: (broker: TestBroker) => void = () => {},
): Promise<TestCluster> {
  const cluster = new TestCluster([1]);
  await cluster.start(...sizes.map(() => ({ replicas: [1] })));
  for (const [partition, size] of sizes.entries()) {
    for (let i = 0; i < counts[partition]!; i++) cluster.broker(1).append(batch(1, size), 1, partition);
  }
  await cluster.clock.settle();
  await cluster.broker(1).logManager.shutdown(1);
  await cluster.broker(1).crash();
  beforeStart(cluster.broker(1));
  await cluster.broker(1).start();
  await cluster.publish();
  return cluster;
}

/** A consumer that fetches `rounds` times: the partitions of which each answer had records, and the next offsets. */
async function consume(cluster: TestCluster, rounds: number, limits: { max: number; ofPartition: number }) {
  const offsets = cluster.partitions.map(() => 0);
  let changed = offsets.map((_, partition) => partition);
  let sessionId = 0;
  const answers: number[][] = [];
  for (let round = 0; round < rounds; round++) {
    const partitions = changed.map(partition => {
      return { partition, fetchOffset: offsets[partition]!, partitionMaxBytes: limits.ofPartition };
    });
    const asked = cluster.broker(1).fetch({
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: limits.max,
      sessionId,
      sessionEpoch: round,
      topics: [{ topicId: TOPIC_ID, partitions }],
    });
    await cluster.clock.pass(100);
    const answer = (await asked)!;
    sessionId = answer.sessionId;
    changed = [];
    for (const { partitionIndex, records } of answer.responses.flatMap(each => each.partitions)) {
      for (const { nextOffset } of batchesOf(records ?? Buffer.alloc(0))) {
        offsets[partitionIndex] = Number(nextOffset);
        if (!changed.includes(partitionIndex)) changed.push(partitionIndex);
      }
    }
    answers.push(changed);
  }
  return { offsets, answers };
}

describe('a fetch session that reads from disk', () => {
  it('gives a partition its turn whose batches are larger than what is left of an answer', async () => {
    const cluster = await coldCluster([SMALL_BYTES, LARGE_BYTES, SMALL_BYTES, SMALL_BYTES], [40, 10, 40, 40]);
    const { offsets, answers } = await consume(cluster, 12, { max: 4000, ofPartition: 2000 });
    expect(offsets[1]).toBeGreaterThanOrEqual(3);
    expect(answers.every(partitions => partitions.length > 0)).toBe(true);
  });

  it('fills an answer with other partitions where the first ones have no batch that fits', async () => {
    const sizes = [LARGE_BYTES, LARGE_BYTES, LARGE_BYTES, LARGE_BYTES, SMALL_BYTES, SMALL_BYTES];
    const cluster = await coldCluster(sizes, [9, 9, 9, 9, 9, 9]);
    const { answers } = await consume(cluster, 1, { max: 20_000, ofPartition: 4000 });
    expect(answers).toEqual([[0, 4, 5]]);
  });

  it('does not wait for a slow disk under one partition while others have news', async () => {
    let disk!: ReturnType<typeof slowReads>;
    const cluster = await coldCluster([SMALL_BYTES, SMALL_BYTES], [3, 3], starting => {
      disk = slowReads(starting, '/data/t-0/');
    });
    const broker = cluster.broker(1);
    const ask = (
      sessionId: number,
      sessionEpoch: number,
      offsets: readonly (readonly [number, number])[],
    ) => {
      const partitions = offsets.map(([partition, fetchOffset]) => {
        return { partition, fetchOffset, partitionMaxBytes: 100_000 };
      });
      const topics = [{ topicId: TOPIC_ID, partitions }];
      const limits = { maxWaitMs: 60_000, minBytes: 1, maxBytes: 1_000_000 };
      return broker.fetch({ ...limits, sessionId, sessionEpoch, topics });
    };
    const partitionsOf = (answer: Awaited<ReturnType<typeof ask>>) => {
      const told = answer!.responses.flatMap(({ partitions }) => partitions);
      return told.filter(({ records }) => records!.length > 0).map(({ partitionIndex }) => partitionIndex);
    };
    const full = ask(0, 0, [
      [0, 3],
      [1, 2],
    ]);
    await cluster.clock.settle();
    const { sessionId } = (await full)!;

    disk.hold();
    const both = ask(sessionId, 1, [
      [0, 0],
      [1, 0],
    ]);
    await cluster.clock.pass(100);
    expect(partitionsOf(await both)).toEqual([1]);

    const next = ask(sessionId, 2, [[1, 3]]);
    await cluster.clock.pass(1_000);
    broker.append(batch(), 1, 1);
    await cluster.clock.pass(100);
    expect(partitionsOf(await next)).toEqual([1]);

    const last = ask(sessionId, 3, [[1, 4]]);
    await cluster.clock.pass(1_000);
    disk.release();
    await cluster.clock.settle();
    expect(partitionsOf(await last)).toEqual([0]);
    expect(disk.reads).toBe(1);
  });
});

describe('a fetch session reports new high watermarks of partitions whose records it leaves out', () => {
  /** Opens a session at the ends of the partitions. Its function returns `[partition, high watermark, batches]` of each answer. */
  async function session(cluster: TestCluster, ends: readonly number[]) {
    let [sessionId, sessionEpoch] = [0, 0];
    const fetch = async (offsets: readonly (readonly [number, number])[]) => {
      const partitions = offsets.map(([partition, fetchOffset]) => {
        return { partition, fetchOffset, partitionMaxBytes: 100_000 };
      });
      const limits = { maxWaitMs: 100, minBytes: 1, maxBytes: LARGE_BYTES - 1 };
      const topics = [{ topicId: TOPIC_ID, partitions }];
      const asked = cluster.broker(1).fetch({ ...limits, sessionId, sessionEpoch: sessionEpoch++, topics });
      await cluster.clock.pass(500);
      const answer = (await asked)!;
      sessionId = answer.sessionId;
      return answer.responses
        .flatMap(each => each.partitions)
        .map(each => [each.partitionIndex, each.highWatermark, [...batchesOf(each.records!)].length]);
    };
    await fetch([...ends.entries()]);
    return fetch;
  }

  it('when the answer is full, each time that they move', async () => {
    const cluster = await coldCluster([0, 0, 0, 0], [0, 0, 0, 0]);
    const fetch = await session(cluster, [0, 0, 0, 0]);
    const append = async (...partitions: number[]) => {
      for (const partition of partitions) cluster.broker(1).append(batch(1, LARGE_BYTES), 1, partition);
      await cluster.clock.settle();
    };
    await append(0, 1, 2, 3);
    expect(await fetch([])).toEqual([
      [0, 1, 1],
      [1, 1, 0],
      [2, 1, 0],
      [3, 1, 0],
    ]);
    expect(await fetch([[0, 1]])).toEqual([[1, 1, 1]]);
    await append(3);
    expect(await fetch([[1, 1]])).toEqual([
      [2, 1, 1],
      [3, 2, 0],
    ]);
  });

  it('when the disk is slow', async () => {
    let disk!: ReturnType<typeof slowReads>;
    const cluster = await coldCluster([SMALL_BYTES], [3], starting => {
      disk = slowReads(starting, '/data/t-0/');
    });
    const fetch = await session(cluster, [3]);
    cluster.broker(1).append(batch(), 1, 0);
    await cluster.clock.settle();
    disk.hold();
    expect(await fetch([[0, 0]])).toEqual([[0, 4, 0]]);
    disk.release();
  });
});

/** Makes reads of the segments in `directory` wait between `hold` and `release`, and counts them from `hold` on. */
function slowReads({ disk }: TestBroker, directory: string) {
  let release = () => {};
  let held = Promise.resolve();
  const control = {
    reads: 0,
    hold() {
      control.reads = 0;
      held = new Promise(resolve => {
        release = resolve;
      });
    },
    release: () => release(),
  };
  const open = disk.openSync.bind(disk);
  disk.openSync = (path, mode) => {
    const file = open(path, mode);
    if (!path.startsWith(directory) || !path.endsWith('.log')) return file;
    const read = file.read.bind(file);
    file.read = async (...place) => {
      control.reads++;
      await held;
      return read(...place);
    };
    return file;
  };
  return control;
}

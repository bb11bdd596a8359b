import { describe, expect, it } from 'vitest';
import { memoryPool } from '../../../../../src/common/base/bytes/counted-memory.ts';
import { batch, TestCluster, TOPIC_ID } from '../replication-fixture.ts';

const LIMITS = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000_000 };

function from(fetchOffset: number) {
  return [{ topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }] }];
}

async function startWithEmptyPool(): Promise<TestCluster> {
  const cluster = new TestCluster([1]);
  await cluster.start({ replicas: [1] });
  memoryPool.trim();
  memoryPool.trim();
  return cluster;
}

describe('the memory of fetched records goes back to the pool', () => {
  it('after a fetch that has read them several times while it waited for more', async () => {
    const cluster = await startWithEmptyPool();
    const broker = cluster.broker(1);
    const records = batch(1, 8000);
    const frame = memoryPool.take(records.length);
    const frameBytes = frame.bytes.buffer.byteLength;
    records.copy(frame.bytes);
    broker.append(frame.bytes, 1);
    frame.release();
    await cluster.clock.settle();
    const waiting = broker.fetch({ ...LIMITS, maxWaitMs: 500, minBytes: 100_000, topics: from(0) });
    broker.append(batch(), 1);
    await cluster.clock.pass(500);
    await waiting;
    // The log takes its records out of the tail cache when it closes.
    await broker.logManager.shutdown(1);
    expect(memoryPool.freeBytes).toBe(0);
    broker.unsent.shift()!();
    expect(memoryPool.freeBytes).toBe(frameBytes);
  });

  it('after the last of two answers that share one read from disk', async () => {
    const cluster = await startWithEmptyPool();
    const broker = cluster.broker(1);
    broker.append(batch(1, 8000), 1);
    await cluster.clock.settle();
    await broker.logManager.shutdown(1);
    await broker.crash();
    await broker.start();
    await cluster.publish();
    const { sessionId } = (await broker.fetch({ ...LIMITS, sessionEpoch: 0, topics: from(1) }))!;
    broker.unsent.shift()!();
    const answers = [1, 2].map(sessionEpoch =>
      broker.fetch({ ...LIMITS, sessionId, sessionEpoch, topics: from(0) }),
    );
    await cluster.clock.settle();
    for (const answer of await Promise.all(answers)) {
      expect(answer!.responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(8000);
    }
    broker.unsent.shift()!();
    expect(memoryPool.freeBytes).toBe(0);
    broker.unsent.shift()!();
    expect(memoryPool.freeBytes).toBe(8192);
  });
});

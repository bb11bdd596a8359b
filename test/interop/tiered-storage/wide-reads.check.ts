import { expect, test } from 'vitest';
import {
  type ConsumerShape,
  KIB,
  MIB,
  STORE_MS,
  type TopicShape,
  WideTopic,
} from '../../support/tier/wide-reads-fixture.ts';

/* The bytes that a broker downloads for consumers of many partitions. `SEED` draws other batches and delays. */

const SMALL = { partitionMaxBytes: 128 * KIB };

function topicOf(partitions: number, partitionMib: number, batchKib = 64): TopicShape {
  return { partitions, partitionBytes: partitionMib * MIB, batchBytes: batchKib * KIB };
}

test.each<[string, TopicShape, ConsumerShape[]]>([
  ['100 partitions', topicOf(100, 2), [{}]],
  ['100 partitions in small fetches without a session', topicOf(100, 2), [{ ...SMALL, hasNoSession: true }]],
  ['100 partitions in answers that end within a read', topicOf(100, 2), [{ maxBytes: 1.5 * MIB }]],
  ['1,000 partitions', topicOf(1_000, 1.25), [{ hasNoSession: true }]],
  ['1,000 partitions in small fetches', topicOf(1_000, 0.5), [SMALL]],
  ['batches whose rests do not fit into the cache', topicOf(200, 4, 700), [{}]],
  ['two consumers at different offsets', topicOf(100, 3), [{}, { from: 0.5, hasNoSession: true }]],
  ['two slow consumers', topicOf(100, 2), [{ pauseMs: 3_000 }, { from: 0.5, pauseMs: 2_000 }]],
  ['a consumer that fetches every 15 s', topicOf(40, 4, 700), [{ pauseMs: 15_000 }]],
  ['a consumer that leaves 100 partitions', topicOf(100, 4), [{ leavesAfter: 100 * MIB }]],
  ['a consumer that leaves 8 partitions', topicOf(8, 30), [{ leavesAfter: 100 * MIB }]],
])('a broker downloads at most 1.2 times what it delivers: %s', async (_name, shape, consumers) => {
  const topic = new WideTopic(shape);
  await topic.run(...consumers);
  expect(topic.downloaded / topic.delivered).toBeLessThanOrEqual(1.2);
  expect(topic.cacheBytesMax).toBeLessThan(50 * MIB);
  await topic.runtime.pass(60_000);
  // Only indexes are left.
  expect(topic.reader.stats.cacheBytes).toBeLessThan(MIB);
});

test('a consumer that leaves after one answer has cost at most 17 MiB', async () => {
  const topic = new WideTopic(topicOf(1_000, 2));
  await topic.run({ leavesAfter: 1 });
  expect(topic.downloaded - topic.delivered).toBeLessThanOrEqual(17 * MIB);
});

test('a consumer of one partition gets 30 MiB in six round trips, also beside a wide one', async () => {
  for (const others of [[], [{ from: 0.5, leavesAfter: 100 * MIB }]]) {
    const topic = new WideTopic(topicOf(100, 32, 16));
    const [ms] = await topic.run({ partitions: 1, leavesAfter: 30 * MIB }, ...others);
    expect(ms).toBeLessThanOrEqual(6 * STORE_MS);
  }
});

test('48 consumers of one partition waste only the bytes that are on their way when they leave', async () => {
  const topic = new WideTopic(topicOf(1, 192, 16));
  const shape = { partitionMaxBytes: 64 * KIB, leavesAfter: 4 * MIB };
  await topic.run(...Array.from({ length: 48 }, (_, slot) => ({ from: slot / 48, ...shape })));
  expect(topic.downloaded - topic.delivered).toBeLessThan(64 * MIB);
});

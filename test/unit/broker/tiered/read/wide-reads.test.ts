import { expect, test } from 'vitest';
import { KIB, MIB, STORE_MS, WideTopic } from '../../../../support/tier/wide-reads-fixture.ts';

/* test/interop/tiered-storage/wide-reads.check.ts has the larger cases. */

test('a consumer of 100 partitions makes the broker download each byte once', async () => {
  const topic = new WideTopic({ partitions: 100, partitionBytes: 600 * KIB, batchBytes: 64 * KIB });
  await topic.run({ partitionMaxBytes: 128 * KIB });
  expect(topic.delivered).toBeGreaterThan(48 * MIB);
  expect(topic.downloaded).toBe(topic.delivered);
});

test('a consumer of one partition has 16 MiB on their way after its first two reads', async () => {
  const topic = new WideTopic({ partitions: 1, partitionBytes: 16 * MIB, batchBytes: 16 * KIB });
  const [ms] = await topic.run({ partitionMaxBytes: 128 * KIB });
  expect(ms).toBeLessThan(3 * STORE_MS);
});

test('a small read does not hold the larger buffer of its download', async () => {
  const topic = new WideTopic({ partitions: 1, partitionBytes: 2 * MIB, batchBytes: 16 * KIB });
  await topic.run({ partitionMaxBytes: 64 * KIB });
  expect(topic.heldBytesMax).toBeLessThanOrEqual(80 * KIB);
});

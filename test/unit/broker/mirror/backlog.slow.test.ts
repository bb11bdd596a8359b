import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { problemsOf } from '../../../support/ledger/problems.ts';
import { readEntries } from '../../../support/ledger/read-entries.ts';
import { startEastAndWest } from '../../../support/in-process/mirrored-clusters.ts';

const PARTITIONS = 12;
const BATCHES = 6;

test('partitions that catch up, return, and fall behind again keep each record at its offset', async () => {
  const { east, west } = await startEastAndWest({ topics: { orders: PARTITIONS } });
  const producer = await east.producer();
  /** Each batch is larger than a trial, and each partition gets more than the first fetch has room for. */
  const writeBacklog = async (): Promise<void> => {
    for (let batch = 0; batch < BATCHES; batch++) {
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        value: randomBytes(100_000).toString('hex'),
      }));
      await producer.send({ topic: 'orders', messages });
    }
  };
  await writeBacklog();
  await west.must('mirror create east');
  await west.checkpoint();
  await writeBacklog();
  await west.must('mirror pause east');
  await writeBacklog();
  await west.must('mirror resume east');
  await writeBacklog();
  await west.checkpoint();
  const written = await readEntries(east.cluster.bootstrapServers, 'orders');
  expect(written).toHaveLength(4 * BATCHES * PARTITIONS);
  expect(problemsOf(written, await readEntries(west.cluster.bootstrapServers, 'orders'))).toEqual([]);
}, 120_000);

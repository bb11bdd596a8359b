import { expect, test } from 'vitest';
import { committedBatches } from '../../../../../../src/programs/nodes/restore/topic/committed-batches.ts';
import type { PartitionCut } from '../../../../../../src/programs/nodes/restore/cut/transaction-cut.ts';
import { RecordBatch } from '../../../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../../../src/common/record/record-batch-builder.ts';
import { transactionMarkerBatch } from '../../../../../../src/common/record/transaction-marker.ts';

/** `-` is a plain batch, `1` a transactional one of producer 1, `1c` and `1a` are its markers. Resolves with offsets. */
async function committedOf(log: string, cut?: PartitionCut): Promise<unknown[]> {
  const batches = log.split(' ').map((word, offset) => {
    const producer = { producerId: Number(word[0]), producerEpoch: 0 };
    const marker = { ...producer, coordinatorEpoch: 0, isCommit: word[1] === 'c', transactionVersion: 0 };
    const options = word === '-' ? {} : { ...producer, baseSequence: 0, isTransactional: true };
    const batch = new RecordBatch(
      word.length > 1
        ? transactionMarkerBatch(marker, 0)
        : new RecordBatchBuilder(options).append({ timestamp: 0, key: null, value: null }).build(),
    );
    batch.setBaseOffset(offset);
    return batch;
  });
  async function* source(from: number | bigint) {
    yield* batches.slice(Number(from));
  }
  const offsets = [];
  for await (const { baseOffset } of committedBatches(source, 0, cut)) offsets.push(baseOffset);
  return offsets;
}

test('each batch follows the next marker of its own producer', async () => {
  expect(await committedOf('2c 1 2 - 2a 2 2c 2c 1 2 1c 1 2a 1a 3 -')).toEqual([1, 3, 5, 8, 15]);
});

test('the cut undoes commits, and commits open transactions of the right epoch', async () => {
  const commits = new Map([
    [2, 0],
    [3, 1],
  ]);
  expect(await committedOf('1 1c 1 1c 2 3', { aborts: new Set([3]), commits })).toEqual([0, 4]);
});

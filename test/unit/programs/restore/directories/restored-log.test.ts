import { expect, test } from 'vitest';
import type { PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import { parseEpochs } from '../../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { crc32c } from '../../../../../src/common/base/bytes/crc32c.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { cutSoundly } from '../../../../../src/programs/restore/cut/sound-cut.ts';
import { ReplicaFiles } from '../../../../../src/programs/restore/directories/replica-files.ts';
import { writeRestoredLog } from '../../../../../src/programs/restore/directories/restored-log.ts';
import { PieceReader } from '../../../../../src/programs/restore/source/piece-reader.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { entry, NOW_MS, piece } from '../../../broker/backup/backup-samples.ts';
import { SampleTier } from '../tiered-samples.ts';

const PRODUCER = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };

/** The entry of a log whose records below `offset` were deleted after the restored time. */
function deletedTo(offset: number, epoch: number): Partial<PartitionEntry> {
  return {
    logStartOffset: offset,
    baseOffset: offset,
    epochs: [{ epoch, startOffset: offset }],
    earlierStarts: [{ offset: 0, untilMs: NOW_MS + 1 }],
  };
}

/**
 * Restores a log with one batch for each offset. `null` stands for a piece that the store has lost. Returns the batches
 * and the checkpoint, both as `epoch@offset`.
 */
async function restore(epochs: (number | null)[], more: Partial<PartitionEntry>, isOpen = false) {
  const contents = epochs.map((epoch, baseOffset) => {
    const producer = isOpen && baseOffset === 0 ? PRODUCER : {};
    const builder = new RecordBatchBuilder({ ...producer, baseOffset, partitionLeaderEpoch: epoch ?? 0 });
    builder.append({ timestamp: NOW_MS, key: null, value: null });
    return builder.build();
  });
  const pieces = contents.map((bytes, at) =>
    piece(at, at + 1, { sizeInBytes: bytes.length, crc: crc32c(bytes) }),
  );
  const { source, plan: planned } = await new SampleTier().plan(entry(pieces, { leaderEpoch: 9, ...more }));
  for (const [at, { object }] of pieces.entries())
    if (epochs[at] !== null) await source.folder.store.put(source.folder.objectKey(object), contents[at]!);
  const reader = new PieceReader(source, true);
  const plan = (await cutSoundly(source, [planned], reader, () => {})).plans[0]!;
  const disk = new MemoryDisk();
  const files = new ReplicaFiles(disk, plan, ['/data']);
  const input = { reader, cut: undefined, corrections: undefined, timeMs: NOW_MS, onBytes: () => {} };
  await writeRestoredLog(plan, files, input);
  await files.finish();
  const log = disk.contentOf(disk.paths().find(path => path.endsWith('.log'))!);
  const checkpoint = parseEpochs(disk.contentOf('/data/orders-0/leader-epoch-checkpoint'), 'the file');
  return {
    batches: [...batchesOf(log)].map(each => `${each.partitionLeaderEpoch}@${each.baseOffset}`).join(' '),
    checkpoint: checkpoint.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' '),
  };
}

test('deleted records that come back have the epochs of their batches', async () => {
  expect((await restore([1, 1, 3, 5, 5, 5], deletedTo(4, 5))).checkpoint).toBe('1@0 3@2 5@3');
});

test('an epoch without records does not get the deleted records before it', async () => {
  expect((await restore([1, 3], deletedTo(2, 9))).checkpoint).toBe('1@0 3@1');
});

test('the markers that a restore adds have their epoch in the checkpoint', async () => {
  expect(await restore([0, 0], {}, true)).toEqual({ batches: '0@0 0@1 1009@2', checkpoint: '0@0 1009@2' });
});

test('the batch that stands for a lost end has no lower epoch than those before it', async () => {
  expect(await restore([1, 3, null], deletedTo(3, 9))).toEqual({
    batches: '1@0 3@1 3@2',
    checkpoint: '1@0 3@1',
  });
});

test('the epochs begin at the log start, and those of lost records stay', async () => {
  const epochs = [5, 6, 7].map(epoch => ({ epoch, startOffset: epoch - 3 }));
  expect(await restore([null, 3, 5, null, 7], { ...deletedTo(2, 5), epochs })).toEqual({
    batches: '3@1 5@2 7@4',
    checkpoint: '3@0 5@2 6@3 7@4',
  });
});

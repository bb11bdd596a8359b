import { isCorruption } from '../../../broker/backup/format/backup-folder.ts';
import { add64, max64, type Offset } from '../../../common/base/int64.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { checkedBatchesOf } from '../source/segment-batches.ts';

/**
 * Downloads the batches of a partition that end at or after `from`, in order: those of its remote segments, which can
 * overlap, and then those of its pieces. Throws {@link ToolError} at a corrupt object, unless such are skipped.
 */
export async function* backedUpBatches(
  { segments, corrupt, lost }: RestoreSource,
  reader: PieceReader,
  plan: PartitionPlan,
  from: Offset,
): AsyncGenerator<RecordBatch> {
  let next = from;
  for (const segment of plan.segments) {
    if (segment.endOffset < next) continue;
    try {
      for await (const batch of checkedBatchesOf(segments, segment)) {
        if (batch.lastOffset < next) continue;
        next = batch.nextOffset;
        yield batch;
      }
    } catch (error) {
      if (!isCorruption(error)) throw error;
      const first = max64(next, segment.startOffset);
      if (!reader.skipsDamaged) {
        throw new ToolError(
          `${error.message}. It has the offsets ${first} to ${segment.endOffset} of ${plan.name}. Put a good copy ` +
            'there, or restore without these records: --skip-damaged. Transactions that had markers among them may then be wrong',
        );
      }
      corrupt.add(error.message);
      lost.push({ partition: plan.name, from: first, to: add64(segment.endOffset, 1) });
    }
  }
  for (const piece of plan.pieces) {
    if (piece.endOffset <= next) continue;
    for (const batch of storedBatchesOf(await reader.read(plan.name, piece))) {
      if (batch.lastOffset < next) continue;
      next = batch.nextOffset;
      yield batch;
    }
  }
}

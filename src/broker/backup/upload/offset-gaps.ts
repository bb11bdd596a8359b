import { diff64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';

/** Whether a record is missing from `expected` up to the end of `batch`. Compaction leaves such gaps. */
export function followsGap(batch: RecordBatch, expected: Offset): boolean {
  return batch.baseOffset > expected || batch.count < diff64(batch.nextOffset, batch.baseOffset);
}

import { isStamped } from '../../../broker/delay/due-search.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import { foreignMarker, stamped } from '../../../common/record/transaction-marker.ts';
import type { PartitionCut } from './transaction-cut.ts';

/** Returns `batch`, or an abort marker in its place if it is a commit that the cut undoes. */
export function afterCut(batch: RecordBatch, cut: PartitionCut | undefined): RecordBatch {
  if (!batch.isControlBatch || !cut?.aborts.has(batch.baseOffset)) return batch;
  const bytes = foreignMarker(batch, false, batch.maxTimestamp);
  const abort = new RecordBatch(isStamped(batch) ? stamped(bytes) : bytes);
  abort.setBaseOffset(batch.baseOffset);
  abort.setPartitionLeaderEpoch(batch.partitionLeaderEpoch);
  return abort;
}

import { isStamped } from '../../../broker/delay/due-search.ts';
import type { ProducerId, Timestamp } from '../../../common/base/int64.ts';
import { TimestampType } from '../../../common/record/record.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import { transactionMarkerBatch } from '../../../common/record/transaction-marker.ts';
import type { PartitionCut } from './transaction-cut.ts';

export interface Producer {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
}

/** Returns `batch`, or an abort marker in its place if it is a commit that the cut undoes. */
export function afterCut(batch: RecordBatch, cut: PartitionCut | undefined): RecordBatch {
  if (!batch.isControlBatch || !cut?.aborts.has(batch.baseOffset)) return batch;
  const bytes = marker(batch, false, batch.maxTimestamp);
  const abort = new RecordBatch(isStamped(batch) ? stamped(bytes) : bytes);
  abort.setBaseOffset(batch.baseOffset);
  abort.setPartitionLeaderEpoch(batch.partitionLeaderEpoch);
  return abort;
}

/** The coordinator epoch does not matter: no coordinator knows the producers of a restored log. */
export function marker(
  { producerId, producerEpoch }: Producer,
  isCommit: boolean,
  timestamp: Timestamp,
): Buffer {
  return transactionMarkerBatch(
    { producerId, producerEpoch, coordinatorEpoch: 0, isCommit, transactionVersion: 0 },
    timestamp,
  );
}

/** Gives a batch LogAppendTime. In a topic with a delay, a batch with CreateTime would make all earlier ones due. */
export function stamped(bytes: Buffer): Buffer {
  const batch = new RecordBatch(bytes);
  batch.setMaxTimestamp(TimestampType.LOG_APPEND_TIME, batch.maxTimestamp);
  return bytes;
}

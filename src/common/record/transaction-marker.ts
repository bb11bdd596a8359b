import type { ProducerId, Timestamp } from '../base/int64.ts';
import { ControlRecordType, endTransactionMarkerBatch } from './control-records.ts';
import { TimestampType } from './record.ts';
import { RecordBatch } from './record-batch.ts';

/** The end of a producer's transaction in one partition, as the transaction coordinator has decided it. */
export interface TransactionMarker {
  readonly producerId: ProducerId;
  /** The transaction's producer epoch. With transaction version 2, the bumped epoch that the producer uses next. */
  readonly producerEpoch: number;
  /** The leader epoch of the transaction coordinator's partition. An older one than the last seen is fenced. */
  readonly coordinatorEpoch: number;
  readonly isCommit: boolean;
  /** The transaction version: 0, 1 or 2. It is not written to the log. */
  readonly transactionVersion: number;
}

/** The control batch of `marker`, with base offset 0. */
export function transactionMarkerBatch(marker: TransactionMarker, timestamp: Timestamp): Buffer {
  const { producerId, producerEpoch, coordinatorEpoch, isCommit } = marker;
  const type = isCommit ? ControlRecordType.COMMIT : ControlRecordType.ABORT;
  return endTransactionMarkerBatch({ producerId, producerEpoch, type, coordinatorEpoch, timestamp });
}

export type Producer = Pick<TransactionMarker, 'producerId' | 'producerEpoch'>;

/** The marker for a producer of a restored or mirrored log. No coordinator knows it, so that epoch does not matter. */
export function foreignMarker(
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

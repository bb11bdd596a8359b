import type { ProducerId, Timestamp } from '../base/int64.ts';
import { ControlRecordType, endTransactionMarkerBatch } from './control-records.ts';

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

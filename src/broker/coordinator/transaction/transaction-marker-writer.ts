import type { ProducerId } from '../../../common/base/int64.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';

/** The outcome of a transaction, to be written to its partitions. */
export interface TransactionMarkers {
  readonly transactionalId: string;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** The leader epoch of the coordinator's partition: a partition refuses the markers of an earlier one. */
  readonly coordinatorEpoch: number;
  readonly isCommit: boolean;
  /** The client's transaction version. From 2 on, the marker's epoch is one higher than that of the records. */
  readonly transactionVersion: number;
  readonly partitions: readonly TopicPartition[];
}

/**
 * - written: every partition has its marker, or does not exist any more.
 * - fenced: a partition has seen a marker of a later coordinator.
 * - cancelled: they are not wanted any more.
 */
export type MarkerOutcome = 'written' | 'fenced' | 'cancelled';

/** Writes the markers of a transaction to its partitions, on whichever brokers lead them. */
export interface TransactionMarkerWriter {
  /** Retries while `isWanted` returns true. Never rejects. */
  write(markers: TransactionMarkers, isWanted: () => boolean): Promise<MarkerOutcome>;
}

import type { LeaderEpoch, Offset, ProducerId } from '../../../common/base/int64.ts';
import type { VerificationGuard } from '../../log/producers/verification-guard.ts';
import type { TransactionOperation } from '../../../common/protocol/transaction-operation.ts';

/** A partition of a coordinator's topic. */
export interface CoordinatorPartition {
  readonly topic: string;
  readonly partition: number;
}

/**
 * The events of a partition for its coordinator. They may be called from inside {@link PartitionWriter.append}, but
 * never after {@link PartitionWriter.deregisterListener}.
 */
export interface PartitionListener {
  /** All records below `offset` are committed. `offset` never goes back. */
  onHighWatermarkUpdated(offset: Offset): void;
  /**
   * A batch that {@link PartitionWriter.append} had accepted could not be written, nor could later ones. `code` is
   * Kafka's error code (`KAFKA_STORAGE_ERROR`). The shard stops, and answers no more requests from its memory.
   */
  onWriteFailed(code: number): void;
}

/** A client's transaction that includes records in a coordinator's partition, such as committed offsets. */
export interface ClientTransaction {
  readonly transactionalId: string;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly operation: TransactionOperation;
}

/** The options for appending one batch. */
export interface CoordinatorAppendOptions {
  /** For a batch in a transaction: the result of {@link PartitionWriter.verifyTransaction}. */
  readonly verificationGuard?: VerificationGuard | undefined;
  /** For a transaction marker: the transaction version of its producer. Default 0. */
  readonly transactionVersion?: number;
}

/**
 * Writes to a coordinator's partitions. The server implements it on the replicated log.
 *
 * Order of calls for a partition: `registerListener` when its load begins; `append` while it is active;
 * `deregisterListener` when it is unloaded.
 */
export interface PartitionWriter {
  /** Calls `listener` from now on, the first time at the next change of the high watermark. */
  registerListener(partition: CoordinatorPartition, listener: PartitionListener): void;
  deregisterListener(partition: CoordinatorPartition, listener: PartitionListener): void;
  /**
   * Calls `append` at the end of this turn of the event loop, and writes the batches that it appends in the same turn.
   * Optional: a writer need not know when a turn ends.
   */
  atEndOfTurn?(append: () => void): void;
  /** The largest batch that the partition takes now, in bytes (`max.message.bytes`). */
  maxBatchBytes(partition: CoordinatorPartition): number;
  /**
   * Asks the transaction coordinator to verify that `partition` belongs to `transaction`, or to add it (KIP-890).
   * Returns `undefined` if that is not needed: the transaction already has records in the partition, or verification is
   * off.
   *
   * Throws or rejects with `KafkaError`: `NOT_LEADER_OR_FOLLOWER`, `INVALID_PRODUCER_EPOCH`, or the transaction
   * coordinator's error.
   */
  verifyTransaction(
    partition: CoordinatorPartition,
    transaction: ClientTransaction,
  ): Promise<VerificationGuard> | undefined;
  /**
   * Appends one whole record batch (format v2, base offset 0: offsets and the partition leader epoch are filled in) as
   * the leader with the origin `coordinator`, acks=all. It returns before the batch is written. `batch` belongs to the
   * log afterwards. Returns the offset after the last record.
   *
   * Throws `KafkaError`: `NOT_LEADER_OR_FOLLOWER` if this broker does not lead the partition in `leaderEpoch`,
   * `NOT_ENOUGH_REPLICAS`, `MESSAGE_TOO_LARGE`, `UNKNOWN_TOPIC_OR_PARTITION`, `KAFKA_STORAGE_ERROR`; for a
   * transactional batch `INVALID_PRODUCER_EPOCH`, `INVALID_TXN_STATE`; for a transaction marker
   * `INVALID_PRODUCER_EPOCH`, `TRANSACTION_COORDINATOR_FENCED`. After an error, nothing is staged.
   */
  append(
    partition: CoordinatorPartition,
    leaderEpoch: LeaderEpoch,
    batch: Buffer,
    options?: CoordinatorAppendOptions,
  ): Offset;
  /**
   * Deletes the records below `offset`, which must be committed and no longer needed. They may reappear after a crash.
   * Throws `KafkaError`, as {@link append} does.
   */
  deleteRecords(partition: CoordinatorPartition, offset: Offset): void;
}

/** The offsets of a partition's log. */
export interface PartitionBounds {
  /** Identifies the log. Another copy of the partition may be compacted differently. */
  readonly log?: object;
  readonly logStartOffset: Offset;
  /** Exclusive. It counts batches that still wait for the disk, and so goes back if their write fails. */
  readonly logEndOffset: Offset;
  /** Exclusive. */
  readonly highWatermark: Offset;
  /** Whether fewer replicas are in sync than `min.insync.replicas` requires. The high watermark then cannot advance. */
  readonly isUnderMinIsr: boolean;
  /** Whether it is certain that no leader has committed a record at or above `highWatermark`. */
  readonly isHighWatermarkExact: boolean;
}

/** Reads a coordinator's partitions. The server implements it on the log. */
export interface PartitionReader {
  /** Returns `undefined` if this broker does not have the partition. */
  bounds(partition: CoordinatorPartition): PartitionBounds | undefined;
  /**
   * Asks other nodes whether `leaderEpoch` is still the latest epoch of the partition. Returns `undefined` if the
   * partition has no other replica. Throws or rejects with `KafkaError`: `NOT_LEADER_OR_FOLLOWER`, or
   * `REQUEST_TIMED_OUT` if nobody can tell.
   */
  confirmLeadership(partition: CoordinatorPartition, leaderEpoch: LeaderEpoch): Promise<void> | undefined;
  /**
   * Reads about `maxBytes` of whole batches, starting with the batch that holds `offset`, and also above the high
   * watermark. Waits for that batch if it is not written yet. Returns at least one batch, or an empty buffer at the end
   * of the log. Rejects with `KafkaError`.
   */
  read(partition: CoordinatorPartition, offset: Offset, maxBytes: number): Promise<Buffer>;
  /** Has the log check the place of `offset`, for which {@link read} has returned a batch with a wrong checksum. */
  suspect?(partition: CoordinatorPartition, offset: Offset): void;
  /**
   * To be called when {@link read} has failed. Resolves with the offset to read next: `offset` while corruption may still
   * be repaired, the one behind it once it is given up. `undefined` if the failure has another cause.
   */
  afterCorruption?(partition: CoordinatorPartition, offset: Offset): Promise<Offset | undefined>;
}

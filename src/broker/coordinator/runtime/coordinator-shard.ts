import type { Logger } from '../../../common/base/logger.ts';
import type { LeaderEpoch, Offset, ProducerId, Timestamp } from '../../../common/base/int64.ts';
import type { SnapshotRegistry } from '../../../common/base/collections/snapshot-registry.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { StateGate } from '../../memory/state-gate.ts';

/** The key and value bytes of a record in a coordinator's partition; a null value is a tombstone. */
export interface SerializedRecord {
  readonly key: Buffer;
  readonly value: Buffer | null;
}

/** Converts a coordinator's records to bytes and back. */
export interface CoordinatorRecordSerde<R> {
  serialize(record: R): SerializedRecord;
  /**
   * Returns `undefined` for an unknown type of record, which is then skipped. Throws `MalformedError` if the bytes do
   * not match their type. The record must not keep references to the given buffers.
   */
  deserialize(key: Buffer, value: Buffer | null): R | undefined;
}

/** The offset of a record, and the producer of its transaction. */
export interface RecordPosition {
  readonly offset: Offset;
  /** -1 for a record outside of any transaction. */
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** When the coordinator wrote the record's batch. Wall clock, ms. */
  readonly timestamp?: Timestamp;
}

/** The result of a shard's operation. */
export interface CoordinatorResult<T, R> {
  /** The records to append, in this order. */
  readonly records: readonly R[];
  /** Whether the records must go in one batch (default), so that a reader sees all of them or none. */
  readonly atomic?: boolean;
  /** Delivered once the records, and all state that the operation may have read, are committed. */
  readonly response: T;
  /**
   * Whether the runtime replays the records into the shard (default). `false` where the operation has changed the
   * state itself; it must then undo that in `onCompleted` when the append fails.
   */
  readonly replay?: boolean;
  /** Called before the response is delivered: without a code when committed, with Kafka's error code when not. */
  readonly onCompleted?: (code?: number) => void;
}

/** A long computation that returns a `T`. It yields about every millisecond, so that the event loop can run. */
export type Steps<T> = Generator<void, T, void>;

/**
 * The result of a write operation, or the steps that compute it. Between two steps no other write operation of the
 * shard runs, but the metadata and the clock may change. The remaining steps are dropped if the shard is unloaded.
 */
export type OperationOutcome<T, R> = CoordinatorResult<T, R> | Steps<CoordinatorResult<T, R>>;

export type TimerOperation<R> = () => OperationOutcome<void, R>;

/** Timers of a shard, by key. Their operations run inside the shard, as write operations do. */
export interface CoordinatorTimer<R> {
  /** Runs `operation` once after `delayMs`. Replaces an operation that is scheduled under `key`. */
  schedule(key: string, delayMs: number, operation: TimerOperation<R>): void;
  /**
   * Runs `operation` without a delay, and cancels an operation that is scheduled under `key`. For events from outside
   * the shard: an operation must not call it.
   */
  run(key: string, operation: TimerOperation<R>): void;
  cancel(key: string): void;
  isScheduled(key: string): boolean;
}

/**
 * The state machine for one partition of a coordinator's topic. It is synchronous and has no effects. All its state
 * must be in containers of the {@link SnapshotRegistry}, or be reverted by `onCompleted`.
 */
export interface CoordinatorShard<R> {
  /** Applies a record, either a new one or one read from the log. Must depend on nothing but the log. */
  replay(record: R, position: RecordPosition): void;
  /** A transaction that wrote to this partition has ended. */
  replayEndTransactionMarker(producerId: ProducerId, producerEpoch: number, committed: boolean): void;
  /** The log has been replayed: start timers. */
  onLoaded(): void;
  /** The shard is about to be dropped: answer the waiting requests. */
  onUnloaded(): void;
}

/** The services that the runtime gives a shard. */
export interface CoordinatorShardContext<R> {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly registry: SnapshotRegistry;
  /** Admits new state. The memory of the containers in `registry` counts for it. */
  readonly memory: StateGate;
  readonly timer: CoordinatorTimer<R>;
  readonly partition: number;
  /** The leader epoch of the partition. It can rise while the shard stays active. */
  leaderEpoch(): LeaderEpoch;
}

export type CoordinatorShardFactory<S, R> = (context: CoordinatorShardContext<R>) => S;

/** A result that changes nothing. */
export function emptyResult<R>(): CoordinatorResult<void, R> {
  return { records: [], response: undefined };
}

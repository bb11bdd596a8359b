import { InvariantError, invariant } from '../../../common/base/assert.ts';
import { type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { SnapshotRegistry } from '../../../common/base/collections/snapshot-registry.ts';
import type { CompressionType } from '../../../common/compression/compression-type.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { TransactionMarker } from '../../../common/record/transaction-marker.ts';
import type { VerifiedTransaction } from './coordinator-batch.ts';
import { coordinatorErrorCode, coordinatorErrorOf, coordinatorReasonOf } from './coordinator-errors.ts';
import { CoordinatorLog, type LogOwner } from './coordinator-log.ts';
import {
  type CoordinatorRecordSerde,
  type CoordinatorResult,
  type CoordinatorShard,
  type CoordinatorShardFactory,
  emptyResult,
  type OperationOutcome,
  type SerializedRecord,
  type Steps,
  type TimerOperation,
} from './coordinator-shard.ts';
import { type DueOperation, ShardTimers } from './coordinator-timer.ts';
import { type Completion, DeferredEvents } from './deferred-events.ts';
import type { OperationTurns, Task } from './operation-turns.ts';
import type { CoordinatorPartition, PartitionListener, PartitionWriter } from './partition-writer.ts';
import type { StateGate } from '../../memory/state-gate.ts';

/**
 * | from    | to      | when                                                                     |
 * |---------|---------|--------------------------------------------------------------------------|
 * | INITIAL | LOADING | this broker becomes the leader of the partition                          |
 * | LOADING | ACTIVE  | the log has been replayed, and all that was replayed is committed        |
 * | LOADING | FAILED  | the log could not be read, or a record in it could not be understood     |
 * | FAILED  | LOADING | this broker becomes the leader again, in a later epoch                   |
 * | ACTIVE  | FAILED  | a batch that had been staged could not be written; it is loaded anew     |
 * | ACTIVE  | FAILED  | the log gave a batch other offsets than the state; it is loaded anew     |
 * | any     | CLOSED  | another broker leads the partition, it is deleted, or the broker stops   |
 */
export type CoordinatorState = 'INITIAL' | 'LOADING' | 'ACTIVE' | 'FAILED' | 'CLOSED';

/** The options that all shards of a coordinator share. */
export interface CoordinatorOptions<S extends CoordinatorShard<R>, R> {
  /** The topic that holds the coordinator's log. */
  readonly topic: string;
  readonly serde: CoordinatorRecordSerde<R>;
  readonly shardFactory: CoordinatorShardFactory<S, R>;
  readonly writer: PartitionWriter;
  /**
   * How long records wait for others to share their batch, ms. 0 means no wait. -1 means until the end of the current
   * turn of the event loop, which adds no delay under low load and makes large batches under high load.
   */
  readonly appendLingerMs: number;
  /** The longest that a request waits for its turn in the shard, and a response for its commit, ms. */
  readonly writeTimeoutMs: number;
  readonly compression: CompressionType;
}

/** The options of a shard, with the turns and the memory that it shares with the other shards. */
type ContextOptions<S extends CoordinatorShard<R>, R> = CoordinatorOptions<S, R> & {
  readonly turns: OperationTurns;
  readonly memory: StateGate;
};

type Complete<T> = (code: number | undefined, response?: T, reason?: string) => void;

/** How long a timer's operation that failed waits for its next attempt, ms. */
const TIMER_RETRY_MS = 500;

/**
 * One shard with its log, waiting responses, timers and committed offset. The state has a snapshot at the committed
 * offset and at the end of every later batch.
 */
export class CoordinatorContext<S extends CoordinatorShard<R>, R> implements PartitionListener, LogOwner<R> {
  readonly partition: CoordinatorPartition;
  readonly registry = new SnapshotRegistry();
  readonly timers: ShardTimers<R>;
  readonly shard: S;
  epoch: LeaderEpoch;
  state: CoordinatorState = 'INITIAL';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: ContextOptions<S, R>;
  private readonly onFailed: () => void;
  private readonly deferred = new DeferredEvents();
  private deadlineTimer: Timer | undefined;
  private readonly log: CoordinatorLog<R>;
  private committed: Offset = 0;
  /** The highest high watermark reported. During an append it can be ahead of the known end of the log. */
  private highWatermark: Offset = 0;
  /** Whether the log has been replayed. */
  private isLoaded = false;

  /** `onFailed` is called when a failed write has stopped the shard. */
  constructor(
    runtime: Runtime,
    logger: Logger,
    options: ContextOptions<S, R>,
    partition: number,
    epoch: LeaderEpoch,
    onFailed: () => void,
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.onFailed = onFailed;
    this.partition = { topic: options.topic, partition };
    this.epoch = epoch;
    this.timers = new ShardTimers(runtime, (key, due) => this.runTimer(key, due));
    const { registry, timers: timer } = this;
    const leaderEpoch = () => this.epoch;
    const { memory } = options;
    registry.chargeTo(memory);
    this.shard = options.shardFactory({ runtime, logger, registry, memory, timer, partition, leaderEpoch });
    this.log = new CoordinatorLog(runtime, logger, { ...options, partition: this.partition }, this);
  }

  /**
   * Ends the load: the state holds the log up to `written`, with snapshots at the batch ends around `highWatermark`. A
   * new leader learns only from its followers how far the former leader had committed. So the shard starts to serve
   * when the high watermark reaches `written`. Before that, it could return an older offset than one that was
   * acknowledged (G4).
   */
  activate(written: Offset, highWatermark: Offset): void {
    invariant(this.state === 'LOADING', 'G5', () => `${this.state} shard activated`);
    this.log.written = written;
    this.committed = this.registry.snapshots[0]!.epoch;
    this.isLoaded = true;
    this.onHighWatermarkUpdated(highWatermark);
  }

  /** Whether the log has been replayed, and holds records that are not committed. */
  get awaitsCommit(): boolean {
    return this.isLoaded && this.committed < this.log.written;
  }

  private maybeServe(): void {
    if (!this.isLoaded) return;
    this.advance();
    if (this.highWatermark < this.log.written) return;
    this.state = 'ACTIVE';
    try {
      this.shard.onLoaded();
    } catch (error) {
      this.onUnexpected('a shard could not begin to serve', error);
      this.stop('FAILED');
    }
  }

  /**
   * Runs a write operation and calls `complete` once with its outcome. Operations take effect in the order of these
   * calls: at once, or in a later turn if the coordinator is busy. With `transaction`, the records belong to that
   * transaction, and the shard learns its outcome from the marker.
   */
  write<T>(
    operation: (shard: S) => OperationOutcome<T, R>,
    complete: Complete<T>,
    transaction?: VerifiedTransaction,
  ): void {
    const { clock } = this.runtime;
    const deadlineMs = clock.monotonicMs() + this.options.writeTimeoutMs;
    const inTime = (shard: S): OperationOutcome<T, R> => {
      // This bounds the queue of a shard that gets more requests than it can serve.
      if (clock.monotonicMs() > deadlineMs) throw new KafkaError(Errors.REQUEST_TIMED_OUT);
      return operation(shard);
    };
    this.submit(this.taskOf(inTime, complete, transaction), complete);
  }

  private runTimer(key: string, due: DueOperation<R>): void {
    let operation: TimerOperation<R> | undefined;
    const complete = (code: number | undefined): void => {
      if (code !== undefined && operation !== undefined) this.retryTimer(key, operation, code);
    };
    const run = (): OperationOutcome<void, R> => {
      operation = due();
      return operation?.() ?? emptyResult();
    };
    this.submit(this.taskOf(run, complete), complete);
  }

  /** Runs `task` in its turn. Calls `refuse` instead if the shard has stopped by then. */
  private submit(task: Task, refuse: (code: number) => void): void {
    this.options.turns.submit(this, () => {
      try {
        if (this.state === 'ACTIVE') return task();
        refuse(Errors.NOT_COORDINATOR);
      } catch (error) {
        this.onUnexpected('the records of an operation could not be appended', error);
        refuse(Errors.UNKNOWN_SERVER_ERROR);
      }
      return true;
    });
  }

  private taskOf<T>(
    operation: (shard: S) => OperationOutcome<T, R>,
    complete: Complete<T>,
    transaction?: VerifiedTransaction,
  ): Task {
    let outcome: OperationOutcome<T, R> | undefined;
    let result: CoordinatorResult<T, R> | undefined;
    const serialized: SerializedRecord[] = [];
    return () => {
      try {
        // Flush first: if this operation fails, it must not revert the records of other operations.
        if (transaction !== undefined) this.flushOrThrow();
        outcome ??= operation(this.shard);
        result ??= 'records' in outcome ? outcome : this.takeSteps(outcome);
        if (result === undefined) return false;
        const { records } = result;
        // The records of an operation in steps may fill several batches: serializing them is a long computation, too.
        // A pause can end the operation without a call of `onCompleted`, so a result that has one is not paused.
        const mayPause = result !== outcome && result.atomic === false && result.onCompleted === undefined;
        while (serialized.length < records.length) {
          if (mayPause && serialized.length > 0 && this.pauses()) return false;
          serialized.push(this.options.serde.serialize(records[serialized.length]!));
        }
      } catch (error) {
        const code = coordinatorErrorOf(error);
        if (code === Errors.UNKNOWN_SERVER_ERROR) this.onUnexpected('a write operation failed', error);
        complete(code, undefined, coordinatorReasonOf(error));
        return true;
      }
      this.append(result, serialized, complete, transaction);
      return true;
    };
  }

  /** Returns the result of the steps, or `undefined` if the turn is over before it. */
  private takeSteps<T>(steps: Steps<T>): T | undefined {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (this.pauses()) return undefined;
    }
  }

  /** Whether the running operation must pause. If so, the batch being filled is appended first. */
  private pauses(): boolean {
    if (!this.options.turns.isOver) return false;
    // Flush before the pause: a batch that failed during it would revert state that the operation has read.
    this.flushOrThrow();
    return true;
  }

  private flushOrThrow(): void {
    const code = this.log.flush();
    if (code !== undefined) throw new KafkaError(code);
  }

  private append<T>(
    result: CoordinatorResult<T, R>,
    serialized: readonly SerializedRecord[],
    complete: Complete<T>,
    transaction: VerifiedTransaction | undefined,
  ): void {
    const done: Completion = code => {
      try {
        result.onCompleted?.(code);
      } catch (error) {
        this.onUnexpected('the completion of a write operation failed', error);
      }
      if (code === undefined) complete(undefined, result.response);
      else complete(code);
    };
    if (serialized.length === 0) this.awaitPresentState(done);
    else this.log.append({ result, serialized, transaction, done });
  }

  /** Reads the state that is committed as far as this broker knows. */
  read<T>(operation: (shard: S, committedOffset: Offset) => T): T {
    return operation(this.shard, this.committed);
  }

  /**
   * As {@link read}, but throws `COORDINATOR_LOAD_IN_PROGRESS` if the operation has read a value that a record above the
   * high watermark changes. A former leader may have acknowledged that record, or may have refused it (G4).
   */
  readUndisputed<T>(operation: (shard: S, committedOffset: Offset) => T): T {
    const before = this.registry.outdatedReads;
    const isDisputed = (): boolean => this.registry.outdatedReads !== before;
    try {
      const result = this.read(operation);
      if (!isDisputed()) return result;
    } catch (error) {
      if (!isDisputed()) throw error;
    }
    throw new KafkaError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
  }

  /** For an operation that wrote nothing: waits until the state that it may have read is committed. */
  private awaitPresentState(done: Completion): void {
    if (this.log.awaitBatch(done)) return;
    if (this.committed < this.log.written) this.defer(done);
    else done();
  }

  /**
   * Ends a producer's transaction: its records take effect or are dropped. Calls `complete` once. If the log fences the
   * marker, `complete` gets the log's error code and nothing has changed.
   */
  completeTransaction(marker: TransactionMarker, complete: Completion): void {
    this.submit(() => {
      this.log.endTransaction(marker, complete);
      return true;
    }, complete);
  }

  onWritten(waiting: readonly Completion[]): void {
    for (const done of waiting) this.defer(done);
    this.advance();
  }

  onOutOfStep(): void {
    this.stop('FAILED');
    this.onFailed();
  }

  private defer(done: Completion): void {
    const deadlineMs = this.runtime.clock.monotonicMs() + this.options.writeTimeoutMs;
    this.deferred.add(this.log.written, deadlineMs, done);
    if (this.deadlineTimer === undefined) this.armDeadline(this.options.writeTimeoutMs);
  }

  private armDeadline(delayMs: number): void {
    this.deadlineTimer = this.runtime.timers.after(delayMs, () => {
      const now = this.runtime.clock.monotonicMs();
      this.deadlineTimer = undefined;
      this.deferred.expire(now, coordinatorErrorCode(Errors.REQUEST_TIMED_OUT));
      const next = this.deferred.nextDeadlineMs;
      if (next !== undefined) this.armDeadline(Math.max(1, next - now));
    });
  }

  onHighWatermarkUpdated(offset: Offset): void {
    if (offset > this.highWatermark) this.highWatermark = offset;
    if (this.state === 'LOADING') this.maybeServe();
    else if (!this.log.isAppending) this.advance();
  }

  private advance(): void {
    if (this.state !== 'ACTIVE' && this.state !== 'LOADING') return;
    const reached = min64(this.highWatermark, this.log.written);
    // The high watermark can lie inside a batch. Use the last snapshot at or below it.
    let committed = this.committed;
    for (const { epoch } of this.registry.snapshots) {
      if (epoch > reached) break;
      committed = epoch;
    }
    if (committed <= this.committed) return;
    this.committed = committed;
    this.registry.deleteBefore(committed);
    this.deferred.completeUpTo(committed);
  }

  onWriteFailed(code: number): void {
    if (this.state !== 'ACTIVE') return;
    this.logger.error('the log of a coordinator cannot be written', {
      topic: this.partition.topic,
      partition: this.partition.partition,
      code,
    });
    this.stop('FAILED');
    this.onFailed();
  }

  /** Stops the shard. Waiting requests get `NOT_COORDINATOR`. */
  close(): void {
    if (this.state !== 'CLOSED') this.stop('CLOSED');
  }

  /** Stops the shard after a failed load. */
  fail(): void {
    this.stop('FAILED');
  }

  private stop(state: 'FAILED' | 'CLOSED'): void {
    const was = this.state;
    this.state = state;
    if (state === 'CLOSED') this.registry.chargeTo(undefined);
    this.timers.cancelAll();
    this.deadlineTimer?.cancel();
    this.deadlineTimer = undefined;
    const waiting = this.log.drop();
    this.deferred.failAll(Errors.NOT_COORDINATOR);
    for (const done of waiting) done(Errors.NOT_COORDINATOR);
    if (was === 'ACTIVE') this.shard.onUnloaded();
    // The callbacks above may have scheduled new timers.
    this.timers.cancelAll();
  }

  private retryTimer(key: string, operation: TimerOperation<R>, code: number): void {
    if (this.state !== 'ACTIVE' || this.timers.isScheduled(key)) return;
    this.logger.warn('the operation of a timer failed and is tried again', { key, code });
    this.timers.schedule(key, TIMER_RETRY_MS, operation);
  }

  /** Logs a bug in the shard. A broken invariant also stops the shard, because its state cannot be trusted. */
  onUnexpected(message: string, error: unknown): void {
    const stack = error instanceof Error ? error.stack : String(error);
    this.logger.error(message, {
      topic: this.partition.topic,
      partition: this.partition.partition,
      error: stack,
    });
    if (error instanceof InvariantError && this.state === 'ACTIVE') this.stop('FAILED');
  }
}

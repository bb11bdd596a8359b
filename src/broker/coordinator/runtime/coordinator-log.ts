import { invariant } from '../../../common/base/assert.ts';
import { add64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { SnapshotRegistry } from '../../../common/base/collections/snapshot-registry.ts';
import type { CompressionType } from '../../../common/compression/compression-type.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { type TransactionMarker, transactionMarkerBatch } from '../../../common/record/transaction-marker.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import {
  type AppendableBatch,
  CoordinatorBatch,
  fitsInBatch,
  type VerifiedTransaction,
} from './coordinator-batch.ts';
import { coordinatorErrorOf } from './coordinator-errors.ts';
import type { CoordinatorResult, CoordinatorShard, SerializedRecord } from './coordinator-shard.ts';
import type { Completion } from './deferred-events.ts';
import type { CoordinatorPartition, PartitionWriter } from './partition-writer.ts';

/** Clients repeat a failed write at once, for as long as the disk is full or too few replicas are in sync. */
const FAILURE_LOG_PERIOD_MS = 10_000;

export interface CoordinatorLogOptions {
  readonly partition: CoordinatorPartition;
  readonly writer: PartitionWriter;
  readonly appendLingerMs: number;
  readonly compression: CompressionType;
}

/** The shard context that a {@link CoordinatorLog} belongs to. */
export interface LogOwner<R> {
  readonly shard: CoordinatorShard<R>;
  readonly registry: SnapshotRegistry;
  /** The leader epoch in which this broker leads the partition. */
  readonly epoch: LeaderEpoch;
  /** A batch was appended. The operations in `waiting` must now wait until it is committed. */
  onWritten(waiting: readonly Completion[]): void;
  /** The log gave a batch other offsets than the state expects. The batch's operations have got an error. */
  onOutOfStep(): void;
  /** Reports a bug in the shard. */
  onUnexpected(message: string, error: unknown): void;
}

/** The result of an operation, ready to be appended. */
export interface PendingRecords<R> {
  readonly result: CoordinatorResult<unknown, R>;
  /** The records of `result`, serialized. */
  readonly serialized: readonly SerializedRecord[];
  /** If set, the records form a batch of their own in this transaction. The caller has flushed the open batch. */
  readonly transaction: VerifiedTransaction | undefined;
  readonly done: Completion;
}

/**
 * The writing side of a shard's log: the batch being filled, and the end offset.
 *
 * A record changes the state when it is taken into the batch, a transaction marker when it is appended. The state has a
 * snapshot at the end of every batch; an append that fails reverts the state to the end of the previous batch.
 *
 * | what is appended                 | goes to the log                                                     |
 * |----------------------------------|---------------------------------------------------------------------|
 * | records of an operation          | in a shared batch, at the end of the linger time or of the turn    |
 * | records in a transaction         | at once, in a batch of their own, after the batch being filled     |
 * | a transaction marker             | the same                                                            |
 */
export class CoordinatorLog<R> {
  /** The offset after the last record in the log. */
  written: Offset = 0;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly limited: LimitedLogger;
  private readonly options: CoordinatorLogOptions;
  private readonly owner: LogOwner<R>;
  private batch: CoordinatorBatch | undefined;
  private appending = false;

  constructor(runtime: Runtime, logger: Logger, options: CoordinatorLogOptions, owner: LogOwner<R>) {
    this.runtime = runtime;
    this.logger = logger;
    this.limited = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), FAILURE_LOG_PERIOD_MS);
    this.options = options;
    this.owner = owner;
  }

  /** An append is under way: the high watermark may be ahead of {@link written}. */
  get isAppending(): boolean {
    return this.appending;
  }

  /** Makes `done` wait for the batch being filled. Returns false if there is none. */
  awaitBatch(done: Completion): boolean {
    this.batch?.waiting.push(done);
    return this.batch !== undefined;
  }

  /** Discards the batch being filled, and returns the operations that waited for it. */
  drop(): readonly Completion[] {
    const waiting = this.batch?.waiting ?? [];
    this.batch = undefined;
    return waiting;
  }

  append(pending: PendingRecords<R>): void {
    const { result, serialized, transaction, done } = pending;
    const isDivisible = result.atomic === false && transaction === undefined;
    let maxBytes: number;
    try {
      maxBytes = this.options.writer.maxBatchBytes(this.options.partition);
    } catch (error) {
      done(coordinatorErrorOf(error));
      return;
    }
    invariant(transaction === undefined || this.batch === undefined, 'T7', 'a transaction shares a batch');
    if (this.batch?.hasRoomFor(serialized) === false) {
      const code = this.flush();
      // The previous batch failed, so the state that this operation has read was reverted.
      if (code !== undefined) {
        done(code);
        return;
      }
    }
    const fits =
      fitsInBatch(serialized, maxBytes) ||
      (isDivisible && serialized.every(record => fitsInBatch([record], maxBytes)));
    if (!fits) {
      this.logger.error('the records of an operation do not fit into a batch', {
        ...this.options.partition,
        records: serialized.length,
        maxBytes,
      });
      done(Errors.UNKNOWN_SERVER_ERROR);
      return;
    }
    for (let i = 0; i < serialized.length; i++) {
      if (isDivisible && this.batch?.hasRoomFor([serialized[i]!]) === false) {
        const code = this.flush();
        if (code !== undefined) {
          done(code);
          return;
        }
      }
      const batch = (this.batch ??= this.openBatch(maxBytes, transaction));
      if (result.replay !== false && !this.replay(result.records[i]!, batch)) {
        done(Errors.UNKNOWN_SERVER_ERROR);
        return;
      }
      batch.append(serialized[i]!);
    }
    this.batch!.waiting.push(done);
    if (transaction !== undefined || this.options.appendLingerMs === 0) this.flush();
  }

  /** Returns false if the replay threw. The whole batch has then failed. */
  private replay(record: R, batch: CoordinatorBatch): boolean {
    const { producerId, producerEpoch } = batch.transaction ?? NO_TRANSACTION;
    const { nextOffset: offset, timestamp } = batch;
    try {
      this.owner.shard.replay(record, { offset, producerId, producerEpoch, timestamp });
      return true;
    } catch (error) {
      this.batch = undefined;
      this.failBatch(batch, Errors.UNKNOWN_SERVER_ERROR);
      this.owner.onUnexpected('a new record could not be replayed', error);
      return false;
    }
  }

  private openBatch(maxBytes: number, transaction: VerifiedTransaction | undefined): CoordinatorBatch {
    const { runtime, written: baseOffset } = this;
    const { appendLingerMs, compression, writer } = this.options;
    const timestamp = runtime.clock.wallMs();
    const batch = new CoordinatorBatch({ baseOffset, maxBytes, compression, timestamp, transaction });
    const flush = () => {
      if (this.batch === batch) this.flush();
    };
    if (transaction !== undefined || appendLingerMs === 0) return batch;
    if (appendLingerMs > 0) runtime.timers.after(appendLingerMs, flush);
    else if (writer.atEndOfTurn !== undefined) writer.atEndOfTurn(flush);
    else runtime.timers.soon(flush);
    return batch;
  }

  /** Appends the batch being filled. Returns the error code for its clients if that failed. */
  flush(): number | undefined {
    const { batch } = this;
    this.batch = undefined;
    return batch && this.appendBatch(batch);
  }

  /** Ends a transaction in the state and in the log, behind the batch being filled. */
  endTransaction(marker: TransactionMarker, done: Completion): void {
    const code = this.flush();
    if (code !== undefined) {
      done(code);
      return;
    }
    const { producerId, producerEpoch, isCommit, transactionVersion } = marker;
    const baseOffset = this.written;
    const batch: AppendableBatch = {
      baseOffset,
      nextOffset: add64(baseOffset, 1),
      appendOptions: { transactionVersion },
      waiting: [done],
      build: () => transactionMarkerBatch(marker, this.runtime.clock.wallMs()),
    };
    try {
      this.owner.shard.replayEndTransactionMarker(producerId, producerEpoch, isCommit);
    } catch (error) {
      this.failBatch(batch, Errors.UNKNOWN_SERVER_ERROR);
      this.owner.onUnexpected('a new transaction marker could not be replayed', error);
      return;
    }
    this.appendBatch(batch);
  }

  private appendBatch(batch: AppendableBatch): number | undefined {
    const { options, owner } = this;
    this.appending = true;
    try {
      this.written = options.writer.append(
        options.partition,
        owner.epoch,
        batch.build(),
        batch.appendOptions,
      );
    } catch (error) {
      const code = coordinatorErrorOf(error);
      this.limited.warn(String(code), 'an append to the log of a coordinator failed', {
        ...options.partition,
        error: String(error),
      });
      this.failBatch(batch, code);
      return code;
    } finally {
      this.appending = false;
    }
    if (this.written !== batch.nextOffset) return this.endOutOfStep(batch);
    owner.registry.takeSnapshot(this.written);
    owner.onWritten(batch.waiting);
    return undefined;
  }

  /** Another writer has appended to the partition, so the state and its offsets no longer match the log. */
  private endOutOfStep(batch: AppendableBatch): number {
    this.logger.error('the log of a coordinator has other records than its state', {
      ...this.options.partition,
      expected: String(batch.nextOffset),
      written: String(this.written),
    });
    for (const done of batch.waiting) done(Errors.NOT_COORDINATOR);
    this.owner.onOutOfStep();
    return Errors.NOT_COORDINATOR;
  }

  private failBatch(batch: AppendableBatch, code: number): void {
    this.owner.registry.revertTo(batch.baseOffset);
    for (const done of batch.waiting) done(code);
  }
}

const NO_TRANSACTION: VerifiedTransaction = { producerId: -1, producerEpoch: -1 };

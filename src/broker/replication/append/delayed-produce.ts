import { invariant } from '../../../common/base/assert.ts';
import type { Int64, Offset, Timestamp } from '../../../common/base/int64.ts';
import type { LogAppendInfo } from '../../log/append/log-append-info.ts';
import { RecordValidationError } from '../../log/append/log-validator.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import type { Timer, Timers } from '../../../common/runtime/runtime.ts';
import { type Partition, requiredOffset } from '../partition/partition.ts';
import type { AcknowledgementGuard } from './acknowledgement-guard.ts';

/** The append result of one partition. */
export interface PartitionAppendResult {
  errorCode: number;
  errorMessage: string | null;
  /** The invalid records that the validator found, if any. */
  recordErrors: readonly { batchIndex: number; batchIndexErrorMessage: string | null }[];
  /** -1 with an error. */
  baseOffset: Offset;
  /** -1 under CreateTime. */
  logAppendTimeMs: Timestamp;
  logStartOffset: Int64;
}

/** Builds a failed result. `logStartOffset` is -1 if the log was not consulted or did not cause the error. */
export function failedAppend(error: unknown, logStartOffset: Offset = -1): PartitionAppendResult {
  const faults = error instanceof RecordValidationError ? error.recordErrors : [];
  return {
    errorCode: errorCodeOf(error),
    errorMessage: error instanceof KafkaError ? error.message : null,
    recordErrors: faults.map(({ batchIndex, message }) => ({ batchIndex, batchIndexErrorMessage: message })),
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset,
  };
}

const NO_RECORD_ERRORS: PartitionAppendResult['recordErrors'] = [];

function appended(info: LogAppendInfo): PartitionAppendResult {
  return {
    errorCode: Errors.NONE,
    errorMessage: null,
    recordErrors: NO_RECORD_ERRORS,
    baseOffset: info.firstOffset,
    logAppendTimeMs: info.logAppendTime,
    logStartOffset: info.logStartOffset,
  };
}

/** The placeholder for a result that is still pending. */
const NOT_YET: PartitionAppendResult = failedAppend(new KafkaError(Errors.UNKNOWN_SERVER_ERROR));

export type AppendCallback = (results: readonly PartitionAppendResult[]) => void;

export interface ProduceCallbacks {
  readonly onComplete: AppendCallback;
  /** Called when all records are in the log of this broker; again if others are added after that. */
  readonly onWritten: (() => void) | undefined;
  /** Called as soon as one append has failed, for any reason. The others may still be waiting. */
  readonly onFailed: ((index: number, errorCode: number) => void) | undefined;
}

/**
 * The asynchronous half of an append to several partitions. It waits until each is written and, with acks=all, covered
 * by the high watermark, then calls back once. Only the wait for other replicas has a time limit. With acks=1 the guard
 * may hold a result back, and limits that wait itself.
 */
export class DelayedProduce {
  private readonly timers: Timers;
  private readonly guard: AcknowledgementGuard | undefined;
  private readonly acks: number;
  private readonly timeoutMs: number;
  private readonly results: PartitionAppendResult[] = [];
  private readonly callbacks: ProduceCallbacks;
  private readonly waiting: (Partition | undefined)[] = [];
  private unwritten = 0;
  /** The pending waits, plus one until {@link seal}, so that the first partition cannot complete the request. */
  private pending = 1;
  private timer: Timer | undefined;

  constructor(
    timers: Timers,
    guard: AcknowledgementGuard | undefined,
    acks: number,
    timeoutMs: number,
    callbacks: ProduceCallbacks,
  ) {
    this.timers = timers;
    this.guard = guard;
    this.acks = acks;
    this.timeoutMs = timeoutMs;
    this.callbacks = callbacks;
  }

  /** Reserves the result of an append. Pass the returned index to {@link begin} or {@link fail}. */
  add(): number {
    this.pending++;
    return this.results.push(NOT_YET) - 1;
  }

  begin(index: number, partition: Partition, info: LogAppendInfo): void {
    this.results[index] = appended(info);
    this.waiting[index] = partition;
    this.unwritten++;
    info.onWritten(error => {
      if (--this.unwritten === 0) this.callbacks.onWritten?.();
      if (error !== undefined || this.acks === 0) this.complete(index, error);
      else if (this.acks === -1) this.awaitReplicas(index, partition, info);
      else if (this.guard === undefined || partition.registration.replicas.length === 1)
        this.complete(index, undefined);
      else
        this.guard.admit(partition, requiredOffset(info), info.lastLeaderEpoch, refusal =>
          this.complete(index, refusal),
        );
    });
  }

  fail(index: number, error: unknown, logStartOffset?: Offset): void {
    this.results[index] = failedAppend(error, logStartOffset);
    this.callbacks.onFailed?.(index, errorCodeOf(error));
    this.seal();
  }

  /** All partitions have been added. */
  seal(): void {
    if (--this.pending > 0) return;
    this.timer?.cancel();
    this.callbacks.onComplete(this.results);
  }

  private awaitReplicas(index: number, partition: Partition, info: LogAppendInfo): void {
    const offset = requiredOffset(info);
    partition.awaitHighWatermark(offset, info.lastLeaderEpoch, error => {
      const isCommitted = (partition.log?.highWatermark ?? offset) >= offset;
      invariant(
        error !== undefined || isCommitted,
        'R4',
        'records are acknowledged before they are committed',
      );
      this.complete(index, error);
    });
    if (this.waiting[index] && this.timer === undefined) {
      this.timer = this.timers.after(this.timeoutMs, () => this.expire());
    }
  }

  private expire(): void {
    const error = new KafkaError(
      Errors.REQUEST_TIMED_OUT,
      `the records were not replicated within ${this.timeoutMs} ms`,
    );
    this.timer = undefined;
    this.waiting.forEach((partition, index) => {
      // As in Apache Kafka, the timeout limits only the wait for other replicas. Some clients send 0.
      const ownLog = partition?.registration.isr.length === 1 ? partition.log : undefined;
      if (ownLog === undefined) this.complete(index, error);
      else ownLog.writes.whenDurable(() => this.complete(index, error));
    });
  }

  private complete(index: number, error: KafkaError | undefined): void {
    if (!this.waiting[index]) return;
    this.waiting[index] = undefined;
    if (error === undefined) this.seal();
    else this.fail(index, error);
  }
}

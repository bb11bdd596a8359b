import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { diff64, type Timestamp } from '../../../common/base/int64.ts';
import { TooLargeError } from '../../../common/compression/codec.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { NO_TIMESTAMP, TimestampType } from '../../../common/record/record.ts';

/** An invalid record: its index in the batch, and the reason. */
export interface RecordError {
  readonly batchIndex: number;
  readonly message: string;
}

/** INVALID_RECORD or INVALID_TIMESTAMP, with the list of invalid records for ProduceResponse v8 and later. */
export class RecordValidationError extends KafkaError {
  readonly recordErrors: readonly RecordError[];

  constructor(code: number, message: string, recordErrors: readonly RecordError[]) {
    super(code, message);
    this.name = 'RecordValidationError';
    this.recordErrors = recordErrors;
  }
}

/** The conditions that each record must meet. */
export interface RecordConditions {
  readonly nowMs: Timestamp;
  readonly topicTimestampType: TimestampType;
  readonly config: Pick<
    LogConfig,
    'cleanupPolicy' | 'messageTimestampBeforeMaxMs' | 'messageTimestampAfterMaxMs'
  >;
}

/** The most invalid records that one response lists. */
export const RECORD_ERRORS_MAX = 1000;

/** Checks single records: they need a key if the topic is compacted, and a timestamp within the limits. */
export class RecordErrors {
  private readonly conditions: RecordConditions;
  private readonly sourceTimestampType: TimestampType;
  private readonly compacted: boolean;
  private readonly errors: RecordError[] = [];
  private count = 0;
  private hasInvalidTimestamp = false;

  constructor(conditions: RecordConditions, sourceTimestampType: TimestampType) {
    this.conditions = conditions;
    this.sourceTimestampType = sourceTimestampType;
    this.compacted = conditions.config.cleanupPolicy.has('compact');
  }

  check(batchIndex: number, keyIsNull: boolean, timestamp: Timestamp): void {
    if (keyIsNull && this.compacted) {
      this.add(batchIndex, 'a compacted topic cannot take a record without a key');
      return;
    }
    const { nowMs, config, topicTimestampType } = this.conditions;
    if (topicTimestampType === TimestampType.CREATE_TIME && timestamp !== NO_TIMESTAMP) {
      const age = diff64(nowMs, timestamp);
      if (age > config.messageTimestampBeforeMaxMs || -age > config.messageTimestampAfterMaxMs) {
        this.hasInvalidTimestamp = true;
        const earliest = Number(nowMs) - config.messageTimestampBeforeMaxMs;
        const latest = Number(nowMs) + config.messageTimestampAfterMaxMs;
        this.add(batchIndex, `the timestamp ${timestamp} is not within ${earliest} to ${latest}`);
      }
    } else if (this.sourceTimestampType === TimestampType.LOG_APPEND_TIME) {
      this.hasInvalidTimestamp = true;
      this.add(batchIndex, 'a producer may not set the timestamp type to LogAppendTime');
    }
  }

  add(batchIndex: number, message: string): void {
    this.count++;
    if (this.errors.length < RECORD_ERRORS_MAX) this.errors.push({ batchIndex, message });
  }

  throwIfAny(): void {
    if (this.count === 0) return;
    if (this.hasInvalidTimestamp) {
      throw new RecordValidationError(
        Errors.INVALID_TIMESTAMP,
        'one or more records were refused because of their timestamps',
        this.errors,
      );
    }
    const samples = this.errors.slice(0, 3).map(({ batchIndex, message }) => `${batchIndex}: ${message}`);
    throw new RecordValidationError(
      Errors.INVALID_RECORD,
      `${this.count} records were refused, among them ${samples.join('; ')}`,
      this.errors,
    );
  }
}

export function invalidRecord(message: string): KafkaError {
  return new KafkaError(Errors.INVALID_RECORD, message);
}

/** The error for records that cannot be read. On MESSAGE_TOO_LARGE the Java producer splits its batch. */
export function unreadableRecords(problem: string, isTooLarge: boolean): KafkaError {
  if (!isTooLarge) return invalidRecord(problem);
  return new KafkaError(
    Errors.MESSAGE_TOO_LARGE,
    `${problem}: send smaller batches, or see batch.decompressed.max.bytes`,
  );
}

/** Converts a {@link MalformedError} with {@link unreadableRecords}, and returns any other error unchanged. */
export function recordsError(error: unknown): unknown {
  return error instanceof MalformedError
    ? unreadableRecords(error.message, error instanceof TooLargeError)
    : error;
}

/** Converts a {@link MalformedError} to CORRUPT_MESSAGE, and returns any other error unchanged. */
export function corruptMessage(error: unknown): unknown {
  return error instanceof MalformedError ? new KafkaError(Errors.CORRUPT_MESSAGE, error.message) : error;
}

export function checkSize(sizeInBytes: number, maxMessageBytes: number): void {
  if (sizeInBytes > maxMessageBytes) {
    throw new KafkaError(
      Errors.MESSAGE_TOO_LARGE,
      `a record batch takes ${sizeInBytes} bytes, the topic allows ${maxMessageBytes} (max.message.bytes)`,
    );
  }
}

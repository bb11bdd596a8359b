import { add64, type LeaderEpoch, type Offset, sub64, type Timestamp } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { NO_TIMESTAMP, TimestampType } from '../../../common/record/record.ts';
import type { AppendedRecords } from './pending-append.ts';
import type { RecordConditions } from './record-errors.ts';
import type { AppendOrigin } from '../producers/append-origin.ts';

export type ValidatorConfig = Pick<
  LogConfig,
  | 'maxMessageBytes'
  | 'maxDecompressedMessageBytes'
  | 'cleanupPolicy'
  | 'compressedBatchValidation'
  | 'compressionType'
  | 'compressionGzipLevel'
  | 'compressionLz4Level'
  | 'compressionZstdLevel'
  | 'messageTimestampType'
  | 'messageTimestampBeforeMaxMs'
  | 'messageTimestampAfterMaxMs'
>;

export interface ValidationContext {
  readonly origin: Exclude<AppendOrigin, 'replication'>;
  readonly topic: string;
  /** The offset that the first record will get. */
  readonly firstOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  readonly nowMs: Timestamp;
  readonly config: ValidatorConfig;
  /** The limit for the decompressed records of one batch, in bytes. */
  readonly maxDecompressedBytes?: number;
}

export interface ValidationResult extends AppendedRecords {
  /**
   * Whether the records were rewritten into a new buffer: with another compression type, from an old format, or with
   * corrected offset deltas.
   */
  readonly rewritten: boolean;
}

const DECOMPRESSED_BYTES_MIN = 16 * 1024 * 1024;
const DECOMPRESSED_RATIO = 16;

/** Collects the results while the batches of one append are validated one after the other. */
export class ValidatedAppend {
  readonly context: ValidationContext;
  readonly topicTimestampType: TimestampType;
  nextOffset: Offset;
  recordCount = 0;
  maxTimestamp: Timestamp = NO_TIMESTAMP;

  constructor(context: ValidationContext) {
    this.context = context;
    this.topicTimestampType =
      context.config.messageTimestampType === 'LogAppendTime'
        ? TimestampType.LOG_APPEND_TIME
        : TimestampType.CREATE_TIME;
    this.nextOffset = context.firstOffset;
  }

  get conditions(): RecordConditions {
    const { nowMs, config } = this.context;
    return { nowMs, config, topicTimestampType: this.topicTimestampType };
  }

  /**
   * The limit for the decompressed records of one batch: 16 times the largest allowed batch, and at least 16 MiB. Kafka
   * has no such limit, but 2 KB of zstd can expand to 64 MiB, and decompressing 16 MiB blocks the event loop for about
   * 50 ms.
   */
  get maxDecompressedBytes(): number {
    const { maxDecompressedBytes, config } = this.context;
    return (
      maxDecompressedBytes ?? Math.max(DECOMPRESSED_BYTES_MIN, DECOMPRESSED_RATIO * config.maxMessageBytes)
    );
  }

  /** Adds the result of one batch, whose offsets are assigned. */
  add(count: number, maxTimestamp: Timestamp): void {
    this.recordCount += count;
    this.nextOffset = add64(this.nextOffset, count);
    if (maxTimestamp > this.maxTimestamp) this.maxTimestamp = maxTimestamp;
  }

  result(records: Buffer, rewritten: boolean): ValidationResult {
    const { firstOffset, nowMs } = this.context;
    return {
      records,
      firstOffset,
      lastOffset: sub64(this.nextOffset, 1),
      recordCount: this.recordCount,
      maxTimestamp: this.maxTimestamp,
      logAppendTime: this.topicTimestampType === TimestampType.LOG_APPEND_TIME ? nowMs : NO_TIMESTAMP,
      rewritten,
    };
  }
}

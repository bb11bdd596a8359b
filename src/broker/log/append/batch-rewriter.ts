import type { Timestamp } from '../../../common/base/int64.ts';
import { CompressionType, compressionTypeOf } from '../../../common/compression/compression-type.ts';
import { recordTimestamp, TimestampType } from '../../../common/record/record.ts';
import { RECORD_BATCH_OVERHEAD, type RecordBatch } from '../../../common/record/record-batch.ts';
import {
  RecordBatchBuilder,
  type RecordBatchOptions,
  writeBatchHeader,
} from '../../../common/record/record-batch-builder.ts';
import { RecordCursor } from '../../../common/record/record-cursor.ts';
import { checkSize, invalidRecord } from './record-errors.ts';
import type { ValidatedAppend, ValidatorConfig } from './validated-append.ts';

/* Functions that build a new batch when a received one cannot be appended unchanged. */

/** The compression type that the topic's configuration requires. Control records are never compressed. */
export function targetCompression(
  config: ValidatorConfig,
  source: CompressionType,
  isControl: boolean,
): CompressionType {
  if (isControl || config.compressionType === 'producer') return source;
  if (config.compressionType === 'uncompressed') return CompressionType.NONE;
  return compressionTypeOf(config.compressionType) ?? source;
}

export function targetLevel(config: ValidatorConfig, target: CompressionType): number | undefined {
  if (target === CompressionType.GZIP) return config.compressionGzipLevel;
  if (target === CompressionType.LZ4) return config.compressionLz4Level;
  if (target === CompressionType.ZSTD) return config.compressionZstdLevel;
  return undefined;
}

/** The header fields of a rewritten batch, from the append and from the original batch. */
export function batchOptions(
  append: ValidatedAppend,
  compression: CompressionType,
  source?: RecordBatch,
): RecordBatchOptions {
  const { context, nextOffset, topicTimestampType } = append;
  const options: RecordBatchOptions = {
    baseOffset: nextOffset,
    compression,
    compressionLevel: targetLevel(context.config, compression),
    timestampType: topicTimestampType,
    logAppendTime: context.nowMs,
    partitionLeaderEpoch: context.leaderEpoch,
  };
  if (source === undefined) return options;
  const { producerId, producerEpoch, baseSequence, isTransactional, isControlBatch } = source;
  return { ...options, producerId, producerEpoch, baseSequence, isTransactional, isControlBatch };
}

/** Returns the batch with another compression type. `records` are its records, already compressed with that type. */
export function recompressed(
  batch: RecordBatch,
  records: Uint8Array,
  append: ValidatedAppend,
  compression: CompressionType,
  maxTimestamp: Timestamp,
): Buffer {
  const { config } = append.context;
  checkSize(RECORD_BATCH_OVERHEAD + records.length, config.maxMessageBytes);
  const buffer = Buffer.allocUnsafeSlow(RECORD_BATCH_OVERHEAD + records.length);
  buffer.set(records, RECORD_BATCH_OVERHEAD);
  const { lastOffsetDelta, baseTimestamp, count } = batch;
  writeBatchHeader(buffer, batchOptions(append, compression, batch), {
    lastOffsetDelta,
    baseTimestamp,
    maxTimestamp,
    count,
  });
  return buffer;
}

/**
 * Returns the batch with the offset deltas 0, 1, 2, ... Kafka does this for compressed batches only, and keeps the
 * deltas of others. Here the offsets in the log are always the acknowledged ones.
 */
export function renumbered(
  batch: RecordBatch,
  plainRecords: Buffer,
  append: ValidatedAppend,
  compression: CompressionType,
): Buffer {
  checkRewrittenCount(batch.count);
  const { baseTimestamp } = batch;
  const fixedTimestamp =
    batch.timestampType === TimestampType.LOG_APPEND_TIME ? batch.maxTimestamp : undefined;
  const builder = new RecordBatchBuilder(batchOptions(append, compression, batch), plainRecords.length + 512);
  for (const cursor = new RecordCursor(plainRecords); !cursor.done;) {
    cursor.next();
    builder.append({
      timestamp: fixedTimestamp ?? recordTimestamp(baseTimestamp, cursor.timestampDelta),
      key: cursor.key(),
      value: cursor.value(),
      headers: cursor.headers(),
    });
  }
  return built(builder, append);
}

export function built(builder: RecordBatchBuilder, append: ValidatedAppend): Buffer {
  const batch = builder.build();
  checkSize(batch.length, append.context.config.maxMessageBytes);
  return batch;
}

/**
 * The most records to rewrite in one append. One takes about a microsecond, and the event loop must not be blocked for
 * long.
 */
const REWRITTEN_RECORDS_MAX = 100_000;

export function checkRewrittenCount(count: number): void {
  if (count > REWRITTEN_RECORDS_MAX) {
    throw invalidRecord(
      `a batch to be written anew holds ${count} records, more than ${REWRITTEN_RECORDS_MAX}`,
    );
  }
}

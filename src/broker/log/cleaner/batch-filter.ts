import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter, varlongSize } from '../../../common/base/bytes/byte-writer.ts';
import { add64, INT64_MAX, type Offset, type Timestamp, writeInt64 } from '../../../common/base/int64.ts';
import { compress } from '../../../common/compression/codecs.ts';
import {
  NO_TIMESTAMP,
  recordTimestamp,
  TimestampType,
  timestampDelta,
} from '../../../common/record/record.ts';
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  BATCH_LENGTH_POSITION,
  DELETE_HORIZON_MASK,
  LOG_OVERHEAD,
  MAX_TIMESTAMP_POSITION,
  RECORD_BATCH_OVERHEAD,
  RECORD_COUNT_POSITION,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { emptyBatch } from '../../../common/record/record-batch-builder.ts';
import { RecordCursor } from '../../../common/record/record-cursor.ts';
import { type UnreadableBatch, unreadableBatchOf } from '../../../common/record/unreadable-batch.ts';
import type { CleanedTransactions } from './cleaned-transactions.ts';
import { type Horizons, joinHorizons } from './horizons.ts';
import type { LastBatches } from './last-batches.ts';
import type { OffsetMap } from './offset-map.ts';

export interface RetentionRules {
  readonly map: OffsetMap;
  readonly transactions: CleanedTransactions;
  readonly lastBatches: LastBatches;
  /** The wall clock, in ms. */
  readonly nowMs: number;
  readonly deleteRetentionMs: number;
  /** Tombstones and markers from this offset on stay beyond their delete horizon. */
  readonly removalLimit?: Offset | undefined;
  readonly logStartOffset: Offset;
  /** The most bytes to which a batch is decompressed. */
  readonly maxBatchBytes: number;
}

/**
 * Decides which records of a batch a compacted log keeps, by Kafka's rules:
 *
 * - A record is kept if the offset map has no later record with its key, and always above the offsets in the map. Up to
 *   there, records without a key are removed.
 * - The last record of a key can be a tombstone (a record without a value). The first cleaning that reads it gives its
 *   batch a delete horizon: the current time plus `delete.retention.ms`, stored as the base timestamp and marked by bit 6
 *   of the attributes. The first cleaning after that time removes the tombstone.
 * - Batches of aborted transactions are removed. A marker whose transaction has no batches left gets a delete horizon,
 *   and is removed after it.
 * - Unlike in Kafka, a record whose marker may be lost replaces nothing, and stays until a later one replaces it.
 * - The last batch of a producer is kept, if necessary without records, because it has the last sequence. The last
 *   batch of the cleaned part is kept too, because it has the last offset.
 * - Unlike in Kafka, an unreadable batch does not stop compaction. It is kept as it is, and replaces nothing. The
 *   tombstones and markers after it stay, because some client may be able to read the records that they delete.
 * - Offsets, order and all other batch fields stay the same. A batch that loses no record is copied byte for byte.
 */
export class BatchFilter {
  recordsRead = 0;
  recordsKept = 0;
  /** The offset after the last tombstone or marker that was removed for its age; 0 if there was none. */
  removedEnd: Offset = 0;
  /** The delete horizons of the tombstones that were kept. */
  horizons: Horizons | undefined;
  /** The unreadable batches that were kept, except those below the log start offset. */
  readonly unreadable: UnreadableBatch[] = [];
  private readonly rules: RetentionRules;
  /** The start and end positions of the kept records in the cursor's buffer, alternating. */
  private readonly runs: number[] = [];
  private maxTimestamp: Timestamp = NO_TIMESTAMP;
  private hasTombstones = false;
  /**
   * The buffer in which a rewritten batch is built. A new buffer for each batch would double the CPU time of a
   * cleaning.
   */
  private scratch: Buffer = Buffer.alloc(0);

  constructor(rules: RetentionRules) {
    this.rules = rules;
  }

  /**
   * The checksum of `batch` must be valid. Returns the part of it to keep: its own bytes, a rewritten batch that is
   * valid until the next call, or `undefined`. With `isLast` at least an empty batch is kept. Throws `MalformedError`
   * if uncompressed records cannot be read.
   */
  filter(batch: RecordBatch, isLast: boolean): Buffer | undefined {
    const { rules } = this;
    const { isControlBatch, deleteHorizonMs } = batch;
    const isUseless = isControlBatch
      ? rules.transactions.onControlBatch(batch)
      : rules.transactions.onDataBatch(batch);
    const isOver =
      deleteHorizonMs !== undefined &&
      deleteHorizonMs <= rules.nowMs &&
      this.unreadable.length === 0 &&
      (rules.removalLimit === undefined || batch.lastOffset < rules.removalLimit);
    const staysEmpty = isLast || this.rules.lastBatches.has(batch);
    this.recordsRead += batch.count;
    if (isUseless && isControlBatch && isOver && batch.count > 0) this.removedEnd = batch.nextOffset;
    if (isUseless && (!isControlBatch || isOver)) return staysEmpty ? emptied(batch) : undefined;

    let cursor: RecordCursor;
    try {
      cursor = batch.cursor(rules.maxBatchBytes);
    } catch (error) {
      const unreadable = unreadableBatchOf(error);
      if (batch.lastOffset >= rules.logStartOffset) this.unreadable.push(unreadable);
      this.recordsKept += batch.count;
      return batch.bytes;
    }
    const kept = this.selectRecords(batch, cursor, isOver);
    this.recordsKept += kept;
    if (kept === 0) return staysEmpty ? emptied(batch) : undefined;
    // A tombstone above the mapped offsets gets no delete horizon yet, since older records of its key may remain in the
    // log.
    const isClean = batch.lastOffset <= rules.map.state.latestOffset;
    const getsHorizon =
      deleteHorizonMs === undefined && isClean && (isControlBatch ? isUseless : this.hasTombstones);
    if (this.hasTombstones && !isControlBatch && isClean) {
      const ms = Number(deleteHorizonMs ?? this.horizonMs());
      this.horizons = joinHorizons(this.horizons, { firstMs: ms, lastMs: ms });
    }
    if (kept === batch.count && !getsHorizon) return batch.bytes;
    return getsHorizon
      ? this.withHorizon(batch, cursor.buffer, kept)
      : this.withoutOthers(batch, cursor.buffer, kept);
  }

  private horizonMs(): Timestamp {
    const horizonMs = this.rules.nowMs + this.rules.deleteRetentionMs;
    return Number.isSafeInteger(horizonMs) ? horizonMs : INT64_MAX;
  }

  /** Selects the records to keep and sets {@link runs}. Returns their number. */
  private selectRecords(batch: RecordBatch, cursor: RecordCursor, isOver: boolean): number {
    const { map } = this.rules;
    const { latestOffset } = map.state;
    const { baseOffset, baseTimestamp, count, isControlBatch } = batch;
    const { buffer } = cursor;
    const { runs } = this;
    runs.length = 0;
    this.hasTombstones = false;
    this.maxTimestamp = NO_TIMESTAMP;
    let kept = 0;
    for (let index = 0; index < count; index++) {
      cursor.next();
      const offset = add64(baseOffset, cursor.offsetDelta);
      if (!isControlBatch && offset <= latestOffset) {
        if (cursor.keyLength < 0 || map.hasLater(buffer, cursor.keyStart, cursor.keyLength, offset)) continue;
        if (cursor.valueLength < 0 && isOver) {
          this.removedEnd = add64(offset, 1);
          continue;
        }
      }
      kept++;
      if (cursor.valueLength < 0) this.hasTombstones = true;
      const timestamp = recordTimestamp(baseTimestamp, cursor.timestampDelta);
      if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp;
      if (runs.length > 0 && runs[runs.length - 1] === cursor.start) runs[runs.length - 1] = cursor.position;
      else runs.push(cursor.start, cursor.position);
    }
    if (!cursor.done) throw new MalformedError(`a batch declares ${count} records and holds more`);
    return kept;
  }

  /** Returns a batch with the kept records, unchanged. */
  private withoutOthers(batch: RecordBatch, records: Buffer, count: number): Buffer {
    const { runs } = this;
    let size = 0;
    for (let at = 0; at < runs.length; at += 2) size += runs[at + 1]! - runs[at]!;
    const target = this.room(size);
    let position = RECORD_BATCH_OVERHEAD;
    for (let at = 0; at < runs.length; at += 2)
      position += records.copy(target, position, runs[at], runs[at + 1]);
    return this.rewritten(batch, position, count, undefined);
  }

  /** Returns a batch with the kept records and a delete horizon. Their timestamps become relative to the horizon. */
  private withHorizon(batch: RecordBatch, records: Buffer, count: number): Buffer {
    const horizonMs = this.horizonMs();
    const { baseTimestamp } = batch;
    const { runs } = this;
    const writer = new ByteWriter(records.length + 64);
    for (let at = 0; at < runs.length; at += 2) {
      const cursor = new RecordCursor(records, runs[at]!, runs[at + 1]!);
      while (!cursor.done) {
        cursor.next();
        const delta = timestampDelta(recordTimestamp(baseTimestamp, cursor.timestampDelta), horizonMs);
        const rest = cursor.position - cursor.offsetDeltaStart;
        const size = 1 + varlongSize(delta) + rest;
        writer.varint(size);
        writer.int8(0);
        writer.varlong(delta);
        writer.bytes(records.subarray(cursor.offsetDeltaStart, cursor.position));
      }
    }
    const moved = writer.concat();
    const end = RECORD_BATCH_OVERHEAD + moved.copy(this.room(moved.length), RECORD_BATCH_OVERHEAD);
    return this.rewritten(batch, end, count, horizonMs);
  }

  /** Returns {@link scratch}, enlarged if necessary for a batch with `recordBytes` of records. */
  private room(recordBytes: number): Buffer {
    const size = RECORD_BATCH_OVERHEAD + recordBytes;
    if (this.scratch.length < size)
      this.scratch = Buffer.allocUnsafeSlow(Math.max(size, 2 * this.scratch.length));
    return this.scratch;
  }

  /**
   * Completes the batch in {@link scratch}, whose `count` records end at `end`: compresses them and writes the header.
   */
  private rewritten(
    batch: RecordBatch,
    end: number,
    count: number,
    horizonMs: Timestamp | undefined,
  ): Buffer {
    const { compressionType, timestampType, isCompressed } = batch;
    let target = this.scratch.subarray(0, end);
    if (isCompressed) {
      const packed = compress(compressionType, target.subarray(RECORD_BATCH_OVERHEAD));
      target = this.room(packed.length).subarray(0, RECORD_BATCH_OVERHEAD + packed.length);
      packed.copy(target, RECORD_BATCH_OVERHEAD);
    }
    batch.buffer.copy(target, 0, batch.position, batch.position + RECORD_BATCH_OVERHEAD);
    target.writeInt32BE(target.length - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
    target.writeInt32BE(count, RECORD_COUNT_POSITION);
    if (timestampType === TimestampType.CREATE_TIME)
      writeInt64(target, MAX_TIMESTAMP_POSITION, this.maxTimestamp);
    if (horizonMs !== undefined) {
      target.writeInt16BE(batch.attributes | DELETE_HORIZON_MASK, ATTRIBUTES_POSITION);
      writeInt64(target, BASE_TIMESTAMP_POSITION, horizonMs);
    }
    new RecordBatch(target).updateCrc();
    return target;
  }
}

/** Returns the batch without its records, with the same offsets and producer fields. */
function emptied(batch: RecordBatch): Buffer {
  if (batch.count === 0) return batch.bytes;
  const { baseOffset, timestampType, producerId, producerEpoch, baseSequence } = batch;
  const { isTransactional, isControlBatch, partitionLeaderEpoch } = batch;
  const transaction = { isTransactional, isControlBatch, partitionLeaderEpoch };
  const kept = { baseOffset, timestampType, producerId, producerEpoch, baseSequence, ...transaction };
  return emptyBatch(kept, batch.lastOffset, batch.maxTimestamp);
}

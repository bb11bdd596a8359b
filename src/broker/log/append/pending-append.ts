import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { add64, type LeaderEpoch, type Offset, sub64, type Timestamp } from '../../../common/base/int64.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';
import { NO_TIMESTAMP } from '../../../common/record/record.ts';
import type { LogAppendInfo, WrittenCallback } from './log-append-info.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type BatchMetadata, firstOffsetOf } from '../producers/producer-state-entry.ts';

/** Complete batches with assigned offsets, to be written to one segment. */
export interface AppendedRecords {
  readonly records: Buffer;
  readonly firstOffset: Offset;
  /** The offset of the last record; `firstOffset` - 1 if there were no records. */
  readonly lastOffset: Offset;
  readonly recordCount: number;
  /** The highest timestamp of all batches; -1 if no record has one. */
  readonly maxTimestamp: Timestamp;
  /** The broker's timestamp under LogAppendTime; -1 under CreateTime. */
  readonly logAppendTime: Timestamp;
}

/** An append that is staged, written or synced, with the callbacks that wait for it. */
export class PendingAppend implements LogAppendInfo {
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  /** The log end offset after this append. */
  readonly endOffset: Offset;
  readonly lastLeaderEpoch: LeaderEpoch;
  readonly maxTimestamp: Timestamp;
  readonly logAppendTime: Timestamp;
  readonly logStartOffset: Offset;
  readonly recordCount: number;
  readonly duplicate: boolean;
  /** The segment to write to; `undefined` if there is nothing to write. */
  readonly segment: LogSegment | undefined;
  readonly position: number;
  readonly validBytes: number;

  private memory: MemoryReference | undefined;
  private outcome: 'waiting' | 'done' | KafkaError = 'waiting';
  private callback: WrittenCallback | undefined;
  private moreCallbacks: WrittenCallback[] | undefined;

  constructor(
    fields: Omit<LogAppendInfo, 'onWritten'> & {
      endOffset: Offset;
      segment: LogSegment | undefined;
      position: number;
      records: Buffer | undefined;
    },
  ) {
    this.firstOffset = fields.firstOffset;
    this.lastOffset = fields.lastOffset;
    this.endOffset = fields.endOffset;
    this.lastLeaderEpoch = fields.lastLeaderEpoch;
    this.maxTimestamp = fields.maxTimestamp;
    this.logAppendTime = fields.logAppendTime;
    this.logStartOffset = fields.logStartOffset;
    this.recordCount = fields.recordCount;
    this.duplicate = fields.duplicate;
    this.segment = fields.segment;
    this.position = fields.position;
    this.validBytes = fields.validBytes;
    this.memory = fields.records === undefined ? undefined : new MemoryReference(fields.records);
  }

  /** The batches to write; `undefined` if there are none, and once the append is settled. */
  get records(): Buffer | undefined {
    return this.memory?.bytes;
  }

  /** An append of batches that `segment` has staged at `position`. */
  static staged(
    append: AppendedRecords,
    leaderEpoch: LeaderEpoch,
    logStartOffset: Offset,
    segment: LogSegment,
    position: number,
  ): PendingAppend {
    const { records, firstOffset, lastOffset, maxTimestamp, logAppendTime, recordCount } = append;
    return new PendingAppend({
      firstOffset,
      lastOffset,
      endOffset: add64(lastOffset, 1),
      lastLeaderEpoch: leaderEpoch,
      maxTimestamp,
      logAppendTime,
      logStartOffset,
      recordCount,
      validBytes: records.length,
      duplicate: false,
      segment,
      position,
      records,
    });
  }

  /** An append that repeats `batch`, which was appended earlier. The caller settles it after the original append. */
  static duplicateOf(
    batch: BatchMetadata,
    leaderEpoch: LeaderEpoch,
    recordCount: number,
    logStartOffset: Offset,
  ): PendingAppend {
    return new PendingAppend({
      ...NOTHING_TO_WRITE,
      firstOffset: firstOffsetOf(batch),
      lastOffset: batch.lastOffset,
      endOffset: add64(batch.lastOffset, 1),
      lastLeaderEpoch: leaderEpoch,
      maxTimestamp: batch.timestamp,
      // Kafka returns the batch's timestamp for a duplicate, even if the topic uses CreateTime.
      logAppendTime: batch.timestamp,
      logStartOffset,
      recordCount,
      duplicate: true,
    });
  }

  /** An append without records, which is settled already. */
  static empty(leaderEpoch: LeaderEpoch, logStartOffset: Offset, endOffset: Offset): PendingAppend {
    const append = new PendingAppend({
      ...NOTHING_TO_WRITE,
      firstOffset: -1,
      lastOffset: sub64(endOffset, 1),
      endOffset,
      lastLeaderEpoch: leaderEpoch,
      maxTimestamp: NO_TIMESTAMP,
      logAppendTime: NO_TIMESTAMP,
      logStartOffset,
      recordCount: 0,
      duplicate: false,
    });
    append.settle();
    return append;
  }

  onWritten(callback: WrittenCallback): void {
    if (this.outcome === 'done') callback();
    else if (this.outcome !== 'waiting') callback(this.outcome);
    else if (this.callback === undefined) this.callback = callback;
    else (this.moreCallbacks ??= []).push(callback);
  }

  settle(error?: KafkaError): void {
    if (this.outcome !== 'waiting') return;
    this.outcome = error ?? 'done';
    this.memory?.release();
    this.memory = undefined;
    const { callback, moreCallbacks } = this;
    this.callback = undefined;
    this.moreCallbacks = undefined;
    callback?.(error);
    if (moreCallbacks !== undefined) for (const one of moreCallbacks) one(error);
  }
}

const NOTHING_TO_WRITE = { segment: undefined, position: 0, records: undefined, validBytes: 0 };

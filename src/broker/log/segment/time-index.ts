import { readInt32BE, writeInt32BE } from '../../../common/base/bytes/big-endian.ts';
import {
  add64,
  diff64,
  type Offset,
  readInt64,
  type Timestamp,
  writeInt64,
} from '../../../common/base/int64.ts';
import type { LogFile } from './log-file.ts';
import { IndexFile } from './index-file.ts';
import type { IndexMemory } from './index-memory.ts';
import type { ReadSteps } from './read-steps.ts';

export const TIME_INDEX_ENTRY_BYTES = 12;

export interface TimestampOffset {
  readonly timestamp: Timestamp;
  readonly offset: Offset;
}

/**
 * The highest timestamp so far at points of a segment:
 *
 *     0 timestamp int64        no record up to that offset has a higher one
 *     8 relativeOffset int32   the last offset of the batch that has it, less the segment's base offset
 *
 * Timestamps strictly increase, offsets do not decrease.
 */
export class TimeIndex extends IndexFile<TimestampOffset> {
  private readonly baseOffset: Offset;

  constructor(file: LogFile, memory: IndexMemory, baseOffset: Offset) {
    super(file, memory, TIME_INDEX_ENTRY_BYTES);
    this.baseOffset = baseOffset;
  }

  protected entryAt(bytes: Buffer, at: number): TimestampOffset {
    return { timestamp: readInt64(bytes, at), offset: add64(this.baseOffset, relativeOffsetAt(bytes, at)) };
  }

  protected isSound(_: Buffer, at: number, view: DataView): boolean {
    if (at === 0) return view.getInt32(8) >= 0;
    const before = at - TIME_INDEX_ENTRY_BYTES;
    const rise =
      view.getInt32(at) - view.getInt32(before) || view.getUint32(at + 4) - view.getUint32(before + 4);
    return rise > 0 && view.getInt32(at + 8) >= view.getInt32(before + 8);
  }

  /** A single entry may be (0, 0). */
  protected isPadding(bytes: Buffer, at: number, slots: number): boolean {
    return slots > 1 && readInt64(bytes, at) === 0;
  }

  /** The last entry; (-1, base offset) if there is none. */
  get highest(): TimestampOffset {
    return this.last ?? { timestamp: -1, offset: this.baseOffset };
  }

  /** The last of the first `count` entries; (-1, base offset) for none. */
  *lastOf(count: number): ReadSteps<TimestampOffset> {
    return count === 0 ? { timestamp: -1, offset: this.baseOffset } : yield* this.entry(count - 1);
  }

  /** Adds an entry if its timestamp is higher than that of the last one. */
  maybeAppend({ timestamp, offset }: TimestampOffset): void {
    if (timestamp <= this.highest.timestamp) return;
    const at = this.reserve();
    writeInt64(this.tail.bytes, at, timestamp);
    writeInt32BE(this.tail.bytes, diff64(offset, this.baseOffset), at + 8);
  }

  /** The number of entries whose timestamp is at most `timestamp`. */
  countUntil(timestamp: Timestamp): ReadSteps<number> {
    return this.countUpTo(readInt64, timestamp);
  }

  /** The number of entries whose offset is below `offset`. */
  countBelow(offset: Offset): ReadSteps<number> {
    return this.countUpTo(relativeOffsetAt, diff64(offset, this.baseOffset) - 1);
  }
}

function relativeOffsetAt(bytes: Buffer, at: number): number {
  return readInt32BE(bytes, at + 8);
}

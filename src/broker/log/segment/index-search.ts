import { type Offset, readInt64 } from '../../../common/base/int64.ts';
import { MAGIC_V2, type RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { BatchVisitor, ScanResult } from './batch-scanner.ts';
import type { OffsetIndex, OffsetPosition } from './offset-index.ts';
import type { ReadSteps } from './read-steps.ts';
import type { TimeIndex, TimestampOffset } from './time-index.ts';

/*
 * No checksum covers an index, so an entry from the offset index's file counts only if the .log confirms it. Otherwise
 * an earlier entry is tried, at doubling distances. A wrong entry thus costs a longer read, and never hides a record.
 * Look-ups trust the time index. Its entries are confirmed only where a deletion can depend on them.
 */

/** The most bytes between two index entries, except for a single larger batch. */
export const UNINDEXED_BYTES_MAX = 4 * 1024 * 1024;

/** The .log that an index points into. */
export interface SearchedSegment {
  readonly baseOffset: Offset;
  readonly writtenBytes: number;
  headerSteps(position: number): ReadSteps<RecordBatch | undefined>;
  scanSteps(from: number, to: number, visit: BatchVisitor): ReadSteps<ScanResult>;
}

/** The last confirmed entry whose offset is below `offset`. */
export function* entryBelow(
  segment: SearchedSegment,
  offsets: OffsetIndex,
  offset: Offset,
): ReadSteps<OffsetPosition | undefined> {
  for (let slot = (yield* offsets.countBelow(offset)) - 1, back = 1; slot >= 0; slot -= back, back *= 2) {
    const entry = yield* offsets.entry(slot);
    if (offsets.isOwn(slot)) return entry;
    if (entry.offset < offset && (yield* unlessUnreadable(namesBatch(segment, entry)))) return entry;
  }
  return undefined;
}

/** A bad block confirms nothing. The read of the records finds out whether the whole disk has failed. */
function* unlessUnreadable(confirmation: ReadSteps<boolean>): ReadSteps<boolean> {
  try {
    return yield* confirmation;
  } catch (error) {
    if ((error as DiskError).code !== 'EIO') throw error;
    return false;
  }
}

/** Whether the entry names the start of a batch. */
function* namesBatch(segment: SearchedSegment, { offset, position }: OffsetPosition): ReadSteps<boolean> {
  const header = yield* segment.headerSteps(position);
  // A message of an old format begins with its last offset.
  if (header && (header.magic === MAGIC_V2 ? header.lastOffset : readInt64(header.buffer, 0)) === offset)
    return true;
  // Older versions of Apache Kafka index several batches as one: the first position with the last offset.
  let isBatch = false;
  yield* segment.scanSteps(
    position,
    Math.min(segment.writtenBytes, position + UNINDEXED_BYTES_MAX),
    batch => {
      isBatch = batch.isValid() && batch.lastOffset >= segment.baseOffset && batch.lastOffset <= offset;
      return false;
    },
  );
  return isBatch;
}

/**
 * The last of the first `count` entries of the time index, or (-1, base offset) for none. It is `undefined` unless it
 * names the first batch in its part of the .log that reaches its timestamp, and that batch has exactly this one.
 */
export function* confirmedTime(
  segment: SearchedSegment,
  { offsets, times }: { readonly offsets: OffsetIndex; readonly times: TimeIndex },
  count: number,
): ReadSteps<TimestampOffset | undefined> {
  const entry = yield* times.lastOf(count);
  if (count === 0 || times.isOwn(count - 1)) return entry;
  const from = (yield* entryBelow(segment, offsets, entry.offset))?.position ?? 0;
  function* namesFirst(): ReadSteps<boolean> {
    let isRight = false;
    yield* segment.scanSteps(from, segment.writtenBytes, ({ lastOffset, maxTimestamp }) => {
      isRight = lastOffset >= entry.offset && maxTimestamp === entry.timestamp;
      return lastOffset < entry.offset && maxTimestamp < entry.timestamp;
    });
    return isRight;
  }
  return (yield* unlessUnreadable(namesFirst())) ? entry : undefined;
}

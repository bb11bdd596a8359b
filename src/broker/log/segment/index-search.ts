import { type Offset, readInt64 } from '../../../common/base/int64.ts';
import { MAGIC_V2, type RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { BatchVisitor, ScanResult } from './batch-scanner.ts';
import type { OffsetIndex, OffsetPosition } from './offset-index.ts';
import type { ReadSteps } from './read-steps.ts';
import type { TimeIndex, TimestampOffset } from './time-index.ts';

/*
 * No checksum covers an index, so an entry from its file counts only if the .log confirms it. Otherwise an earlier
 * entry is tried, at doubling distances. A wrong entry thus costs a longer read, and never hides a record.
 */

/** The most bytes between two index entries, except for a single larger batch. */
export const UNINDEXED_BYTES_MAX = 4 * 1024 * 1024;
/** Smaller batches are cheaper to read together than by their headers. */
const SMALL_BATCH_BYTES = 2048;

/** The .log that an index points into. */
export interface SearchedSegment {
  readonly baseOffset: Offset;
  readonly writtenBytes: number;
  headerSteps(position: number): ReadSteps<RecordBatch | undefined>;
  scanSteps(from: number, to: number, visit: BatchVisitor): ReadSteps<ScanResult>;
}

/** An entry of the time index. `position` is that of a batch which ends below its offset, or 0. */
export interface TimePlace extends TimestampOffset {
  readonly position: number;
  /** No later entry was passed over for being unconfirmed. */
  readonly isLast: boolean;
}

/** An entry of the offset index, with the header at its position if that was read to confirm it. */
type ConfirmedEntry = OffsetPosition & { readonly header?: RecordBatch | undefined };

/** The last confirmed entry whose offset is below `offset`. */
export function* entryBelow(
  segment: SearchedSegment,
  offsets: OffsetIndex,
  offset: Offset,
): ReadSteps<ConfirmedEntry | undefined> {
  for (let slot = (yield* offsets.countBelow(offset)) - 1, back = 1; slot >= 0; slot -= back, back *= 2) {
    const entry = yield* offsets.entry(slot);
    if (offsets.isOwn(slot)) return entry;
    const confirmed = entry.offset < offset && (yield* unlessUnreadable(confirmEntry(segment, entry)));
    if (confirmed) return confirmed;
  }
  return undefined;
}

/** A bad block confirms nothing. The read of the records finds out whether the whole disk has failed. */
function* unlessUnreadable<T>(confirmation: ReadSteps<T>): ReadSteps<T | false> {
  try {
    return yield* confirmation;
  } catch (error) {
    if ((error as DiskError).code !== 'EIO') throw error;
    return false;
  }
}

/** Returns `false` unless the entry names the start of a batch. */
function* confirmEntry(
  segment: SearchedSegment,
  { offset, position }: OffsetPosition,
): ReadSteps<ConfirmedEntry | false> {
  const header = yield* segment.headerSteps(position);
  // A message of an old format begins with its last offset.
  if (header && (header.magic === MAGIC_V2 ? header.lastOffset : readInt64(header.buffer, 0)) === offset)
    return { offset, position, header };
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
  return isBatch && { offset, position, header };
}

/** The last confirmed one of the counted entries for which `fits` holds; (-1, base offset) if there is none. */
export function* lastTime(
  segment: SearchedSegment,
  { offsets, times }: { readonly offsets: OffsetIndex; readonly times: TimeIndex },
  counting: ReadSteps<number>,
  fits: (entry: TimestampOffset) => boolean,
): ReadSteps<TimePlace> {
  const count = yield* counting;
  for (let slot = count - 1, back = 1; slot >= 0; slot -= back, back *= 2) {
    const entry = yield* times.entry(slot);
    const isOwn = times.isOwn(slot);
    const { timestamp, offset } = entry;
    const below = yield* entryBelow(segment, offsets, offset);
    if (isOwn || (fits(entry) && (yield* unlessUnreadable(isFirstWithTime(segment, entry, below)))))
      return { timestamp, offset, position: below?.position ?? 0, isLast: back === 1 };
  }
  return { timestamp: -1, offset: segment.baseOffset, position: 0, isLast: count === 0 };
}

/** Whether the entry names the first batch from `from` on that reaches its timestamp, and has exactly that one. */
function* isFirstWithTime(
  segment: SearchedSegment,
  { timestamp, offset }: TimestampOffset,
  from: ConfirmedEntry | undefined,
): ReadSteps<boolean> {
  let isRight = false;
  const goesOn = ({ lastOffset, maxTimestamp }: RecordBatch): boolean => {
    isRight = lastOffset >= offset && maxTimestamp === timestamp;
    return lastOffset < offset && maxTimestamp < timestamp;
  };
  let at = from?.position ?? 0;
  let header = from?.header ?? (yield* segment.headerSteps(at));
  while (header?.magic === MAGIC_V2 && header.sizeInBytes >= SMALL_BATCH_BYTES) {
    if (!goesOn(header)) return isRight;
    at += header.sizeInBytes;
    header = yield* segment.headerSteps(at);
  }
  yield* segment.scanSteps(at, segment.writtenBytes, goesOn);
  return isRight;
}

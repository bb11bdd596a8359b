import { add64, type Offset } from '../../../common/base/int64.ts';
import { entryBelow, type SearchedSegment, UNINDEXED_BYTES_MAX } from './index-search.ts';
import type { OffsetIndex } from './offset-index.ts';
import type { ReadSteps } from './read-steps.ts';
import type { TimeIndex, TimestampOffset } from './time-index.ts';

/** The first use of a segment reads this far behind the batch with the highest timestamp, to look for a higher one. */
const BEHIND_HIGHEST_BYTES = 64 * 1024;

interface IndexEnds {
  readonly isRight: boolean;
  /** Whether the .log ends with whole batches that have right checksums. */
  readonly isSound: boolean;
  /** The last offset that was read. */
  readonly end: Offset | undefined;
  /** Set if the batches from this position on were not compared with the highest timestamp. */
  readonly unreadFrom?: number | undefined;
  /** The highest timestamp of an unclosed segment, if the time index does not have it yet. */
  readonly unindexed?: TimestampOffset | undefined;
}

/**
 * Checks that the last entries match the batches that they point to, and no entries are missing at the end. The entry
 * of the highest timestamp is added when a segment is closed, so it may be missing if `isUnclosed`.
 */
export function* verifyEnds(
  segment: SearchedSegment,
  offsets: OffsetIndex,
  times: TimeIndex,
  isUnclosed: boolean,
): ReadSteps<IndexEnds> {
  const { last } = offsets;
  const { highest } = times;
  const start = last?.position ?? 0;
  let end: Offset | undefined;
  let unindexed: TimestampOffset | undefined;
  let isSound = true;
  let hasLast = last === undefined;
  let hasHighest = times.entries === 0;
  const { outcome } = yield* segment.scanSteps(start, segment.writtenBytes, (batch, position) => {
    end = batch.lastOffset;
    isSound &&= batch.isValid();
    hasLast ||= end === last?.offset;
    hasHighest ||= end === highest.offset && batch.maxTimestamp === highest.timestamp;
    if (batch.maxTimestamp > (unindexed ?? highest).timestamp) {
      if (!isUnclosed) return false;
      unindexed = { timestamp: batch.maxTimestamp, offset: end };
    }
    return !hasLast || position - start <= UNINDEXED_BYTES_MAX;
  });
  const log = { isSound: isSound && outcome === 'end', end, unindexed };
  if (outcome === 'stopped' || !hasLast || highest.offset > (end ?? segment.baseOffset))
    return { ...log, isRight: false };
  if (hasHighest) return { ...log, isRight: true };
  const from = yield* entryBelow(segment, offsets, add64(highest.offset, 1));
  let until: number | undefined;
  const scan = yield* segment.scanSteps(from?.position ?? 0, segment.writtenBytes, (batch, position) => {
    if (until !== undefined) hasHighest = batch.maxTimestamp <= highest.timestamp || !batch.isValid();
    else if (batch.lastOffset < highest.offset) return true;
    else hasHighest = batch.maxTimestamp === highest.timestamp;
    until ??= position + BEHIND_HIGHEST_BYTES;
    return hasHighest && position < until;
  });
  return { ...log, isRight: hasHighest, unreadFrom: scan.outcome === 'stopped' ? scan.position : undefined };
}

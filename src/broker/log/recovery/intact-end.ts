import { INT64_MAX, type Offset, sub64 } from '../../../common/base/int64.ts';
import { isConsistent } from '../segment/batch-scanner.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { LeaderEpochFileCache } from '../state/leader-epoch-file-cache.ts';

/**
 * Whether a recovery would change nothing in a log without gaps, from the batch before `offset` to the end: all batches
 * are whole and valid, their offsets are consecutive, and `epochs` has their leader epochs. Only these batches are
 * read.
 */
export function* isIntactFrom(
  segments: LogSegments,
  epochs: LeaderEpochFileCache,
  offset: Offset,
): ReadSteps<boolean> {
  const { earliest } = epochs;
  let next: Offset | undefined;
  for (const segment of segments.overlapping(sub64(offset, 1), INT64_MAX)) {
    if (segment.baseOffset !== (next ?? segment.baseOffset)) return false;
    segment.indexes.isUnclosed = true;
    const position = yield* segment.indexes.floorSteps(sub64(offset, 1));
    if (position === 0) next = segment.baseOffset;
    const end = yield* segment.readSteps({
      from: { position, offset: segment.baseOffset },
      take(batch) {
        const { baseOffset, partitionLeaderEpoch } = batch;
        // The epochs of the batches below the start of the log are forgotten.
        const isBelowStart =
          earliest !== undefined && baseOffset < earliest.startOffset && baseOffset < offset;
        const isNext = baseOffset === (next ?? baseOffset) && isConsistent(batch);
        next = batch.nextOffset;
        return isNext && (isBelowStart || epochs.epochForOffset(baseOffset) === partitionLeaderEpoch);
      },
    });
    if (end.position < segment.writtenBytes) return false;
  }
  return next !== undefined;
}

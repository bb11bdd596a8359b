import { diff64, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { MAX_RELATIVE_OFFSET, type LogSegment } from '../segment/log-segment.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** The part of a log that can be compacted now. */
export interface CleanableRange {
  /** All records below this offset were compacted before. */
  readonly firstDirtyOffset: Offset;
  /** The base offset of the first segment that cannot be compacted yet. */
  readonly firstUncleanableOffset: Offset;
  /** The size in bytes of the dirty segments in this range. */
  readonly cleanableBytes: number;
  /** The share of `cleanableBytes` in the size of all segments that a cleaning would read. */
  readonly cleanableRatio: number;
  /** Whether the range is compacted whatever its share: for `max.compaction.lag.ms`, on request, or for tombstones. */
  readonly isOverdue: boolean;
}

/**
 * Returns the range of `log` that can be compacted. It ends before the active segment, before the first segment with a
 * record that is younger than `min.compaction.lag.ms`, and before one that a hold keeps (S10). If the cleaner
 * checkpoint is outside of the log, all records count as dirty.
 */
export function cleanableRange(log: UnifiedLog, nowMs: number): CleanableRange {
  const { segments, config, logStartOffset } = log;
  const checkpoint = log.compaction.cleanerCheckpoint ?? logStartOffset;
  const isUsable = checkpoint >= logStartOffset && checkpoint <= log.logEndOffset;
  const firstDirtyOffset = isUsable ? checkpoint : logStartOffset;
  const { active } = segments;
  let bound = active.baseOffset;
  const dirty = segments.overlapping(firstDirtyOffset, active.baseOffset);
  if (config.minCompactionLagMs > 0) {
    const youngestMs = nowMs - config.minCompactionLagMs;
    const tooYoung = dirty.find(({ indexes }) => {
      // A segment counts as too young until its indexes are read.
      if (!indexes.knowsMaxTimestamp && !indexes.prepare()) return true;
      return indexes.maxTimestampSoFar().timestamp > youngestMs;
    });
    if (tooYoung !== undefined) bound = min64(bound, tooYoung.baseOffset);
  }
  bound = log.holds.allowedUpTo('compaction', bound);
  const firstUncleanableOffset = segments.floor(bound)?.baseOffset ?? segments.first!.baseOffset;
  let cleanBytes = 0;
  let cleanableBytes = 0;
  for (const segment of segments.all) {
    if (segment.baseOffset < firstDirtyOffset) cleanBytes += segment.writtenBytes;
  }
  if (firstUncleanableOffset > firstDirtyOffset) {
    for (const segment of segments.overlapping(firstDirtyOffset, firstUncleanableOffset))
      cleanableBytes += segment.writtenBytes;
  }
  const { dueOffset } = log.compaction.manifest;
  const isRequested = firstDirtyOffset < dueOffset && dueOffset <= firstUncleanableOffset;
  return {
    firstDirtyOffset,
    firstUncleanableOffset,
    cleanableBytes,
    cleanableRatio: cleanableBytes === 0 ? 0 : cleanableBytes / (cleanBytes + cleanableBytes),
    isOverdue: cleanableBytes > 0 && (isRequested || isOverdue(dirty, nowMs - config.maxCompactionLagMs)),
  };
}

/**
 * Returns the range of the cleaning that `log` needs now, if any. One for expired tombstones takes in no dirty segment:
 * its tombstones would call for the next such cleaning, and so on for as long as the log is written.
 */
export function dueRange(log: UnifiedLog, nowMs: number): CleanableRange | undefined {
  const range = cleanableRange(log, nowMs);
  const { firstDirtyOffset, firstUncleanableOffset, cleanableRatio } = range;
  if (range.isOverdue || cleanableRatio > log.config.minCleanableDirtyRatio) return range;
  const { segments, logStartOffset, compaction } = log;
  if (nowMs < (compaction.manifest.tombstonesDueMs ?? Infinity) || firstDirtyOffset <= logStartOffset)
    return undefined;
  const lastClean = sub64(firstDirtyOffset, 1);
  const segment = segments.floor(lastClean);
  if (segment === undefined || segment.baseOffset >= firstUncleanableOffset) return undefined;
  const end = segments.endOf(segment, log.logEndOffset);
  return { ...range, firstDirtyOffset: lastClean, firstUncleanableOffset: end, isOverdue: true };
}

/** Whether one of the segments starts with a record that is older than `oldestMs`, or was last written before. */
function isOverdue(segments: readonly LogSegment[], oldestMs: number): boolean {
  // Without `max.compaction.lag.ms` no segment is overdue. Do not read any.
  if (oldestMs <= 0) return false;
  return segments.some(segment => {
    if (segment.writtenBytes > 0 && segment.knownWrittenMs < oldestMs) return true;
    const timestamp = segment.prepareFirstTimestamp() ? segment.firstBatchTimestamp() : undefined;
    return timestamp !== undefined && timestamp > 0 && timestamp < oldestMs;
  });
}

/** The most segments that are merged into one. Their files are all renamed in one turn of the event loop. */
const GROUP_SEGMENTS_MAX = 128;
const SMALLEST_INDEX_INTERVAL_BYTES = 61;
const BYTES_OF_INDEX_ENTRIES = 12;

/**
 * Groups the segments below `end`. Each group is merged into one segment of at most `segment.bytes`, whose indexes must
 * not exceed their size limit either. Without merging, compaction would leave more and more small segments.
 */
export function groupSegments(
  segments: readonly LogSegment[],
  end: Offset,
  config: LogConfig,
): LogSegment[][] {
  const interval = Math.max(config.indexIntervalBytes, SMALLEST_INDEX_INTERVAL_BYTES);
  const indexedBytesMax = (config.maxIndexSize / BYTES_OF_INDEX_ENTRIES - 1) * interval;
  const bytesMax = Math.min(config.segmentBytes, indexedBytesMax);
  const groups: LogSegment[][] = [];
  let group: LogSegment[] = [];
  let bytes = 0;
  for (const [slot, segment] of segments.entries()) {
    const segmentEnd = segments[slot + 1]?.baseOffset ?? end;
    const first = group[0];
    const fits =
      first !== undefined &&
      group.length < GROUP_SEGMENTS_MAX &&
      bytes + segment.writtenBytes <= bytesMax &&
      diff64(segmentEnd, first.baseOffset) <= MAX_RELATIVE_OFFSET;
    if (fits) {
      group.push(segment);
      bytes += segment.writtenBytes;
    } else {
      group = [segment];
      bytes = segment.writtenBytes;
      groups.push(group);
    }
  }
  return groups;
}

import { diff64, type Offset } from '../../common/base/int64.ts';
import type { LogSegment } from './segment/log-segment.ts';
import type { LogState } from './state/log-state.ts';

/** The limit that lets a segment be deleted. */
export type RetentionLimit = 'retention.ms' | 'retention.bytes' | 'logStartOffset';

export interface DueSegments {
  readonly due: Map<LogSegment, RetentionLimit>;
  /** The first segment that stays, if it does because its timestamps are in the future, or may be incomplete. */
  readonly undated: { readonly segment: LogSegment; readonly isOfTheFuture: boolean } | undefined;
  /** The first segment that stays, if it does only because of its last write. */
  readonly recent: LogSegment | undefined;
}

/** When a segment was first seen to be corrupt, or to lack records. */
const doubtedMs = new WeakMap<LogSegment, number>();

/**
 * Returns the oldest segments that may be deleted, in order and each with its limit: those older than `retention.ms`,
 * by their highest timestamp, and also by their last write if they have no timestamps or the key is not set; those that
 * exceed `retention.bytes`; and those below the log start offset. All end at or below `upTo`. With
 * `cleanup.policy=compact` alone, only the log start offset counts.
 *
 * A tiered log loses these segments for good, copied or not, so that its disk does not fill up for ever while the store
 * is away. `retention.bytes` is left to the leader's count of the whole log, unless copying is switched off.
 */
export function deletableSegments(log: LogState, nowMs: number, upTo: Offset): DueSegments {
  const { config, segments } = log;
  const byPolicy = config.cleanupPolicy.has('delete');
  const deletable = new Map<LogSegment, RetentionLimit>();
  const ageless: LogSegment[] = [];
  let undated: DueSegments['undated'];
  let recent: LogSegment | undefined;
  const bySize = byPolicy && (!config.remoteStorageEnable || config.remoteCopyDisable);
  const hasRemotePart = log.logStartOffset < segments.first!.baseOffset;
  let excessBytes = bySize && config.retentionBytes >= 0 ? log.sizeInBytes - config.retentionBytes : 0;
  const { all } = segments;
  for (const [slot, segment] of all.entries()) {
    const next = all[slot + 1];
    const endOffset = next?.baseOffset ?? log.stagedEndOffset;
    if (upTo < endOffset) break;
    if (next === undefined && segment.stagedBytes === 0) break;
    const isLongAgo = ({ lastWrittenMs }: LogSegment): boolean => nowMs - lastWrittenMs > config.retentionMs;
    const hasOldRecords = byPolicy && hasExpiredTimestamps(segment, config.retentionMs, nowMs);
    const isRecent = hasOldRecords && !config.isRetentionSet && !isLongAgo(segment);
    const looksOld = hasOldRecords && !isRecent && isProvenOld(segment, config.retentionMs, nowMs);
    // Corrupt or lost records may be newer than the sound ones, and the other replicas would delete their copies.
    // If no records follow, they count from the first doubt, since a copy can give a file any time.
    const isLast = next === undefined || next.baseOffset === log.stagedEndOffset;
    const isDoubted = mayLackRecords(log, segment, next);
    if (isDoubted && !doubtedMs.has(segment)) doubtedMs.set(segment, nowMs);
    const isAgeless =
      looksOld &&
      isDoubted &&
      !(isLast && nowMs - doubtedMs.get(segment)! > config.retentionMs && isLongAgo(next ?? segment));
    // The remote part goes with the segment. Its timestamps may be later, but it was written before the segment.
    const tooOld = looksOld && !isAgeless && (!hasRemotePart || isLongAgo(segment));
    const tooMuch = excessBytes >= segment.writtenBytes && excessBytes > 0;
    // Unlike in Kafka, the active segment goes too: on a quiet topic, no append would close it.
    const belowStart = endOffset <= log.logStartOffset;
    if (!tooOld && !tooMuch && !belowStart) {
      // A tiered log is checked often, and local retention frees its disk regardless of the timestamps.
      const expires = byPolicy && config.retentionMs >= 0 && !config.remoteStorageEnable;
      if (expires && isOfTheFuture(segment, nowMs)) undated = { segment, isOfTheFuture: true };
      else if (isAgeless) undated ??= { segment, isOfTheFuture: false };
      if (isRecent) recent = segment;
      // A segment without an age of its own, such as one that compaction has emptied, goes with the next one.
      if (segment.stagedBytes > 0 && !isAgeless) break;
      ageless.push(segment);
      excessBytes -= segment.writtenBytes;
      continue;
    }
    excessBytes -= segment.writtenBytes;
    const limit = belowStart ? 'logStartOffset' : tooOld ? 'retention.ms' : 'retention.bytes';
    for (const each of [...ageless.splice(0), segment]) deletable.set(each, limit);
    undated = undefined;
  }
  return { due: deletable, undated, recent };
}

function mayLackRecords(log: LogState, segment: LogSegment, next: LogSegment | undefined): boolean {
  const { loadedEnd } = segment.indexes;
  if (loadedEnd === 'corrupt' || segment.corruption.some(each => each.firstOffset < each.endOffset))
    return true;
  // After an append this process has seen the last timestamps itself.
  if (loadedEnd === undefined || next === undefined || segment.lastStagedMs !== undefined) return false;
  return loadedEnd < next.baseOffset && !log.mayBeCompacted;
}

function isOfTheFuture({ stagedBytes, indexes }: LogSegment, nowMs: number): boolean {
  return stagedBytes > 0 && indexes.knowsMaxTimestamp && indexes.maxTimestampSoFar().timestamp > nowMs;
}

/** Whether the time index dates all records of `segment` more than `retentionMs` ago. */
export function hasExpiredTimestamps(segment: LogSegment, retentionMs: number, nowMs: number): boolean {
  if (retentionMs < 0 || segment.stagedBytes === 0) return false;
  const { indexes } = segment;
  // While the indexes are being rebuilt the latest timestamp is unknown. A later check decides.
  if (!indexes.knowsMaxTimestamp && !indexes.prepare()) return false;
  const { timestamp } = indexes.maxTimestampSoFar();
  return diff64(nowMs, timestamp >= 0 ? timestamp : segment.lastWrittenMs) > retentionMs;
}

/** The proof may find a higher timestamp than the time index has. */
function isProvenOld(segment: LogSegment, retentionMs: number, nowMs: number): boolean {
  return segment.indexes.proveMaxTimestamp() && hasExpiredTimestamps(segment, retentionMs, nowMs);
}

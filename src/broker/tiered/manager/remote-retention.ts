import { countWhile } from '../../../common/base/collections/count-while.ts';
import {
  add64,
  compare64,
  diff64,
  type LeaderEpoch,
  max64,
  type Offset,
} from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { Lineage } from '../lineage.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';

/* The decisions of remote retention, as pure functions. */

/** A range of offsets, and the bytes that it takes in one local or remote segment. */
export interface SizedRange {
  readonly baseOffset: Offset;
  /** Exclusive. */
  readonly nextOffset: Offset;
  readonly sizeInBytes: number;
}

/** A leader's log, with its remote and its local part. */
export interface RetainedPartition {
  /** -1: no limit. */
  readonly retentionMs: number;
  /** See `LogConfig.isRetentionSet`. */
  readonly isRetentionSet: boolean;
  readonly retentionBytes: number;
  readonly logStartOffset: Offset;
  readonly localLogStartOffset: Offset;
  /** In a topic with a delay, the due offset. */
  readonly highWatermark: Offset;
  /** {@link Lineage.chain}. */
  readonly chain: readonly RemoteSegment[];
  /** All local segments, with the active one. Called only if `retentionBytes` sets a limit. */
  localSegments(): readonly SizedRange[];
}

export interface NewLogStart {
  readonly offset: Offset;
  /** The limit that the newest expired segment has exceeded. */
  readonly limit: 'retention.ms' | 'retention.bytes';
}

/** The limits of the whole log. A topic that is not tiered, or whose policy deletes nothing, has none in the tier. */
export function remoteLimits(config: LogConfig): Pick<RetainedPartition, 'retentionMs' | 'retentionBytes'> {
  const applies = config.remoteStorageEnable && config.cleanupPolicy.has('delete');
  return applies ? config : { retentionMs: -1, retentionBytes: -1 };
}

/**
 * Returns the offset up to which retention moves the log start, or `undefined` if it stays. Whole segments expire, the
 * oldest first: a segment whose newest record is older than `retention.ms`, or after which at least `retention.bytes`
 * remain. The start never passes the high watermark, or local records that still wait for their copy.
 */
export function expiredUpTo(log: RetainedPartition, nowMs: number): NewLogStart | undefined {
  const { retentionMs, retentionBytes, chain } = log;
  if (retentionMs < 0 && retentionBytes < 0) return undefined;
  let bytesFrom: ((offset: Offset) => number) | undefined;
  let result: NewLogStart | undefined;
  for (const remote of chain) {
    const start = result?.offset ?? log.logStartOffset;
    const offset = add64(remote.endOffset, 1);
    if (offset <= start) continue;
    if (offset > log.highWatermark || remote.startOffset > max64(start, log.localLogStartOffset)) break;
    if (isTooOld(remote, log, nowMs)) {
      result = { offset, limit: 'retention.ms' };
      continue;
    }
    if (retentionBytes < 0) break;
    bytesFrom ??= certainBytes(chain, log.localSegments());
    if (bytesFrom(offset) < retentionBytes) break;
    result = { offset, limit: 'retention.bytes' };
  }
  return result;
}

/** The catalog does not have the time of a segment's last write, so the later time of its upload stands for it. */
function isTooOld(
  { maxTimestamp, changedMs }: RemoteSegment,
  { retentionMs, isRetentionSet }: Pick<RetainedPartition, 'retentionMs' | 'isRetentionSet'>,
  nowMs: number,
): boolean {
  const sinceMs = isRetentionSet && maxTimestamp >= 0 ? maxTimestamp : max64(maxTimestamp, changedMs);
  return retentionMs >= 0 && diff64(nowMs, sinceMs) > retentionMs;
}

/**
 * Returns a function that gives the bytes which the log certainly has from an offset on: the largest sum of segments
 * that do not overlap. The size of an overlap is not known, and too high an estimate would delete records early.
 */
function certainBytes(
  chain: readonly RemoteSegment[],
  local: readonly SizedRange[],
): (offset: Offset) => number {
  // This runs in every round, so it makes no object for a remote segment.
  const own = local.map(each => ({
    ...each,
    startOffset: each.baseOffset,
    endOffset: add64(each.nextOffset, -1),
  }));
  const sorted = [...chain, ...own]
    .filter(({ startOffset, endOffset }) => startOffset <= endOffset)
    .sort((a, b) => compare64(a.startOffset, b.startOffset));
  const sums = new Float64Array(sorted.length + 1);
  const bytesFrom = (offset: Offset): number =>
    sums[countWhile(sorted.length, slot => sorted[slot]!.startOffset < offset)]!;
  for (let slot = sorted.length - 1; slot >= 0; slot--) {
    const { sizeInBytes, endOffset } = sorted[slot]!;
    let after = slot + 1;
    while (after < sorted.length && sorted[after]!.startOffset <= endOffset) after++;
    sums[slot] = Math.max(sums[slot + 1]!, sizeInBytes + sums[after]!);
  }
  return bytesFrom;
}

/** The facts from which a leader decides which remote segments it deletes. */
export interface DeletionFacts {
  /** All segments of the partition, in any state. */
  readonly segments: readonly RemoteSegment[];
  readonly lineage: Lineage;
  readonly leaderEpoch: LeaderEpoch;
  readonly logStartOffset: Offset;
  /** The lowest log start offset of the in-sync replicas: no later leader serves records below it. */
  readonly agreedStart: Offset;
  /** Whether the topic has given up its tier, and all in-sync replicas have moved their log start for that. */
  readonly isGivenUp: boolean;
  /** -1: no limit. */
  readonly retentionMs: number;
  readonly isRetentionSet: boolean;
  /**
   * The state of the upload of a segment in COPY_STARTED. `running`: objects may still be written. `over`: no more
   * objects are written, but COPY_FINISHED may be on its way to the catalog. `failed`: COPY_FINISHED will never come.
   */
  uploadOf(segment: RemoteSegment): 'running' | 'over' | 'failed';
}

/**
 * Returns the segments whose objects are to be removed:
 *
 * | state          | removed if                                                                          |
 * |----------------|-------------------------------------------------------------------------------------|
 * | DELETE_STARTED | always                                                                              |
 * | COPY_FINISHED  | below the agreed start; or of a lost lineage and older than `retention.ms`          |
 * | COPY_STARTED   | its upload has failed; or it is over, and the log does not need the segment any more |
 *
 * A copy whose COPY_FINISHED may still arrive goes only when finished segments have its offsets. Between that record
 * and DELETE_STARTED a replica could otherwise delete its local segment, and the records would be lost.
 */
export function deletableSegments(facts: DeletionFacts, nowMs: number): RemoteSegment[] {
  const { segments, lineage, agreedStart, isGivenUp } = facts;
  let inLineage: Set<RemoteSegment['id']> | undefined;
  const isExpiredStranger = (segment: RemoteSegment): boolean => {
    if (segment.maxTimestamp < 0 || !isTooOld(segment, facts, nowMs)) return false;
    // Segments below the log start or of a later leader are outside the lineage too, but other replicas may need them.
    const isOfLaterLeader = (segment.epochs.at(-1)?.epoch ?? -1) >= facts.leaderEpoch;
    if (segment.endOffset < facts.logStartOffset || isOfLaterLeader) return false;
    inLineage ??= new Set(lineage.segments.map(({ id }) => id));
    return !inLineage.has(segment.id);
  };
  return segments.filter(segment => {
    const isUnused = isGivenUp || segment.endOffset < agreedStart;
    if (segment.state === SegmentState.COPY_FINISHED) return isUnused || isExpiredStranger(segment);
    if (segment.state !== SegmentState.COPY_STARTED) return true;
    const upload = facts.uploadOf(segment);
    if (upload !== 'over') return upload === 'failed';
    return isUnused || lineage.firstMissingFrom(max64(segment.startOffset, agreedStart)) > segment.endOffset;
  });
}

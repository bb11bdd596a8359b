import { diff64, max64, type Offset, min64 } from '../../../common/base/int64.ts';
import type { RemoteLog } from './remote-log.ts';
import { hasExpiredTimestamps } from '../../log/log-retention.ts';
import { DELETION_SEGMENTS_MAX } from '../../log/retention-run.ts';
import type { DeletionCause } from '../../log/segment/deletion-report.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { Hold } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** The value of `local.retention.*` that stands for the value of `retention.*`. */
const AS_TOTAL = -2;

/** The result of {@link beyondLocalRetention}. */
export interface LocalExcess {
  /** The segments below this base offset are in the tier and may leave the disk in one deletion. */
  readonly upTo: Offset;
  readonly cause: DeletionCause;
  /** The active segment is beyond a limit too. It can be copied only after a roll. */
  readonly mustRoll: boolean;
}

/** Only segments that are in the tier may leave the disk (S13). */
export function uncopiedHold(remoteOf: (log: UnifiedLog) => RemoteLog | undefined): Hold<UnifiedLog> {
  return {
    stops: ['localCopies'],
    reason: 'The records have no copy in the tier yet. See odradek why tier.',
    from(log, upTo) {
      const remote = remoteOf(log);
      return closedRanges(log, upTo).find(({ from, to }) => remote?.isCopied(from, to) !== true)?.baseOffset;
    },
  };
}

/** The closed segments that end at or below `upTo`, with their offsets from the log start on. */
function closedRanges({ segments: { all }, logStartOffset }: UnifiedLog, upTo: Offset) {
  const ranges: { baseOffset: Offset; from: Offset; to: Offset }[] = [];
  for (const [slot, { baseOffset }] of all.entries()) {
    const [from, to] = [max64(baseOffset, logStartOffset), all[slot + 1]?.baseOffset];
    if (to === undefined || to > upTo) break;
    if (from < to) ranges.push({ baseOffset, from, to });
  }
  return ranges;
}

/** Finds the oldest segments of a tiered log that `local.retention.*` and the holds let go. */
export function beyondLocalRetention(log: UnifiedLog, remote: RemoteLog, nowMs: number): LocalExcess {
  const { config, segments } = log;
  const limitMs = config.localRetentionMs === AS_TOTAL ? config.retentionMs : config.localRetentionMs;
  const isTooOld =
    config.localRetentionMs !== AS_TOTAL || config.isRetentionSet ? isOlderThan : outlivesRetention;
  const limitBytes =
    config.localRetentionBytes === AS_TOTAL ? config.retentionBytes : config.localRetentionBytes;
  let excessBytes = limitBytes >= 0 ? log.sizeInBytes - limitBytes : 0;
  const { all, active } = segments;
  let due = all[0]!.baseOffset;
  let setting = `local.retention.ms=${limitMs}`;
  for (const [slot, segment] of all.entries()) {
    const isTooMuch = excessBytes > 0 && excessBytes >= segment.writtenBytes;
    if (!isTooMuch && segment.stagedBytes > 0 && !isTooOld(segment, limitMs, nowMs)) break;
    if (isTooMuch && segment !== active) setting = `local.retention.bytes=${limitBytes}`;
    excessBytes -= segment.writtenBytes;
    due = all[slot + 1]?.baseOffset ?? log.stagedEndOffset;
    const from = max64(segment.baseOffset, log.logStartOffset);
    if (segment === active || from >= due || remote.isCopied(from, due)) continue;
    // All later segments are held with this one. Finding their ages would cost a call to the disk for each.
    due = active.baseOffset;
    break;
  }
  const allowed = log.holds.allowedUpTo('localCopies', due);
  // All segments are asked for, so that one check of the store serves them.
  const [unconfirmed] = closedRanges(log, allowed).filter(({ from, to }) => !remote.isConfirmed(from, to));
  const end = min64(unconfirmed?.baseOffset ?? allowed, (all[DELETION_SEGMENTS_MAX] ?? active).baseOffset);
  return {
    upTo: (segments.floor(end) ?? all[0]!).baseOffset,
    mustRoll: allowed === log.stagedEndOffset && active.stagedBytes > 0 && !config.remoteCopyDisable,
    cause: { reason: 'they are in the tier, and the local copy has expired', setting },
  };
}

/**
 * With no retention set, a segment stays until it expires as a whole, because only the disk knows its last write.
 * It goes earlier only if timestamps of the future keep it from expiring.
 */
function outlivesRetention(segment: LogSegment, limitMs: number, nowMs: number): boolean {
  const isLongAgo = limitMs >= 0 && nowMs - segment.lastWrittenMs > limitMs;
  return isLongAgo && !hasExpiredTimestamps(segment, limitMs, nowMs);
}

/** The time of the last write counts too, so that timestamps of the future do not keep a segment on the disk. */
function isOlderThan(segment: LogSegment, limitMs: number, nowMs: number): boolean {
  if (limitMs < 0) return false;
  if (nowMs - segment.lastWrittenMs > limitMs) return true;
  const { indexes } = segment;
  if (!indexes.knowsMaxTimestamp && !indexes.prepare()) return false;
  const { timestamp } = indexes.maxTimestampSoFar();
  return timestamp >= 0 && diff64(nowMs, timestamp) > limitMs;
}

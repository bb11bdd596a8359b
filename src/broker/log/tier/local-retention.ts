import { diff64, max64, type Offset } from '../../../common/base/int64.ts';
import { DELETION_SEGMENTS_MAX } from '../log-cutter.ts';
import type { RetainedLog } from '../log-retention.ts';
import type { RemoteLog } from '../remote-log.ts';
import type { DeletionCause } from '../segment/deletion-report.ts';
import type { LogSegment } from '../segment/log-segment.ts';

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

/** Finds the oldest segments of a tiered log that `local.retention.*` lets go. Only copied segments count (S13). */
export function beyondLocalRetention(log: RetainedLog, remote: RemoteLog, nowMs: number): LocalExcess {
  const { config, segments } = log;
  const limitMs = config.localRetentionMs === AS_TOTAL ? config.retentionMs : config.localRetentionMs;
  const limitBytes =
    config.localRetentionBytes === AS_TOTAL ? config.retentionBytes : config.localRetentionBytes;
  let excessBytes = limitBytes >= 0 ? log.sizeInBytes - limitBytes : 0;
  let upTo = segments.first!.baseOffset;
  let setting = `local.retention.ms=${limitMs}`;
  let mustRoll = false;
  let isConfirmed = true;
  for (const [slot, segment] of segments.all.entries()) {
    const next = segments.all[slot + 1]?.baseOffset;
    if (log.dueOffset < (next ?? log.stagedEndOffset) || log.damage.hasMisledTransactions(segment)) break;
    const isTooMuch = excessBytes > 0 && excessBytes >= segment.writtenBytes;
    if (!isTooMuch && segment.stagedBytes > 0 && !isOlderThan(segment, limitMs, nowMs)) break;
    if (next === undefined) {
      mustRoll = segment.stagedBytes > 0 && !config.remoteCopyDisable;
      break;
    }
    const from = max64(segment.baseOffset, log.logStartOffset);
    if (from < next && !remote.isCopied(from, next)) break;
    if (isTooMuch) setting = `local.retention.bytes=${limitBytes}`;
    excessBytes -= segment.writtenBytes;
    // The loop goes on after an unconfirmed segment, so that one check of the store serves all of them.
    if (from < next && !remote.isConfirmed(from, next)) isConfirmed = false;
    if (isConfirmed && slot < DELETION_SEGMENTS_MAX) upTo = next;
  }
  return {
    upTo,
    mustRoll,
    cause: { reason: 'they are in the tier, and the local copy has expired', setting },
  };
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

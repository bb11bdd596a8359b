import { compare64, type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { LogEnd } from '../../../common/protocol/broker-health.ts';

/**
 * Returns the log that should lead: `last`, the log of the last leader, unless others continue it.
 *
 * A later epoch alone is not enough, as it would be in Raft. A leader commits the records of earlier epochs without
 * writing one of its own, so a former leader can have a later epoch and lack committed records. The last leader had all
 * of them, and a crash leaves a prefix of its log (S4). So a log that continues it loses nothing that it would keep.
 */
export function mostCompleteLog<T extends LogEnd>(last: T, others: readonly T[]): T {
  const longer = others.filter(log => log.endOffset > last.endOffset && contains(log, last));
  return bestLog(longer) ?? bestLog(others.filter(log => supersedes(log, last))) ?? last;
}

/** Whether `log` has committed records from a later time than the end of `last`. */
export function outdates(log: LogEnd, last: LogEnd): boolean {
  // The high watermark of an empty copy of a mirrored log can be ahead of its leader's.
  const hasMore = log.highWatermark > last.endOffset && epochBelow(log, log.highWatermark) !== undefined;
  return (hasMore && contains(log, last)) || supersedes(log, last);
}

/**
 * Whether `log` has all committed records of `last`, and committed records of a later epoch in place of its end. Then
 * `last` is not the log that has led: a copy of its machine had the broker's id meanwhile.
 */
function supersedes(log: LogEnd, last: LogEnd): boolean {
  const offset = min64(log.highWatermark, last.endOffset);
  const [epoch, lastEpoch] = [epochBelow(log, offset), epochBelow(last, offset)];
  if (epoch === undefined || lastEpoch === undefined || epoch <= lastEpoch) return false;
  return agrees(log, last, last.highWatermark);
}

/**
 * Those logs come first that have all records below the high watermarks of the others. Then the latest epoch wins, then
 * the highest end, then the first in `logs`.
 */
export function bestLog<T extends LogEnd>(logs: readonly T[]): T | undefined {
  const whole = logs.filter(log => logs.every(other => agrees(log, other, other.highWatermark)));
  return (whole.length > 0 ? whole : [...logs]).sort((a, b) => compareEnds(b, a))[0];
}

/** Whether `log` has all records of `other`. */
export function contains(log: LogEnd, other: LogEnd): boolean {
  return agrees(log, other, other.endOffset);
}

/** The leader epoch of the last record; `undefined` if the log has none. */
export function lastEpochOf(log: LogEnd): LeaderEpoch | undefined {
  return epochBelow(log, log.endOffset);
}

/** Whether `log` reaches `offset`, with the same history as `other` below it (R1). */
function agrees(log: LogEnd, other: LogEnd, offset: Offset): boolean {
  if (log.endOffset < offset) return false;
  const epoch = epochBelow(log, offset);
  // The log begins at or above the offset, or has had many leaders since.
  if (epoch === undefined) return true;
  const otherEpoch = epochBelow(other, offset);
  // If the other log has deleted these records, this one may have others in their place, unless they are committed.
  return otherEpoch === undefined ? log.highWatermark >= offset : epoch === otherEpoch;
}

function epochBelow({ epochs }: LogEnd, offset: Offset): LeaderEpoch | undefined {
  return epochs.findLast(({ startOffset }) => startOffset < offset)?.epoch;
}

function compareEnds(a: LogEnd, b: LogEnd): number {
  const [epochA, epochB] = [lastEpochOf(a), lastEpochOf(b)];
  const byEpoch = epochA === undefined || epochB === undefined ? 0 : epochA - epochB;
  return byEpoch || compare64(a.endOffset, b.endOffset);
}

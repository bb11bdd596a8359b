import { max64, min64, type Offset } from '../../../common/base/int64.ts';
import { firstOffsetOf } from '../../../common/record/stored-batch.ts';
import { checkerOf } from '../corruption/log-checker.ts';
import { NO_COPY, reportLoss } from '../../log/recovery/log-recovery.ts';
import type { Corruption, LogSegment } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { UnfitSourceError } from './repair-source.ts';
import { hasRecords, type RepairAttempt, startOf } from './repair-attempt.ts';
import type { TransactionRebuild } from './transaction-rebuild.ts';

/** Whether the range was synced, and none of its bytes is left. */
export function isLost({ position, endPosition, isUnsynced }: Corruption): boolean {
  return position >= endPosition && !isUnsynced;
}

/** Takes the lost end off `segment`. If it reaches beyond `offset`, returns a new, empty segment with that rest. */
export function moveLostEnd(log: UnifiedLog, segment: LogSegment, offset: Offset): LogSegment | undefined {
  const lost = segment.corruption.at(-1)!;
  const next = offset < lost.endOffset ? log.repairs.addSegment(offset) : undefined;
  if (next !== undefined) {
    next.corruption = [{ ...lost, segment: next, firstOffset: offset, position: 0, endPosition: 0 }];
    next.noteUndecided(segment.undecidedOffset);
  }
  segment.corruption = segment.corruption.slice(0, -1);
  checkerOf(log).refresh();
  return next;
}

/**
 * Turns the lost offsets behind `segment` into a gap, as far as every source has responded that it lacks them too. No
 * byte is removed, and readers pass the gap as they do in Apache Kafka. See {@link moveLostEnd} for the result.
 */
export async function acceptLoss(
  attempt: RepairAttempt,
  segment: LogSegment,
  rebuild: TransactionRebuild,
): Promise<LogSegment | undefined> {
  const { environment, log } = attempt;
  const lost = segment.corruption.at(-1);
  if (lost === undefined || !isLost(lost) || !hasRecords(log, lost)) return undefined;
  const start = startOf(log, lost);
  const endOffset = await absentUpTo(attempt, start, lost.endOffset);
  // A compacted log is copied whole, unless no source has any of the range.
  if (endOffset <= start || (endOffset < lost.endOffset && log.mayBeCompacted)) return undefined;
  const check = (): void => attempt.check(!segment.deleted && segment.corruption.at(-1) === lost);
  check();
  // A snapshot behind the lost end of the log may have ended transactions whose outcome is now unknown.
  if (lost.foundBy === 'start' && segment.undecidedOffset !== undefined) await rebuild.run(segment, true);
  check();
  log.manifest.hasGaps = true;
  reportLoss(environment, log, NO_COPY, start, endOffset);
  return moveLostEnd(log, segment, endOffset);
}

/**
 * The first offset in [`from`, `to`) that a source may have, or else `to`. A corrupt source may have any. A gap that
 * compaction may have left is no loss: a resync copies it, since it may stand for a tombstone.
 */
export async function absentUpTo(
  { log, sources }: Pick<RepairAttempt, 'log' | 'sources'>,
  from: Offset,
  to: Offset,
): Promise<Offset> {
  let end = to;
  for (const source of sources) {
    for (let offset = from; offset < end;) {
      try {
        // Only at `from` have the other sources been asked, which must come before an epoch is corrected.
        const { batches, removals } = await source.read(offset, false, offset === from);
        const isCompacted =
          removals === undefined || offset < max64(removals.endOffset, removals.cleanOffset);
        end = log.mayBeCompacted && isCompacted ? offset : min64(end, firstOffsetOf(batches[0]!));
        break;
      } catch (error) {
        if (error instanceof UnfitSourceError && error.endOffset > offset) offset = error.endOffset;
        else end = offset;
      }
    }
  }
  return end;
}

import { min64, type Offset } from '../../../common/base/int64.ts';
import { firstOffsetOf } from '../../../common/record/stored-batch.ts';
import { checkerOf } from '../damage/log-checker.ts';
import { NO_COPY, reportLoss } from '../../log/recovery/log-recovery.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { CheckedCopy } from './checked-copy.ts';
import { AbsentError } from './copy-source.ts';
import { hasRecords, type RepairAttempt, startOf } from './repair-attempt.ts';
import type { TransactionRebuild } from './transaction-rebuild.ts';

/** Takes the lost end off `segment`. If it reaches beyond `offset`, returns a new, empty segment with that rest. */
export function moveLostEnd(log: UnifiedLog, segment: LogSegment, offset: Offset): LogSegment | undefined {
  const lost = segment.damage.at(-1)!;
  const next = offset < lost.endOffset ? log.local.addSegment(offset) : undefined;
  if (next !== undefined) {
    next.damage = [{ ...lost, segment: next, firstOffset: offset, position: 0, endPosition: 0 }];
    next.noteUndecided(segment.undecidedOffset);
  }
  segment.damage = segment.damage.slice(0, -1);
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
  const { environment, log, copies } = attempt;
  const lost = segment.damage.at(-1);
  if (lost === undefined || lost.position < lost.endPosition || lost.isUnsynced) return undefined;
  if (!hasRecords(log, lost) || log.local.mayBeCompacted) return undefined;
  let { endOffset } = lost;
  const start = startOf(log, lost);
  for (const copy of copies) endOffset = await absentUpTo(copy, start, endOffset);
  if (endOffset <= start) return undefined;
  // A snapshot behind the lost end of the log may have ended transactions whose outcome is now unknown.
  if (lost.foundBy === 'start' && segment.undecidedOffset !== undefined) await rebuild.run(segment, true);
  attempt.check(!segment.deleted && segment.damage.at(-1) === lost);
  reportLoss(environment, log, NO_COPY, start, endOffset);
  return moveLostEnd(log, segment, endOffset);
}

/** The first offset in [`from`, `to`) that `copy` may have, or else `to`. A corrupt source may have any. */
async function absentUpTo(copy: CheckedCopy, from: Offset, to: Offset): Promise<Offset> {
  try {
    return from >= to ? to : min64(to, firstOffsetOf((await copy.read(from)).batches[0]!));
  } catch (error) {
    return error instanceof AbsentError ? absentUpTo(copy, error.endOffset, to) : from;
  }
}

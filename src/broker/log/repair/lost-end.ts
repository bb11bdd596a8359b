import { logHealing } from '../../../common/base/healing.ts';
import { add64, min64, type Offset } from '../../../common/base/int64.ts';
import { firstOffsetOf } from '../../../common/record/stored-batch.ts';
import { checkerOf } from '../damage/log-checker.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { NoCopyError } from './copy-source.ts';
import { hasRecords, offsetsOf, type RepairAttempt, startOf } from './repair-attempt.ts';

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
): Promise<LogSegment | undefined> {
  const { environment, log, copies } = attempt;
  const lost = segment.damage.at(-1);
  if (lost === undefined || lost.position < lost.endPosition || lost.isUnsynced) return undefined;
  if (!hasRecords(log, lost) || log.local.mayBeCompacted) return undefined;
  let { endOffset } = lost;
  for (const copy of copies) {
    const firstFrom = (offset: Offset) =>
      copy.read(offset).then(
        ({ batches }) => firstOffsetOf(batches[0]!),
        error => (error instanceof NoCopyError ? undefined : -1),
      );
    const first = await firstFrom(startOf(log, lost));
    // A source that begins inside the range, or is corrupt at its start, does not tell where its records begin.
    if (first === undefined && ((await firstFrom(add64(endOffset, -1))) ?? endOffset) < endOffset)
      return undefined;
    endOffset = min64(endOffset, first ?? endOffset);
    if (endOffset <= startOf(log, lost)) return undefined;
  }
  attempt.check(!segment.deleted && segment.damage.at(-1) === lost);
  const message = 'segments have lost records that have no other copy: consumers skip them';
  const subject = { type: 'topic', name: log.topicPartition.topic } as const;
  logHealing(environment.logger, 'damage', subject, message, offsetsOf(log, { ...lost, endOffset }));
  return moveLostEnd(log, segment, endOffset);
}

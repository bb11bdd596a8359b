import { type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { Removals, RemovalHistory } from '../../log/state/removal-history.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { surelyCleanOffset } from '../../log/producers/doubtful-transactions.ts';

/** The properties of a follower's log that decide whether it can take the leader's next records. */
type FollowerLog = Pick<UnifiedLog, 'logStartOffset' | 'logEndOffset'> & {
  readonly removals: Pick<RemovalHistory, 'cleanOffset' | 'confirmed'>;
  readonly producerState: Pick<UnifiedLog['producerState'], 'firstUndecidedOffset'>;
};

/**
 * Whether `log` may have a record whose tombstone or marker the leader has removed. It has none if any of these holds:
 *
 * - It ends at or above all removals.
 * - The leader has removed nothing since it last answered this log.
 * - It has no open transaction, and is empty or was copied from logs that were compacted beyond all removals.
 */
export function mayHaveMissed(log: FollowerLog, leaderEpoch: LeaderEpoch, leader: Removals): boolean {
  const { confirmed, cleanOffset } = log.removals;
  if (log.logEndOffset >= leader.endOffset) return false;
  if (confirmed?.leaderEpoch === leaderEpoch && confirmed.count === leader.count) return false;
  if (log.producerState.firstUndecidedOffset !== undefined) return true;
  return !isEmpty(log) && cleanOffset < leader.endOffset;
}

/** The `RemovalHistory.cleanOffset` that `log` must have before it takes records from this leader. */
export function cleanOffsetFor(log: FollowerLog, leader: Removals): Offset {
  const { cleanOffset } = log.removals;
  const ofLeader = surelyCleanOffset(leader.cleanOffset, leader.doubtful);
  if (cleanOffset > log.logEndOffset) return min64(cleanOffset, ofLeader);
  return isEmpty(log) && ofLeader > log.logEndOffset ? ofLeader : cleanOffset;
}

function isEmpty(log: FollowerLog): boolean {
  return log.logEndOffset === log.logStartOffset;
}

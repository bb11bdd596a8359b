import { type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { Removals, RemovalHistory } from './removal-history.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { LogState } from './log-state.ts';

/** A leader that tells nothing has removed nothing at or above the fetch offset, or does not know. */
export const NO_REMOVALS: Removals = { endOffset: 0, cleanOffset: 0, count: -1 };

/** The properties of a follower's log that decide whether it can take the leader's next records. */
type FollowerLog = Pick<LogState, 'logStartOffset' | 'logEndOffset'> & {
  readonly removals: Pick<RemovalHistory, 'cleanOffset' | 'confirmed'>;
  readonly producerState: Pick<ProducerStateManager, 'firstUndecidedOffset'>;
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

/**
 * Call it before `log` takes records from this leader: it will lack the same tombstones and markers, and may lead later.
 * Returns a promise if that must be stored first.
 */
export function noteRemovals(
  log: FollowerLog & { readonly removals: RemovalHistory },
  leaderEpoch: LeaderEpoch,
  leader: Removals,
): Promise<void> | undefined {
  const { removals } = log;
  removals.confirmed = { leaderEpoch, count: leader.count };
  const endOffset = leader.endOffset > log.logEndOffset ? leader.endOffset : 0;
  const cleanOffset = cleanOffsetFor(log, leader);
  const isStored = endOffset <= removals.endOffset && cleanOffset === removals.cleanOffset;
  return isStored ? undefined : removals.store(endOffset, cleanOffset);
}

/** The `RemovalHistory.cleanOffset` that `log` must have before it takes records from this leader. */
function cleanOffsetFor(log: FollowerLog, { cleanOffset: ofLeader }: Removals): Offset {
  const { cleanOffset } = log.removals;
  if (cleanOffset > log.logEndOffset) return min64(cleanOffset, ofLeader);
  return isEmpty(log) && ofLeader > log.logEndOffset ? ofLeader : cleanOffset;
}

function isEmpty(log: FollowerLog): boolean {
  return log.logEndOffset === log.logStartOffset;
}

import { checkerOf } from '../corruption/log-checker.ts';
import { setAsideFrom } from '../../log/recovery/set-aside-tail.ts';
import { checkedSteps, runInTurns } from '../../log/segment/read-steps.ts';
import { CorruptSourceError, UnfitSourceError } from './repair-source.ts';
import { hasRecords, type RepairAttempt, THIS_BROKER } from './repair-attempt.ts';

/**
 * Truncates a log at its first unsynced range, if `attempt` has shown that no source will fill it. The replica has
 * neither served nor fetched since its startup, so this is as safe as a truncation in the recovery.
 *
 * `leader` is the name of the source that leads, or {@link THIS_BROKER}. A leader that only fails to store a copy
 * never truncates, because its followers would lose their records too. A follower goes by its leader alone, unless that
 * one is corrupt there too and may need the follower's later records.
 */
export async function truncateUnsynced(attempt: RepairAttempt, leader: string | undefined): Promise<void> {
  const { environment, log, sources } = attempt;
  const range = log.corruption.all.find(
    each => each.isUnsynced && each.firstOffset === log.corruption.unsyncedFrom,
  );
  if (range === undefined) return;
  const refusals = attempt.refusals.get(range.endOffset);
  const lacks = (name: string): boolean => refusals?.get(name) instanceof UnfitSourceError;
  const isFollower = leader !== undefined && leader !== THIS_BROKER;
  const hasFailedHere = refusals === undefined || (refusals.has(THIS_BROKER) && !lacks(THIS_BROKER));
  const isDecided = isFollower
    ? attempt.isFinal(range) || (lacks(leader) && !(refusals!.get(leader) instanceof CorruptSourceError))
    : attempt.isFinal(range) && !hasFailedHere;
  if (!isDecided && sources.length > 0 && hasRecords(log, range)) return;
  const check = (): void => attempt.check(log.corruption.all.includes(range));
  check();
  // A follower fetches the records again, unless its leader lacks them.
  const isCommitted =
    range.endOffset < log.highWatermark || environment.corruption!.isOnlyReplica(log.topicPartition);
  const isLost = isCommitted && (!isFollower || lacks(leader));
  await runInTurns(checkedSteps(setAsideFrom(environment, log, range, isLost), check), 0);
  check();
  log.completeness.lacksCommittedRecords ||= range.firstOffset < log.highWatermark;
  await runInTurns(log.truncationSteps(range.firstOffset, () => !attempt.isOver));
  checkerOf(log).refresh();
}

import { setAsideFrom } from '../damage/set-aside-tail.ts';
import { checkedSteps, runInTurns } from '../segment/read-steps.ts';
import { NoCopyError } from './copy-source.ts';
import { hasRecords, type RepairAttempt, THIS_BROKER } from './repair-attempt.ts';

/**
 * Truncates a log at its first unsynced range, if `attempt` has shown that no copy will fill it. The replica has
 * neither served nor fetched since its startup, so this is as safe as a truncation in the recovery.
 *
 * `leader` is the name of the source that leads, or {@link THIS_BROKER}. `isOverdue` ends the wait for unavailable
 * sources. A leader that only fails to store a copy never truncates: its followers would lose their records too.
 */
export async function truncateUnsynced(
  attempt: RepairAttempt,
  leader: string | undefined,
  isOverdue: boolean,
): Promise<void> {
  const { environment, log, copies } = attempt;
  const range = log.damage.all.find(each => each.isUnsynced && each.firstOffset === log.damage.unsyncedFrom);
  if (range === undefined) return;
  const refusals = attempt.refusals.get(range.endOffset);
  const lacks = (name: string): boolean => refusals?.get(name) instanceof NoCopyError;
  const isFollower = leader !== undefined && leader !== THIS_BROKER;
  const hasFailedHere = refusals === undefined || (refusals.has(THIS_BROKER) && !lacks(THIS_BROKER));
  const isDecided = isFollower
    ? isOverdue || lacks(leader)
    : !hasFailedHere && (isOverdue || copies.every(({ name }) => lacks(name)));
  if (!isDecided && copies.length > 0 && hasRecords(log, range)) return;
  const check = (): void => attempt.check(log.damage.all.includes(range));
  check();
  await runInTurns(checkedSteps(setAsideFrom(environment, log, range), check), 0);
  check();
  log.lacksCommittedRecords ||= range.firstOffset < log.highWatermark;
  await runInTurns(log.truncationSteps(range.firstOffset, () => !attempt.isOver));
  log.damage.refresh();
}

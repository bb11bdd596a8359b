import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { max64 } from '../../../common/base/int64.ts';
import { EARLIEST } from '../../../common/client/cluster/list-offsets.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import { TopicLeaders } from '../../../common/client/cluster/topic-leaders.ts';
import { within } from '../../../common/runtime/waits.ts';
import { type FirstRecord, findFirstRecord } from '../../diagnosis/markers.ts';
import { mayLag, type Progress } from '../../diagnosis/record-lag.ts';
import type { LagTime } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { offsetsOf } from './inventory.ts';

/** One answer looks up at most this many partitions, and starts no look-up after this many bytes or this time. */
const LOOKUPS_MAX = 100;
const BYTES_MAX = 4 * 1024 * 1024;
const PATIENCE_MS = 1_500;
const AT_ONCE = 4;
/** A result is kept this long. Retention or compaction may remove its record meanwhile. */
const KEEP_MS = 60_000;
/** The time for a record whose transaction may yet be aborted. */
const KEEP_UNSTABLE_MS = 5_000;

/**
 * Looks up the oldest unread records of some groups, within the limits above. The groups take turns, each with its
 * largest lag first. Known results cost nothing, so the next answer goes on with the partitions that are left.
 */
export async function findOldestUnread(
  session: UserSession,
  groups: readonly (readonly Progress[])[],
): Promise<void> {
  const behind = groups
    .flatMap(own =>
      own
        .filter(each => each.end !== undefined && mayLag(each))
        .sort((a, b) => Number(b.lag ?? 0) - Number(a.lag ?? 0))
        .map((each, rank) => ({ each, rank })),
    )
    .sort((a, b) => a.rank - b.rank)
    .map(({ each }) => each);
  if (behind.length === 0) return;
  const find = async (): Promise<void> => {
    await lookUp(session, behind.filter(each => isOpen(session, each)).slice(0, LOOKUPS_MAX));
    // Another request of the page may have begun some of the look-ups.
    await Promise.all(behind.flatMap(each => session.oldestUnread.get(placeOf(each))?.running ?? []));
  };
  await within(session.settings.runtime.timers, PATIENCE_MS, find());
}

async function lookUp(session: UserSession, queue: Progress[]): Promise<void> {
  if (queue.length === 0) return;
  const { client, oldestUnread: known } = session;
  const leaders = new TopicLeaders(client, [...new Set(queue.map(({ topic }) => topic))]);
  const partitions = [...new Map(queue.map(each => [keyOf(each), each])).values()];
  const [starts] = await Promise.all([offsetsOf(session, partitions, EARLIEST), ifGiven(leaders.refresh())]);
  const patience = new RetryTimer(client.runtime, PATIENCE_MS);
  let bytes = 0;
  const work = async (): Promise<void> => {
    while (queue.length > 0 && bytes < BYTES_MAX && !patience.isExpired) {
      const each = queue.shift()!;
      const [leader, start] = [leaders.leaderOf(each), starts.get(keyOf(each))];
      if (leader === undefined || start === undefined || !isOpen(session, each)) continue;
      const position = { ...each, offset: max64(each.offset ?? start, start) };
      const running = findFirstRecord(client, leader, position).then(found => {
        bytes += found.bytes;
        known.set(placeOf(each), { record: found.record }, found.isUnstable ? KEEP_UNSTABLE_MS : KEEP_MS);
        if (found.isDenied) known.set(each.topic, {}, KEEP_MS);
      });
      known.set(placeOf(each), { running }, KEEP_MS);
      await running;
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
}

/** Whether a look-up is needed. One denial stands for its whole topic, because brokers log each denial. */
function isOpen({ oldestUnread: known }: UserSession, progress: Progress): boolean {
  return known.get(placeOf(progress)) === undefined && known.get(progress.topic) === undefined;
}

/** The oldest unread record of a partition, if {@link findOldestUnread} has found it. */
export function oldestUnreadOf({ oldestUnread }: UserSession, progress: Progress): FirstRecord['record'] {
  return mayLag(progress) ? oldestUnread.get(placeOf(progress))?.record : undefined;
}

/** The age of the oldest unread record in these partitions, from the results of {@link findOldestUnread}. */
export function lagTimeOf(session: UserSession, progress: readonly Progress[]): LagTime | null {
  const behind = progress.filter(mayLag);
  // Without an offset, a consumer may have begun at the end. Such partitions count only if no other one lags.
  const begun = behind.filter(({ offset }) => offset !== undefined);
  const times = (begun.length > 0 ? begun : behind)
    .map(each => oldestUnreadOf(session, each)?.timestamp ?? -1)
    .filter(time => time >= 0);
  const isWhole = times.length === behind.length;
  if (times.length === 0 || (begun.length === 0 && !isWhole)) return null;
  const ms = Math.max(0, session.settings.runtime.clock.wallMs() - times.reduce((a, b) => Math.min(a, b)));
  if (begun.length === 0) return { ms, bound: 'up-to' };
  return { ms, bound: isWhole ? 'exact' : 'at-least' };
}

function placeOf(progress: Progress): string {
  return `${keyOf(progress)} ${progress.offset} ${progress.deleted}`;
}

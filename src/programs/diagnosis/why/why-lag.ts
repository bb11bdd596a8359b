import { add64, compare64, type Int64, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import {
  type DescribedGroup,
  describeGroup,
  type GroupPosition,
  groupPositions,
} from '../../../common/client/admin/groups.ts';
import { findShareGroup, sharePositions } from '../../../common/client/admin/share-groups.ts';
import { LATEST, listOffsets, REPORT_WAIT_MS } from '../../../common/client/cluster/list-offsets.ts';
import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { counted } from '../counted.ts';
import { type Committed, findCommitted } from '../markers.ts';
import { mayLag, notesOnLag, type Progress, withRecordLags } from '../record-lag.ts';
import type { Suggest } from '../suggest.ts';
import { ageText } from '../told-time.ts';
import { historyOf, isThrottling } from './causes.ts';
import { distinct, type Explanation } from './explanation.ts';
import { FINISH_RESTORE, incompleteTopics } from '../incomplete-topics.ts';

/** The reason why a partition lags, with advice. */
interface Reason {
  readonly text: string;
  readonly advice?: string;
}

/** Looks at the offsets of a group twice, `watchMs` apart, and says for each partition with a lag why it has one. */
export async function whyLag(
  client: ClusterClient,
  id: string,
  watchMs: number,
  suggest: Suggest,
): Promise<Explanation> {
  const group = await describeGroup(client, id).catch((error: unknown) => {
    if (error instanceof KafkaError && error.code === Errors.GROUP_ID_NOT_FOUND) return undefined;
    throw error;
  });
  if (group === undefined) return await whyShareLag(client, id);
  const before = new Map((await groupPositions(client, group)).map(each => [keyOf(each), each]));
  await client.pause(watchMs);
  const positions = await withRecordLags(client, await groupPositions(client, group));
  const behind = positions.filter(mayLag);
  const history = await historyOf(client, 'group', id);
  if (behind.length === 0) return { ...withoutLag(id, positions), history };
  const stable = await listOffsets(
    client,
    behind.map(({ topic, partition }) => ({ topic, partition, timestamp: LATEST })),
    { onlyCommitted: true, waitMs: REPORT_WAIT_MS },
  );
  const lastStableOf = (position: GroupPosition): Int64 | undefined => {
    const found = stable.get(keyOf(position));
    return found === undefined || found instanceof KafkaError ? undefined : found.offset;
  };
  // Records are read only where the consumer has not moved, or where a transaction is open.
  const doubtful = behind.flatMap(position => {
    const { topic, partition, offset, member } = position;
    const end = lastStableOf(position);
    if (member === undefined || offset === undefined || end === undefined || offset > end) return [];
    const hasMoved = before.get(keyOf(position))?.offset !== offset;
    const from = add64(offset, position.deleted ?? 0);
    return hasMoved && end >= (position.end ?? end) ? [] : [{ topic, partition, offset: from, end }];
  });
  const { found: committed, times } = await findCommitted(client, doubtful);
  const throttled = await throttledClients(client, group);
  const incomplete = await incompleteTopics(
    client,
    behind.filter(({ end }) => end === undefined).map(({ topic }) => topic),
  );
  const reasons = behind.map(position =>
    reasonFor(
      group,
      position,
      {
        before: before.get(keyOf(position)),
        lastStable: lastStableOf(position),
        committed: committed.get(keyOf(position)),
        unreadMs: client.runtime.clock.wallMs() - (times.get(keyOf(position)) ?? Number.POSITIVE_INFINITY),
        isBeingRestored: incomplete.has(position.topic),
        throttled,
        watchMs,
      },
      suggest,
    ),
  );
  return {
    answers: [
      ...behind.map(
        (each, index) => `${keyOf(each)} is ${amountOf(each, 'record')} behind: ${reasons[index]!.text}.`,
      ),
      ...notesOnLag(positions),
    ],
    advice: distinct(reasons.map(({ advice }) => advice)),
    history,
  };
}

/** The records of a share group finish in any order, so its offsets tell no cause. */
async function whyShareLag(client: ClusterClient, id: string): Promise<Explanation> {
  const group = await findShareGroup(client, id);
  if (group === undefined) return { answers: [`There is no group ${id}.`], advice: [] };
  const positions = await withRecordLags(client, await sharePositions(client, group));
  const behind = positions.filter(mayLag);
  const history = await historyOf(client, 'group', id);
  if (behind.length === 0) return { ...withoutLag(id, positions), history };
  const { length: members } = group.members;
  return {
    answers: [
      `Group ${id} is ${group.state.toLowerCase()} and has ${counted(members, 'member')}.`,
      ...behind.map(each => `${keyOf(each)} has ${amountOf(each, 'unfinished record')}.`),
      ...notesOnLag(positions),
    ],
    advice: [
      members === 0
        ? 'Start a consumer of the group.'
        : 'Add consumers: a share group can have more of them than partitions.',
    ],
    history,
  };
}

/** The answer for a group that is behind in none of its partitions. */
export function withoutLag(id: string, progress: readonly Progress[]): Explanation {
  if (progress.length > 0) {
    const answer = `Group ${id} has no lag in ${counted(progress.length, 'partition')}.`;
    return { answers: [answer, ...notesOnLag(progress)], advice: [] };
  }
  return {
    answers: [`Group ${id} has no offsets and no assigned partitions, so its lag is unknown.`],
    advice: ['If a consumer of the group should run, look at its log: it may end at its first record.'],
  };
}

function amountOf({ lag, uncommitted, isUpperBound }: Progress, noun: string): string {
  if (lag !== undefined) return (isUpperBound ? 'up to ' : '') + counted(lag, noun);
  return uncommitted === undefined ? `an unknown number of ${noun}s` : `up to ${counted(uncommitted, noun)}`;
}

interface Observations {
  /** The group's position at the first of the two looks. */
  readonly before: GroupPosition | undefined;
  readonly lastStable: Int64 | undefined;
  /** Whether committed records lie between the group's offset and `lastStable`; `undefined` if that is not known. */
  readonly committed: Committed | undefined;
  /** The age of the oldest unread record; negative if it is not known. */
  readonly unreadMs: number;
  readonly isBeingRestored: boolean;
  /** The client ids that are throttled by a quota. */
  readonly throttled: ReadonlySet<string>;
  readonly watchMs: number;
}

function reasonFor(
  group: DescribedGroup,
  position: GroupPosition & Progress,
  seen: Observations,
  suggest: Suggest,
): Reason {
  const { topic, partition, offset, end, member } = position;
  const { before, lastStable, committed, throttled, watchMs } = seen;
  const state = group.state.toLowerCase();
  const see = (question: string, subject: string): string =>
    `To see why, run: ${suggest(`odradek why ${question}`, [subject])}`;
  if (seen.isBeingRestored)
    return { text: 'the restore of its topic is not complete', advice: FINISH_RESTORE };
  if (end === undefined) {
    return { text: 'it has no leader', advice: see('isr', `${topic}/${partition}`) };
  }
  if (member === undefined) {
    if (group.members.length === 0)
      return { text: 'the group has no members', advice: 'Start a consumer of the group.' };
    const text = 'no member reads it';
    if (state !== 'stable') return { text: `${text}: the group is ${state}`, advice: see('group', group.id) };
    const command = suggest('kafka-consumer-groups.sh --delete-offsets', [], { group: group.id, topic });
    return {
      text,
      advice: `The members have subscribed to other topics. If the group will not read ${topic} again, run: ${command}`,
    };
  }
  const who = `client ${member.clientId} at ${member.host.replace(/^\//, '')}`;
  const isOpen = lastStable !== undefined && lastStable < end;
  const seeTransaction = see('lso', `${topic}/${partition}`);
  const orWaits = `, and may wait for the transaction that is open from offset ${lastStable}`;
  if (offset === undefined) {
    const text = `${who} has never committed an offset there`;
    const advice =
      'A consumer that has never committed fails on its first record, commits no offsets, or has begun at the end (auto.offset.reset=latest): look at its log.';
    return isOpen ? { text: text + orWaits, advice: `${advice} ${seeTransaction}` } : { text, advice };
  }
  // librdkafka commits the offset after its last record, so markers and aborted records may still follow.
  if (committed === 'none') {
    return isOpen
      ? { text: `${who} waits for an open transaction`, advice: seeTransaction }
      : { text: `only aborted records and markers follow, which ${who} skips with read_committed` };
  }
  if (throttled.has(member.clientId)) {
    return { text: `a quota holds ${who} back`, advice: see('throttled', member.clientId) };
  }
  const isStill = before?.offset === undefined || compare64(before.offset, offset) === 0;
  if (isStill && state !== 'stable') {
    return { text: `${who} waits for a rebalance: the group is ${state}`, advice: see('group', group.id) };
  }
  if (isStill && position.deleted !== undefined) {
    return {
      text: `${who} has not committed since the records at its offset were deleted`,
      advice:
        'A consumer whose offset was deleted follows auto.offset.reset: ' +
        "it goes on at the log's start (earliest), skips to the end (latest), or fails (none).",
    };
  }
  if (isStill && committed === 'none-so-far') {
    return {
      text:
        'the cause is uncertain: more aborted records follow than could be looked at, ' +
        `which ${who} skips with read_committed`,
      ...(isOpen && { advice: seeTransaction }),
    };
  }
  // A broker does not tell the time of a commit, so only the age of the unread records shows how long a group is stuck.
  const still = `${who} has committed nothing for the ${watchMs / 1000} s of this check`;
  if (isStill && isOpen && committed === undefined) {
    return { text: still + orWaits, advice: seeTransaction };
  }
  if (isStill && committed === undefined) {
    return {
      text: `${still}, and the cause is uncertain: the records could not be read`,
      advice:
        'Only markers and aborted records may follow. To tell that, you need Read on the topic. ' +
        "Or look at the consumer's log.",
    };
  }
  if (isStill) {
    return {
      text:
        seen.unreadMs < 0 ? still : `${still}, and its oldest unread record is ${ageText(seen.unreadMs)} old`,
      advice:
        'A consumer that commits nothing is busy with one batch, fails on a record, or commits seldom (auto.commit.interval.ms): look at its log.',
    };
  }
  const perSecond = (from: Int64, to: Int64): number =>
    Math.round((Number(sub64(to, from)) * 1000) / watchMs);
  const [reads, grows] = [perSecond(before.offset, offset), perSecond(before.end ?? end, end)];
  return reads > grows
    ? { text: `${who} is catching up: it reads ${reads} records/s, and ${grows} are written` }
    : {
        text: `${who} is too slow: it reads ${reads} records/s, and ${grows} are written`,
        advice: 'Add consumers to the group, up to one for each partition, or make the processing faster.',
      };
}

async function throttledClients(
  client: ClusterClient,
  { members }: DescribedGroup,
): Promise<ReadonlySet<string>> {
  const ids = [...new Set(members.map(({ clientId }) => clientId))];
  try {
    const { causes } = await historyOf(client, 'quota');
    const recentMs = client.runtime.clock.wallMs() - 60_000;
    const recent = causes.filter(cause => cause.timestamp > recentMs && isThrottling(cause));
    return new Set(ids.filter(id => recent.some(({ details }) => details['clientId'] === id)));
  } catch (error) {
    // The history of quotas needs a cluster right, which a reader of the group may lack.
    if (!(error instanceof KafkaError)) throw error;
    return new Set();
  }
}

import { add64 } from '../../../common/base/int64.ts';
import { deleteGroup } from '../../../common/client/admin/groups.ts';
import {
  parseResetTarget,
  planReset,
  RESET_TARGETS,
  resettableOffsets,
} from '../../../common/client/admin/reset-offsets.ts';
import { describeTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { Position } from '../../../common/client/cluster/list-offsets.ts';
import { comparePartitions, keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { findAborted, type Unread } from '../../diagnosis/markers.ts';
import { checkMirroredReset, mirroredDeletionWarnings } from '../../diagnosis/mirrored-groups.ts';
import { partitionsNamed } from '../../diagnosis/partition-name.ts';
import { withRecordLags } from '../../diagnosis/record-lag.ts';
import { describeAnyGroup } from '../views/groups.ts';
import { wrong } from '../input.ts';
import { counted, ifGiven, orRefusal, ProblemError } from '../problem.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import { checkUnchanged, type Plan } from './plan.ts';
import { takeStep } from './step.ts';

/** A preview names at most this many runs of aborted records. */
const RUNS_MAX = 100;

type Offsets = ReadonlyMap<string, Position>;

/** A skip never sets a group back, also if the page that offers it is out of date. */
export function planRecordSkip(session: UserSession, request: ChangeOf<'skip-record'>): Promise<Plan> {
  const { group, topic, partition } = request;
  const offset = BigInt(request.offset);
  const key = keyOf(request);
  const topics = [{ topic, partitions: [partition] }];
  return planOffsetReset(session, { group, to: String(offset + 1n), topics }, present => {
    const committed = present.get(key)?.offset;
    if (committed === undefined || committed <= offset) return;
    throw new ProblemError(
      'stale-preview',
      `Group ${group} is already past record ${offset} of ${key}: it is at offset ${committed}. Nothing has been done.`,
    );
  });
}

/**
 * The offsets that are applied are those of the preview, even if `end` has moved since. `checkOffsets` sees the group's
 * offsets before the preview and before the change, and may throw.
 */
export async function planOffsetReset(
  session: UserSession,
  request: Omit<ChangeOf<'reset-offsets'>, 'action'>,
  checkOffsets: (present: Offsets) => void = () => {},
): Promise<Plan> {
  const { client, suggest } = session;
  const { group, to } = request;
  const target = parseResetTarget(to);
  if (target === undefined) throw wrong('to', RESET_TARGETS);
  const words = request.topics?.map(({ topic, partitions }) =>
    partitions ? `${topic}:${partitions.join(',')}` : topic,
  );
  const { present, set } = await resettableOffsets(client, group);
  checkOffsets(present);
  const named = words === undefined ? [...present.values()] : await partitionsNamed(client, words);
  const partitions = [...new Map(named.map(each => [keyOf(each), each])).values()];
  if (partitions.length === 0) {
    throw new ProblemError(
      'bad-request',
      `Group ${group} has read nothing.`,
      'Name the topics that it is to read.',
    );
  }
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const mirrored = await checkMirroredReset(client, group, topics, [...present.values()]);
  const before = `${await topicIdsOf(client, topics)} ${offsetsText(present)}`;
  const positions = (await planReset(client, async () => present, partitions, target)).sort(
    comparePartitions,
  );
  const moves = positions.map(
    each => Number(each.offset) - Number(present.get(keyOf(each))?.offset ?? each.offset),
  );
  // Transaction markers and deleted records are not counted.
  const passed = await withRecordLags(
    client,
    positions
      .filter((_, index) => moves[index]! > 0)
      .map(each => ({ ...each, offset: present.get(keyOf(each))!.offset, end: each.offset })),
  );
  const skipped = passed.reduce((sum, { lag }) => sum + Number(lag), 0);
  // A reset to a time or to the end does not aim at one record, and its ranges are long.
  const aimed = target.kind === 'time' ? [] : passed.filter(({ lag }) => Number(lag) > 0);
  const aborted = await abortedWarnings(
    client,
    aimed.map(each => ({ ...each, offset: add64(each.offset, each.deleted ?? 0) })),
  );
  const repeated = moves.reduce((sum, move) => sum + Math.max(0, -move), 0);
  const members = (await ifGiven(describeAnyGroup(client, group)))?.described.members.length ?? 0;
  return {
    summary: `Sets the offsets of group ${group} in ${counted(positions.length, 'partition')}.`,
    warnings: [
      ...membersWarning(members),
      ...mirrored,
      ...(skipped > 0 ? [`The group will skip up to ${counted(skipped, 'record')}.`] : []),
      ...aborted,
      ...(repeated > 0 ? [`The group will read up to ${counted(repeated, 'record')} again.`] : []),
    ],
    changes: positions.map(each => ({
      subject: keyOf(each),
      from: present.get(keyOf(each))?.offset.toString() ?? null,
      to: String(each.offset),
    })),
    command: suggest('odradek group reset', [group], { to, topic: words, execute: true }),
    async apply(attempt) {
      await takeStep(session, attempt, {
        async check() {
          const now = (await resettableOffsets(client, group)).present;
          checkOffsets(now);
          checkUnchanged(`Group ${group}`, before, `${await topicIdsOf(client, topics)} ${offsetsText(now)}`);
        },
        run: () => set(client, group, positions),
        async isDone() {
          const now = (await resettableOffsets(client, group)).present;
          return positions.every(each => now.get(keyOf(each))?.offset === each.offset);
        },
      });
      return `Reset group ${group}.`;
    },
  };
}

export async function planGroupDeletion(session: UserSession, group: string): Promise<Plan> {
  const { client, suggest } = session;
  const { described } = await describeAnyGroup(client, group);
  const { present } = await resettableOffsets(client, group);
  return {
    summary: `Deletes group ${group} with its offsets in ${counted(present.size, 'partition')}.`,
    warnings: [
      ...membersWarning(described.members.length),
      ...(await mirroredDeletionWarnings(client, group, [...present.values()])),
      'A consumer that joins the group later starts as if the group were new.',
    ],
    changes: [...present.values()]
      .sort(comparePartitions)
      .map(each => ({ subject: keyOf(each), from: String(each.offset), to: null })),
    command: suggest('odradek group delete', [group]),
    async apply(attempt) {
      await takeStep(session, attempt, {
        async check() {
          const now = await resettableOffsets(client, group);
          checkUnchanged(`Group ${group}`, offsetsText(present), offsetsText(now.present));
        },
        run: () => deleteGroup(client, group),
        errorOfRepeat: Errors.GROUP_ID_NOT_FOUND,
        async isDone() {
          const found = await orRefusal(describeAnyGroup(client, group));
          if (!(found instanceof KafkaError)) return false;
          if (found.code !== Errors.GROUP_ID_NOT_FOUND) throw found;
          return true;
        },
      });
      return `Deleted group ${group}.`;
    },
  };
}

/** The broker does not know a consumer's isolation level, so the user must learn which aborted records are passed. */
async function abortedWarnings(client: ClusterClient, ranges: readonly Unread[]): Promise<string[]> {
  const { runs, unknown } = await findAborted(client, ranges);
  const names = [...runs].flatMap(([range, own]) =>
    own.map(({ first, last }) => `${first === last ? first : `${first}–${last}`} of ${keyOf(range)}`),
  );
  const more = names.length > RUNS_MAX ? ` and ${counted(names.length - RUNS_MAX, 'more run')}` : '';
  const unread = Array.from(unknown, ([range, offset]) => `${keyOf(range)} from offset ${offset}`);
  const warnings = [
    names.length > 0 &&
      `These offsets among them hold aborted records: ${names.slice(0, RUNS_MAX).join(', ')}${more}. A consumer with ` +
        'read_committed never gets those. One with read_uncommitted does, and may be stuck at one of them instead.',
    unread.length > 0 && `It is not known which records are aborted in ${unread.join(', ')}.`,
  ];
  return warnings.filter(warning => warning !== false);
}

function membersWarning(members: number): string[] {
  if (members === 0) return [];
  return [
    `The group has ${counted(members, 'member')}. The cluster refuses this change until its consumers have stopped.`,
  ];
}

async function topicIdsOf(client: ClusterClient, topics: readonly string[]): Promise<string> {
  return (await describeTopics(client, topics)).map(({ id }) => id).join();
}

function offsetsText(offsets: Offsets): string {
  return Array.from(offsets, ([key, { offset }]) => `${key}=${offset}`)
    .sort()
    .join();
}

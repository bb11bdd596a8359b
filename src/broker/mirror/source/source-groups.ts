import { mapLimited } from '../../../common/base/slots.ts';
import { describeClassicGroup, type ListedGroup, listGroupsAt } from '../../../common/client/admin/groups.ts';
import { failOn } from '../../../common/client/cluster/cluster-client.ts';
import {
  type CommittedOffset,
  type FetchedOffsets,
  fetchOffsetsAt,
  type OffsetQuery,
  offsetsIn,
} from '../../../common/client/cluster/group-offsets.ts';
import { byTopic } from '../../../common/client/cluster/topic-partition.ts';
import { addressKey, type HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../common/protocol/messages/10-find-coordinator.ts';
import {
  type MirrorNote,
  type MirrorSelection,
  OTHER_GROUPS,
} from '../../../common/protocol/mirror-structs.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { note } from '../shared/notes.ts';
import { selectsGroup } from '../../metadata/mirrors.ts';
import { literalNames } from '../shared/selection.ts';
import type { SourceCluster, SourceTopic } from './source-cluster.ts';

/** So many requests are pipelined, because a source in another region answers each one late. */
const GROUPS_AT_ONCE = 100;
/** The limit on groups times partitions in one search for pending offsets. */
const QUESTIONS_MAX = 200_000;

export interface SourceGroup {
  readonly id: string;
  /** Empty if the source has not told it. */
  readonly state: string;
  readonly offsets: readonly CommittedOffset[];
}

export interface GroupReading {
  /** The selected groups that have offsets. */
  readonly groups: readonly SourceGroup[];
  /** The coordinators of all groups that were read, with or without offsets. */
  readonly coordinators: ReadonlyMap<string, HostAndPort>;
  /** The groups whose coordinator is away. `OTHER_GROUPS` is among them if the source has not listed all groups. */
  readonly away: readonly string[];
  /** The groups that could not be read, for this or another reason. */
  readonly notes: readonly MirrorNote[];
  readonly shareGroups: readonly string[];
}

/**
 * Reads the committed offsets of the selected groups. A source lists only the groups that the login may see, so the
 * `known` ones are asked for by name. No request for a group is repeated, so that a coordinator that is away costs the
 * others little time. Rejects with `KafkaError`.
 */
export async function readGroups(
  source: SourceCluster,
  selection: MirrorSelection,
  known: Iterable<string>,
): Promise<GroupReading> {
  const { listed, failed, gap } = await listGroups(source, selection);
  const literals = literalNames(selection.groups);
  const groups: SourceGroup[] = [];
  const coordinators = new Map<string, HostAndPort>();
  const [away, shareGroups, notes]: [string[], string[], MirrorNote[]] = [[], [], []];
  const selected = [...new Set([...known, ...literals, ...listed.keys()])].filter(id =>
    selectsGroup(selection, id),
  );
  const noteFailure = (id: string, error: unknown): void => {
    if (!(error instanceof KafkaError)) throw error;
    if (error.code === Errors.GROUP_AUTHORIZATION_FAILED) {
      const text = "the mirror's user needs Describe on this group. Its offsets are not copied";
      notes.push(note('problem', text, { group: id }));
    } else if (error.code !== Errors.GROUP_ID_NOT_FOUND) {
      away.push(id);
      const text = `its coordinator at the source does not return its offsets (${errorName(error.code)})`;
      notes.push(note('warning', text, { group: id }));
    }
  };
  const queries: Query[] = [];
  await mapLimited(selected, GROUPS_AT_ONCE, async id => {
    const { type, from: lister } = listed.get(id) ?? {};
    if (type?.toLowerCase() === 'share') return void shareGroups.push(id);
    try {
      const from = lister ?? (await coordinatorOf(source, id));
      if (failed.has(addressKey(from))) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
      queries.push({ groupId: id, topics: null, from });
    } catch (error) {
      noteFailure(id, error);
    }
  });
  await askCoordinators(source, queries, false, ({ groupId: id, from }, answer) => {
    try {
      const offsets = [...offsetsIn(id, answer).values()];
      coordinators.set(id, from);
      if (offsets.length > 0) groups.push({ id, state: listed.get(id)?.state ?? '', offsets });
    } catch (error) {
      noteFailure(id, error);
    }
  });
  if (gap !== undefined && literals.length < selection.groups.length) {
    away.push(OTHER_GROUPS);
    notes.push(
      note('warning', `the source does not list all groups, so their offsets are not known: ${gap}`),
    );
  }
  return { groups, coordinators, away, notes, shareGroups };
}

type Query = OffsetQuery & { readonly from: HostAndPort };

/** Asks all coordinators at once, and passes on the answer for each group. */
async function askCoordinators(
  { client }: SourceCluster,
  queries: readonly Query[],
  requireStable: boolean,
  take: (query: Query, answer: FetchedOffsets | KafkaError) => void,
): Promise<void> {
  const asking = Array.from(Map.groupBy(queries, ({ from }) => addressKey(from)).values(), own =>
    fetchOffsetsAt(client, own[0]!.from, own, requireStable, take),
  );
  await Promise.all(asking);
}

/** `failed` has the brokers that have not listed their groups, by `addressKey`. `gap` says why groups may be missing. */
async function listGroups(source: SourceCluster, selection: MirrorSelection) {
  const name = InternalTopic.CONSUMER_OFFSETS;
  const { brokers, topics } = await source.describe([name], 'one if quick');
  const leaderless = topics.get(name)?.leaders.indexOf(undefined) ?? -1;
  let gap = leaderless < 0 ? undefined : `partition ${leaderless} of ${name} has no leader there`;
  const listed = new Map<string, ListedGroup & { readonly from: HostAndPort }>();
  const failed = new Set<string>();
  await Promise.all(
    (selection.groups.length > 0 ? brokers : []).map(async from => {
      try {
        for (const group of await listGroupsAt(source.client, from)) listed.set(group.id, { ...group, from });
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        failed.add(addressKey(from));
        gap = error.message;
      }
    }),
  );
  return { listed, failed, gap };
}

/** Asks once, unlike `findCoordinator`. */
async function coordinatorOf({ client }: SourceCluster, key: string): Promise<HostAndPort> {
  const what = `find the coordinator of group ${key}`;
  const body = (version: number) => (version >= 4 ? { coordinatorKeys: [key] } : { key });
  const answer = await client.send(what, client.knownAddresses[0]!, FIND_COORDINATOR, body);
  const found = answer.coordinators[0] ?? answer;
  failOn(what, found);
  return { host: found.host, port: found.port };
}

/**
 * The groups of `reading` that have offsets for `topics` in an open transaction. A source tells of the first offset of
 * a group in a partition only if the request names that partition. Beyond {@link QUESTIONS_MAX}, a group is asked only
 * about the partitions in which it has offsets. Rejects with `KafkaError`.
 */
export async function groupsWithPendingOffsets(
  source: SourceCluster,
  { groups, coordinators }: GroupReading,
  topics: readonly SourceTopic[],
): Promise<string[]> {
  const all = topics.map(({ name, leaders }) => ({ name, partitionIndexes: [...leaders.keys()] }));
  const asksAll =
    coordinators.size * topics.reduce((sum, { leaders }) => sum + leaders.length, 0) <= QUESTIONS_MAX;
  const names = new Set(topics.map(({ name }) => name));
  const committed = new Map(groups.map(({ id, offsets }) => [id, offsets]));
  const ownOf = (id: string) =>
    Array.from(byTopic(committed.get(id)?.filter(({ topic }) => names.has(topic)) ?? []), ([name, own]) => ({
      name,
      partitionIndexes: own.map(({ partition }) => partition),
    }));
  const pending: string[] = [];
  const queries = Array.from(coordinators, ([groupId, from]) => ({
    groupId,
    from,
    topics: asksAll ? all : ownOf(groupId),
  })).filter(query => query.topics.length > 0);
  await askCoordinators(source, queries, true, ({ groupId }, answer) => {
    if (answer instanceof KafkaError) throw answer;
    if (answer.errorCode !== Errors.GROUP_ID_NOT_FOUND)
      failOn(`read the offsets of group ${groupId}`, answer);
    const partitions = answer.topics.flatMap(each => each.partitions);
    if (partitions.some(({ errorCode }) => errorCode === Errors.UNSTABLE_OFFSET_COMMIT))
      pending.push(groupId);
  });
  return pending;
}

/** The ids of the `groups` that have members at the source. Before Apache Kafka 2.6, a list of groups has no states. */
export async function groupsWithMembers(
  { client }: SourceCluster,
  groups: readonly SourceGroup[],
): Promise<Set<string>> {
  const ids = new Set<string>();
  await mapLimited(groups, GROUPS_AT_ONCE, async ({ id, state }) => {
    const hasMembers =
      state === ''
        ? (await describeClassicGroup(client, id)).members.length > 0
        : !/^(empty|dead)$/i.test(state);
    if (hasMembers) ids.add(id);
  });
  return ids;
}

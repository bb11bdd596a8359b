import {
  type DescribedMember,
  describeClassicGroup,
  describeConsumerGroup,
  isOfOtherType,
} from '../../../common/client/admin/groups.ts';
import { describeShareGroup } from '../../../common/client/admin/share-groups.ts';
import { describeStreamsGroup } from '../../../common/client/admin/streams-groups.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { byTopic, comparePartitions, keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { notesOnLag, type Progress } from '../../diagnosis/record-lag.ts';
import type {
  Group,
  GroupKind,
  GroupPartitionRow,
  GroupRow,
  Lags,
  MemberRow,
  Page,
  Paging,
  Routes,
} from '../api.ts';
import { counted, ifGiven, orRefusal, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { groupsOf, type KnownGroup, progressOf, unmeasured, withLags } from './group-lag.ts';
import { sumOfKnown } from './inventory.ts';
import { findOldestUnread, lagTimeOf, oldestUnreadOf } from './lag-time.ts';
import { waitsOf } from './open-transactions.ts';
import { longOf, pageOf, withNotes } from './paging.ts';
import { topicNamed } from './topics.ts';

const TOPICS_IN_ROW = 10;
/** Finding the groups of a topic, or sorting by lag, reads the offsets of all groups. The result is kept for longer. */
const READERS_CACHE_MS = 5_000;
/** The order by lag knows the assignments of this many groups, those with the fewest offsets first. */
const DESCRIBED_FOR_ORDER_MAX = 200;
/** The search for a topic's groups without offsets describes at most this many groups. */
const DESCRIBED_FOR_TOPIC_MAX = 1_000;

interface Described {
  readonly state: string;
  readonly assignor?: string;
  readonly epoch?: number;
  readonly members: readonly (Omit<DescribedMember, 'instanceId'> & {
    readonly instanceId?: string | null;
  })[];
}

/** Classic is last, because its API exists on every broker and gives the plainest error for a missing group. */
const DESCRIBERS: Readonly<Record<GroupKind, (client: ClusterClient, id: string) => Promise<Described>>> = {
  consumer: describeConsumerGroup,
  share: describeShareGroup,
  streams: describeStreamsGroup,
  classic: describeClassicGroup,
};

/** Only the groups of the page are described. */
export async function groupPage(
  session: UserSession,
  request: Routes['GET /api/groups']['request'],
): Promise<Page<GroupRow>> {
  const wantedState = request.state?.toLowerCase();
  const { groups: all, notes } = await groupsOf(session);
  const groups = all
    .filter(({ kind }) => kind === (request.kind ?? kind))
    .filter(({ state }) => wantedState === undefined || state.toLowerCase() === wantedState);
  return withNotes(await pageOfGroups(session, groups, request), notes);
}

export async function topicGroupPage(
  session: UserSession,
  request: Routes['GET /api/topic-groups']['request'],
): Promise<Page<GroupRow>> {
  await topicNamed(session, request.topic);
  const [readers, { notes }] = await Promise.all([readersOf(session, request.topic), groupsOf(session)]);
  return withNotes(await pageOfGroups(session, readers, request, request.topic), notes);
}

async function pageOfGroups(
  session: UserSession,
  groups: readonly KnownGroup[],
  paging: Paging<'id' | 'kind' | 'state' | 'lag'>,
  topic?: string,
): Promise<Page<GroupRow>> {
  const lags = paging.sort === 'lag' ? await highestLags(session, topic) : undefined;
  const page = pageOf(groups, paging, ({ id }) => id, {
    id: ({ id }) => id,
    kind: ({ kind }) => kind,
    state: ({ state }) => state,
    lag: ({ id }) => lags?.get(id) ?? -1,
  });
  const rows = await groupRows(session, page.rows, topic);
  // The rows are newer than the lags that have chosen them.
  if (lags !== undefined)
    rows.sort((a, b) => (highestLagOf(a) - highestLagOf(b)) * (paging.descending ? -1 : 1));
  return { rows, total: page.total };
}

/** -1 if the lag is unknown. */
function highestLagOf({ lag, uncommitted }: Omit<Lags, 'lagTime'>): number {
  return lag === null && uncommitted === '0' ? -1 : Number(lag) + Number(uncommitted);
}

/** The most records that each group can be behind, in all topics or in one. */
function highestLags(session: UserSession, topic: string | undefined): Promise<Map<string, number>> {
  const find = async (): Promise<Map<string, number>> => {
    const places = await placesOfAll(session, topic);
    const lags = await withLags(session, [...places.values()]);
    return new Map(Array.from(places.keys(), (id, index) => [id, highestLagOf(countsOf(lags[index]!))]));
  };
  return session.cached(`lags ${topic ?? ''}`, find, READERS_CACHE_MS);
}

/** The partitions of each group that are assigned or have an offset, in all topics or in one, by the group's id. */
export function placesOfAll(session: UserSession, topic?: string): Promise<Map<string, Progress[]>> {
  const find = async (): Promise<Map<string, Progress[]>> => {
    const groups = topic === undefined ? (await groupsOf(session)).groups : await readersOf(session, topic);
    const progress = await progressOf(session, groups, topic);
    const offsetCount = ({ id }: KnownGroup): number => known(progress.get(id)).length;
    const active = groups
      .filter(({ state }) => state !== 'Empty')
      .sort((a, b) => offsetCount(a) - offsetCount(b))
      .slice(0, DESCRIBED_FOR_ORDER_MAX);
    const described = new Map(
      await Promise.all(
        active.map(
          async ({ id, kind }) => [id, await ifGiven(DESCRIBERS[kind](session.client, id))] as const,
        ),
      ),
    );
    return new Map(groups.map(({ id }) => [id, placesOf(described.get(id), progress.get(id), topic)]));
  };
  return session.cached(`places ${topic ?? ''}`, find);
}

/** The groups that have offsets in a topic. */
export function committersOf(session: UserSession, topic: string): Promise<KnownGroup[]> {
  const find = async (): Promise<KnownGroup[]> => {
    const { groups } = await groupsOf(session);
    const progress = await progressOf(session, groups, topic);
    return groups.filter(({ id }) => known(progress.get(id)).length > 0);
  };
  return session.cached(`committers ${topic}`, find, READERS_CACHE_MS);
}

/** The groups that have offsets or assigned partitions in a topic. */
export function readersOf(session: UserSession, topic: string): Promise<KnownGroup[]> {
  const find = async (): Promise<KnownGroup[]> => {
    const committers = await committersOf(session, topic);
    const ids = new Set(committers.map(({ id }) => id));
    const others = (await groupsOf(session)).groups
      .filter(({ id, state }) => state !== 'Empty' && !ids.has(id))
      .slice(0, DESCRIBED_FOR_TOPIC_MAX);
    const described = await Promise.all(
      others.map(({ id, kind }) => ifGiven(DESCRIBERS[kind](session.client, id))),
    );
    return [...committers, ...others.filter((_, index) => placesOf(described[index], [], topic).length > 0)];
  };
  return session.cached(`readers ${topic}`, find, READERS_CACHE_MS);
}

export async function groupRows(
  session: UserSession,
  groups: readonly KnownGroup[],
  topic?: string,
): Promise<GroupRow[]> {
  const { client } = session;
  const [answers, progress] = await Promise.all([
    Promise.all(groups.map(({ id, kind }) => orRefusal(DESCRIBERS[kind](client, id)))),
    progressOf(session, groups, topic),
  ]);
  const descriptions = answers.map(each => (each instanceof KafkaError ? undefined : each));
  const lags = await withLags(
    session,
    groups.map(({ id }, index) => placesOf(descriptions[index], progress.get(id), topic)),
  );
  await findOldestUnread(session, lags);
  return groups.map((group, index) => {
    const failure = [answers[index], progress.get(group.id)].find(each => each instanceof KafkaError);
    const row = rowOf(session, group, descriptions[index], lags[index]!);
    return failure === undefined ? row : { ...row, problem: problemOf(failure).message };
  });
}

/** Each partition that is assigned or has an offset, in all topics or in one. */
function placesOf(
  described: Described | undefined,
  committed: Progress[] | KafkaError | undefined,
  topic?: string,
): Progress[] {
  // Without the offsets, an assigned partition would seem to have none.
  if (committed instanceof KafkaError) return [];
  const assigned = (described?.members ?? []).flatMap(({ partitions }) =>
    partitions.map(each => ({ ...each, offset: undefined })),
  );
  const all = [...assigned, ...known(committed)].filter(each => each.topic === (topic ?? each.topic));
  return [...new Map<string, Progress>(all.map(each => [keyOf(each), each])).values()];
}

function rowOf(
  session: UserSession,
  { id, kind, state }: KnownGroup,
  described: Described | undefined,
  progress: readonly Progress[],
): GroupRow {
  const assigned = described?.members.flatMap(({ partitions }) => partitions) ?? [];
  const topics = [...new Set([...progress, ...assigned].map(({ topic }) => topic))].sort();
  const unknown = unmeasured(progress).length;
  const notes = notesOnLag(progress);
  if (unknown > 0)
    notes.unshift(`The lag leaves out ${counted(unknown, 'partition')} for which no leader answers.`);
  return {
    id,
    kind,
    state: described?.state ?? state,
    members: described?.members.length ?? null,
    topics: topics.slice(0, TOPICS_IN_ROW),
    topicCount: topics.length,
    ...lagsOf(session, progress),
    problem: notes.join(' ') || null,
  };
}

function lagsOf(session: UserSession, progress: readonly Progress[]): Lags {
  return { ...countsOf(progress), lagTime: lagTimeOf(session, progress) };
}

function countsOf(progress: readonly Progress[]): Omit<Lags, 'lagTime'> {
  return {
    lag: longOf(sumOfKnown(progress.map(({ lag }) => lag))),
    leftOut: unmeasured(progress).length,
    uncommitted: String(sumOfKnown(progress.map(({ uncommitted }) => uncommitted)) ?? 0),
  };
}

/** A group of any kind, with each partition that is assigned or has an offset. Rejects if there is no such group. */
export function groupNamed(session: UserSession, id: string) {
  return session.cached(`group ${id}`, async () => {
    const { kind, described } = await describeAnyGroup(session.client, id);
    const group: KnownGroup = { id, kind, state: described.state };
    const committed = (await progressOf(session, [group])).get(id)!;
    if (committed instanceof KafkaError) throw committed;
    const [progress] = await withLags(session, [placesOf(described, committed)]);
    return { group, described, progress: progress!.sort(comparePartitions) };
  });
}

export async function describeAnyGroup(
  client: ClusterClient,
  id: string,
): Promise<{ kind: GroupKind; described: Described }> {
  let missing: unknown;
  for (const kind of Object.keys(DESCRIBERS) as GroupKind[]) {
    try {
      return { kind, described: await DESCRIBERS[kind](client, id) };
    } catch (error) {
      if (!isOfOtherType(error)) throw error;
      missing = error;
    }
  }
  throw missing;
}

export async function groupDetails(session: UserSession, request: { group: string }): Promise<Group> {
  const { group, described, progress } = await groupNamed(session, request.group);
  const [waitsFor] = await Promise.all([
    waitsOf(session, progress),
    findOldestUnread(session, [...byTopic(progress).values()]),
  ]);
  return {
    ...rowOf(session, group, described, progress),
    assignor: described.assignor || null,
    epoch: described.epoch ?? null,
    lagByTopic: Array.from(byTopic(progress), ([topic, own]) => ({
      topic,
      partitions: own.length,
      ...lagsOf(session, own),
    })),
    waitsFor,
  };
}

export async function groupPartitionPage(
  session: UserSession,
  request: Routes['GET /api/group-partitions']['request'],
): Promise<Page<GroupPartitionRow>> {
  const { described, progress } = await groupNamed(session, request.group);
  const readers = new Map<string, GroupPartitionRow['member']>();
  for (const { memberId, clientId, host, partitions } of described.members) {
    // Several members of a share group may read one partition, which then shows none.
    for (const key of partitions.map(keyOf)) {
      readers.set(key, readers.has(key) ? null : { memberId, clientId, host: addressOf(host) });
    }
  }
  const { rows, total } = pageOf([...progress.entries()], request, ([, each]) => keyOf(each), {
    partition: ([index]) => index,
    lag: ([, { lag, uncommitted }]) => lag ?? uncommitted ?? -1,
  });
  await findOldestUnread(session, [rows.map(([, each]) => each)]);
  return {
    total,
    rows: rows.map(([, each]) => ({
      topic: each.topic,
      partition: each.partition,
      committed: longOf(each.offset),
      endOffset: longOf(each.end),
      nextRecord: longOf(oldestUnreadOf(session, each)?.offset),
      ...lagsOf(session, [each]),
      member: readers.get(keyOf(each)) ?? null,
    })),
  };
}

export async function memberPage(
  session: UserSession,
  request: Routes['GET /api/group-members']['request'],
): Promise<Page<MemberRow>> {
  const { described } = await groupNamed(session, request.group);
  const { rows, total } = pageOf(
    described.members,
    request,
    each => `${each.clientId} ${each.memberId} ${each.host}`,
    {
      clientId: ({ clientId, memberId }) => `${clientId} ${memberId}`,
    },
  );
  return {
    total,
    rows: rows.map(({ memberId, instanceId = null, clientId, host, partitions }) => ({
      memberId,
      instanceId,
      clientId,
      host: addressOf(host),
      assignment: Array.from(byTopic(partitions.toSorted(comparePartitions)), ([topic, own]) => ({
        topic,
        partitions: own.map(({ partition }) => partition),
      })),
    })),
  };
}

/** The offsets of a group, or none if they could not be read. */
export function known(progress: Progress[] | KafkaError | undefined): Progress[] {
  return progress === undefined || progress instanceof KafkaError ? [] : progress;
}

/** Brokers write a client's address as Java does, with a slash in front. */
function addressOf(host: string): string {
  return host.replace(/^\//, '');
}

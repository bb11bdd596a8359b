import { chunksOf } from '../../base/collections/lists.ts';
import type { Offset } from '../../base/int64.ts';
import { mapLimited } from '../../base/slots.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { OFFSET_COMMIT, type OffsetCommitResponse } from '../../protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH, type OffsetFetchResponse } from '../../protocol/messages/09-offset-fetch.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { type ClusterClient, failOn, type Failure } from './cluster-client.ts';
import { byTopic, partitionKey, type TopicPartition } from './topic-partition.ts';
import { askCoordinator } from './coordinator.ts';

/** An offset that a group has committed, or is to commit. */
export interface CommittedOffset extends TopicPartition {
  readonly offset: Offset;
  readonly metadata?: string | null;
  /** The leader epoch of the record before the offset; -1 if unknown. {@link commitOffsets} does not send it. */
  readonly leaderEpoch?: number;
}

/** Identifies the group member that commits offsets. */
export interface MemberIdentity {
  readonly memberId: string;
  readonly generation: number;
}

/** Version 10 identifies topics by id. */
const LAST_VERSION_WITH_NAMES = 9;

const FIRST_VERSION_WITH_STABLE = 7;
const FIRST_VERSION_WITH_GROUPS = 8;
const VERSIONS = { minVersion: 2, maxVersion: LAST_VERSION_WITH_NAMES };
/** A group may have thousands of offsets, and an answer is decoded at once. */
const GROUPS_PER_REQUEST = 20;
const REQUESTS_AT_ONCE = 5;

/** A group, and the partitions whose offsets are wanted; null for all. */
export interface OffsetQuery {
  readonly groupId: string;
  readonly topics: { readonly name: string; readonly partitionIndexes: number[] }[] | null;
}

/** The answer for one group. */
export type FetchedOffsets = Pick<OffsetFetchResponse, 'errorCode' | 'topics'>;

function requestOf(queries: readonly OffsetQuery[], requireStable: boolean, version: number) {
  const groups = queries.map(({ groupId, topics }) => ({ groupId, topics }));
  return {
    ...(version >= FIRST_VERSION_WITH_GROUPS ? { groups } : groups[0]),
    requireStable: requireStable && version >= FIRST_VERSION_WITH_STABLE,
  };
}

/**
 * Asks one coordinator once about many groups, in few requests if it can take several groups in one. `take` gets the
 * answer or the error of each group as it arrives.
 */
export async function fetchOffsetsAt<Query extends OffsetQuery>(
  client: ClusterClient,
  from: HostAndPort,
  queries: readonly Query[],
  requireStable: boolean,
  take: (query: Query, answer: FetchedOffsets | KafkaError) => void,
): Promise<void> {
  const ask = async (some: readonly Query[]): Promise<void> => {
    const isOne = some.length === 1;
    const what = `read the offsets of ${isOne ? `group ${some[0]!.groupId}` : 'groups'}`;
    const versions = isOne ? VERSIONS : { ...VERSIONS, minVersion: FIRST_VERSION_WITH_GROUPS };
    const body = (version: number) => requestOf(some, requireStable, version);
    let answer: OffsetFetchResponse;
    try {
      answer = await client.send(what, from, OFFSET_FETCH, body, versions);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (error.code === Errors.UNSUPPORTED_VERSION && !isOne)
        await Promise.all(some.map(each => ask([each])));
      else for (const query of some) take(query, error);
      return;
    }
    for (const query of some) {
      const own = isOne
        ? (answer.groups[0] ?? answer)
        : answer.groups.find(each => each.groupId === query.groupId);
      take(query, own ?? new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `cannot ${what}: no answer`));
    }
  };
  await mapLimited([...chunksOf(queries, GROUPS_PER_REQUEST)], REQUESTS_AT_ONCE, ask);
}

/**
 * The committed offsets of a group, by {@link partitionKey}. `from` is asked once, in place of the coordinator that a
 * look-up finds. With `requireStable`, an offset in an open transaction rejects with UNSTABLE_OFFSET_COMMIT.
 */
export async function committedOffsets(
  client: ClusterClient,
  group: string,
  { from = undefined as HostAndPort | undefined, requireStable = false } = {},
): Promise<Map<string, CommittedOffset>> {
  const what = `read the offsets of group ${group}`;
  const body = (version: number) => requestOf([{ groupId: group, topics: null }], requireStable, version);
  const failure = (response: OffsetFetchResponse): Failure => response.groups[0] ?? response;
  const answer = await (from === undefined
    ? askCoordinator(client, group, what, OFFSET_FETCH, body, failure, VERSIONS)
    : client.send(what, from, OFFSET_FETCH, body, VERSIONS));
  return offsetsIn(group, answer.groups[0] ?? answer);
}

/** The offsets in the answer for a group, by {@link partitionKey}. Throws its error, or that of a partition. */
export function offsetsIn(group: string, answer: FetchedOffsets | KafkaError): Map<string, CommittedOffset> {
  if (answer instanceof KafkaError) throw answer;
  const what = `read the offsets of group ${group}`;
  failOn(what, answer);
  const offsets = new Map<string, CommittedOffset>();
  for (const { name, partitions } of answer.topics) {
    for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata, errorCode } of partitions) {
      failOn(what, { errorCode });
      if (committedOffset === -1) continue;
      const partition = { topic: name, partition: partitionIndex };
      offsets.set(partitionKey(name, partitionIndex), {
        ...partition,
        offset: committedOffset,
        metadata,
        leaderEpoch: committedLeaderEpoch,
      });
    }
  }
  return offsets;
}

/** Commits offsets. Without `member`, the commit succeeds only if the group is empty. */
export async function commitOffsets(
  client: ClusterClient,
  group: string,
  offsets: readonly (CommittedOffset & { readonly replacedOffset?: Offset })[],
  member: MemberIdentity = { memberId: '', generation: -1 },
  restoreMark = '',
): Promise<void> {
  if (offsets.length === 0) return;
  const firstFailure = ({ topics }: OffsetCommitResponse): Failure | undefined =>
    topics.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== Errors.NONE);
  await askCoordinator(
    client,
    group,
    `commit offsets of group ${group}`,
    OFFSET_COMMIT,
    {
      groupId: group,
      generationIdOrMemberEpoch: member.generation,
      memberId: member.memberId,
      restoreMark,
      topics: Array.from(byTopic(offsets), ([name, items]) => ({
        name,
        partitions: items.map(({ partition, offset, metadata, replacedOffset = -1 }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedMetadata: metadata ?? '',
          replacedOffset,
        })),
      })),
    },
    firstFailure,
    VERSIONS,
  );
}

import type { Offset } from '../../base/int64.ts';
import { Errors } from '../../protocol/errors.ts';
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
  const body = (version: number) => ({
    ...(version >= 8 ? { groups: [{ groupId: group, topics: null }] } : { groupId: group, topics: null }),
    requireStable: requireStable && version >= FIRST_VERSION_WITH_STABLE,
  });
  const failure = (response: OffsetFetchResponse): Failure => response.groups[0] ?? response;
  const versions = { minVersion: 2, maxVersion: LAST_VERSION_WITH_NAMES };
  const answer = await (from === undefined
    ? askCoordinator(client, group, what, OFFSET_FETCH, body, failure, versions)
    : client.send(what, from, OFFSET_FETCH, body, versions));
  failOn(what, failure(answer));
  const offsets = new Map<string, CommittedOffset>();
  for (const { name, partitions } of answer.groups[0]?.topics ?? answer.topics) {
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
    { minVersion: 2, maxVersion: LAST_VERSION_WITH_NAMES },
  );
}

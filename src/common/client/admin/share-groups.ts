import type { Int64, Offset } from '../../base/int64.ts';
import { Errors } from '../../protocol/errors.ts';
import { SHARE_GROUP_DESCRIBE } from '../../protocol/messages/77-share-group-describe.ts';
import { DESCRIBE_SHARE_GROUP_OFFSETS } from '../../protocol/messages/90-describe-share-group-offsets.ts';
import {
  ALTER_SHARE_GROUP_OFFSETS,
  type AlterShareGroupOffsetsResponse,
} from '../../protocol/messages/91-alter-share-group-offsets.ts';
import { DELETE_SHARE_GROUP_OFFSETS } from '../../protocol/messages/92-delete-share-group-offsets.ts';
import { type ClusterClient, failOn, type Failure, topLevel } from '../cluster/cluster-client.ts';
import type { Position } from '../cluster/list-offsets.ts';
import { askCoordinator } from '../cluster/coordinator.ts';
import { byTopic, comparePartitions, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { endOffsets, type GroupPosition, isOfOtherType, type ListedGroup, partitionsOf } from './groups.ts';

export interface DescribedShareMember {
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  readonly epoch: number;
  readonly partitions: readonly TopicPartition[];
}

export interface DescribedShareGroup {
  readonly id: string;
  readonly state: string;
  readonly epoch: number;
  readonly assignmentEpoch: number;
  readonly members: readonly DescribedShareMember[];
}

/** A share group's progress in one partition. */
export interface ShareOffset extends TopicPartition {
  /** The offset of the first unfinished record; `undefined` if the group has not started on the partition. */
  readonly offset: Offset | undefined;
  readonly leaderEpoch: number;
  /** The number of records that the group has not finished; `undefined` if the broker does not know it. */
  readonly lag: Int64 | undefined;
}

export function isShareGroup({ type }: ListedGroup): boolean {
  return type.toLowerCase() === 'share';
}

/** A share group with its members. Rejects with GROUP_ID_NOT_FOUND if it does not exist, or is of another type. */
export async function describeShareGroup(client: ClusterClient, id: string): Promise<DescribedShareGroup> {
  const { groups } = await askCoordinator(
    client,
    id,
    `describe group ${id}`,
    SHARE_GROUP_DESCRIBE,
    { groupIds: [id], includeAuthorizedOperations: false },
    response => response.groups[0],
  );
  const group = groups[0]!;
  return {
    id,
    state: group.groupState,
    epoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    members: group.members.map(({ memberId, clientId, clientHost, memberEpoch, assignment }) => ({
      memberId,
      clientId,
      host: clientHost,
      epoch: memberEpoch,
      partitions: partitionsOf(assignment),
    })),
  };
}

/** A share group's progress in each partition that it has started on, sorted by topic and number. */
export async function shareOffsets(client: ClusterClient, id: string): Promise<ShareOffset[]> {
  const what = `read the offsets of group ${id}`;
  const { groups } = await askCoordinator(
    client,
    id,
    what,
    DESCRIBE_SHARE_GROUP_OFFSETS,
    { groups: [{ groupId: id, topics: null }] },
    response => response.groups[0],
  );
  const offsets = groups[0]!.topics.flatMap(({ topicName, partitions }) =>
    partitions.map(({ partitionIndex, startOffset, leaderEpoch, lag, errorCode, errorMessage }) => {
      failOn(what, { errorCode, errorMessage });
      return {
        topic: topicName,
        partition: partitionIndex,
        offset: startOffset === -1 ? undefined : startOffset,
        leaderEpoch,
        lag: lag === -1 ? undefined : lag,
      };
    }),
  );
  return offsets.sort(comparePartitions);
}

/** {@link describeShareGroup}, or `undefined` if no share group has the id. */
export async function findShareGroup(
  client: ClusterClient,
  id: string,
): Promise<DescribedShareGroup | undefined> {
  try {
    return await describeShareGroup(client, id);
  } catch (error) {
    if (isOfOtherType(error)) return undefined;
    throw error;
  }
}

/** Like `groupPositions`, for a share group. `member` is set only if a single member reads the partition. */
export async function sharePositions(
  client: ClusterClient,
  { id, members }: DescribedShareGroup,
): Promise<GroupPosition[]> {
  const offsets = await shareOffsets(client, id);
  const ends = await endOffsets(client, offsets);
  return offsets.map(({ topic, partition, offset, lag }) => {
    const end = ends.get(partitionKey(topic, partition));
    const [first, ...others] = members.filter(({ partitions }) =>
      partitions.some(each => each.topic === topic && each.partition === partition),
    );
    const member = first === undefined || others.length > 0 ? undefined : { ...first, instanceId: null };
    return { topic, partition, offset, end, lag, member };
  });
}

/** Sets the start offsets of a share group. The group must be empty. */
export async function setShareOffsets(
  client: ClusterClient,
  id: string,
  positions: readonly Position[],
  restoreMark = '',
): Promise<void> {
  if (positions.length === 0) return;
  const firstFailure = ({ responses }: AlterShareGroupOffsetsResponse): Failure | undefined =>
    responses.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== Errors.NONE);
  await askCoordinator(
    client,
    id,
    `set offsets of group ${id}`,
    ALTER_SHARE_GROUP_OFFSETS,
    {
      groupId: id,
      restoreMark,
      topics: Array.from(byTopic(positions), ([topicName, items]) => ({
        topicName,
        partitions: items.map(({ partition, offset }) => ({
          partitionIndex: partition,
          startOffset: offset,
        })),
      })),
    },
    response => (response.errorCode === Errors.NONE ? firstFailure(response) : response),
  );
}

/** Deletes the offsets of an empty share group in some topics. Resolves to the error of each topic. */
export async function deleteShareOffsets(
  client: ClusterClient,
  id: string,
  topics: readonly string[],
): Promise<Map<string, Failure>> {
  const { responses } = await askCoordinator(
    client,
    id,
    `delete offsets of group ${id}`,
    DELETE_SHARE_GROUP_OFFSETS,
    { groupId: id, topics: topics.map(topicName => ({ topicName })) },
    topLevel,
  );
  return new Map(
    responses.map(({ topicName, errorCode, errorMessage }) => [topicName, { errorCode, errorMessage }]),
  );
}

import { type Int64, type Offset, sub64 } from '../../base/int64.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { DESCRIBE_GROUPS } from '../../protocol/messages/15-describe-groups.ts';
import { LIST_GROUPS } from '../../protocol/messages/16-list-groups.ts';
import { DELETE_GROUPS } from '../../protocol/messages/42-delete-groups.ts';
import { OFFSET_DELETE } from '../../protocol/messages/47-offset-delete.ts';
import {
  CONSUMER_GROUP_DESCRIBE,
  type ConsumerGroupDescribeResponse,
} from '../../protocol/messages/69-consumer-group-describe.ts';
import { type ClusterClient, failOn, hasCode, topLevel } from '../cluster/cluster-client.ts';
import { LATEST, listOffsets, REPORT_WAIT_MS } from '../cluster/list-offsets.ts';
import { askCoordinator, findCoordinator } from '../cluster/coordinator.ts';
import { byTopic, comparePartitions, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { committedOffsets } from '../cluster/group-offsets.ts';
import { assignedPartitions } from '../cluster/consumer-protocol.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { describeStreamsGroup } from './streams-groups.ts';

export interface ListedGroup {
  readonly id: string;
  /** `consumer` for consumers; empty for a group that only has offsets. */
  readonly protocolType: string;
  /** `Stable`, `Empty` and so on; empty if the broker is too old to report it. */
  readonly state: string;
  /** `Classic`, `Consumer`, `Share`, `Streams`. */
  readonly type: string;
}

export interface DescribedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly partitions: readonly TopicPartition[];
  /** Only in a group of the consumer protocol. */
  readonly progress?: MemberProgress;
}

/** A member's progress towards the target assignment of its group (KIP-848). */
export interface MemberProgress {
  readonly epoch: number;
  /** The member's target assignment. */
  readonly target: readonly TopicPartition[];
  /** False for a member that still uses the classic protocol; `undefined` if the broker does not report it. */
  readonly isUpgraded: boolean | undefined;
}

export interface DescribedGroup {
  readonly id: string;
  readonly state: string;
  readonly assignor: string;
  readonly members: readonly DescribedMember[];
  /** Classic groups have no `epoch` and no `assignmentEpoch`. */
  readonly epoch?: number;
  readonly assignmentEpoch?: number;
}

/** A group's progress in one partition. */
export interface GroupPosition extends TopicPartition {
  /** The committed offset; `undefined` if there is none. */
  readonly offset: Offset | undefined;
  /** The leader epoch that was committed with the offset, if any. */
  readonly leaderEpoch?: number | undefined;
  /** The partition's end offset; `undefined` if the leader could not be asked. */
  readonly end: Offset | undefined;
  /** `end - offset`; `undefined` if either is unknown. */
  readonly lag: Int64 | undefined;
  /** The member that reads the partition. */
  readonly member: DescribedMember | undefined;
}

/** Lists all groups, sorted by id. It asks every broker, because each knows only the groups that it coordinates. */
export async function listGroups(client: ClusterClient): Promise<ListedGroup[]> {
  const brokers = await client.brokers();
  const groups = await Promise.all([...brokers.values()].map(broker => listGroupsAt(client, broker)));
  return groups.flat().sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Lists the groups that one broker coordinates. */
export async function listGroupsAt(client: ClusterClient, broker: HostAndPort): Promise<ListedGroup[]> {
  const { groups } = await client.askAt(broker, 'list the groups', LIST_GROUPS, {}, topLevel);
  return groups.map(({ groupId, protocolType, groupState, groupType }) => ({
    id: groupId,
    protocolType,
    state: groupState,
    type: groupType === '' ? 'Classic' : groupType,
  }));
}

/** Whether the group is a consumer group, or has only committed offsets. */
export function isConsumerGroup({ type, protocolType }: ListedGroup): boolean {
  const kind = type.toLowerCase();
  return kind === 'consumer' || (kind === 'classic' && (protocolType === 'consumer' || protocolType === ''));
}

/** Errors that a describe API returns for a group of another type. */
const OTHER_GROUP_TYPE: ReadonlySet<number> = new Set([
  Errors.GROUP_ID_NOT_FOUND,
  Errors.UNSUPPORTED_VERSION,
]);

/** Describes a consumer, classic or streams group. Rejects with GROUP_ID_NOT_FOUND if it does not exist. */
export async function describeGroup(client: ClusterClient, id: string): Promise<DescribedGroup> {
  try {
    return await describeConsumerGroup(client, id);
  } catch (error) {
    if (!isOfOtherType(error)) throw error;
  }
  try {
    return await describeClassicGroup(client, id);
  } catch (error) {
    if (!isOfOtherType(error)) throw error;
    return await describeStreamsGroup(client, id).catch(other => {
      throw isOfOtherType(other) ? error : other;
    });
  }
}

/** Whether a describe API has failed because the group is of another type, or does not exist. */
export function isOfOtherType(error: unknown): boolean {
  return hasCode(error, OTHER_GROUP_TYPE);
}

export async function describeClassicGroup(client: ClusterClient, id: string): Promise<DescribedGroup> {
  const answer = await askCoordinator(
    client,
    id,
    `describe group ${id}`,
    DESCRIBE_GROUPS,
    { groups: [id] },
    ({ groups: [group] }) => {
      // Before version 6, a missing group is reported with the state Dead.
      const isMissing = group?.errorCode === Errors.NONE && group.groupState === 'Dead';
      return isMissing ? { errorCode: Errors.GROUP_ID_NOT_FOUND } : group;
    },
  );
  const group = answer.groups[0]!;
  return {
    id,
    state: group.groupState,
    assignor: group.protocolData,
    members: group.members.map(member => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      partitions: group.protocolType === 'consumer' ? assignedPartitions(member.memberAssignment) : [],
    })),
  };
}

export async function describeConsumerGroup(client: ClusterClient, id: string): Promise<DescribedGroup> {
  const { groups } = await askCoordinator(
    client,
    id,
    `describe group ${id}`,
    CONSUMER_GROUP_DESCRIBE,
    { groupIds: [id], includeAuthorizedOperations: false },
    response => response.groups[0],
  );
  const group = groups[0]!;
  return {
    id,
    state: group.groupState,
    assignor: group.assignorName,
    epoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    members: group.members.map(member => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      clientId: member.clientId,
      host: member.clientHost,
      partitions: partitionsOf(member.assignment),
      progress: {
        epoch: member.memberEpoch,
        target: partitionsOf(member.targetAssignment),
        isUpgraded: member.memberType < 0 ? undefined : member.memberType > 0,
      },
    })),
  };
}

/** The partitions of a member's assignment in a consumer group or share group. */
export function partitionsOf({
  topicPartitions,
}: ConsumerGroupDescribeResponse['groups'][number]['members'][number]['assignment']): TopicPartition[] {
  return topicPartitions.flatMap(({ topicName, partitions }) =>
    partitions.map(partition => ({ topic: topicName, partition })),
  );
}

/** The end offsets of the partitions whose leaders answer, by {@link partitionKey}. */
export async function endOffsets(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
): Promise<Map<string, Offset>> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp: LATEST }));
  const found = await listOffsets(client, queries, { waitMs: REPORT_WAIT_MS });
  return new Map([...found].flatMap(([key, end]) => (end instanceof KafkaError ? [] : [[key, end.offset]])));
}

/** A group's progress in each partition that is assigned or has a committed offset, sorted by topic and number. */
export async function groupPositions(
  client: ClusterClient,
  { id, members }: DescribedGroup,
): Promise<GroupPosition[]> {
  const committed = await committedOffsets(client, id);
  const readers = new Map(
    members.flatMap(member =>
      member.partitions.map(each => [partitionKey(each.topic, each.partition), { ...each, member }] as const),
    ),
  );
  const partitions = [...new Map<string, TopicPartition>([...committed, ...readers]).entries()];
  const ends = await endOffsets(
    client,
    partitions.map(([, each]) => each),
  );
  const positions = partitions.map(([key, { topic, partition }]): GroupPosition => {
    const { offset, leaderEpoch: epoch = -1 } = committed.get(key) ?? {};
    const leaderEpoch = epoch < 0 ? undefined : epoch;
    const end = ends.get(key);
    const lag = offset === undefined || end === undefined ? undefined : sub64(end, offset);
    return { topic, partition, offset, leaderEpoch, end, lag, member: readers.get(key)?.member };
  });
  return positions.sort(comparePartitions);
}

/** Deletes a group that has no members, with its offsets. */
export async function deleteGroup(client: ClusterClient, id: string): Promise<void> {
  await askCoordinator(
    client,
    id,
    `delete group ${id}`,
    DELETE_GROUPS,
    { groupsNames: [id] },
    response => response.results[0],
  );
}

/** Deletes groups with one request to each coordinator. Returns the errors of those that are not deleted, by id. */
export async function deleteGroups(
  client: ClusterClient,
  ids: readonly string[],
): Promise<Map<string, KafkaError>> {
  const errors = new Map<string, KafkaError>();
  const attempt = <T>(some: readonly string[], work: () => Promise<T>): Promise<T | undefined> =>
    work().catch((error: unknown): undefined => {
      if (!(error instanceof KafkaError)) throw error;
      for (const id of some) errors.set(id, error);
    });
  const found = await Promise.all(
    ids.map(id => attempt([id], async () => ({ id, coordinator: await findCoordinator(client, id) }))),
  );
  const byCoordinator = Map.groupBy(
    found.filter(each => each !== undefined),
    each => each.coordinator.id,
  );
  const deleting = Array.from(byCoordinator.values(), async own => {
    const groupsNames = own.map(({ id }) => id);
    const to = own[0]!.coordinator;
    const answer = await attempt(groupsNames, () =>
      client.send('delete groups', to, DELETE_GROUPS, { groupsNames }),
    );
    if (answer === undefined) return;
    const codes = new Map(answer.results.map(({ groupId, errorCode }) => [groupId, errorCode]));
    for (const id of groupsNames) {
      const errorCode = codes.get(id) ?? Errors.UNKNOWN_SERVER_ERROR;
      await attempt([id], async () => failOn(`delete group ${id}`, { errorCode }));
    }
  });
  await Promise.all(deleting);
  const again = [...errors].filter(([, { code }]) => isRetriable(code)).map(([id]) => id);
  for (const id of again) errors.delete(id);
  await Promise.all(again.map(id => attempt([id], () => deleteGroup(client, id))));
  return errors;
}

/** Deletes committed offsets of a group. Resolves to each partition's error code, by {@link partitionKey}. */
export async function deleteOffsets(
  client: ClusterClient,
  id: string,
  partitions: readonly TopicPartition[],
): Promise<Map<string, number>> {
  const answer = await askCoordinator(
    client,
    id,
    `delete offsets of group ${id}`,
    OFFSET_DELETE,
    {
      groupId: id,
      topics: Array.from(byTopic(partitions), ([name, own]) => ({
        name,
        partitions: own.map(({ partition }) => ({ partitionIndex: partition })),
      })),
    },
    topLevel,
  );
  return new Map(
    answer.topics.flatMap(({ name, partitions: own }) =>
      own.map(({ partitionIndex, errorCode }) => [partitionKey(name, partitionIndex), errorCode] as const),
    ),
  );
}

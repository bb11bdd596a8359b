import type { Uuid } from '../../../base/uuid.ts';
import type { MetadataImage } from '../../../metadata/metadata-image.ts';
import type { TopicsImage } from '../../../metadata/topics-image.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignor, AssignorMember, Racks } from '../assignor/assignor.ts';
import { hashOrder } from '../assignor/hash-order.ts';
import { assignRanges } from '../assignor/range-assignor.ts';
import { assignUniformly } from '../assignor/uniform-assignor.ts';
import type { ConsumerGroupRecord } from '../records/group-records.ts';
import { NO_ASSIGNMENT, sameAssignment, topicPartitionsOf } from '../assignor/assignment.ts';
import type { ConsumerGroup } from './consumer-group.ts';

/** The assignors of `group.consumer.assignors`, by name. */
export const CONSUMER_ASSIGNORS: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', assignUniformly],
  ['range', assignRanges],
]);

/** The assignor that most members ask for, or `fallback` if no member asks for any. */
export function preferredAssignor(group: ConsumerGroup, fallback: string): string {
  const votes = new Map<string, number>();
  for (const { serverAssignor } of group.members) {
    if (serverAssignor !== null) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1);
  }
  let preferred = fallback;
  let most = 0;
  for (const name of hashOrder([...votes.keys()], javaHashCode)) {
    if (votes.get(name)! <= most) continue;
    preferred = name;
    most = votes.get(name)!;
  }
  return preferred;
}

/** The ids of those of `names` that exist. */
export function topicIdsOf(names: Iterable<string>, topics: TopicsImage): Set<Uuid> {
  const ids = new Set<Uuid>();
  for (const name of names) {
    const id = topics.topic(name)?.id;
    if (id !== undefined) ids.add(id);
  }
  return ids;
}

type MemberTargetRecord = Extract<ConsumerGroupRecord, { type: 'consumer-member-target' }>;

/** Computes a new target assignment. Returns a record for each member that it changes. */
export function* memberTargetRecords(
  group: ConsumerGroup,
  assignor: Assignor,
  image: MetadataImage,
): Steps<MemberTargetRecord[]> {
  const { groupId, subscriptions } = group;
  const members = yield* assignorMembers(group, image.topics);
  const partitionCounts = new Map(
    subscriptions.topicsIn(image.topics).map(({ id, partitions }) => [id, partitions.length]),
  );
  const assignments = yield* assignor({
    members: hashOrder(members, ({ memberId }) => javaHashCode(memberId)),
    isHomogeneous: subscriptions.isHomogeneous,
    partitionCounts,
    racks: racksOf(group, image),
  });
  const records: MemberTargetRecord[] = [];
  for (const { memberId } of members) {
    yield;
    const assignment = assignments.get(memberId) ?? NO_ASSIGNMENT;
    const former = group.target(memberId);
    if (former !== undefined && sameAssignment(assignment, former)) continue;
    records.push({
      type: 'consumer-member-target',
      key: { groupId, memberId },
      value: { topicPartitions: topicPartitionsOf(assignment) },
    });
  }
  return records;
}

/** Ascending by member id. */
function* assignorMembers(group: ConsumerGroup, topics: TopicsImage): Steps<AssignorMember[]> {
  const members: AssignorMember[] = [];
  // Members with the same subscription have the same array of names.
  const idsOfLists = new Map<readonly string[], ReadonlySet<Uuid>>();
  for (const member of group.members) {
    const { memberId, instanceId } = member;
    const names = group.topicsOf(member);
    const topicIds = idsOfLists.get(names) ?? topicIdsOf(names, topics);
    idsOfLists.set(names, topicIds);
    members.push({ memberId, instanceId, topicIds, assignment: group.target(memberId) ?? NO_ASSIGNMENT });
    yield;
  }
  return members.sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
}

function racksOf({ members }: ConsumerGroup, { topics, cluster }: MetadataImage): Racks | undefined {
  const ofMembers = new Map<string, string>();
  for (const { memberId, rackId } of members) if (rackId !== null) ofMembers.set(memberId, rackId);
  if (ofMembers.size === 0) return undefined;
  return {
    ofMembers,
    ofReplicas: (topicId, partition) =>
      topics
        .topicById(topicId)!
        .partitions[partition]!.replicas.flatMap(id => cluster.brokers.get(id)?.rack ?? []),
  };
}

/** `timestampMs`: 0 if the next assignment need not wait for the interval between two. */
export function targetRecord(
  groupId: string,
  assignmentEpoch: number,
  timestampMs: number,
): ConsumerGroupRecord {
  return {
    type: 'consumer-target',
    key: { groupId },
    value: { assignmentEpoch, assignmentTimestamp: timestampMs },
  };
}

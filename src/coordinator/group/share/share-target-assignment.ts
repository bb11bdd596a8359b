import type { Uuid } from '../../../base/uuid.ts';
import type { TopicsImage } from '../../../metadata/topics-image.ts';
import type { Clock } from '../../../runtime/runtime.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import { hashOrder } from '../assignor/hash-order.ts';
import { assignSimply, type ShareAssignorInput } from '../assignor/simple-assignor.ts';
import { NO_ASSIGNMENT, sameAssignment, topicPartitionsOf } from '../assignor/assignment.ts';
import { topicIdsOf } from '../consumer/consumer-target-assignment.ts';
import type { ShareGroupRecord } from '../records/share-group-records.ts';
import type { ShareGroup } from './share-group.ts';

/** The only assignor of share groups. */
export const SHARE_ASSIGNOR = 'simple';

/** The records of a new target assignment for the epoch of the group: one for each member that it changes. */
export function* shareTargetRecords(
  group: ShareGroup,
  topics: TopicsImage,
  clock: Clock,
): Steps<ShareGroupRecord[]> {
  const { groupId, epoch, subscriptions, stateTopics } = group;
  const members: ShareAssignorInput['members'][number][] = [];
  for (const { memberId, subscribedTopics } of group.members) {
    members.push({
      memberId,
      topicIds: topicIdsOf(subscribedTopics, topics),
      assignment: group.target(memberId),
    });
    yield;
  }
  members.sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
  const partitions = new Map<Uuid, readonly number[]>();
  for (const topicId of topicIdsOf(subscriptions.topics, topics))
    partitions.set(topicId, stateTopics.initialized.get(topicId)?.partitions ?? []);
  const assignments = yield* assignSimply({
    members: hashOrder(members, ({ memberId }) => javaHashCode(memberId)),
    isHomogeneous: subscriptions.isHomogeneous,
    partitions,
  });
  const records: ShareGroupRecord[] = [];
  for (const { memberId, assignment: former } of members) {
    yield;
    const assignment = assignments.get(memberId) ?? NO_ASSIGNMENT;
    if (group.hasTarget(memberId) && sameAssignment(assignment, former)) continue;
    const value = { topicPartitions: topicPartitionsOf(assignment) };
    records.push({ type: 'share-member-target', key: { groupId, memberId }, value });
  }
  // The interval until the next assignment begins now, however long this one took.
  records.push(shareTargetRecord(groupId, epoch, clock.wallMs()));
  return records;
}

/** `timestampMs`: 0 if the next assignment need not wait for the interval between two. */
export function shareTargetRecord(
  groupId: string,
  assignmentEpoch: number,
  timestampMs: number,
): ShareGroupRecord {
  return {
    type: 'share-target',
    key: { groupId },
    value: { assignmentEpoch, assignmentTimestamp: timestampMs },
  };
}

/** Whether partitions that members subscribe to have been initialized and are not in the target assignment yet. */
export function isAssignmentPending({ stateTopics, subscriptions, targets }: ShareGroup): boolean {
  if (stateTopics.initialized.size === 0 || subscriptions.topics.length === 0) return false;
  const names = new Set(subscriptions.topics);
  const assigned = new Map<Uuid, Set<number>>();
  for (const target of targets) {
    for (const [topicId, partitions] of target) {
      const known = assigned.get(topicId) ?? new Set();
      for (const partition of partitions) known.add(partition);
      assigned.set(topicId, known);
    }
  }
  for (const [topicId, { name, partitions }] of stateTopics.initialized) {
    if (!names.has(name)) continue;
    const known = assigned.get(topicId);
    if (known?.size !== partitions.length || !partitions.every(partition => known.has(partition)))
      return true;
  }
  return false;
}

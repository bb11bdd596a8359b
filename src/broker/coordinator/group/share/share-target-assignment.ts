import type { Uuid } from '../../../../common/base/uuid.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { Clock } from '../../../../common/runtime/runtime.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import { hashOrder } from '../assignor/hash-order.ts';
import { assignSimply } from '../assignor/simple-assignor.ts';
import { targetRecord } from '../modern/modern-records.ts';
import { assignorMembers, changedTargetRecords } from '../modern/target-assignment.ts';
import type { ShareGroupRecord } from '../records/group-records.ts';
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
  const members = yield* assignorMembers(group, member => member.subscribedTopics, topics);
  const partitions = new Map(
    subscriptions.topicsIn(topics).map(({ id }) => [id, stateTopics.initialized.get(id)?.partitions ?? []]),
  );
  const assignments = yield* assignSimply({
    members: hashOrder(members, ({ memberId }) => javaHashCode(memberId)),
    isHomogeneous: subscriptions.isHomogeneous,
    partitions,
  });
  const records = yield* changedTargetRecords(group, members, assignments);
  // The interval until the next assignment begins now, however long this one took.
  return [...records, targetRecord('share', groupId, epoch, clock.wallMs())];
}

/** Whether partitions that members subscribe to have been initialized and are not in the target assignment yet. */
export function isAssignmentPending({ stateTopics, subscriptions, targets }: ShareGroup): boolean {
  if (stateTopics.initialized.size === 0) return false;
  const assigned = new Map<Uuid, Set<number>>();
  for (const target of targets) {
    for (const [topicId, partitions] of target) {
      const known = assigned.get(topicId) ?? new Set();
      for (const partition of partitions) known.add(partition);
      assigned.set(topicId, known);
    }
  }
  for (const [topicId, { name, partitions }] of stateTopics.initialized) {
    if (!subscriptions.has(name)) continue;
    const known = assigned.get(topicId);
    if (known?.size !== partitions.length || !partitions.every(partition => known.has(partition)))
      return true;
  }
  return false;
}

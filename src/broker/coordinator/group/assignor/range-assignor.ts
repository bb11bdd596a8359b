import { compareText } from '../../../../common/base/collections/lists.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';
import type { AssignorInput, AssignorMember } from './assignor.ts';
import { alignRanges } from './rack-alignment.ts';

/**
 * The assignor `range`: each subscriber gets consecutive partitions of every topic, and the first subscribers get the
 * remainder. Topics with equal partition counts are thus assigned alike, as joins require. Static members come first,
 * sorted by instance id, and so keep their partitions when they restart.
 */
export function* assignRanges(input: AssignorInput): Steps<ReadonlyMap<string, Assignment>> {
  const { members, partitionCounts } = input;
  const subscribers = new Map<Uuid, number>();
  for (const { topicIds } of members) {
    for (const topicId of topicIds) subscribers.set(topicId, (subscribers.get(topicId) ?? 0) + 1);
    yield;
  }
  /** For each topic: how many members have got their range, and where the next range starts. */
  const progress = new Map<Uuid, { served: number; next: number }>();
  const assignments = new Map<string, Assignment>();
  for (const { memberId, topicIds } of [...members].sort(compareMembers)) {
    const assignment = new Map<Uuid, readonly number[]>();
    for (const topicId of topicIds) {
      const { served, next } = progress.get(topicId) ?? { served: 0, next: 0 };
      const partitions = partitionCounts.get(topicId)!;
      const members = subscribers.get(topicId)!;
      const count = Math.floor(partitions / members) + (served < partitions % members ? 1 : 0);
      progress.set(topicId, { served: served + 1, next: next + count });
      if (count > 0)
        assignment.set(
          topicId,
          Array.from({ length: count }, (_, i) => next + i),
        );
    }
    assignments.set(memberId, assignment);
    yield;
  }
  return yield* alignRanges(assignments, input);
}

function compareMembers(a: AssignorMember, b: AssignorMember): number {
  if (a.instanceId !== null && b.instanceId !== null) return compareText(a.instanceId, b.instanceId);
  if (a.instanceId !== null) return -1;
  if (b.instanceId !== null) return 1;
  return compareText(a.memberId, b.memberId);
}

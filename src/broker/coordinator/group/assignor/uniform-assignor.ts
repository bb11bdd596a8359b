import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';
import type { AssignorInput } from './assignor.ts';
import { BalancedAssignment } from './balanced-assignment.ts';
import { hashOrder, uuidHashCode } from './hash-order.ts';
import { alignPartitions } from './rack-alignment.ts';

/**
 * The assignor `uniform`: the members' partition counts differ by at most one, and within that, members keep their
 * partitions. With different subscriptions, it is as even as the subscriptions allow.
 */
export function* assignUniformly(input: AssignorInput): Steps<ReadonlyMap<string, Assignment>> {
  if (input.partitionCounts.size === 0) return new Map();
  const balanced = yield* input.isHomogeneous ? assignEvenly(input) : new BalancedAssignment(input).assign();
  return yield* alignPartitions(balanced, input);
}

/** For members that all subscribe to the same topics. */
function* assignEvenly({ members, partitionCounts }: AssignorInput): Steps<Map<string, Assignment>> {
  const assigned = new Map<Uuid, Set<number>>();
  for (const { assignment } of members) {
    for (const [topicId, partitions] of assignment) {
      const known = assigned.get(topicId) ?? new Set();
      for (const partition of partitions) known.add(partition);
      assigned.set(topicId, known);
    }
    yield;
  }
  const free: { topicId: Uuid; partition: number }[] = [];
  let total = 0;
  for (const topicId of hashOrder([...partitionCounts.keys()], uuidHashCode, true)) {
    const count = partitionCounts.get(topicId)!;
    total += count;
    for (let partition = 0; partition < count; partition++) {
      if (assigned.get(topicId)?.has(partition) !== true) free.push({ topicId, partition });
    }
  }
  const quota = Math.floor(total / members.length);
  /** How many members may still have one partition more than the others. */
  let extras = total % members.length;
  const kept: { memberId: string; keeps: Map<Uuid, Set<number>>; room: number }[] = [];
  for (const [index, { memberId, assignment }] of members.entries()) {
    let room = quota + (extras > 0 ? 1 : 0);
    let hasExtra = extras > 0;
    const keeps = new Map<Uuid, Set<number>>();
    for (const topicId of hashOrder([...assignment.keys()], uuidHashCode)) {
      if (!partitionCounts.has(topicId)) continue;
      // After a target that was written only in part, two members may have a partition: the first one keeps it.
      const partitions = assignment.get(topicId)!.filter(id => assigned.get(topicId)!.delete(id));
      const inOrder = partitions.length <= room ? partitions : hashOrder(partitions, id => id, true);
      keeps.set(topicId, new Set(inOrder.slice(0, room)));
      for (const partition of inOrder.slice(room)) free.push({ topicId, partition });
      room -= Math.min(room, partitions.length);
    }
    // Leave the extra partition to a later member, which may already have it.
    if (room > 0 && hasExtra && members.length - index > extras) {
      room--;
      hasExtra = false;
    }
    if (hasExtra) extras--;
    kept.push({ memberId, keeps, room });
    yield;
  }
  let next = 0;
  const result = new Map<string, Assignment>();
  for (const { memberId, keeps, room } of kept) {
    for (const { topicId, partition } of free.slice(next, next + room)) {
      const partitions = keeps.get(topicId);
      if (partitions === undefined) keeps.set(topicId, new Set([partition]));
      else partitions.add(partition);
    }
    next += room;
    result.set(memberId, sorted(keeps));
    yield;
  }
  return result;
}

function sorted(assignment: ReadonlyMap<Uuid, ReadonlySet<number>>): Assignment {
  const result = new Map<Uuid, readonly number[]>();
  for (const [topicId, partitions] of assignment) {
    if (partitions.size > 0)
      result.set(
        topicId,
        [...partitions].sort((a, b) => a - b),
      );
  }
  return result;
}

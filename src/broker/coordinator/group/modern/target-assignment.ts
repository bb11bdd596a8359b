import type { Uuid } from '../../../../common/base/uuid.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import { type Assignment, NO_ASSIGNMENT, sameAssignment } from '../assignor/assignment.ts';
import type { AssignorMember } from '../assignor/assignor.ts';
import type { ModernGroup } from './modern-group.ts';
import type { ModernMember } from './modern-member.ts';
import { memberTargetRecord } from './modern-records.ts';

/** The ids of the named topics that exist. */
export function topicIdsOf(names: Iterable<string>, topics: TopicsImage): Set<Uuid> {
  const ids = new Set<Uuid>();
  for (const name of names) {
    const id = topics.topic(name)?.id;
    if (id !== undefined) ids.add(id);
  }
  return ids;
}

/** The members of a consumer or share group as input for an assignor, sorted by member id. */
export function* assignorMembers<Member extends ModernMember>(
  group: ModernGroup<Member, Assignment>,
  topicsOf: (member: Member) => readonly string[],
  topics: TopicsImage,
): Steps<AssignorMember[]> {
  const members: AssignorMember[] = [];
  // Members with the same subscription share one array of names.
  const idsOfLists = new Map<readonly string[], ReadonlySet<Uuid>>();
  for (const member of group.members) {
    const { memberId, instanceId = null } = member;
    const names = topicsOf(member);
    const topicIds = idsOfLists.get(names) ?? topicIdsOf(names, topics);
    idsOfLists.set(names, topicIds);
    members.push({ memberId, instanceId, topicIds, assignment: group.target(memberId) ?? NO_ASSIGNMENT });
    yield;
  }
  return members.sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
}

/** A record for each of `members` whose target is new or differs from `assignments`. */
export function* changedTargetRecords<Type extends 'consumer' | 'share'>(
  group: ModernGroup<ModernMember, Assignment> & { readonly type: Type },
  members: readonly AssignorMember[],
  assignments: ReadonlyMap<string, Assignment>,
): Steps<ReturnType<typeof memberTargetRecord<Type>>[]> {
  const records = [];
  for (const { memberId } of members) {
    yield;
    const assignment = assignments.get(memberId) ?? NO_ASSIGNMENT;
    const former = group.target(memberId);
    if (former === undefined || !sameAssignment(assignment, former))
      records.push(memberTargetRecord<Type>(group.type, group.groupId, memberId, assignment));
  }
  return records;
}

/** An assignment as the describe APIs return it: with topic names, and without deleted topics. */
export function describedAssignment(assignment: Assignment, topics: TopicsImage) {
  const topicPartitions = [];
  for (const [topicId, partitions] of assignment) {
    const topicName = topics.topicById(topicId)?.name;
    if (topicName !== undefined)
      topicPartitions.push({ topicId, topicName, partitions: partitions as number[] });
  }
  return { topicPartitions };
}

import { NO_ASSIGNMENT, type TopicPartitions } from '../assignor/assignment.ts';
import type { GroupEdit } from '../modern/group-edit.ts';
import { fenceMember, namedMember, unreleasedInstanceId } from '../modern/member-identity.ts';
import { LEFT_FOR_A_WHILE } from '../modern/modern-member.ts';
import { memberTargetRecord, memberTombstones } from '../modern/modern-records.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import { type ConsumerMember, memberRecord, newMember, progressRecord } from './consumer-member.ts';

/**
 * The member that sends a heartbeat, or a new one; a static member that is away is replaced. Throws `UNKNOWN_MEMBER_ID`,
 * `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`, `UNRELEASED_INSTANCE_ID`.
 */
export function consumerMemberOf(
  edit: GroupEdit<ConsumerGroup>,
  memberId: string,
  instanceId: string | null,
  memberEpoch: number,
  owned: TopicPartitions | null,
): ConsumerMember {
  if (memberEpoch !== 0) {
    const member = namedMember(edit.group, memberId, instanceId);
    fenceMember('consumer', member, memberEpoch, () =>
      owned?.every(({ topicId, partitions }) => {
        const assigned = member.assigned.get(topicId);
        return assigned !== undefined && partitions.every(partition => assigned.has(partition));
      }),
    );
    return member;
  }
  const former = instanceId === null ? undefined : edit.group.staticMember(instanceId);
  if (former === undefined) return edit.group.member(memberId) ?? newMember(memberId);
  // A classic member never announces a temporary leave, so it can always be replaced.
  if (former.classic === null && former.memberEpoch !== LEFT_FOR_A_WHILE) {
    throw unreleasedInstanceId(memberId, instanceId!, former.memberId);
  }
  return replaceMember(edit, former, memberId);
}

/** Moves the state of a returning static member to its new member id. */
export function replaceMember(
  edit: GroupEdit<ConsumerGroup>,
  former: ConsumerMember,
  memberId: string,
): ConsumerMember {
  const { groupId } = edit;
  const member = { ...former, memberId, memberEpoch: 0, previousMemberEpoch: 0 };
  const target = edit.group.target(former.memberId) ?? NO_ASSIGNMENT;
  edit.write(
    ...memberTombstones('consumer', groupId, former.memberId),
    memberRecord(groupId, member),
    memberTargetRecord('consumer', groupId, memberId, target),
    progressRecord(groupId, member),
  );
  return member;
}

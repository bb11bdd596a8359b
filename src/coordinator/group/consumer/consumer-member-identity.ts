import { Errors, KafkaError } from '../../../protocol/errors.ts';
import { NO_ASSIGNMENT, type TopicPartitions, topicPartitionsOf } from '../assignor/assignment.ts';
import {
  assignmentTombstone,
  type ConsumerGroup,
  memberTombstone,
  targetTombstone,
} from './consumer-group.ts';
import {
  type ConsumerMember,
  LEFT_FOR_A_WHILE,
  memberRecord,
  newMember,
  progressRecord,
} from './consumer-member.ts';
import type { GroupEdit } from '../modern/group-edit.ts';

/** A group whose members heartbeat with an epoch, of whatever type. */
interface GroupOf<Member> {
  readonly groupId: string;
  member(memberId: string): Member | undefined;
  staticMember(instanceId: string): Member | undefined;
}

/** Throws `UNKNOWN_MEMBER_ID`. */
export function knownMember<Member>(group: GroupOf<Member>, memberId: string): Member {
  const member = group.member(memberId);
  if (member !== undefined) return member;
  throw new KafkaError(
    Errors.UNKNOWN_MEMBER_ID,
    `Member ${memberId} is not a member of group ${group.groupId}.`,
  );
}

/** `memberId`: left out if the instance id is enough. Throws `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`. */
export function knownStaticMember<Member extends { readonly memberId: string }>(
  group: GroupOf<Member>,
  memberId: string | undefined,
  instanceId: string,
): Member {
  const member = group.staticMember(instanceId);
  if (member === undefined)
    throw new KafkaError(Errors.UNKNOWN_MEMBER_ID, `Instance id ${instanceId} is unknown.`);
  if (memberId === undefined || member.memberId === memberId) return member;
  throw new KafkaError(
    Errors.FENCED_INSTANCE_ID,
    `Static member ${memberId} with instance id ${instanceId} was fenced by member ${member.memberId}.`,
  );
}

/** The member that sends a heartbeat, or a new one. Throws `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`. */
export function dynamicMember(
  group: ConsumerGroup,
  memberId: string,
  memberEpoch: number,
  owned: TopicPartitions | null,
): ConsumerMember {
  const member = memberEpoch === 0 ? group.member(memberId) : knownMember(group, memberId);
  if (member === undefined) return newMember(memberId);
  fenceOtherEpochs(member, memberEpoch, owned);
  return member;
}

/**
 * The same with an instance id; a member that is away is replaced. Throws `FENCED_INSTANCE_ID` and
 * `UNRELEASED_INSTANCE_ID`, too.
 */
export function staticMember(
  edit: GroupEdit,
  memberId: string,
  instanceId: string,
  memberEpoch: number,
  owned: TopicPartitions | null,
): ConsumerMember {
  if (memberEpoch !== 0) {
    const member = knownStaticMember(edit.group, memberId, instanceId);
    fenceOtherEpochs(member, memberEpoch, owned);
    return member;
  }
  const former = edit.group.staticMember(instanceId);
  if (former === undefined) return edit.group.member(memberId) ?? newMember(memberId);
  // One of the classic protocol does not say that it leaves for a while.
  if (former.classic === null && former.memberEpoch !== LEFT_FOR_A_WHILE) {
    throw unreleasedInstanceId(memberId, instanceId, former.memberId);
  }
  return replaceMember(edit, former, memberId);
}

/** Gives a member that comes back under another id what its former self had. */
export function replaceMember(edit: GroupEdit, former: ConsumerMember, memberId: string): ConsumerMember {
  const { groupId } = edit;
  const member = { ...former, memberId, memberEpoch: 0, previousMemberEpoch: 0 };
  const target = edit.group.target(former.memberId) ?? NO_ASSIGNMENT;
  edit.write(
    assignmentTombstone(groupId, former.memberId),
    targetTombstone(groupId, former.memberId),
    memberTombstone(groupId, former.memberId),
    memberRecord(groupId, member),
    {
      type: 'consumer-member-target',
      key: { groupId, memberId },
      value: { topicPartitions: topicPartitionsOf(target) },
    },
    progressRecord(groupId, member),
  );
  return member;
}

function fenceOtherEpochs(member: ConsumerMember, memberEpoch: number, owned: TopicPartitions | null): void {
  fenceMember('consumer', member, memberEpoch, () => {
    return owned?.every(({ topicId, partitions }) => {
      const assigned = member.assigned.get(topicId);
      return assigned !== undefined && partitions.every(partition => assigned.has(partition));
    });
  });
}

/**
 * A member may be one epoch behind if it has nothing that it should not have: then the answer with the new epoch was
 * lost. Epoch 0 is that of a member that joins anew. Throws `FENCED_MEMBER_EPOCH`.
 */
export function fenceMember(
  groupType: 'consumer' | 'streams',
  member: { readonly memberEpoch: number; readonly previousMemberEpoch: number },
  memberEpoch: number,
  hasOnlyItsOwn: () => boolean | undefined,
): void {
  if (memberEpoch === 0 || memberEpoch === member.memberEpoch) return;
  const isBehind = memberEpoch < member.memberEpoch;
  if (isBehind && memberEpoch === member.previousMemberEpoch && hasOnlyItsOwn() === true) return;
  throw new KafkaError(
    Errors.FENCED_MEMBER_EPOCH,
    `The ${groupType} group member has a ${isBehind ? 'smaller' : 'greater'} member epoch (${memberEpoch}) than the ` +
      `one known by the group coordinator (${member.memberEpoch}). The member must abandon all its partitions and rejoin.`,
  );
}

/** The error for a member that joins while another has its instance id. */
export function unreleasedInstanceId(memberId: string, instanceId: string, ownerId: string): KafkaError {
  return new KafkaError(
    Errors.UNRELEASED_INSTANCE_ID,
    `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is ` +
      `owned by member ${ownerId}.`,
  );
}

import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ModernMember } from './modern-member.ts';
import type { ModernGroupType } from './modern-records.ts';

/** A consumer, share or streams group. */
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

/** Without `memberId`, any member with the instance id matches. Throws `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`. */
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

/** The member that a request names: by its instance id if it gives one. Throws as {@link knownStaticMember}. */
export function namedMember<Member extends ModernMember>(
  group: GroupOf<Member>,
  memberId: string,
  instanceId: string | null,
): Member {
  return instanceId === null ? knownMember(group, memberId) : knownStaticMember(group, memberId, instanceId);
}

/**
 * Throws `FENCED_MEMBER_EPOCH` unless `memberEpoch` is the member's epoch, or 0 for a rejoin. The previous epoch is
 * accepted too if the member owns only what it is assigned: the answer with the new epoch was then lost.
 */
export function fenceMember(
  groupType: ModernGroupType,
  member: ModernMember,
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

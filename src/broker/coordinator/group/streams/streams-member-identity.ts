import { NO_PARTITIONS, withoutEpochs } from '../assignor/assignment.ts';
import type { GroupEdit } from '../modern/group-edit.ts';
import { fenceMember, namedMember, unreleasedInstanceId } from '../modern/member-identity.ts';
import { LEFT_FOR_A_WHILE } from '../modern/modern-member.ts';
import { memberTombstones } from '../modern/modern-records.ts';
import type { StreamsGroup } from './streams-group.ts';
import {
  newStreamsMember,
  type StreamsMember,
  streamsMemberRecord,
  streamsProgressRecord,
} from './streams-member.ts';
import { streamsMemberTargetRecord } from './streams-target-assignment.ts';
import { type MemberTasks, NO_TASKS, TASK_ROLES, taskKeysOf } from './tasks.ts';

/**
 * The member that sends a heartbeat, or a new one; a static member that is away is replaced. Throws `UNKNOWN_MEMBER_ID`,
 * `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`, `UNRELEASED_INSTANCE_ID`.
 */
export function streamsMemberOf(
  edit: GroupEdit<StreamsGroup>,
  memberId: string,
  instanceId: string | null,
  memberEpoch: number,
  owned: MemberTasks | null,
): StreamsMember {
  const { group } = edit;
  if (memberEpoch === 0) {
    const former = instanceId === null ? undefined : group.staticMember(instanceId);
    if (former === undefined) return group.member(memberId) ?? newStreamsMember(memberId);
    if (former.memberEpoch !== LEFT_FOR_A_WHILE)
      throw unreleasedInstanceId(memberId, instanceId!, former.memberId);
    return replaceStreamsMember(edit, former, memberId);
  }
  const member = namedMember(group, memberId, instanceId);
  fenceMember('streams', member, memberEpoch, () => owned !== null && hasAll(member.assigned, owned));
  return member;
}

function hasAll(assigned: MemberTasks, owned: MemberTasks): boolean {
  return TASK_ROLES.every(role => {
    const own = taskKeysOf(assigned[role]);
    return [...taskKeysOf(owned[role])].every(task => own.has(task));
  });
}

/** Moves the state of a returning static member to its new member id. */
function replaceStreamsMember(
  edit: GroupEdit<StreamsGroup>,
  former: StreamsMember,
  memberId: string,
): StreamsMember {
  const { groupId } = edit;
  const member = { ...former, memberId, memberEpoch: 0, previousMemberEpoch: 0 };
  const target = edit.group.target(former.memberId) ?? NO_TASKS;
  edit.write(
    ...memberTombstones('streams', groupId, former.memberId),
    streamsMemberRecord(groupId, member),
    streamsMemberTargetRecord(groupId, memberId, target),
    streamsProgressRecord(groupId, member),
  );
  return member;
}

/** The state of a static member that has left temporarily. It keeps its tasks, with their epochs reset to 0. */
export function awayMember(member: StreamsMember): StreamsMember {
  return {
    ...member,
    memberEpoch: LEFT_FOR_A_WHILE,
    activeEpochs: withoutEpochs(member.activeEpochs),
    pendingRevocation: NO_TASKS,
    revokedEpochs: NO_PARTITIONS,
  };
}

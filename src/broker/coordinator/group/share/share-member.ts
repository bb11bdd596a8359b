import { sameList } from '../../../../common/base/collections/lists.ts';
import type {
  ShareGroupCurrentMemberAssignmentValue,
  ShareGroupMemberMetadataValue,
} from '../../../../common/protocol/records/group-records.ts';
import {
  type Assignment,
  assignmentOf,
  NO_ASSIGNMENT,
  sameAssignment,
  topicPartitionsOf,
} from '../assignor/assignment.ts';
import { MemberState, type ModernMember } from '../modern/modern-member.ts';
import type { ShareGroupRecord } from '../records/group-records.ts';

/** A member of a `ShareGroup`. Immutable. */
export interface ShareMember extends ModernMember {
  /** Sorted, without duplicates. */
  readonly subscribedTopics: readonly string[];
  readonly assigned: Assignment;
}

export function newShareMember(memberId: string): ShareMember {
  return {
    memberId,
    rackId: null,
    clientId: '',
    clientHost: '',
    subscribedTopics: [],
    memberEpoch: 0,
    previousMemberEpoch: -1,
    assigned: NO_ASSIGNMENT,
  };
}

/** Whether both would give the same {@link shareMemberRecord}. */
export function sameShareMetadata(a: ShareMember, b: ShareMember): boolean {
  return (
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    sameList(a.subscribedTopics, b.subscribedTopics)
  );
}

/** Whether both would give the same {@link shareProgressRecord}. */
export function sameShareProgress(a: ShareMember, b: ShareMember): boolean {
  return (
    a.memberEpoch === b.memberEpoch &&
    a.previousMemberEpoch === b.previousMemberEpoch &&
    sameAssignment(a.assigned, b.assigned)
  );
}

// Records

export function shareMemberRecord(groupId: string, member: ShareMember): ShareGroupRecord {
  const { memberId, rackId, clientId, clientHost, subscribedTopics } = member;
  return {
    type: 'share-member',
    key: { groupId, memberId },
    value: { rackId, clientId, clientHost, subscribedTopicNames: [...subscribedTopics] },
  };
}

/** `member` with the content of a record that {@link shareMemberRecord} made. */
export function withShareMetadata(member: ShareMember, value: ShareGroupMemberMetadataValue): ShareMember {
  const { rackId, clientId, clientHost } = value;
  const topics = [...new Set(value.subscribedTopicNames)].sort();
  const subscribedTopics = sameList(topics, member.subscribedTopics) ? member.subscribedTopics : topics;
  return { ...member, rackId, clientId, clientHost, subscribedTopics };
}

export function shareProgressRecord(groupId: string, member: ShareMember): ShareGroupRecord {
  const { memberId, memberEpoch, previousMemberEpoch, assigned } = member;
  return {
    type: 'share-member-assignment',
    key: { groupId, memberId },
    value: {
      memberEpoch,
      previousMemberEpoch,
      // Share members are always stable, because they need not revoke partitions.
      state: MemberState.STABLE,
      assignedPartitions: topicPartitionsOf(assigned),
    },
  };
}

/** `member` with the content of a record that {@link shareProgressRecord} made. */
export function withShareProgress(
  member: ShareMember,
  value: ShareGroupCurrentMemberAssignmentValue,
): ShareMember {
  const { memberEpoch, previousMemberEpoch, assignedPartitions } = value;
  return { ...member, memberEpoch, previousMemberEpoch, assigned: assignmentOf(assignedPartitions) };
}

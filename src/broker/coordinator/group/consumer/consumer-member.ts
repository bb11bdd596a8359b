import { sameList } from '../../../../common/base/collections/lists.ts';
import type {
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataValue,
} from '../../../../common/protocol/records/group-records.ts';
import { type AssignmentWithEpochs, NO_PARTITIONS, sameWithEpochs } from '../assignor/assignment.ts';
import { sameProtocols } from '../classic/classic-group-member.ts';
import { MemberState, memberStateOf, type RevokingMember } from '../modern/modern-member.ts';
import type { ConsumerGroupRecord } from '../records/group-records.ts';

/** The extra fields of a classic-protocol member in a consumer group. */
export type ClassicMemberMetadata = NonNullable<ConsumerGroupMemberMetadataValue['classicMemberMetadata']>;

/** A member of a {@link ConsumerGroup}. Immutable. */
export interface ConsumerMember extends RevokingMember {
  /** Sorted, without duplicates. */
  readonly subscribedTopics: readonly string[];
  /** The topic pattern that the member subscribes to; empty if it has none. */
  readonly subscribedPattern: string;
  readonly serverAssignor: string | null;
  /** Set for a member that uses the classic protocol. */
  readonly classic: ClassicMemberMetadata | null;
  readonly assigned: AssignmentWithEpochs;
  /** The partitions that the member has been told to revoke and still reports as owned. */
  readonly pendingRevocation: AssignmentWithEpochs;
}

export function newMember(memberId: string): ConsumerMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    subscribedTopics: [],
    subscribedPattern: '',
    rebalanceTimeoutMs: -1,
    serverAssignor: null,
    classic: null,
    memberEpoch: 0,
    previousMemberEpoch: -1,
    state: MemberState.STABLE,
    assigned: NO_PARTITIONS,
    pendingRevocation: NO_PARTITIONS,
  };
}

/** Whether both would give the same {@link memberRecord}. */
export function sameMetadata(a: ConsumerMember, b: ConsumerMember): boolean {
  return (
    a.instanceId === b.instanceId &&
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.subscribedPattern === b.subscribedPattern &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    a.serverAssignor === b.serverAssignor &&
    sameList(a.subscribedTopics, b.subscribedTopics) &&
    sameClassic(a.classic, b.classic)
  );
}

function sameClassic(a: ClassicMemberMetadata | null, b: ClassicMemberMetadata | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.sessionTimeoutMs === b.sessionTimeoutMs && sameProtocols(a.supportedProtocols, b.supportedProtocols)
  );
}

/** Whether both would give the same {@link progressRecord}. */
export function sameProgress(a: ConsumerMember, b: ConsumerMember): boolean {
  return (
    a.memberEpoch === b.memberEpoch &&
    a.previousMemberEpoch === b.previousMemberEpoch &&
    a.state === b.state &&
    sameWithEpochs(a.assigned, b.assigned) &&
    sameWithEpochs(a.pendingRevocation, b.pendingRevocation)
  );
}

// Records

export function memberRecord(groupId: string, member: ConsumerMember): ConsumerGroupRecord {
  return {
    type: 'consumer-member',
    key: { groupId, memberId: member.memberId },
    value: {
      instanceId: member.instanceId,
      rackId: member.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.subscribedTopics],
      subscribedTopicRegex: member.subscribedPattern,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      serverAssignor: member.serverAssignor,
      classicMemberMetadata: member.classic,
    },
  };
}

/** Applies a record's value to `member`: the inverse of {@link memberRecord}. */
export function withMetadata(
  member: ConsumerMember,
  value: ConsumerGroupMemberMetadataValue,
): ConsumerMember {
  const topics = [...new Set(value.subscribedTopicNames)].sort();
  return {
    ...member,
    instanceId: value.instanceId,
    rackId: value.rackId,
    clientId: value.clientId,
    clientHost: value.clientHost,
    subscribedTopics: sameList(topics, member.subscribedTopics) ? member.subscribedTopics : topics,
    subscribedPattern: value.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    serverAssignor: value.serverAssignor,
    classic: value.classicMemberMetadata,
  };
}

export function progressRecord(groupId: string, member: ConsumerMember): ConsumerGroupRecord {
  return {
    type: 'consumer-member-assignment',
    key: { groupId, memberId: member.memberId },
    value: {
      memberEpoch: member.memberEpoch,
      previousMemberEpoch: member.previousMemberEpoch,
      state: member.state,
      assignedPartitions: withEpochsToRecord(member.assigned),
      partitionsPendingRevocation: withEpochsToRecord(member.pendingRevocation),
    },
  };
}

/** The inverse of {@link progressRecord}. */
export function withProgress(
  member: ConsumerMember,
  value: ConsumerGroupCurrentMemberAssignmentValue,
): ConsumerMember {
  const { memberEpoch, previousMemberEpoch, state } = value;
  return {
    ...member,
    memberEpoch,
    previousMemberEpoch,
    state: memberStateOf(state),
    assigned: withEpochsFromRecord(value.assignedPartitions, memberEpoch),
    pendingRevocation: withEpochsFromRecord(value.partitionsPendingRevocation, memberEpoch),
  };
}

type RecordedPartitions = ConsumerGroupCurrentMemberAssignmentValue['assignedPartitions'];

function withEpochsToRecord(assigned: AssignmentWithEpochs): RecordedPartitions {
  return Array.from(assigned, ([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions.keys()],
    assignmentEpochs: [...partitions.values()],
  }));
}

/** Records from before Kafka 4.3 have no epoch for each partition. The member epoch is used instead. */
function withEpochsFromRecord(topics: RecordedPartitions, memberEpoch: number): AssignmentWithEpochs {
  if (topics.length === 0) return NO_PARTITIONS;
  return new Map(
    topics.map(({ topicId, partitions, assignmentEpochs }) => {
      const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : undefined;
      return [topicId, new Map(partitions.map((id, i) => [id, epochs?.[i] ?? Math.max(memberEpoch, 0)]))];
    }),
  );
}

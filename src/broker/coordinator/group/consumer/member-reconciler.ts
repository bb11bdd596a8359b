import type { Uuid } from '../../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import {
  type Assignment,
  type AssignmentWithEpochs,
  NO_PARTITIONS,
  type TopicPartitions,
} from '../assignor/assignment.ts';
import { MemberState } from '../modern/modern-member.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { ConsumerMember } from './consumer-member.ts';

/** The input for a member's next step towards the target assignment. */
export interface ReconcileInput {
  /** The epoch of the target assignment, and the member's part of it. */
  readonly targetEpoch: number;
  readonly target: Assignment;
  /** Whether the member has just changed its subscription. Unsubscribed topics are then revoked at once. */
  readonly hasSubscriptionChanged: boolean;
  /** The ids of the topics to which the member subscribes. */
  readonly subscribedTopicIds: ReadonlySet<Uuid>;
  /** The partitions that the member reports as owned; null if the request does not report them. */
  readonly owned: TopicPartitions | null;
}

/**
 * Returns the member after its next step towards the target assignment, or the same object if nothing changes. A member
 * gets a partition only when no other member owns it (G2). It gets the target's epoch only after it has revoked its
 * other partitions.
 */
export function reconcile(
  group: ConsumerGroup,
  member: ConsumerMember,
  input: ReconcileInput,
): ConsumerMember {
  const { hasSubscriptionChanged, targetEpoch, owned } = input;
  switch (member.state) {
    case MemberState.STABLE:
      if (member.memberEpoch !== targetEpoch) return nextAssignment(group, member, input);
      return hasSubscriptionChanged ? withoutUnsubscribed(member, input) : member;
    case MemberState.UNREVOKED:
      if (!owns(owned, member.pendingRevocation)) return nextAssignment(group, member, input);
      return hasSubscriptionChanged ? withoutUnsubscribed(member, input) : member;
    case MemberState.UNRELEASED:
      return nextAssignment(group, member, input);
    case MemberState.UNKNOWN:
      if (owned === null || owned.length > 0) {
        throw new KafkaError(
          Errors.FENCED_MEMBER_EPOCH,
          'The state of the member is unknown. It must give up all its partitions and rejoin.',
        );
      }
      return nextAssignment(group, member, input);
  }
}

/** Whether the member still owns one of `partitions`. True if it has not reported its partitions. */
function owns(owned: TopicPartitions | null, partitions: AssignmentWithEpochs): boolean {
  if (owned === null) return true;
  return owned.some(topic => {
    const asked = partitions.get(topic.topicId);
    return asked !== undefined && topic.partitions.some(partition => asked.has(partition));
  });
}

/** Revokes the topics that the member has just unsubscribed from, without waiting for a new target. */
function withoutUnsubscribed(member: ConsumerMember, input: ReconcileInput): ConsumerMember {
  const { subscribedTopicIds, owned } = input;
  const assigned = new Map(member.assigned);
  const pendingRevocation = new Map(member.pendingRevocation);
  for (const [topicId, partitions] of member.assigned) {
    if (subscribedTopicIds.has(topicId)) continue;
    assigned.delete(topicId);
    pendingRevocation.set(topicId, new Map([...(pendingRevocation.get(topicId) ?? []), ...partitions]));
  }
  if (assigned.size === member.assigned.size) return member;
  const next = { ...member, assigned, previousMemberEpoch: member.memberEpoch };
  return owns(owned, pendingRevocation) ? { ...next, state: MemberState.UNREVOKED, pendingRevocation } : next;
}

function nextAssignment(group: ConsumerGroup, member: ConsumerMember, input: ReconcileInput): ConsumerMember {
  const { targetEpoch, target, subscribedTopicIds, owned } = input;
  const assigned = new Map<Uuid, Map<number, number>>();
  const revoked = new Map<Uuid, Map<number, number>>();
  const added = new Map<Uuid, number[]>();
  let waits = false;
  for (const topicId of new Set([...target.keys(), ...member.assigned.keys()])) {
    const wanted = new Set(subscribedTopicIds.has(topicId) ? target.get(topicId) : []);
    const present = member.assigned.get(topicId);
    for (const [partition, epoch] of present ?? []) {
      put(wanted.has(partition) ? assigned : revoked, topicId, partition, epoch);
    }
    const free: number[] = [];
    for (const partition of wanted) {
      if (present?.has(partition) === true) continue;
      const owner = group.ownerOf(topicId, partition);
      if (owner === undefined || owner === member.memberId) free.push(partition);
      else waits = true;
    }
    if (free.length > 0) added.set(topicId, free);
  }
  const previousMemberEpoch = member.memberEpoch;
  if (revoked.size > 0 && owns(owned, revoked)) {
    return {
      ...member,
      state: MemberState.UNREVOKED,
      previousMemberEpoch,
      assigned,
      pendingRevocation: revoked,
    };
  }
  for (const [topicId, partitions] of added) {
    for (const partition of partitions) put(assigned, topicId, partition, targetEpoch);
  }
  return {
    ...member,
    state: waits ? MemberState.UNRELEASED : MemberState.STABLE,
    memberEpoch: targetEpoch,
    previousMemberEpoch,
    assigned,
    pendingRevocation: NO_PARTITIONS,
  };
}

function put(
  assignment: Map<Uuid, Map<number, number>>,
  topicId: Uuid,
  partition: number,
  epoch: number,
): void {
  const partitions = assignment.get(topicId);
  if (partitions === undefined) assignment.set(topicId, new Map([[partition, epoch]]));
  else partitions.set(partition, epoch);
}

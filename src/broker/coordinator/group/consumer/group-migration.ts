import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { ascending, type Assignment, NO_ASSIGNMENT, withEpoch } from '../assignor/assignment.ts';
import { ClassicGroup } from '../classic/classic-group.ts';
import { ClassicGroupMember } from '../classic/classic-group-member.ts';
import { decodeAssignment, decodeSubscription, encodeAssignment } from '../classic/consumer-protocol.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { memberTargetRecord, targetRecord } from '../modern/modern-records.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { ConsumerGroup } from './consumer-group.ts';
import type { ConsumerGroupConfig } from './consumer-group-config.ts';
import { type ConsumerMember, memberRecord, newMember, progressRecord } from './consumer-member.ts';

/** Partitions by topic name, as the classic protocol has them. */
type NamedPartitions = readonly { readonly topic: string; readonly partitions: readonly number[] }[];

/** Converts topic names to ids, leaving out deleted topics. */
export function assignmentByIds(named: NamedPartitions, topics: TopicsImage): Assignment {
  const assignment = new Map<Uuid, readonly number[]>();
  for (const { topic, partitions } of named) {
    const id = topics.topic(topic)?.id;
    if (id !== undefined && partitions.length > 0) assignment.set(id, ascending(partitions));
  }
  return assignment;
}

/** Encodes an assignment for a classic member, in the version of its `subscription`. */
export function classicAssignment(assignment: Assignment, subscription: Buffer, topics: TopicsImage): Buffer {
  const named = Array.from(assignment).flatMap(([topicId, partitions]) => {
    const topic = topics.topicById(topicId)?.name;
    return topic === undefined ? [] : [{ topic, partitions: [...partitions] }];
  });
  return encodeAssignment(named, subscription);
}

/**
 * Upgrades a classic group with members to a consumer group. The members keep the classic protocol and their
 * partitions. Throws `GROUP_ID_NOT_FOUND` if the upgrade is not allowed or not possible.
 */
export function upgradedGroup(
  group: ClassicGroup,
  { migrationPolicy, maxSize }: ConsumerGroupConfig,
  topics: TopicsImage,
): GroupEdit<ConsumerGroup> {
  const { groupId, generationId } = group;
  const refuse = (why: string): KafkaError =>
    new KafkaError(
      Errors.GROUP_ID_NOT_FOUND,
      `Cannot upgrade classic group ${groupId} to consumer group because ${why}.`,
    );
  if (migrationPolicy !== 'upgrade' && migrationPolicy !== 'bidirectional')
    throw refuse('online upgrade is disabled');
  if (!group.usesConsumerProtocol) throw refuse('the group does not use the consumer embedded protocol');
  if (group.size > maxSize) throw refuse('the group size exceeds the consumer group maximum size');
  const edit = new GroupEdit(ConsumerGroup.create(groupId), group.tombstones());
  const epoch = Math.max(generationId, edit.group.epoch);
  edit.write(
    { type: 'consumer-group', key: { groupId }, value: { epoch, metadataHash: 0 } },
    targetRecord('consumer', groupId, epoch, 0),
  );
  for (const classic of group.members) {
    let assigned: Assignment;
    let member: ConsumerMember;
    try {
      const { assignedPartitions, userData } = decodeAssignment(classic.assignment);
      if (userData !== null && userData.length > 0) {
        throw refuse(
          'an unsupported custom assignor is in use. Switch to a default assignor before the upgrade',
        );
      }
      assigned = assignmentByIds(assignedPartitions, topics);
      member = memberOfClassic(classic, group.protocolName);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      throw refuse('the embedded consumer protocol is malformed');
    }
    const { memberId } = member;
    edit.write(
      memberRecord(groupId, member),
      memberTargetRecord('consumer', groupId, memberId, assigned),
      progressRecord(groupId, {
        ...member,
        memberEpoch: epoch,
        previousMemberEpoch: epoch,
        assigned: withEpoch(assigned, epoch),
      }),
    );
  }
  return edit;
}

function memberOfClassic(classic: ClassicGroupMember, protocolName: string | undefined): ConsumerMember {
  const metadata =
    protocolName === undefined ? classic.protocols[0]!.metadata : classic.metadata(protocolName);
  const { topics, rackId } = decodeSubscription(metadata);
  return {
    ...newMember(classic.memberId),
    instanceId: classic.groupInstanceId,
    rackId,
    clientId: classic.clientId,
    clientHost: classic.clientHost,
    rebalanceTimeoutMs: classic.rebalanceTimeoutMs,
    subscribedTopics: [...new Set(topics)].sort(),
    classic: { sessionTimeoutMs: classic.sessionTimeoutMs, supportedProtocols: [...classic.protocols] },
  };
}

/** Whether a consumer group becomes a classic group when `leaving` have left: only classic members would remain. */
export function isDowngradeDue(
  group: ConsumerGroup,
  leaving: ReadonlySet<string>,
  { migrationPolicy }: ConsumerGroupConfig,
  classicMaxSize: number,
): boolean {
  const size = group.size - leaving.size;
  if (size <= 0 || size > classicMaxSize) return false;
  if (migrationPolicy !== 'downgrade' && migrationPolicy !== 'bidirectional') return false;
  for (const { memberId, classic } of group.members) {
    if (classic === null && !leaving.has(memberId)) return false;
  }
  return true;
}

/** The records that replace a consumer group by a classic one without `leaving`. Members keep their partitions. */
export function downgradeRecords(
  group: ConsumerGroup,
  leaving: ReadonlySet<string>,
  topics: TopicsImage,
  nowMs: () => number,
): GroupRecord[] {
  const staying = [...group.members].filter(({ memberId }) => !leaving.has(memberId));
  const fields = {
    generationId: group.epoch,
    protocolType: group.protocolType,
    protocolName: undefined,
    leaderId: undefined,
    currentStateTimestamp: nowMs(),
    members: staying.map(
      member =>
        new ClassicGroupMember({
          ...member,
          groupInstanceId: member.instanceId,
          protocolType: group.protocolType,
          sessionTimeoutMs: member.classic!.sessionTimeoutMs,
          protocols: member.classic!.supportedProtocols,
        }),
    ),
  };
  const protocolName = new ClassicGroup(group.groupId, nowMs, fields).selectProtocol();
  const leaderId = staying[0]!.memberId;
  const classic = new ClassicGroup(group.groupId, nowMs, { ...fields, protocolName, leaderId });
  const assignments = new Map(
    Array.from(classic.members, member => [
      member.memberId,
      classicAssignment(
        group.target(member.memberId) ?? NO_ASSIGNMENT,
        member.metadata(protocolName),
        topics,
      ),
    ]),
  );
  return [...group.tombstones(), classic.toRecord(assignments)];
}

import type { TopicsImage } from '../../../metadata/topics-image.ts';
import type { ConsumerGroupDescribeResponse } from '../../../protocol/messages/69-consumer-group-describe.ts';
import type { Input } from '../../../protocol/schema.ts';
import type { Group } from '../group-manager.ts';
import { groupNotFound, groupOfOtherType } from '../common/group-type.ts';
import { type Assignment, NO_ASSIGNMENT, partitionsOf } from '../assignor/assignment.ts';
import { preferredAssignor } from './consumer-target-assignment.ts';

export type DescribedConsumerGroup = NonNullable<
  Input<typeof ConsumerGroupDescribeResponse>['groups']
>[number];
type DescribedMember = NonNullable<DescribedConsumerGroup['members']>[number];
type DescribedAssignment = NonNullable<DescribedMember['assignment']>;

/** The `memberType` of a member. */
const MemberType = { CLASSIC: 0, CONSUMER: 1 } as const;

/**
 * A consumer group and its members, for ConsumerGroupDescribe. `defaultAssignor`: the one in use where no member asks
 * for another. Throws `GROUP_ID_NOT_FOUND`, also for a group of another type.
 */
export function describeConsumerGroup(
  group: Group | undefined,
  groupId: string,
  defaultAssignor: string,
  topics: TopicsImage,
): DescribedConsumerGroup {
  if (group === undefined) throw groupNotFound(groupId);
  if (group.type !== 'consumer') throw groupOfOtherType(group, 'consumer');
  return {
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: preferredAssignor(group, defaultAssignor),
    members: Array.from(group.members, member => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.subscribedTopics],
      subscribedTopicRegex: member.subscribedPattern,
      assignment: describedAssignment(
        joined(partitionsOf(member.assigned), partitionsOf(member.pendingRevocation)),
        topics,
      ),
      targetAssignment: describedAssignment(group.target(member.memberId) ?? NO_ASSIGNMENT, topics),
      memberType: member.classic === null ? MemberType.CONSUMER : MemberType.CLASSIC,
    })),
  };
}

/** A member has the partitions, too, that it is about to give up. */
function joined(a: Assignment, b: Assignment): Assignment {
  if (b.size === 0) return a;
  const all = new Map(a);
  for (const [topicId, partitions] of b) all.set(topicId, [...(all.get(topicId) ?? []), ...partitions]);
  return all;
}

/** An assignment with the names of topics, without topics that are gone. */
export function describedAssignment(assignment: Assignment, topics: TopicsImage): DescribedAssignment {
  return {
    topicPartitions: Array.from(assignment).flatMap(([topicId, partitions]) => {
      const topic = topics.topicById(topicId);
      return topic === undefined ? [] : [{ topicId, topicName: topic.name, partitions: [...partitions] }];
    }),
  };
}

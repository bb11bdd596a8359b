import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { ConsumerGroupDescribeResponse } from '../../../../common/protocol/messages/69-consumer-group-describe.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import { type Assignment, NO_ASSIGNMENT, partitionsOf } from '../assignor/assignment.ts';
import { describedEpochs } from '../modern/modern-group.ts';
import { describedAssignment } from '../modern/target-assignment.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import { preferredAssignor } from './consumer-target-assignment.ts';

export type DescribedConsumerGroup = NonNullable<
  Input<typeof ConsumerGroupDescribeResponse>['groups']
>[number];

/** The `memberType` of a member. */
const MemberType = { CLASSIC: 0, CONSUMER: 1 } as const;

/** The answer of ConsumerGroupDescribe for one group. `defaultAssignor` is in use if no member asks for another. */
export function describeConsumerGroup(
  group: ConsumerGroup,
  defaultAssignor: string,
  topics: TopicsImage,
): DescribedConsumerGroup {
  return {
    ...describedEpochs(group),
    assignorName: preferredAssignor(group, defaultAssignor),
    members: Array.from(group.members, member => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.subscribedTopics as string[],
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

/** Merges two assignments. A member still owns the partitions that it is revoking. */
function joined(a: Assignment, b: Assignment): Assignment {
  if (b.size === 0) return a;
  const all = new Map(a);
  for (const [topicId, partitions] of b) all.set(topicId, [...(all.get(topicId) ?? []), ...partitions]);
  return all;
}

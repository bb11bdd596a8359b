import type { TopicsImage } from '../../../metadata/topics-image.ts';
import type { ShareGroupDescribeResponse } from '../../../protocol/messages/77-share-group-describe.ts';
import type { Input } from '../../../protocol/schema.ts';
import { describedAssignment } from '../consumer/describe-consumer-group.ts';
import type { Group } from '../group-manager.ts';
import { groupNotFound, groupOfOtherType } from '../common/group-type.ts';
import { SHARE_ASSIGNOR } from './share-target-assignment.ts';

export type DescribedShareGroup = NonNullable<Input<typeof ShareGroupDescribeResponse>['groups']>[number];

/** A share group and its members, for ShareGroupDescribe. Throws `GROUP_ID_NOT_FOUND`, also for another type. */
export function describeShareGroup(
  group: Group | undefined,
  groupId: string,
  topics: TopicsImage,
): DescribedShareGroup {
  if (group === undefined) throw groupNotFound(groupId);
  if (group.type !== 'share') throw groupOfOtherType(group, 'share');
  return {
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: SHARE_ASSIGNOR,
    members: Array.from(group.members, member => ({
      memberId: member.memberId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.subscribedTopics],
      assignment: describedAssignment(member.assigned, topics),
    })),
  };
}

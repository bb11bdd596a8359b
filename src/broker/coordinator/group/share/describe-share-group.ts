import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { ShareGroupDescribeResponse } from '../../../../common/protocol/messages/77-share-group-describe.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import { describedEpochs } from '../modern/modern-group.ts';
import { describedAssignment } from '../modern/target-assignment.ts';
import type { ShareGroup } from './share-group.ts';
import { SHARE_ASSIGNOR } from './share-target-assignment.ts';

export type DescribedShareGroup = NonNullable<Input<typeof ShareGroupDescribeResponse>['groups']>[number];

/** The answer of ShareGroupDescribe for one group. */
export function describeShareGroup(group: ShareGroup, topics: TopicsImage): DescribedShareGroup {
  return {
    ...describedEpochs(group),
    assignorName: SHARE_ASSIGNOR,
    members: Array.from(group.members, member => ({
      memberId: member.memberId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.subscribedTopics as string[],
      assignment: describedAssignment(member.assigned, topics),
    })),
  };
}

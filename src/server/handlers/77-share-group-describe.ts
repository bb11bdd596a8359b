import type { DescribedShareGroup } from '../../coordinator/group/share/describe-share-group.ts';
import { Errors } from '../../protocol/errors.ts';
import {
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse,
} from '../../protocol/messages/77-share-group-describe.ts';
import { defineHandler } from './handler.ts';
import { requireShareGroups } from './share-groups.ts';

/** ShareGroupDescribe, v0 and v1: share groups with their members (KIP-932). */
export const shareGroupDescribe = defineHandler({
  request: ShareGroupDescribeRequest,
  response: ShareGroupDescribeResponse,
  authorize: ['Describe Group', 'Describe Topic'],
  handle(_context, request, broker, rights) {
    requireShareGroups(broker);
    const mayDescribe = rights.filter('Describe Group');
    const hidden = request.groupIds.filter(groupId => mayDescribe?.(groupId) === false);
    const visible = request.groupIds.filter(groupId => mayDescribe?.(groupId) !== false);
    const maySee = rights.filter('Describe Topic');
    const groups = broker.groupCoordinator.describeShareGroups(visible).map(group => {
      if ((group.errorCode ?? Errors.NONE) !== Errors.NONE) return group;
      if (maySee !== undefined && !topicsOf(group).every(maySee)) {
        return {
          groupId: group.groupId,
          errorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
          errorMessage: 'The group has described topic(s) that the client is not authorized to describe.',
        };
      }
      return request.includeAuthorizedOperations
        ? { ...group, authorizedOperations: rights.operationsOn('Group', group.groupId) }
        : group;
    });
    const errorCode = Errors.GROUP_AUTHORIZATION_FAILED;
    return { groups: [...hidden.map(groupId => ({ groupId, errorCode })), ...groups] };
  },
  failure: (request, errorCode, errorMessage) => ({
    groups: request.groupIds.map(groupId => ({ groupId, errorCode, errorMessage })),
  }),
});

/** The topics whose partitions members have. */
function topicsOf({ members }: DescribedShareGroup): string[] {
  return (members ?? []).flatMap(
    ({ assignment }) => assignment?.topicPartitions?.map(({ topicName }) => topicName ?? '') ?? [],
  );
}

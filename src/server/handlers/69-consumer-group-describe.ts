import type { DescribedConsumerGroup } from '../../coordinator/group/consumer/describe-consumer-group.ts';
import { Errors } from '../../protocol/errors.ts';
import {
  ConsumerGroupDescribeRequest,
  ConsumerGroupDescribeResponse,
} from '../../protocol/messages/69-consumer-group-describe.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * ConsumerGroupDescribe, v0 and v1: consumer groups with their members (KIP-848). v1 tells the protocol of each
 * member.
 */
export const consumerGroupDescribe = defineHandler({
  request: ConsumerGroupDescribeRequest,
  response: ConsumerGroupDescribeResponse,
  authorize: ['Describe Group', 'Describe Topic'],
  handle(_context, request, broker, rights) {
    requireGroupProtocol('consumer', broker);
    const mayDescribe = rights.filter('Describe Group');
    const hidden = request.groupIds.filter(groupId => mayDescribe?.(groupId) === false);
    const visible = request.groupIds.filter(groupId => mayDescribe?.(groupId) !== false);
    const maySee = rights.filter('Describe Topic');
    const groups = broker.groupCoordinator.describeConsumerGroups(visible).map(group => {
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

/** The topics whose partitions occur in the description of a group. */
function topicsOf({ members }: DescribedConsumerGroup): string[] {
  return (members ?? []).flatMap(({ assignment, targetAssignment }) =>
    [assignment, targetAssignment].flatMap(
      each => each?.topicPartitions?.map(({ topicName }) => topicName ?? '') ?? [],
    ),
  );
}

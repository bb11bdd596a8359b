import type { DescribedStreamsGroup } from '../../coordinator/group/streams/describe-streams-group.ts';
import { Errors } from '../../protocol/errors.ts';
import {
  StreamsGroupDescribeRequest,
  StreamsGroupDescribeResponse,
} from '../../protocol/messages/89-streams-group-describe.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * StreamsGroupDescribe, v0 and v1: streams groups with their topology and their members (KIP-1071). v1 adds the
 * description of the topology, if asked for, and the assignor.
 */
export const streamsGroupDescribe = defineHandler({
  request: StreamsGroupDescribeRequest,
  response: StreamsGroupDescribeResponse,
  authorize: ['Describe Group', 'Describe Topic'],
  handle(_context, request, broker, rights) {
    requireGroupProtocol('streams', broker);
    const mayDescribe = rights.filter('Describe Group');
    const hidden = request.groupIds.filter(groupId => mayDescribe?.(groupId) === false);
    const visible = request.groupIds.filter(groupId => mayDescribe?.(groupId) !== false);
    const maySee = rights.filter('Describe Topic');
    const described = broker.groupCoordinator.describeStreamsGroups(
      visible,
      request.includeTopologyDescription,
    );
    const groups = described.map((group): DescribedStreamsGroup => {
      if ((group.errorCode ?? Errors.NONE) !== Errors.NONE) return group;
      const isVisible = maySee === undefined || topicsOf(group).every(maySee);
      const seen: DescribedStreamsGroup = isVisible
        ? group
        : {
            ...group,
            errorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
            errorMessage: 'The described group uses topics that the client is not authorized to describe.',
            members: [],
            topology: null,
            topologyDescription: null,
          };
      return request.includeAuthorizedOperations
        ? { ...seen, authorizedOperations: rights.operationsOn('Group', group.groupId) }
        : seen;
    });
    const errorCode = Errors.GROUP_AUTHORIZATION_FAILED;
    return { groups: [...hidden.map(groupId => ({ groupId, errorCode })), ...groups] };
  },
  failure: (request, errorCode, errorMessage) => ({
    groups: request.groupIds.map(groupId => ({ groupId, errorCode, errorMessage })),
  }),
});

function topicsOf({ topology }: DescribedStreamsGroup): string[] {
  return (topology?.subtopologies ?? []).flatMap(each => [
    ...(each.sourceTopics ?? []),
    ...(each.repartitionSinkTopics ?? []),
    ...(each.repartitionSourceTopics ?? []).map(({ name }) => name ?? ''),
    ...(each.stateChangelogTopics ?? []).map(({ name }) => name ?? ''),
  ]);
}

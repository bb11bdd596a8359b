import type { DescribedStreamsGroup } from '../../coordinator/group/streams/describe-streams-group.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import {
  STREAMS_GROUP_DESCRIBE,
  StreamsGroupDescribeResponse,
} from '../../../common/protocol/messages/89-streams-group-describe.ts';
import { describeAuthorizedGroups, memberMessageOf } from './group-descriptions.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

const MEMBER = memberMessageOf(StreamsGroupDescribeResponse);

/**
 * StreamsGroupDescribe, v0 and v1: streams groups with their topology and their members (KIP-1071). v1 adds the
 * description of the topology, if asked for, and the assignor.
 */
export const streamsGroupDescribe = defineHandler({
  ...STREAMS_GROUP_DESCRIBE,
  authorize: ['Describe Group', 'Describe Topic'],
  handle({ apiVersion, arrivedMs }, request, broker, rights) {
    requireGroupProtocol('streams', broker);
    return describeAuthorizedGroups<DescribedStreamsGroup>(broker.runtime, apiVersion, request, rights, {
      member: MEMBER,
      confirm: groupIds => broker.groupCoordinator.confirm(groupIds, arrivedMs),
      describe: groupId =>
        broker.groupCoordinator.describeStreamsGroups([groupId], request.includeTopologyDescription)[0]!,
      topicsOf,
      withoutTopics: group => ({
        ...group,
        errorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
        errorMessage: 'The described group uses topics that the client is not authorized to describe.',
        members: [],
        topology: null,
        topologyDescription: null,
      }),
    });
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

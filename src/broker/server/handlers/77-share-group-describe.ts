import type { DescribedShareGroup } from '../../coordinator/group/share/describe-share-group.ts';
import {
  SHARE_GROUP_DESCRIBE,
  ShareGroupDescribeResponse,
} from '../../../common/protocol/messages/77-share-group-describe.ts';
import { describeAuthorizedGroups, memberMessageOf, topicsRefused } from './group-descriptions.ts';
import { defineHandler } from './handler.ts';
import { requireGroupProtocol } from './group-protocols.ts';

const MEMBER = memberMessageOf(ShareGroupDescribeResponse);

/** ShareGroupDescribe, v0 and v1: share groups with their members (KIP-932). */
export const shareGroupDescribe = defineHandler({
  ...SHARE_GROUP_DESCRIBE,
  authorize: ['Describe Group', 'Describe Topic'],
  handle({ apiVersion, arrivedMs }, request, broker, rights) {
    requireGroupProtocol('share', broker);
    return describeAuthorizedGroups<DescribedShareGroup>(broker.runtime, apiVersion, request, rights, {
      member: MEMBER,
      confirm: groupIds => broker.groupCoordinator.confirm(groupIds, arrivedMs),
      describe: groupId => broker.groupCoordinator.describeShareGroups([groupId])[0]!,
      topicsOf,
      withoutTopics: topicsRefused,
    });
  },
  failure: (request, errorCode, errorMessage) => ({
    groups: request.groupIds.map(groupId => ({ groupId, errorCode, errorMessage })),
  }),
});

/** The topics that are assigned to members. */
function topicsOf({ members }: DescribedShareGroup): string[] {
  return (members ?? []).flatMap(
    ({ assignment }) => assignment?.topicPartitions?.map(({ topicName }) => topicName ?? '') ?? [],
  );
}

import type { DescribedConsumerGroup } from '../../coordinator/group/consumer/describe-consumer-group.ts';
import {
  CONSUMER_GROUP_DESCRIBE,
  ConsumerGroupDescribeResponse,
} from '../../../common/protocol/messages/69-consumer-group-describe.ts';
import { describeAuthorizedGroups, memberMessageOf, topicsRefused } from './group-descriptions.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

const MEMBER = memberMessageOf(ConsumerGroupDescribeResponse);

/**
 * ConsumerGroupDescribe, v0 and v1: consumer groups with their members (KIP-848). v1 tells the protocol of each
 * member.
 */
export const consumerGroupDescribe = defineHandler({
  ...CONSUMER_GROUP_DESCRIBE,
  authorize: ['Describe Group', 'Describe Topic'],
  handle({ apiVersion, arrivedMs }, request, broker, rights) {
    requireGroupProtocol('consumer', broker);
    return describeAuthorizedGroups<DescribedConsumerGroup>(broker.runtime, apiVersion, request, rights, {
      member: MEMBER,
      confirm: groupIds => broker.groupCoordinator.confirm(groupIds, arrivedMs),
      describe: groupId => broker.groupCoordinator.describeConsumerGroups([groupId])[0]!,
      topicsOf,
      withoutTopics: topicsRefused,
    });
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

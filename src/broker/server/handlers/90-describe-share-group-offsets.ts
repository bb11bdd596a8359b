import type { DescribedOffsetsGroup } from '../../coordinator/group/share/share-group-service.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_SHARE_GROUP_OFFSETS,
  type DescribeShareGroupOffsetsRequest,
} from '../../../common/protocol/messages/90-describe-share-group-offsets.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import type { Rights } from './rights.ts';
import { requireGroupProtocol } from './group-protocols.ts';

/** DescribeShareGroupOffsets, v0 and v1: the start offsets of share groups (KIP-932). v1 adds the lag. */
export const describeShareGroupOffsets = defineHandler({
  ...DESCRIBE_SHARE_GROUP_OFFSETS,
  authorize: ['Describe Group', 'Describe Topic'],
  async handle(_context, request, broker, rights) {
    requireGroupProtocol('share', broker);
    return { groups: await Promise.all(request.groups.map(group => describe(group, broker, rights))) };
  },
  failure: (request, errorCode, errorMessage) => ({
    groups: request.groups.map(({ groupId }) => ({ groupId, errorCode, errorMessage })),
  }),
});

/** Never rejects. An error is returned in the answer for the group. */
async function describe(
  group: DescribeShareGroupOffsetsRequest['groups'][number],
  broker: BrokerServices,
  rights: Rights<'Describe Group' | 'Describe Topic'>,
): Promise<DescribedOffsetsGroup> {
  const { groupId, topics } = group;
  const { shareGroups } = broker.groupCoordinator;
  try {
    rights.require('Describe Group', groupId);
    if (topics === null) {
      const all = await shareGroups.describeOffsets(group);
      const visible = all.topics?.filter(({ topicName }) =>
        rights.allowsQuietly('Describe Topic', topicName),
      );
      return { ...all, topics: visible ?? [] };
    }
    const mayDescribe = rights.filter('Describe Topic');
    const visible = topics.filter(({ topicName }) => mayDescribe?.(topicName) !== false);
    const hidden = topics.filter(({ topicName }) => mayDescribe?.(topicName) === false);
    const described = await shareGroups.describeOffsets({ groupId, topics: visible });
    const errorCode = Errors.TOPIC_AUTHORIZATION_FAILED;
    const refused = hidden.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, errorCode })),
    }));
    return { groupId, topics: [...(described.topics ?? []), ...refused] };
  } catch (error) {
    const errorMessage = error instanceof KafkaError ? error.message : null;
    return { groupId, errorCode: errorCodeOf(error), errorMessage };
  }
}

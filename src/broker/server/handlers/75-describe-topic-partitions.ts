import { ZERO_UUID } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { isInternalTopic, topicNameProblem } from '../../metadata/topic-name.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { Errors, invalidRequest } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_TOPIC_PARTITIONS,
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
} from '../../../common/protocol/messages/75-describe-topic-partitions.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import { defineHandler } from './handler.ts';
import { PartitionDescriber } from './partition-metadata.ts';

type Cursor = NonNullable<DescribeTopicPartitionsRequest['cursor']>;
type TopicResponse = NonNullable<Input<typeof DescribeTopicPartitionsResponse>['topics']>[number];

/**
 * DescribeTopicPartitions, 0 (KIP-966): like Metadata, in the order of topic names and in pages. A page holds up to
 * `max.request.partition.size.limit` partitions; its cursor names the first partition of the next one.
 */
export const describeTopicPartitions = defineHandler({
  ...DESCRIBE_TOPIC_PARTITIONS,
  authorize: ['Describe Topic'],
  handle({ listenerName }, request, broker, rights) {
    const { cursor } = request;
    if (cursor !== null && cursor.partitionIndex < 0) {
      throw invalidRequest(`the cursor is at partition ${cursor.partitionIndex}`);
    }
    const image = broker.metadata();
    const all = request.topics.length === 0;
    const wanted = all ? image.topics.byName.keys() : new Set(request.topics.map(topic => topic.name));
    let names = [...wanted].sort();
    if (cursor !== null && !all && !names.includes(cursor.topicName)) {
      throw invalidRequest('the cursor is at a topic that the request does not ask for');
    }
    if (cursor !== null) names = names.filter(name => name >= cursor.topicName);

    const mayDescribe = all
      ? (name: string) => rights.allowsQuietly('Describe Topic', name)
      : (rights.filter('Describe Topic') ?? (() => true));
    const visible = names.filter(mayDescribe);
    const forbidden = all ? [] : names.filter(name => !mayDescribe(name));
    const limit = broker.config.int('max.request.partition.size.limit');
    const partitionsMax = Math.max(1, Math.min(limit, request.responsePartitionLimit));
    const { topics, nextCursor } = pageOf(image, listenerName, visible, cursor, partitionsMax);
    return {
      topics: [
        ...topics.map(topic => ({
          ...topic,
          topicAuthorizedOperations: rights.operationsOn('Topic', topic.name!),
        })),
        ...forbidden.map(name => ({ errorCode: Errors.TOPIC_AUTHORIZATION_FAILED, name })),
      ],
      nextCursor,
    };
  },
  failure: (request, errorCode) => ({
    topics: request.topics.map(({ name }) => ({ errorCode, name })),
  }),
});

/** The topics of `names` from the cursor on, with up to `partitionsMax` partitions, and where the next page begins. */
function pageOf(
  image: MetadataImage,
  listenerName: string,
  names: readonly string[],
  cursor: Cursor | null,
  partitionsMax: number,
): { topics: TopicResponse[]; nextCursor: Cursor | null } {
  const describer = new PartitionDescriber(image.cluster, listenerName, {
    leaveOutUnreachable: false,
    tellMissingListener: false,
  });
  let left = partitionsMax;
  const topics: TopicResponse[] = [];
  for (const name of names) {
    if (left === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } };
    const topic = image.topics.topic(name);
    if (topic === undefined) {
      topics.push(unknownTopic(name));
      continue;
    }
    const start = cursor?.topicName === name ? cursor.partitionIndex : 0;
    const end = Math.min(topic.partitions.length, start + left);
    topics.push(describe(topic, start, end, describer));
    if (end < topic.partitions.length)
      return { topics, nextCursor: { topicName: name, partitionIndex: end } };
    left -= Math.max(0, end - start);
  }
  return { topics, nextCursor: null };
}

function describe(
  topic: TopicImage,
  start: number,
  end: number,
  describer: PartitionDescriber,
): TopicResponse {
  const partitions = [];
  for (let partitionIndex = start; partitionIndex < end; partitionIndex++) {
    const registration = topic.partitions[partitionIndex]!;
    partitions.push({
      partitionIndex,
      ...describer.describe(registration),
      eligibleLeaderReplicas: registration.elr,
      lastKnownElr: registration.lastKnownElr,
    });
  }
  return {
    errorCode: Errors.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions,
  };
}

function unknownTopic(name: string): TopicResponse {
  return {
    errorCode:
      topicNameProblem(name) === undefined
        ? Errors.UNKNOWN_TOPIC_OR_PARTITION
        : Errors.INVALID_TOPIC_EXCEPTION,
    name,
    topicId: ZERO_UUID,
    isInternal: isInternalTopic(name),
  };
}

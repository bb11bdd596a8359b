import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { isInternalTopic, topicNameProblem } from '../../metadata/topic-name.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { Errors, invalidRequest } from '../../../common/protocol/errors.ts';
import {
  METADATA,
  type MetadataRequest,
  MetadataResponse,
} from '../../../common/protocol/messages/03-metadata.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import type { RequestContext } from '../network/request-context.ts';
import { encodeList, entryMessageOf } from './encoded-lists.ts';
import { endpointForClient, PartitionDescriber } from './partition-metadata.ts';
import { type Rights, clusterOperations } from './rights.ts';

type MetadataRights = Rights<'Describe Topic' | 'Create Topic' | 'Create Cluster' | 'Describe Cluster'>;
type TopicResponse = NonNullable<Input<typeof MetadataResponse>['topics']>[number];

/** An answer with this many partitions or refused topics is made and encoded over several turns. */
const LARGE_ANSWER_PARTITIONS = 2_000;
const TOPIC_ENTRY = entryMessageOf(MetadataResponse, 'topics');

/**
 * Metadata, 0 to 13. v0 an empty list asks for all topics, and unreachable replicas are left out; v1 null asks for all
 * topics; v4 whether topics may be created; v8 authorized operations; v10 topic ids in the response; v12 topic ids in
 * the request; v13 a top-level error.
 */
export const metadata = defineHandler({
  ...METADATA,
  authorize: ['Describe Topic', 'Create Topic', 'Create Cluster', 'Describe Cluster'],
  handle(context, request, broker, rights) {
    const { apiVersion } = context;
    checkTopics(request, apiVersion);
    const image = broker.metadata();
    const brokers = reachableBrokers(image.cluster, context, broker);
    const answer = {
      brokers,
      clusterId: broker.clusterId,
      // Brokers forward requests for the controller, so the answer may name any of them as the controller.
      controllerId: brokers.length === 0 ? -1 : brokers[broker.runtime.random.below(brokers.length)]!.nodeId,
      ...(request.includeClusterAuthorizedOperations
        ? { clusterAuthorizedOperations: clusterOperations(rights) }
        : {}),
    };
    const topics = topicsOf(context, request, broker, image, rights);
    const first: TopicResponse[] = [];
    for (let partitions = 0; partitions < LARGE_ANSWER_PARTITIONS;) {
      const next = topics.next();
      if (next.done === true) return { ...answer, topics: first };
      first.push(next.value);
      partitions += next.value.partitions?.length ?? 1;
    }
    const encoded = encodeList(broker.runtime, TOPIC_ENTRY, apiVersion, chained(first, topics));
    return encoded.then(list => ({ ...answer, topics: list as never }));
  },
  failure: (request, errorCode, _message, { apiVersion }) => ({
    topics: (request.topics ?? []).map(({ name, topicId }) => ({
      errorCode,
      name: name ?? (apiVersion >= 12 ? null : ''),
      topicId,
    })),
    errorCode,
  }),
});

/** Empties `first`, so that a list which waits for its turn does not keep the entries that it has encoded. */
function* chained<T>(first: T[], rest: Iterable<T>): Iterable<T> {
  for (first.reverse(); first.length > 0;) yield first.pop()!;
  yield* rest;
}

/** Versions 10 and 11 have a field for topic ids, which brokers support only from version 12 on. */
function checkTopics({ topics }: MetadataRequest, apiVersion: number): void {
  if (topics === null || apiVersion >= 12) return;
  for (const { name, topicId } of topics) {
    if (name === null || topicId !== ZERO_UUID) {
      throw invalidRequest(`version ${apiVersion} names topics, by id they come with version 12`);
    }
  }
}

function reachableBrokers(cluster: ClusterImage, context: RequestContext, services: BrokerServices) {
  const nodes = [];
  for (const broker of cluster.brokers.values()) {
    const endpoint = endpointForClient(services, context, broker);
    if (endpoint === undefined) continue;
    nodes.push({ nodeId: broker.id, host: endpoint.host, port: endpoint.port, rack: broker.rack });
  }
  return nodes.sort((a, b) => a.nodeId - b.nodeId);
}

function* topicsOf(
  context: RequestContext,
  request: MetadataRequest,
  broker: BrokerServices,
  image: MetadataImage,
  rights: MetadataRights,
): Generator<TopicResponse, void> {
  const { apiVersion, listenerName } = context;
  const describer = new PartitionDescriber(image.cluster, listenerName, {
    leaveOutUnreachable: apiVersion === 0,
    tellMissingListener: apiVersion >= 6,
  });
  const describe = (topic: TopicImage): TopicResponse =>
    withOperations(rights, request, describeTopic(topic, describer));
  const wanted = request.topics;
  if (wanted === null || (apiVersion === 0 && wanted.length === 0)) {
    for (const topic of image.topics.topics()) {
      if (rights.allowsQuietly('Describe Topic', topic.name)) yield describe(topic);
    }
    return;
  }

  const ids = new Set<Uuid>();
  for (const { topicId } of wanted) if (topicId !== ZERO_UUID) ids.add(topicId);
  if (ids.size > 0) {
    for (const topicId of ids) {
      const topic = image.topics.topicById(topicId);
      if (topic === undefined) yield { errorCode: Errors.UNKNOWN_TOPIC_ID, name: null, topicId };
      else if (rights.allows('Describe Topic', topic.name)) yield describe(topic);
      else yield { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED, name: null, topicId };
    }
    return;
  }

  const mayCreate = request.allowAutoTopicCreation && broker.config.boolean('auto.create.topics.enable');
  const missing: string[] = [];
  // Names are null only in entries with a topic id.
  const names = new Set(wanted.map(topic => topic.name).filter(name => name !== null));
  for (const name of names) {
    if (!rights.allows('Describe Topic', name)) {
      // The answer does not reveal whether the topic exists.
      yield { ...failed(name, Errors.TOPIC_AUTHORIZATION_FAILED), isInternal: false };
      continue;
    }
    const topic = image.topics.topic(name);
    if (topic !== undefined) yield describe(topic);
    else missing.push(name);
  }
  const created: string[] = [];
  for (const name of missing) {
    if (mayCreate && !rights.coveredBy('Create Cluster', name).allows('Create Topic', name)) {
      yield failed(name, Errors.TOPIC_AUTHORIZATION_FAILED);
      continue;
    }
    const isValid = topicNameProblem(name) === undefined;
    const errorCode = isValid ? Errors.UNKNOWN_TOPIC_OR_PARTITION : Errors.INVALID_TOPIC_EXCEPTION;
    yield withOperations(rights, request, failed(name, errorCode));
    if (isValid) created.push(name);
  }
  if (mayCreate && created.length > 0) broker.autoCreateTopics(created, context);
}

function withOperations(
  rights: MetadataRights,
  { includeTopicAuthorizedOperations }: MetadataRequest,
  topic: TopicResponse,
): TopicResponse {
  if (!includeTopicAuthorizedOperations) return topic;
  return { ...topic, topicAuthorizedOperations: rights.operationsOn('Topic', topic.name!) };
}

function describeTopic(topic: TopicImage, describer: PartitionDescriber): TopicResponse {
  return {
    errorCode: Errors.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition, partitionIndex) => ({
      partitionIndex,
      ...describer.describe(partition),
    })),
  };
}

/** The answer for a topic that cannot be described. Clients retry if the topic is being created. */
function failed(name: string, errorCode: number): TopicResponse {
  return { errorCode, name, topicId: ZERO_UUID, isInternal: isInternalTopic(name) };
}

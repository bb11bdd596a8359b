import type { InternalTopic } from '../../coordinator/group/streams/configured-topology.ts';
import { HeartbeatStatus } from '../../coordinator/group/streams/configured-topology.ts';
import type { StreamsGroupHeartbeatAnswer } from '../../coordinator/group/streams/streams-group-manager.ts';
import { isInternalTopic, topicNameProblem } from '../../metadata/topic-name.ts';
import { errorName, Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { CreateTopicsResponse } from '../../../common/protocol/messages/19-create-topics.ts';
import {
  STREAMS_GROUP_HEARTBEAT,
  type StreamsGroupHeartbeatRequest,
} from '../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { ownRequestContext, type RequestContext } from '../network/request-context.ts';
import { createTopics } from './19-create-topics.ts';
import { requireGroupProtocol, memberClientOf, requireDescribable } from './group-protocols.ts';
import { defineHandler } from './handler.ts';
import type { Rights } from './rights.ts';

type HeartbeatRights = Rights<'Read Group' | 'Describe Topic' | 'Create Topic' | 'Create Cluster'>;

const CREATE_TOPICS_VERSION = 7;

/**
 * StreamsGroupHeartbeat, v0 and v1 (KIP-1071): the threads of Kafka Streams applications join, leave and get their
 * tasks. v1 can ask for a description of the topology. Internal topics that the application lacks are created with the
 * rights of its client.
 */
export const streamsGroupHeartbeat = defineHandler({
  ...STREAMS_GROUP_HEARTBEAT,
  authorize: ['Read Group', 'Describe Topic', 'Create Topic', 'Create Cluster'],
  async handle(context, request, broker, rights) {
    requireGroupProtocol('streams', broker);
    rights.require('Read Group', request.groupId);
    if (request.topology !== null) checkTopics(request.topology, rights);
    const member = memberClientOf(context);
    const { answer, topicsToCreate } = await broker.groupCoordinator.streamsGroupHeartbeat(member, request);
    if (topicsToCreate.length === 0) return answer;
    return withDetail(answer, createMissing(context, topicsToCreate, broker, rights));
  },
});

/** Throws `STREAMS_INVALID_TOPOLOGY` and `TOPIC_AUTHORIZATION_FAILED`. */
function checkTopics(
  { subtopologies }: NonNullable<StreamsGroupHeartbeatRequest['topology']>,
  rights: HeartbeatRights,
): void {
  const names = new Set(
    subtopologies.flatMap(each => [
      ...each.sourceTopics,
      ...each.repartitionSinkTopics,
      ...each.repartitionSourceTopics.map(({ name }) => name),
      ...each.stateChangelogTopics.map(({ name }) => name),
    ]),
  );
  const internal = [...names].filter(isInternalTopic);
  if (internal.length > 0) {
    throw new KafkaError(
      Errors.STREAMS_INVALID_TOPOLOGY,
      `Use of Kafka internal topics ${internal.join(',')} in a Kafka Streams topology is prohibited.`,
    );
  }
  const invalid = [...names].filter(name => topicNameProblem(name) !== undefined);
  if (invalid.length > 0) {
    throw new KafkaError(
      Errors.STREAMS_INVALID_TOPOLOGY,
      `Topic names ${invalid.join(',')} are not valid topic names.`,
    );
  }
  requireDescribable('topology', [...names], rights.filter('Describe Topic'));
}

/** Starts creating the topics in the background. Returns the reason why that fails, if known, for the member's log. */
function createMissing(
  context: RequestContext,
  topics: readonly InternalTopic[],
  broker: BrokerServices,
  rights: HeartbeatRights,
): string | undefined {
  const names = topics.map(({ name }) => name);
  const onTopics = rights.coveredBy('Create Cluster');
  const refused = names.filter(name => !onTopics.allows('Create Topic', name));
  if (refused.length > 0) return `Unauthorized to CREATE on topics ${refused.join(', ')}.`;
  const own = ownRequestContext(context, createTopics.apiKey, CREATE_TOPICS_VERSION);
  const timeoutMs = broker.config.int('request.timeout.ms');
  broker.autoCreateTopics(names, context, async wanted => {
    const request = {
      topics: topics.filter(({ name }) => wanted.includes(name)).map(creatable),
      timeoutMs,
      validateOnly: false,
    };
    const answer = await broker.forwarding.forwardPart(own, request, createTopics);
    return new Map(
      (answer as CreateTopicsResponse).topics.map(({ name, errorCode, errorMessage }) => {
        const isThere = errorCode === Errors.NONE || errorCode === Errors.TOPIC_ALREADY_EXISTS;
        return [name, isThere ? undefined : new KafkaError(errorCode, errorMessage ?? errorName(errorCode))];
      }),
    );
  });
  const failures = names.flatMap(name => {
    const reason = broker.topicCreationFailure(name);
    return reason === undefined ? [] : [`${name} (${reason})`];
  });
  return failures.length === 0 ? undefined : `Creation failed: ${failures.join(', ')}.`;
}

function creatable({ name, partitions, replicationFactor, configs }: InternalTopic) {
  return {
    name,
    numPartitions: partitions,
    replicationFactor: replicationFactor === 0 ? -1 : replicationFactor,
    assignments: [],
    configs: Array.from(configs, ([key, value]) => ({ name: key, value })),
  };
}

function withDetail(
  answer: StreamsGroupHeartbeatAnswer,
  detail: string | undefined,
): StreamsGroupHeartbeatAnswer {
  if (detail === undefined) return answer;
  const status = (answer.status ?? []).map(each =>
    each.statusCode === HeartbeatStatus.MISSING_INTERNAL_TOPICS
      ? { ...each, statusDetail: `${each.statusDetail}; ${detail}` }
      : each,
  );
  return { ...answer, status };
}

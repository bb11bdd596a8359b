import type { CreatableTopicResult } from '../../controller/topics/topic-control-manager.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../common/protocol/messages/19-create-topics.ts';
import { allowedTopics } from './allowed-topics.ts';
import { defineControllerHandler } from './handler.ts';
import { authorizationError } from './rights.ts';

const FIRST_STRICT_VERSION = 6;

/**
 * CreateTopics, 0 to 7. v1 the error message and `validateOnly`; v2 the throttle time; v4 counts of -1 for the broker's
 * defaults; v5 the configuration of the new topic in the answer; v6 THROTTLING_QUOTA_EXCEEDED (KIP-599); v7 its id.
 */
export const createTopics = defineControllerHandler({
  ...CREATE_TOPICS,
  authorize: ['Create Cluster', 'Create Topic', 'DescribeConfigs Topic'],
  async handle(context, request, { controller, quotas }, rights) {
    const quota = quotas.mutationQuota(context, FIRST_STRICT_VERSION);
    const onTopics = rights.coveredBy('Create Cluster');
    const { allowed, refused } = allowedTopics(
      request.topics,
      // The controller refuses the name of the metadata log with an error of its own.
      name => name === InternalTopic.CLUSTER_METADATA || onTopics.allows('Create Topic', name),
    );
    const created = await controller.createTopics({ ...request, topics: allowed }, partitions =>
      quota.apply(partitions),
    );
    const topics = created.map(topic =>
      topic.errorCode !== Errors.NONE || rights.allowsQuietly('DescribeConfigs Topic', topic.name)
        ? topic
        : withoutConfigs(topic),
    );
    return {
      throttleTimeMs: quota.throttleTimeMs,
      // Older versions have no field for the configuration.
      topics: [
        ...(context.apiVersion >= 5 ? topics : topics.map(topic => ({ ...topic, configs: [] }))),
        ...refused.map(({ name }) => ({
          name,
          errorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
          errorMessage: `Authorization failed. ${authorizationError('Create Topic', context.principal).message}.`,
          configs: [],
        })),
      ],
    };
  },
  failure(request, errorCode, errorMessage) {
    const names = new Set(request.topics.map(topic => topic.name));
    return { topics: [...names].map(name => ({ name, errorCode, errorMessage, configs: [] })) };
  },
});

/** The answer for a topic whose configuration the client may not see. */
function withoutConfigs(topic: CreatableTopicResult): CreatableTopicResult {
  return {
    ...topic,
    topicConfigErrorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  };
}

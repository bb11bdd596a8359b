import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import type { DeletableTopicResult } from '../../controller/topics/topic-control-manager.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { errorName, Errors } from '../../../common/protocol/errors.ts';
import {
  DELETE_TOPICS,
  type DeleteTopicsRequest,
} from '../../../common/protocol/messages/20-delete-topics.ts';
import { repeatedIn } from './allowed-topics.ts';
import { defineControllerHandler } from './handler.ts';
import type { Rights } from './rights.ts';

const FIRST_STRICT_VERSION = 5;

/**
 * DeleteTopics, v0 to v6. v1 the throttle time; v3 TOPIC_DELETION_DISABLED, which was INVALID_REQUEST before; v5 the
 * error message, and THROTTLING_QUOTA_EXCEEDED (KIP-599); v6 topics by id.
 */
export const deleteTopics = defineControllerHandler({
  ...DELETE_TOPICS,
  authorize: ['Delete Cluster', 'Delete Topic', 'Describe Topic'],
  async handle(context, request, { controller, quotas }, rights) {
    const { apiVersion } = context;
    const quota = quotas.mutationQuota(context, FIRST_STRICT_VERSION);
    const { allowed, refusals } = withoutForbidden(
      request,
      controller.image(),
      rights.coveredBy('Delete Cluster'),
    );
    const deleted = await controller.deleteTopics(allowed, partitions => quota.apply(partitions));
    const responses = [...deleted, ...refusals];
    return {
      throttleTimeMs: quota.throttleTimeMs,
      responses: responses.map(result => ({
        ...result,
        // Versions before topic ids have no null names.
        name: apiVersion < 6 ? (result.name ?? '') : result.name,
        errorCode:
          apiVersion < 3 && result.errorCode === Errors.TOPIC_DELETION_DISABLED
            ? Errors.INVALID_REQUEST
            : result.errorCode,
      })),
    };
  },
  failure(request, errorCode, errorMessage) {
    const named = request.topicNames.map(name => ({ name, errorCode, errorMessage }));
    const others = request.topics.map(({ name, topicId }) => ({ name, topicId, errorCode, errorMessage }));
    return { responses: [...named, ...others] };
  },
});

/**
 * Removes the topics that the client may not delete from a request, with an answer for each. The name of a topic that
 * was given by id is in the answer only if the client may describe the topic. Duplicates and unknown topics stay in the
 * request: the controller refuses them.
 */
function withoutForbidden(
  request: DeleteTopicsRequest,
  image: MetadataImage,
  rights: Rights<'Delete Topic' | 'Describe Topic'>,
): { allowed: DeleteTopicsRequest; refusals: DeletableTopicResult[] } {
  const refusals: DeletableTopicResult[] = [];
  const refuse = (name: string | null, topicId: Uuid): void => {
    const errorCode = Errors.TOPIC_AUTHORIZATION_FAILED;
    refusals.push({ name, topicId, errorCode, errorMessage: errorName(errorCode) });
  };
  const repeatedNames = repeatedIn([
    ...request.topicNames,
    ...request.topics.flatMap(({ name }) => name ?? []),
  ]);
  const repeatedIds = repeatedIn(request.topics.map(({ topicId }) => topicId));
  const mayAskByName = (name: string): boolean => {
    if (repeatedNames.has(name)) return true;
    const isThere = image.topics.topic(name) !== undefined;
    if (rights.allows('Describe Topic', name) && (!isThere || rights.allows('Delete Topic', name)))
      return true;
    refuse(name, ZERO_UUID);
    return false;
  };
  const topicNames = request.topicNames.filter(mayAskByName);
  const topics = request.topics.filter(({ name, topicId }) => {
    if (name !== null) return topicId !== ZERO_UUID || mayAskByName(name);
    const topic = image.topics.topicById(topicId);
    if (topic === undefined || repeatedIds.has(topicId)) return true;
    if (rights.allows('Delete Topic', topic.name)) return true;
    refuse(rights.allowsQuietly('Describe Topic', topic.name) ? topic.name : null, topicId);
    return false;
  });
  return { allowed: { ...request, topicNames, topics }, refusals };
}

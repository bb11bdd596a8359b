import { Errors } from '../../../common/protocol/errors.ts';
import { CREATE_PARTITIONS } from '../../../common/protocol/messages/37-create-partitions.ts';
import { allowedTopics } from './allowed-topics.ts';
import { defineControllerHandler } from './handler.ts';

const FIRST_STRICT_VERSION = 3;

/** CreatePartitions, 0 to 3. v2 flexible; v3 THROTTLING_QUOTA_EXCEEDED (KIP-599). */
export const createPartitions = defineControllerHandler({
  ...CREATE_PARTITIONS,
  authorize: ['Alter Topic'],
  async handle(context, request, { controller, quotas }, rights) {
    const quota = quotas.mutationQuota(context, FIRST_STRICT_VERSION);
    const { allowed, refused } = allowedTopics(request.topics, name => rights.allows('Alter Topic', name));
    const results = await controller.createPartitions({ ...request, topics: allowed }, partitions =>
      quota.apply(partitions),
    );
    const errorCode = Errors.TOPIC_AUTHORIZATION_FAILED;
    return {
      throttleTimeMs: quota.throttleTimeMs,
      results: [...results, ...refused.map(({ name }) => ({ name, errorCode, errorMessage: null }))],
    };
  },
  failure(request, errorCode, errorMessage) {
    const names = new Set(request.topics.map(topic => topic.name));
    return { results: [...names].map(name => ({ name, errorCode, errorMessage })) };
  },
});

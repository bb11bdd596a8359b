import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OFFSET_COMMIT } from '../../../common/protocol/messages/08-offset-commit.ts';
import { commitKnownTopics, failedTopics } from './committed-topics.ts';
import { awaitCurrentMetadata } from './55-describe-quorum.ts';
import { defineHandler } from './handler.ts';

/** The first version with topic ids in place of names. */
const TOPIC_ID_MIN_VERSION = 10;

/**
 * OffsetCommit, v0 to v10.
 *
 * - v0: offsets that went to ZooKeeper: refused, as by Apache Kafka 3.9 with KRaft.
 * - v1: generation and member. Its commit timestamps are not looked at. v2-v4: a retention time for the request.
 * - v3: throttle time. v6: leader epochs. v7: static members. v8: flexible.
 * - v9: members of consumer groups (KIP-848), and GROUP_ID_NOT_FOUND.
 * - v10: topics by id.
 */
export const offsetCommit = defineHandler({
  ...OFFSET_COMMIT,
  authorize: ['Read Group', 'Read Topic'],
  overlap: {
    reason: 'a shard checks and applies commits in their order, and only the wait for replicas overlaps',
  },
  handle(context, request, broker, rights) {
    const { apiVersion } = context;
    if (apiVersion === 0) {
      throw new KafkaError(Errors.UNSUPPORTED_VERSION, 'offsets of version 0 were kept in ZooKeeper');
    }
    rights.require('Read Group', request.groupId);
    const byId = apiVersion >= TOPIC_ID_MIN_VERSION;
    const checks = { byId, image: broker.metadata(), mayCommit: rights.filter('Read Topic') };
    return commitKnownTopics(request, checks, known =>
      request.restoreMark === ''
        ? broker.groupCoordinator.commitOffsets(known, apiVersion)
        : awaitCurrentMetadata(context, broker).then(() =>
            broker.groupCoordinator.commitOffsets(known, apiVersion),
          ),
    );
  },
  failure: (request, errorCode) => ({ topics: failedTopics(request.topics, errorCode) }),
});

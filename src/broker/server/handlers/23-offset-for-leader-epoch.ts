import type { LeaderEpoch } from '../../../common/base/int64.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import { OFFSET_FOR_LEADER_EPOCH } from '../../../common/protocol/messages/23-offset-for-leader-epoch.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';

/**
 * OffsetForLeaderEpoch, v0 to v4: returns the end offset of a leader epoch, so that followers and consumers can detect
 * truncation.
 *
 * v1: the epoch found. v2: the client's own leader epoch. v3: the replica's id. v4: flexible.
 */
export const offsetForLeaderEpochHandler = defineHandler({
  ...OFFSET_FOR_LEADER_EPOCH,
  authorize: ['Describe Topic', 'ClusterAction Cluster'],
  handle(_context, request, broker, rights) {
    // Followers need no rights on single topics.
    const mayDescribe = rights.allowsQuietly('ClusterAction Cluster')
      ? undefined
      : rights.filter('Describe Topic');
    return {
      topics: request.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition, currentLeaderEpoch, leaderEpoch }) => ({
          partition,
          ...(mayDescribe?.(topic) === false
            ? { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED }
            : endOffsetOf(broker, topic, partition, currentLeaderEpoch, leaderEpoch)),
        })),
      })),
    };
  },
  failure: (request, errorCode) => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  }),
});

function endOffsetOf(
  broker: BrokerServices,
  topic: string,
  index: number,
  currentLeaderEpoch: LeaderEpoch,
  leaderEpoch: LeaderEpoch,
) {
  try {
    const partition = broker.replicaManager.partitionOrThrow({ topic, partition: index });
    const log = partition.leaderLog(currentLeaderEpoch);
    const end = log.endOffsetForEpoch(leaderEpoch);
    if (end === undefined) return { errorCode: Errors.NONE, leaderEpoch: -1, endOffset: -1 };
    return { errorCode: Errors.NONE, leaderEpoch: end.leaderEpoch, endOffset: end.offset };
  } catch (error) {
    return { errorCode: errorCodeOf(error), leaderEpoch: -1, endOffset: -1 };
  }
}

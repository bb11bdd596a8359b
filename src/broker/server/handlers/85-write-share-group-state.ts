import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import { ORDERED_PARTITIONS_MAX } from '../../coordinator/share-coordinator.ts';
import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import { WRITE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/85-write-share-group-state.ts';
import { defineHandler } from './handler.ts';

/**
 * WriteShareGroupState, v0 and v1: a partition's leader stores a share group's delivery state (KIP-932). v1 has the
 * number of records that need no more delivery (KIP-1226).
 *
 * See {@link ShareCoordinator.write}.
 */
export const writeShareGroupState = defineHandler({
  ...WRITE_SHARE_GROUP_STATE,
  authorize: ['ClusterAction Cluster'],
  overlap: {
    reason: 'a shard applies the writes of one turn in their order, and only the wait for replicas overlaps',
    allows: ({ topics }) =>
      topics.reduce((sum, { partitions }) => sum + partitions.length, 0) < ORDERED_PARTITIONS_MAX,
  },
  handle: ({ software }, request, broker) =>
    broker.shareCoordinator.write(request, software?.name === SOFTWARE_NAME),
  failure: (request, errorCode, message) => failedAnswer('write', request, errorCode, message),
});

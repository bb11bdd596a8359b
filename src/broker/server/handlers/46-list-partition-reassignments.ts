import { LIST_PARTITION_REASSIGNMENTS } from '../../../common/protocol/messages/46-list-partition-reassignments.ts';
import { defineControllerHandler } from './handler.ts';

/** ListPartitionReassignments, 0: the ongoing reassignments of the named topics, or of all topics. */
export const listPartitionReassignments = defineControllerHandler({
  ...LIST_PARTITION_REASSIGNMENTS,
  authorize: ['Describe Cluster'],
  handle: (_context, request, { controller }) => controller.listPartitionReassignments(request),
  failure: ({ topics }, errorCode, errorMessage) => ({
    errorCode,
    errorMessage,
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex })),
    })),
  }),
});

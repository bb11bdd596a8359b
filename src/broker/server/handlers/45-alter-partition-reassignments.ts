import { ALTER_PARTITION_REASSIGNMENTS } from '../../../common/protocol/messages/45-alter-partition-reassignments.ts';
import { defineControllerHandler } from './handler.ts';

/** AlterPartitionReassignments, 0 and 1. v1 lets the client forbid a change of the replication factor. */
export const alterPartitionReassignments = defineControllerHandler({
  ...ALTER_PARTITION_REASSIGNMENTS,
  authorize: ['Alter Cluster'],
  handle: (_context, request, { controller }) => controller.alterPartitionReassignments(request),
  failure: ({ topics }, errorCode, errorMessage) => ({
    errorCode,
    errorMessage,
    responses: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, errorMessage })),
    })),
  }),
});

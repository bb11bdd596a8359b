import {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from '../../../common/protocol/messages/46-list-partition-reassignments.ts';
import { defineControllerHandler } from './handler.ts';

/** ListPartitionReassignments, 0: the ongoing reassignments of the named topics, or of all topics. */
export const listPartitionReassignments = defineControllerHandler({
  request: ListPartitionReassignmentsRequest,
  response: ListPartitionReassignmentsResponse,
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

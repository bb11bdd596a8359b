import type { AlterPartitionReassignmentsRequest } from '../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';

interface Options extends Partial<Omit<AlterPartitionReassignmentsRequest, 'topics'>> {
  readonly plannedFrom?: number[];
}

/** The decoded request that reassigns one partition, as a controller takes it. `null` cancels. */
export function reassignmentRequest(
  name: string,
  partitionIndex: number,
  replicas: number[] | null,
  { plannedFrom = [], ...others }: Options = {},
): AlterPartitionReassignmentsRequest {
  const topics = [{ name, partitions: [{ partitionIndex, replicas, plannedFrom }] }];
  return {
    timeoutMs: 1000,
    allowReplicationFactorChange: true,
    leavingBroker: -1,
    leavingMs: 0,
    topics,
    ...others,
  };
}

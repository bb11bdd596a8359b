import type { Removal } from '../../log/directories/removed-replicas.ts';
import {
  LeaderRecoveryState,
  type PartitionRegistration,
} from '../../metadata/image/partition-registration.ts';
import type { Partition } from './partition.ts';

/** Describes the reassignment that has removed a replica. `next` is the first known state without it. */
export function removalOf({ registration, isLeader }: Partition, next: PartitionRegistration): Removal {
  // Every removal begins an epoch. If further ones lie in between, an election may have lost committed records.
  const isElected =
    next.leaderEpoch === registration.leaderEpoch + 1 &&
    next.leaderRecoveryState === LeaderRecoveryState.RECOVERED &&
    next.leader !== registration.leader &&
    [...registration.isr, ...registration.addingReplicas].includes(next.leader);
  return { wasLeader: isLeader, electedEpoch: isElected && !isLeader ? next.leaderEpoch : undefined };
}

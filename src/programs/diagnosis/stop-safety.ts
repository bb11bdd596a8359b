import type { PartitionDescription } from '../../common/client/admin/topics.ts';

/** Removes brokers from the ISRs. A broker that has just died stays in them until its session ends. */
export function withoutBrokers(
  partitions: readonly PartitionDescription[],
  dead: readonly number[],
): PartitionDescription[] {
  return partitions.map(each => ({ ...each, isr: each.isr.filter(replica => !dead.includes(replica)) }));
}

/** The partitions that would have too few replicas in sync without broker `id`. `minimums` is by topic. */
export function partitionsThatNeed(
  id: number,
  partitions: readonly PartitionDescription[],
  minimums: ReadonlyMap<string, number>,
): PartitionDescription[] {
  return partitions.filter(({ topic, isr }) => isr.includes(id) && isr.length <= (minimums.get(topic) ?? 1));
}

/** The replicas of a partition that are not in its ISR. */
export function replicasBehind({ replicas, isr }: PartitionDescription): number[] {
  return replicas.filter(replica => !isr.includes(replica));
}

/** Whether a quorum of `voters` still has a majority when `absent` of them are down. */
export function keepsMajority(voters: number, absent: number): boolean {
  return 2 * (voters - absent) > voters;
}

import type { PartitionDescription } from './topics.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import { partitionKey } from '../cluster/topic-partition.ts';

/** A host, and the partitions that would refuse writes with acks=all if that host failed. */
export interface HostRisk {
  readonly host: string;
  readonly partitions: readonly string[];
}

/**
 * Finds the hosts that hold so many replicas of a partition that the others are fewer than its `min.insync.replicas`.
 * Partitions with a single replica are left out: they depend on one broker, wherever it is.
 */
export function hostRisks(
  brokers: readonly BrokerDescription[],
  partitions: readonly PartitionDescription[],
  /** By topic. */
  minInsyncReplicas: ReadonlyMap<string, number>,
): HostRisk[] {
  const hostOf = new Map(brokers.map(({ id, host }) => [id, host.toLowerCase()]));
  const atRisk = new Map<string, string[]>();
  for (const { topic, partition, replicas } of partitions) {
    if (replicas.length < 2) continue;
    const onHost = new Map<string, number>();
    for (const id of replicas) {
      const host = hostOf.get(id);
      if (host !== undefined) onHost.set(host, (onHost.get(host) ?? 0) + 1);
    }
    // The effective `min.insync.replicas` is at most the replication factor.
    const needed = Math.min(minInsyncReplicas.get(topic) ?? 1, replicas.length);
    for (const [host, count] of onHost) {
      // Losing a single replica is the risk of any broker, not of the host.
      if (count < 2 || replicas.length - count >= needed) continue;
      const names = atRisk.get(host);
      if (names === undefined) atRisk.set(host, [partitionKey(topic, partition)]);
      else names.push(partitionKey(topic, partition));
    }
  }
  return [...atRisk].map(([host, names]) => ({ host, partitions: names }));
}

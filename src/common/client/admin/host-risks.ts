import { machineOf } from './broker-machines.ts';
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
  const hostOf = new Map(brokers.map(broker => [broker.id, machineOf(broker)]));
  const atRisk = new Map<string, string[]>();
  for (const { topic, partition, replicas } of partitions) {
    const hosts = replicas.map(id => hostOf.get(id));
    for (const host of placesThatAreNeeded(hosts, minInsyncReplicas.get(topic) ?? 1)) {
      const names = atRisk.get(host);
      if (names === undefined) atRisk.set(host, [partitionKey(topic, partition)]);
      else names.push(partitionKey(topic, partition));
    }
  }
  return [...atRisk].map(([host, names]) => ({ host, partitions: names }));
}

/**
 * The zones or hosts without which a partition has fewer than `minimum` replicas. `places` has the place of each
 * replica, if it is known. Losing a single replica is the risk of any broker, and does not count.
 */
export function placesThatAreNeeded(places: readonly (string | undefined)[], minimum: number): string[] {
  const shared = places.filter(
    (place, index): place is string => place !== undefined && places.indexOf(place) < index,
  );
  return [...new Set(shared)].filter(place => places.filter(each => each !== place).length < minimum);
}

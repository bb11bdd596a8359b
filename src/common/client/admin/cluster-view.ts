import type { PartitionDescription } from './topics.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** A snapshot of a cluster's brokers, partitions and replica sizes. */
export interface ClusterView {
  readonly clusterId: string;
  readonly brokers: readonly BrokerDescription[];
  readonly partitions: readonly PartitionDescription[];
  /** The replica sizes in bytes, by broker id and {@link partitionKey}. Brokers that did not answer are missing. */
  readonly sizes: ReadonlyMap<number, ReadonlyMap<string, number>>;
}

export interface SizedPartition extends TopicPartition {
  /** Broker ids. The first is the preferred leader. */
  readonly replicas: readonly number[];
  /** The size of the leader's replica; 0 if unknown. */
  readonly bytes: number;
}

export function sizedPartitions({ partitions, sizes }: ClusterView): SizedPartition[] {
  return partitions.map(({ topic, partition, leader, replicas }) => ({
    topic,
    partition,
    replicas,
    bytes: sizes.get(leader)?.get(partitionKey(topic, partition)) ?? 0,
  }));
}

/** The replicas on one broker. */
export interface BrokerLoad {
  readonly replicas: number;
  /** The number of partitions that have this broker as their preferred leader. */
  readonly preferred: number;
  readonly bytes: number;
}

export function loadOf(broker: number, partitions: readonly SizedPartition[]): BrokerLoad {
  const held = partitions.filter(({ replicas }) => replicas.includes(broker));
  return {
    replicas: held.length,
    preferred: held.filter(({ replicas }) => replicas[0] === broker).length,
    bytes: held.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

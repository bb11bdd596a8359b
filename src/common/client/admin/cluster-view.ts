import { KafkaError } from '../../protocol/errors.ts';
import { listPartitions, type PartitionDescription } from './topics.ts';
import { replicaSizes } from './log-dirs.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** A snapshot of a cluster's brokers, partitions and replica sizes. */
export interface ClusterView {
  readonly clusterId: string;
  readonly brokers: readonly BrokerDescription[];
  readonly partitions: readonly PartitionDescription[];
  /** The replica sizes in bytes, by broker id and {@link partitionKey}. Brokers that did not answer are missing. */
  readonly sizes: ReadonlyMap<number, ReadonlyMap<string, number>>;
}

/** A view without the replica sizes, which cost a request to every broker. */
export type ClusterOutline = Omit<ClusterView, 'sizes'>;

export async function readOutline(client: ClusterClient): Promise<ClusterOutline> {
  const { clusterId, brokers } = await describeCluster(client);
  return { clusterId, brokers, partitions: await listPartitions(client) };
}

export async function readCluster(client: ClusterClient): Promise<ClusterView> {
  return await withSizes(client, await readOutline(client));
}

export async function withSizes(client: ClusterClient, outline: ClusterOutline): Promise<ClusterView> {
  const sizes = new Map<number, ReadonlyMap<string, number>>();
  for (const broker of outline.brokers) {
    if (broker.fenced) continue;
    try {
      sizes.set(broker.id, await replicaSizes(client, broker));
    } catch (error) {
      // Sizes are optional: a plan uses them only to choose between equally good moves.
      if (!(error instanceof KafkaError)) throw error;
    }
  }
  return { ...outline, sizes };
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

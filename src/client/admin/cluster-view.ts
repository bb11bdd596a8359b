import { KafkaError } from '../../protocol/errors.ts';
import { listPartitions, type PartitionDescription } from './topics.ts';
import { replicaSizes } from './log-dirs.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** What a tool has read of a cluster at one moment. */
export interface ClusterView {
  readonly clusterId: string;
  readonly brokers: readonly BrokerDescription[];
  readonly partitions: readonly PartitionDescription[];
  /** By broker id and {@link partitionKey}, bytes; without the brokers that did not answer. */
  readonly sizes: ReadonlyMap<number, ReadonlyMap<string, number>>;
}

/** A view without the sizes, which are much to ask for. */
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
      // Plans and tables can do without: sizes only say which of two equal moves is cheaper.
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

/** What a broker holds. */
export interface BrokerLoad {
  readonly replicas: number;
  /** Partitions whose first replica it has. */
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

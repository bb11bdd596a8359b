import { chunksOf } from '../../base/collections/lists.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import type { TopicPartition } from '../cluster/topic-partition.ts';
import { alterConfigs, applySettings, ConfigType } from './configs.ts';
import type { Reassignment } from './reassignments.ts';

export const LEADER_RATE = 'leader.replication.throttled.rate';
export const FOLLOWER_RATE = 'follower.replication.throttled.rate';
export const DIRECTORY_RATE = 'replica.alter.log.dirs.io.max.bytes.per.second';
export const LEADER_REPLICAS = 'leader.replication.throttled.replicas';
export const FOLLOWER_REPLICAS = 'follower.replication.throttled.replicas';

const TOPICS_PER_REQUEST = 1_000;

/** The brokers that a partition is copied from and to. */
export interface PartitionMove extends TopicPartition {
  readonly sources: readonly number[];
  readonly destinations: readonly number[];
}

/** The sources and destinations of a reassignment in progress. */
export function moveOf({ topic, partition, replicas, adding }: Reassignment): PartitionMove {
  return { topic, partition, sources: replicas.filter(id => !adding.includes(id)), destinations: adding };
}

/** Throttles moves between brokers to `rate` bytes a second, for each broker and direction. */
export async function throttleMoves(
  client: ClusterClient,
  moves: readonly PartitionMove[],
  rate: number,
): Promise<void> {
  const byTopic = Map.groupBy(moves, move => move.topic);
  await setThrottledReplicas(client, byTopic.keys(), (topic, key) =>
    byTopic
      .get(topic)!
      .flatMap(move =>
        (key === LEADER_REPLICAS ? move.sources : move.destinations).map(id => `${move.partition}:${id}`),
      )
      .sort()
      .join(','),
  );
  const brokers = new Set(moves.flatMap(({ sources, destinations }) => [...sources, ...destinations]));
  const rates = new Map([LEADER_RATE, FOLLOWER_RATE].map(key => [key, String(rate)]));
  await alterBrokers(client, brokers, rates);
}

/** Throttles moves between the directories of a broker to `rate` bytes a second. */
export async function throttleDirectories(
  client: ClusterClient,
  brokers: Iterable<number>,
  rate: number,
): Promise<void> {
  await alterBrokers(client, brokers, new Map([[DIRECTORY_RATE, String(rate)]]));
}

export async function clearBrokerThrottles(client: ClusterClient, brokers: Iterable<number>): Promise<void> {
  const keys = new Map([LEADER_RATE, FOLLOWER_RATE, DIRECTORY_RATE].map(key => [key, null]));
  await alterBrokers(client, brokers, keys);
}

export async function clearTopicThrottles(client: ClusterClient, topics: Iterable<string>): Promise<void> {
  await setThrottledReplicas(client, topics, () => null);
}

async function setThrottledReplicas(
  client: ClusterClient,
  topics: Iterable<string>,
  listOf: (topic: string, key: string) => string | null,
): Promise<void> {
  for (const names of chunksOf([...topics], TOPICS_PER_REQUEST)) {
    const settings = names.flatMap(name =>
      [LEADER_REPLICAS, FOLLOWER_REPLICAS].map(key => ({
        type: ConfigType.topic,
        name,
        key,
        value: listOf(name, key),
      })),
    );
    await applySettings(client, settings);
  }
}

async function alterBrokers(
  client: ClusterClient,
  ids: Iterable<number>,
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  for (const id of ids) {
    // Apache Kafka expects a broker's configuration change at that broker. If the broker is down, any other is asked.
    const own = brokers.find(each => each.id === id);
    await alterConfigs(client, ConfigType.broker, String(id), changes, own);
  }
}

import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { ConfigType, describeConfigs } from './configs.ts';
import type { PartitionDescription } from './topics.ts';

/** The `min.insync.replicas` of the topics of `partitions`, by topic. Asks the broker at `from`, or any. */
export async function minInsyncReplicasOf(
  client: ClusterClient,
  partitions: readonly PartitionDescription[],
  from?: HostAndPort,
): Promise<Map<string, number>> {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const configs = await describeConfigs(client, ConfigType.topic, topics, {
    from,
    keys: ['min.insync.replicas'],
  });
  return new Map(
    Array.from(configs, ([topic, entries]) => [
      topic,
      Number(entries.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1),
    ]),
  );
}

import type { ClusterClient } from '../cluster/cluster-client.ts';
import { ConfigType, type DescribeOptions, describeConfigs } from './configs.ts';

/** The `min.insync.replicas` of `topics`, which may have duplicates. Asks the broker at `from`, or any. */
export async function minInsyncReplicasOf(
  client: ClusterClient,
  topics: readonly string[],
  options: Pick<DescribeOptions, 'from' | 'skipsRefused'> = {},
): Promise<Map<string, number>> {
  const configs = await describeConfigs(client, ConfigType.topic, [...new Set(topics)], {
    ...options,
    keys: ['min.insync.replicas'],
  });
  return new Map(
    Array.from(configs, ([topic, entries]) => [
      topic,
      Number(entries.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1),
    ]),
  );
}

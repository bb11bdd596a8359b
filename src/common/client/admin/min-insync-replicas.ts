import type { ClusterClient } from '../cluster/cluster-client.ts';
import { ConfigType, type DescribeOptions, describeConfigs, isSet } from './configs.ts';

/** The `min.insync.replicas` of `topics`, which may have duplicates. Asks the broker at `from`, or any. With `isSetOnly`, a default counts as 1, because it follows the number of replicas. */
export async function minInsyncReplicasOf(
  client: ClusterClient,
  topics: readonly string[],
  {
    isSetOnly = false,
    ...options
  }: Pick<DescribeOptions, 'from' | 'skipsRefused'> & { isSetOnly?: boolean } = {},
): Promise<Map<string, number>> {
  const configs = await describeConfigs(client, ConfigType.topic, [...new Set(topics)], {
    ...options,
    keys: ['min.insync.replicas'],
  });
  return new Map(
    Array.from(configs, ([topic, entries]) => [
      topic,
      Number(
        entries.find(entry => entry.name === 'min.insync.replicas' && (!isSetOnly || isSet(entry)))?.value ??
          1,
      ),
    ]),
  );
}

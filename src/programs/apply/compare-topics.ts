import type { NewTopic } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { counted } from '../diagnosis/counted.ts';
import { readClusterState } from './cluster-state.ts';
import { isSameValue } from './topic-settings.ts';

/** A sentence for each of the existing topics `names` that differs from `wanted`. Only the given values count. */
export async function compareTopics(
  client: ClusterClient,
  names: ReadonlySet<string>,
  { partitions, replicationFactor, configs = new Map() }: Omit<NewTopic, 'name' | 'assignment'>,
): Promise<string[]> {
  if (partitions === undefined && replicationFactor === undefined && configs.size === 0) return [];
  const { topics } = await readClusterState(client, { topic: name => names.has(name) });
  return [...names].flatMap(name => {
    const topic = topics.get(name);
    if (topic === undefined) return [`${name} could not be compared with the request.`];
    const { factors, entries, partitions: present } = topic;
    const found: string[] = [];
    if (partitions !== undefined && present.length !== partitions)
      found.push(`it has ${counted(present.length, 'partition')}, not ${partitions}`);
    if (replicationFactor !== undefined && factors.some(factor => factor !== replicationFactor))
      found.push(`its replication factor is ${factors.join(' and ')}, not ${replicationFactor}`);
    for (const [key, wanted] of entries === undefined ? [] : configs) {
      const value = entries!.find(entry => entry.name === key)?.value ?? undefined;
      if (value === undefined || !isSameValue(key, value, wanted))
        found.push(`${key} is ${value ?? 'not set'}, not ${wanted}`);
    }
    return [
      ...(found.length > 0
        ? [`${name} differs from the request: ${found.join('; ')}. See 'odradek topic alter'.`]
        : []),
      ...(entries === undefined && configs.size > 0
        ? [`this login may not read the configuration of ${name}, so it was not compared.`]
        : []),
    ];
  });
}

import {
  type ConfigEntry as KafkaEntry,
  ConfigType,
  describeConfigs,
  isOwn,
} from '../../../common/client/admin/configs.ts';
import { nodeAddress } from '../../../common/client/cluster/cluster-nodes.ts';
import type { ConfigEntry } from '../api.ts';
import { ProblemError } from '../problem.ts';
import type { UserSession } from '../user-session.ts';

/** By the protocol's numbers of config sources. */
const SOURCES: ReadonlyMap<number, ConfigEntry['source']> = new Map([
  [2, 'broker'],
  [3, 'cluster'],
  [4, 'file'],
]);

export async function topicConfig(
  { client }: UserSession,
  { topic }: { topic: string },
): Promise<{ entries: ConfigEntry[] }> {
  const configs = await describeConfigs(client, ConfigType.topic, [topic], { documentation: true });
  return shown(ConfigType.topic, topic, configs);
}

export async function brokerConfig(
  { client }: UserSession,
  { broker }: { broker: number },
): Promise<{ entries: ConfigEntry[] }> {
  const from = await nodeAddress(client, broker);
  if (from === undefined) {
    throw new ProblemError(
      'not-found',
      `Broker ${broker} does not run.`,
      'Only a running broker tells its configuration.',
    );
  }
  const name = String(broker);
  const configs = await describeConfigs(client, ConfigType.broker, [name], { from, documentation: true });
  return shown(ConfigType.broker, name, configs);
}

function shown(
  type: ConfigType,
  owner: string,
  configs: ReadonlyMap<string, readonly KafkaEntry[]>,
): { entries: ConfigEntry[] } {
  const entries = (configs.get(owner) ?? []).map(
    (entry): ConfigEntry => ({
      name: entry.name,
      value: entry.isSensitive ? null : entry.value,
      source: isOwn(type, owner, entry) ? 'own' : (SOURCES.get(entry.configSource) ?? 'default'),
      sensitive: entry.isSensitive,
      readOnly: entry.readOnly,
      documentation: entry.documentation || null,
    }),
  );
  return { entries: entries.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

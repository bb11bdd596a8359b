import { brokerKeyFallbacks } from '../../config/keys/broker-keys.ts';
import { TOPIC_KEYS } from '../../config/keys/topic-keys.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { readBrokerKeys } from './broker-keys.ts';
import { type ConfigEntry, DEFAULT_SOURCE } from './configs.ts';

type Synonym = ConfigEntry['synonyms'][number];

/**
 * Adds the default of each of `keys` to the synonyms in a topic's `entries`. A broker leaves it out if it comes from a
 * key in another unit, such as `log.retention.hours`, or from no key of the broker. Reading the broker's keys needs
 * DescribeConfigs on the cluster. Without that right, these entries stay as they are.
 */
export async function withDefaults(
  client: ClusterClient,
  entries: readonly ConfigEntry[],
  keys: readonly string[],
): Promise<ConfigEntry[]> {
  const lacksDefault = ({ name, configSource, synonyms }: ConfigEntry): boolean =>
    keys.includes(name) && synonyms.every(({ source }) => source === configSource);
  return await Promise.all(
    entries.map(async entry => {
      const synonym = lacksDefault(entry) ? await defaultOf(client, entry.name) : undefined;
      return synonym === undefined ? entry : { ...entry, synonyms: [...entry.synonyms, synonym] };
    }),
  );
}

/** The default of a topic's key, in the unit of that key; `undefined` if the brokers do not tell it. */
export async function defaultOf(client: ClusterClient, name: string): Promise<Synonym | undefined> {
  const definition = TOPIC_KEYS.get(name);
  if (definition?.inherits === undefined)
    return definition && { name, value: definition.defaultText ?? null, source: DEFAULT_SOURCE };
  const fallbacks = brokerKeyFallbacks(definition.inherits.name);
  const described = await readBrokerKeys(
    client,
    fallbacks.map(({ key }) => key),
  );
  for (const { key, factor } of fallbacks) {
    const { value, configSource: source } = described?.find(each => each.name === key) ?? {};
    if (value == null || source === undefined) continue;
    const scaled = factor === 1 ? value : String(Math.max(-1, Number(value) * factor));
    return { name, value: scaled, source };
  }
  return undefined;
}

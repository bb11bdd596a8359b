import { principalsIn } from '../../config/keys/validators.ts';
import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type ConfigEntry, ConfigType, describeConfigs } from './configs.ts';

/**
 * Asks one broker for keys on which all brokers should agree. Resolves to `undefined` if it refuses: that needs
 * DescribeConfigs on the cluster.
 */
export async function readBrokerKeys(
  client: ClusterClient,
  keys: readonly string[],
): Promise<readonly ConfigEntry[] | undefined> {
  try {
    const [first] = await client.brokers();
    if (first === undefined) return undefined;
    const [name, from] = [String(first[0]), first[1]];
    return (await describeConfigs(client, ConfigType.broker, [name], { from, keys })).get(name) ?? [];
  } catch (error) {
    if (error instanceof KafkaError) return undefined;
    throw error;
  }
}

/** The value of one key: '' if it has none, `null` if the broker hides it, and `undefined` after a refusal. */
export async function readBrokerValue(
  client: ClusterClient,
  key: string,
): Promise<string | null | undefined> {
  const entries = await readBrokerKeys(client, [key]);
  const entry = entries?.find(({ name }) => name === key);
  return entries && (entry === undefined ? '' : entry.value);
}

/** The principals of `super.users`; `undefined` if the brokers do not tell them, as Apache Kafka does not. */
export async function readSuperUsers(client: ClusterClient): Promise<ReadonlySet<string> | undefined> {
  const value = await readBrokerValue(client, 'super.users');
  return typeof value === 'string' ? new Set(principalsIn(value)) : undefined;
}

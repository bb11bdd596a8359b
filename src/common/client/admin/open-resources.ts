import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { ConfigType, describeConfigs } from './configs.ts';

export const OPEN_KEY = 'allow.everyone.if.no.acl.found';

/** `hidden`: the key is set, but Apache Kafka does not show its value. `unknown`: the broker refuses the question. */
export type OpenKeyValue = 'true' | 'false' | 'hidden' | 'unknown';

/** Asks a broker whether resources without an ACL are open to all. That needs DescribeConfigs on the cluster. */
export async function readOpenKey(client: ClusterClient): Promise<OpenKeyValue> {
  const value = await readBrokerValue(client, OPEN_KEY);
  if (value === undefined) return 'unknown';
  if (value === null) return 'hidden';
  return value.trim().toLowerCase() === 'true' ? 'true' : 'false';
}

/** Asks a broker for one key. The result is '' without a value, `null` if it is hidden, and `undefined` after a refusal. */
export async function readBrokerValue(
  client: ClusterClient,
  key: string,
): Promise<string | null | undefined> {
  try {
    const [first] = await client.brokers();
    if (first === undefined) return undefined;
    const [name, from] = [String(first[0]), first[1]];
    const described = await describeConfigs(client, ConfigType.broker, [name], { from, keys: [key] });
    const entry = described.get(name)?.find(each => each.name === key);
    return entry === undefined ? '' : entry.value;
  } catch (error) {
    if (error instanceof KafkaError) return undefined;
    throw error;
  }
}

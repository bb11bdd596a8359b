import type { ClusterClient } from '../cluster/cluster-client.ts';
import { readBrokerValue } from './broker-keys.ts';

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

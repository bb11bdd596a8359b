import { basename, dirname } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { listTopics } from '../../../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { parseConnectionSecurity } from '../../../../../src/common/client/connection/connection-security.ts';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';

const runtime = new NodeRuntime();
const TRUST_STORE = 'ssl.truststore.location';
let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, topics: { orders: 1 }, security: true });
}, 60_000);

afterAll(() => cluster.close());

/** Parses the cluster's settings for Java clients, with a relative path to the trust store, and with `changes`. */
function parse(changes: Record<string, string> = {}) {
  const { java } = cluster.clientSettings();
  const path = java[TRUST_STORE]!;
  const properties = new Map(Object.entries({ ...java, [TRUST_STORE]: basename(path), ...changes }));
  return parseConnectionSecurity(runtime, properties, { name: 'client.conf', directory: dirname(path) });
}

test('the properties of a Java client connect with TLS and a login', async () => {
  const parsed = parse();
  if (!parsed.ok) throw new Error(parsed.problem);
  const client = new ClusterClient(runtime, silentLogger, cluster.brokers, parsed.value);
  try {
    expect((await listTopics(client)).map(({ name }) => name)).toContain('orders');
  } finally {
    client.close();
  }
});

test.each([
  ['security.protocol', 'TLS', /^client\.conf: security\.protocol must be one of PLAINTEXT, /],
  ['sasl.jaas.config', '', /^client\.conf: .*sasl\.jaas\.config/],
  [TRUST_STORE, 'missing.pem', /client\.conf.*missing\.pem/],
])('a wrong %s is a problem that names the properties', (key, value, problem) => {
  expect(parse({ [key]: value })).toEqual({ ok: false, problem: expect.stringMatching(problem) });
});

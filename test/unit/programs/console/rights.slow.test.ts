import { afterAll, beforeAll, expect, test } from 'vitest';
import { awaitPropagation } from '../../../../src/common/client/admin/metadata-propagation.ts';
import { alterScramCredentials } from '../../../../src/common/client/admin/scram-users.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { connectionSecurity } from '../../../../src/programs/tools/frame/command-config.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { toolContext } from '../../../support/commands/tool-runner.ts';
import { clientAt } from '../../../support/console/console-fixture.ts';
import { describeRights } from '../../../support/console/rights-suite.ts';

let cluster: Cluster;
let client: ClusterClient;

beforeAll(async () => {
  const users = {
    nobody: {},
    looker: {},
    plain: { mechanism: 'PLAIN' },
    short: { mechanism: 'SCRAM-SHA-256' },
  } as const;
  const properties = { 'connection.failed.authentication.delay.ms': 0 };
  cluster = await createCluster({ brokers: 1, security: { users }, properties, console: true });
  const settings = new Map(Object.entries(cluster.clientSettings().java));
  client = clientAt(cluster.bootstrapServers, connectionSecurity(toolContext(), 'admin', settings));
});

afterAll(async () => {
  client.close();
  await cluster.close();
});

describeRights(() => ({ url: cluster.consoleUrl!, client }));

test('users log in by each mechanism with a password, and are listed', async () => {
  expect(cluster.consoleUrl).not.toContain('token');
  const api = new ConsoleClient(cluster.consoleUrl!);
  for (const [user, mechanism] of [
    ['plain', 'PLAIN'],
    ['short', 'SCRAM-SHA-256'],
    ['admin', 'SCRAM-SHA-512'],
  ] as const) {
    const { active } = await api.call('POST /api/login', { user, password: `${user}-secret`, mechanism });
    expect(active).toMatchObject({ user });
  }
  expect((await api.call('GET /api/users', { filter: 'short' })).rows).toMatchObject([
    { name: 'short', credentials: [{ mechanism: 'SCRAM-SHA-256' }] },
  ]);
  expect(
    await api.problem('POST /api/login', { user: 'a', password: 'b', mechanism: 'OAUTHBEARER' }),
  ).toMatchObject({ status: 400 });
});

test('the sessions of a deleted user end, on open connections as on new ones', async () => {
  const [reader, searcher] = [new ConsoleClient(cluster.consoleUrl!), new ConsoleClient(cluster.consoleUrl!)];
  for (const api of [reader, searcher])
    await api.call('POST /api/login', {
      user: 'short',
      password: 'short-secret',
      mechanism: 'SCRAM-SHA-256',
    });
  await reader.call('GET /api/topics', {});
  await alterScramCredentials(client, [], [{ name: 'short', mechanism: 1 }]);
  await awaitPropagation(client);
  expect(await searcher.problem('POST /api/search', { topic: 'any' })).toMatchObject({ code: 'no-session' });
  const codeOfList = () =>
    reader.problem('GET /api/topics', {}).then(
      ({ code }) => code,
      () => 'served',
    );
  await expect.poll(codeOfList).toBe('no-session');
  for (const api of [reader, searcher]) expect((await api.call('GET /api/session', {})).active).toBeNull();
});

// This test comes last, because it uses up the logins of this address.
test('wrong passwords are limited, also when they come at once', async () => {
  const api = new ConsoleClient(cluster.consoleUrl!);
  const attempts = Array.from({ length: 15 }, () =>
    api.problem('POST /api/login', { user: 'admin', password: 'guess' }),
  );
  const statuses = (await Promise.all(attempts)).map(({ status }) => status);
  expect(statuses.filter(status => status === 401).length).toBeLessThanOrEqual(10);
  expect(new Set(statuses)).toEqual(new Set([401, 429]));
  expect(await api.problem('POST /api/login', { user: 'admin', password: 'admin-secret' })).toMatchObject({
    status: 429,
  });
});

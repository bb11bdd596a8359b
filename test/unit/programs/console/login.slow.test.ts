import { expect, onTestFinished, test } from 'vitest';
import { describeCluster } from '../../../../src/common/client/cluster/cluster-nodes.ts';
import { createCluster } from '../../../../src/cluster/create-cluster.ts';
import { connectionSecurity } from '../../../../src/programs/tools/frame/command-config.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { toolContext } from '../../../support/commands/tool-runner.ts';
import { clientAt } from '../../../support/console/console-fixture.ts';

test('a wrong password is named and counted when the broker delays its refusal for the longest time', async () => {
  // The default delay grows to this value with the seventh failure.
  const properties = { 'connection.failed.authentication.delay.ms': 5_000 };
  const cluster = await createCluster({
    brokers: 1,
    security: { users: { other: {} } },
    properties,
    console: true,
  });
  onTestFinished(() => cluster.close());
  const settings = Object.entries(cluster.clientSettings().java).map(
    ([key, value]) => [key, value.replace('admin-secret', 'guess')] as const,
  );
  const security = connectionSecurity(toolContext(), 'admin', new Map(settings));
  const ofCommand = clientAt(cluster.bootstrapServers, security);
  onTestFinished(() => ofCommand.close());
  const api = new ConsoleClient(cluster.consoleUrl!);
  const guess = () => api.problem('POST /api/login', { user: 'admin', password: 'guess' });

  const [error, ...problems] = await Promise.all([
    describeCluster(ofCommand).catch(String),
    ...Array.from({ length: 10 }, guess),
  ]);
  expect.soft(error).toContain('refuses the login');
  expect(new Set(problems.map(({ message }) => message))).toEqual(
    new Set(['The cluster has refused this user and password.']),
  );
  expect(await guess()).toMatchObject({ status: 429, message: expect.stringContaining('10 failed logins') });
  await api.call('POST /api/login', { user: 'other', password: 'other-secret' });
});

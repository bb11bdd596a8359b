import { writeFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import type { Change, ServiceRights } from '../../../src/programs/console/api.ts';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { launchChromium, Tab } from './browser-tab.ts';

const folder = temporaryFolder('console-rights');
let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  browser = await launchChromium();
  cluster = await createCluster({
    brokers: 1,
    console: true,
    topics: { orders: { partitions: 1 }, 'invoices-eu': { partitions: 1 }, salaries: { partitions: 1 } },
    security: {
      users: {
        veteran: { allow: { topic: 'orders', operation: 'Read' }, deny: { topic: 'salaries' } },
        deputy: { allow: { cluster: true, operation: ['Alter', 'Describe', 'DescribeConfigs'] } },
      },
    },
    properties: {
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'connection.failed.authentication.delay.ms': 0,
    },
  });
});

afterAll(async () => {
  await browser?.close();
  await cluster?.close();
  folder.remove();
});

async function loggedIn(user: string, password = `${user}-secret`): Promise<ConsoleClient> {
  const api = new ConsoleClient(cluster.consoleUrl!);
  await api.call('POST /api/login', { user, password });
  return api;
}

const giving = (rights: ServiceRights): Change => ({ action: 'give-rights', ...rights });

test('give a new service its rights, and run three real clients with the copied settings', async () => {
  const tab = await Tab.open(browser, cluster.consoleUrl!);
  await tab.field('User').fill('admin');
  await tab.field('Password').fill('admin-secret');
  await tab.button('Log in').click();
  await tab.link('Access').click();
  await tab.button('Add a service').click();
  const fields = {
    User: 'billing',
    'Topics to write': 'invoices-*',
    'Topics to read': 'orders, invoices-*',
    Groups: 'billing',
    'Transactional ids': 'billing-*',
    'Write quota': '1.5',
  };
  for (const [label, value] of Object.entries(fields)) await tab.field(label).fill(value);
  await tab.inspect();
  await tab.button('Preview').click();
  await tab.sees(
    'Creates user billing, with 8 new ACLs and 1 new quota.',
    'Topic prefix invoices- – Write, Describe, Read',
    'Quota producer_byte_rate – 1572864',
  );
  await tab.inspect();
  await tab.button('Give the rights').click();
  await tab.sees('The password is not shown again.');
  expect(await tab.page.locator('dialog .notice.warn').count()).toBe(0);
  await tab.inspect();
  const copied = async (name: string, file: string, more = ''): Promise<string> => {
    await tab.button(name).click();
    await tab.page.getByRole('button', { name: /^Cop(y|ied)$/ }).click();
    const shown = await tab.page.locator('dialog pre').textContent();
    await expect.poll(() => tab.page.evaluate('navigator.clipboard.readText()')).toBe(shown);
    writeFileSync(join(folder.path, file), `${shown}\n${more}`);
    return file;
  };
  await copied('ca.pem', 'ca.pem');
  const java = await copied('Java', 'java.properties');
  const librdkafka = await copied('librdkafka', 'kcat.properties');
  const program = await copied(
    'kafkajs',
    'service.mjs',
    `const producer = kafka.producer({ transactionalId: "billing-1" });
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic: "invoices-eu", messages: [{ value: "from kafkajs" }] });
    await transaction.commit();
    await producer.disconnect();`,
  );
  await tab.button('Close').click();
  await tab.sees('User:billing Allow Write TransactionalId billing- Prefix');
  expect(tab.faults).toEqual([]);
  await tab.page.close();

  const cwd = folder.path;
  symlinkSync(join(projectRoot, 'node_modules'), join(cwd, 'node_modules'));
  await runCommand(process.execPath, [program], { cwd });
  const producing = ['--bootstrap-server', cluster.bootstrapServers, '--command-config', java, '--sync'];
  await runKafkaTool('org.apache.kafka.tools.ConsoleProducer', [...producing, '--topic', 'invoices-eu'], {
    cwd,
    input: 'from Java\n',
  });
  const kcat = async (...args: string[]) =>
    await runCommand(await fetchKcat(), ['-F', librdkafka, ...args], {
      cwd,
      input: 'x\n',
      allowedExitCodes: [1],
    });
  const read = await kcat('-G', 'billing', '-X', 'auto.offset.reset=earliest', '-e', '-q', 'invoices-eu');
  expect(read.stdout).toBe('from kafkajs\nfrom Java\n');
  expect((await kcat('-P', '-t', 'orders')).stderr).toContain('Topic authorization failed');
  expect((await kcat('-C', '-t', 'salaries', '-e')).stderr).toContain('Topic authorization failed');
  expect((await (await loggedIn('admin')).call('GET /api/quotas', { filter: 'billing' })).rows).toMatchObject(
    [{ values: [{ key: 'producer_byte_rate', value: 1_572_864 }] }],
  );
});

test('a user that exists keeps its password unless that is asked for, and the preview names the doubts', async () => {
  const api = await loggedIn('admin');
  const rights = { user: 'veteran', reads: [{ name: 'orders' }, { name: 'salaries' }, { name: 'ordrs' }] };
  const kept = await api.call('POST /api/preview', giving(rights));
  expect(kept.changes[0]).toEqual({ subject: 'Topic orders', from: 'Read', to: 'Read, Describe' });
  expect(kept.warnings).toEqual([
    expect.stringContaining('exists, and keeps its password'),
    'User:veteran also keeps 1 other ACL.',
    expect.stringMatching(/denies.*: Topic salaries\.$/),
    expect.stringMatching(/does not exist.*: Topic ordrs\.$/),
    expect.stringContaining('No group'),
  ]);
  expect((await api.call('POST /api/apply', { preview: kept.preview })).service?.hasPassword).toBe(false);
  await loggedIn('veteran');
  expect(await api.call('POST /api/preview', giving(rights))).toMatchObject({ changes: [], command: '' });

  const replaced = await api.call('POST /api/preview', giving({ ...rights, replacePassword: true }));
  expect(replaced.warnings[0]).toContain('will be replaced');
  const { service } = await api.call('POST /api/apply', { preview: replaced.preview });
  await loggedIn('veteran', /password="(\w+)"/.exec(service!.files[0]!.text)![1]);
  await expect(loggedIn('veteran')).rejects.toThrow('refused');
});

test('a user that somebody has created since the preview keeps its password', async () => {
  const api = await loggedIn('admin');
  const preview = () => api.call('POST /api/preview', giving({ user: 'twice', mechanism: 'SCRAM-SHA-256' }));
  const [first, second] = [await preview(), await preview()];
  const { service } = await api.call('POST /api/apply', { preview: first.preview });
  // The listener has only SCRAM-SHA-512.
  expect(service!.warnings).toEqual([expect.stringContaining('SCRAM-SHA-256 is not among its mechanisms')]);
  expect(await api.problem('POST /api/apply', { preview: second.preview })).toMatchObject({
    code: 'stale-preview',
  });
});

test("a preview ends when the user's ACLs have changed", async () => {
  const api = await loggedIn('admin');
  const preview = (reads: { name: string }[]) =>
    api.call('POST /api/preview', giving({ user: 'changing', reads }));
  await api.call('POST /api/apply', { preview: (await preview([])).preview });
  const [first, second] = [await preview([{ name: 'a' }]), await preview([{ name: 'a' }, { name: 'b' }])];
  await api.call('POST /api/apply', { preview: first.preview });
  expect(await api.problem('POST /api/apply', { preview: second.preview })).toMatchObject({
    code: 'stale-preview',
  });
});

test('a failure on the way says what is done, and the next preview has the rest', async () => {
  const change = giving({ user: 'halfway', groups: [{ name: 'halfway' }], consumerByteRate: 1_000 });
  const deputy = await loggedIn('deputy');
  const { preview } = await deputy.call('POST /api/preview', change);
  expect(await deputy.problem('POST /api/apply', { preview })).toMatchObject({
    code: 'denied',
    message: expect.stringContaining('Done: 1 ACL. Refused: 1 quota. Not begun: the password.'),
  });
  const admin = new Kafka({ ...cluster.clientSettings().kafkajs, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  const filter = {
    resourceType: 1,
    resourcePatternType: 1,
    operation: 1,
    permissionType: 1,
    principal: 'User:halfway',
  };
  const { resources } = await admin.describeAcls(filter).finally(() => admin.disconnect());
  expect(resources).toMatchObject([{ resourceName: 'halfway' }]);
  expect((await deputy.call('POST /api/preview', change)).changes.map(({ subject }) => subject)).toEqual([
    'Password for SCRAM-SHA-512',
    'Quota consumer_byte_rate',
  ]);
});

test('without logins, preview and settings warn, and the commands of a preview do the same', async () => {
  const open = await createCluster({
    brokers: 1,
    console: true,
    topics: { orders: { partitions: 1 } },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
  });
  try {
    const api = await ConsoleClient.open(open.consoleUrl!);
    const { warnings, preview } = await api.call(
      'POST /api/preview',
      giving({ user: 'first', writes: [{ name: 'orders' }] }),
    );
    expect(warnings).toEqual([expect.stringContaining('shuts all other users out of: Topic orders.')]);
    const { service } = await api.call('POST /api/apply', { preview });
    expect(service!.warnings).toEqual([expect.stringContaining('has no logins')]);
    expect(service!.files[0]!.text).toMatch(/security.protocol=SASL_PLAINTEXT\nsasl.mechanism/);

    const second = giving({
      user: 'second',
      groups: [{ name: "it's", prefixed: true }],
      producerByteRate: 9_000,
    });
    const { command } = await api.call('POST /api/preview', second);
    const script = `odradek() { node bin/odradek.mjs "$@"; }\n${command}`;
    await runCommand('sh', ['-ec', script], { cwd: projectRoot });
    expect((await api.call('POST /api/preview', second)).changes).toEqual([]);
  } finally {
    await open.close();
  }
});

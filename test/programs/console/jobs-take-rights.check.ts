import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import type { Change } from '../../../src/programs/console/api.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { startEastAndWest } from '../../support/in-process/mirrored-clusters.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { holdAnswer, loseAnswer, told } from './lost-answers.ts';

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };
const OPEN = { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': true };
let cluster: Cluster;
let browser: Browser;
let admin: ConsoleClient;

beforeAll(async () => {
  browser = await launchChromium();
  const administrator = {
    allow: { cluster: true, operation: ['Alter', 'Describe', 'DescribeConfigs'] },
  } as const;
  cluster = await createCluster({
    brokers: 1,
    console: true,
    topics: { orders: { partitions: 1 } },
    security: { users: { deputy: administrator, keeper: administrator } },
    properties: { 'connection.failed.authentication.delay.ms': 0 },
  });
  admin = await loggedIn('admin', 'admin-secret');
});

afterAll(async () => {
  await browser?.close();
  await cluster?.close();
});

async function loggedIn(user: string, password: string): Promise<ConsoleClient> {
  const api = new ConsoleClient(cluster.consoleUrl!);
  await api.call('POST /api/login', { user, password });
  return api;
}

async function open(link: string): Promise<Tab> {
  const tab = await Tab.open(browser, link);
  onTestFinished(async () => {
    await tab.page.close();
    expect(tab.faults).toEqual([]);
  });
  return tab;
}

async function accessPage(user: string, part = 'ACLs'): Promise<Tab> {
  const tab = await open(cluster.consoleUrl!);
  await tab.field('User').fill(user);
  await tab.field('Password').fill(`${user}-secret`);
  await tab.button('Log in').click();
  await tab.link('Access').click();
  await tab.link(part).click();
  return tab;
}

async function apply(api: ConsoleClient, change: Change) {
  return await api.call('POST /api/apply', {
    preview: (await api.call('POST /api/preview', change)).preview,
  });
}

const passwordIn = (text: string): string => /password="(\w+)"/.exec(text)![1]!;
const shownPassword = async ({ page }: Tab) => passwordIn(await page.locator('dialog pre').innerText());
const aclsOf = async (api: ConsoleClient, user: string) =>
  (await api.call('GET /api/acls', { filter: `User:${user}` })).rows.map(
    ({ permission, operation, resourceName }) => `${permission} ${operation} ${resourceName}`,
  );

/** Returns the password. */
async function addService(user: string, api = admin): Promise<string> {
  const { service } = await apply(api, {
    action: 'give-rights',
    user,
    reads: [{ name: 'orders' }],
    groups: [{ name: user }],
    producerByteRate: 1_000,
    consumerByteRate: 2_000,
  });
  return passwordIn(service!.files[0]!.text);
}

test('remove an ACL, a quota, and then the user with the rest of its rights', async () => {
  const password = await addService('billing');
  const billing = await loggedIn('billing', password);
  expect((await billing.send('POST /api/search', { topic: 'orders' })).body.toString()).toContain('complete');
  const tab = await accessPage('admin');
  await tab.inspect();
  await tab.button('Remove allow Read on orders for User:billing').click();
  await tab.button('Preview').click();
  await tab.sees(
    'Removes 1 ACL of User:billing.',
    'Topic orders Allow Read Removed',
    'odradek acl remove Read',
  );
  expect(await tab.page.locator('dialog .notice').count()).toBe(0);
  await tab.inspect();
  await tab.button('Remove').click();
  await told(tab, 'Removed 1 ACL of User:billing.');
  const record = { topic: 'orders', partition: 0, offset: '0' };
  expect(await billing.problem('GET /api/record', record)).toMatchObject({ code: 'denied' });

  await tab.link('Quotas').click();
  await tab.button('Remove quotas of user billing').click();
  await tab.field('Quotas to remove').selectOption('producer_byte_rate');
  await tab.button('Preview').click();
  await tab.sees('odradek quota unset producer_byte_rate --user billing');
  await tab.button('Remove').click();
  await told(tab, 'Removed 1 quota of user billing.');

  await tab.link('Users').click();
  await tab.inspect();
  await tab.button('Delete billing').click();
  await tab.field('Also remove its ACLs and quotas').uncheck();
  await tab.button('Preview').click();
  await tab.sees("The user's ACLs and quotas stay, 3 rules in all", 'odradek user delete billing');
  await tab.button('Back').click();
  await tab.field('Also remove its ACLs and quotas').check();
  await tab.button('Preview').click();
  await tab.sees('Quota consumer_byte_rate of user billing 2000 Removed', 'Group billing Allow Read Removed');
  await tab.field('Type billing to confirm').fill('billing');
  for (const api of ['AlterClientQuotas', 'DeleteAcls', 'AlterUserScramCredentials'])
    cluster.loseNextAnswer(api);
  await tab.button('Delete the user').click();
  await told(tab, 'Deleted user billing with its rights.');
  await expect(loggedIn('billing', password)).rejects.toThrow('refused');
  await expect.poll(() => aclsOf(admin, 'billing')).toEqual([]);
  expect((await admin.call('GET /api/quotas', { filter: 'billing' })).rows).toEqual([]);
});

test('a new password replaces the old one for all mechanisms', async () => {
  await addService('rotating');
  const both = {
    action: 'give-rights',
    user: 'rotating',
    mechanism: 'SCRAM-SHA-256',
    replacePassword: true,
  } as const;
  const second = passwordIn((await apply(admin, both)).service!.files[0]!.text);
  // The listener has only SCRAM-SHA-512.
  await loggedIn('rotating', second);
  const tab = await accessPage('admin', 'Users');
  await tab.button('New password for rotating').click();
  await tab.sees('Password for SCRAM-SHA-512 Set New, random Password for SCRAM-SHA-256 Set New, random');
  await tab.button('Replace the password').click();
  await tab.sees('The password is not shown again.');
  await loggedIn('rotating', await shownPassword(tab));
  await expect(loggedIn('rotating', second)).rejects.toThrow('refused');
});

async function previewService(user: string): Promise<Tab> {
  const tab = await accessPage('admin');
  await tab.button('Add a service').click();
  await tab.field('User').fill(user);
  await tab.button('Preview').click();
  await tab.sees(`Creates user ${user}`);
  return tab;
}

test("a service's password is shown although the first answer is lost", async () => {
  const tab = await previewService('unlucky');
  await loseAnswer(tab, '/api/apply');
  await tab.button('Give the rights').click();
  await tab.sees('does not answer');
  await tab.button('Give the rights').click();
  await tab.sees('The password is not shown again.');
  await loggedIn('unlucky', await shownPassword(tab));
});

test('a password stays through Escape, and a late one waits for the open dialog', async () => {
  const tab = await previewService('hasty');
  const release = await holdAnswer(tab, '/api/apply');
  await tab.button('Give the rights').click();
  await tab.button('Cancel').click();
  await tab.button('Add a service').click();
  await tab.field('User').fill('next');
  release();
  await told(tab, 'User hasty has its rights.');
  expect(await tab.field('User').inputValue()).toBe('next');
  await tab.page.keyboard.press('Escape');
  for (let press = 0; press < 3; press++) {
    await tab.sees('The password is not shown again.');
    await tab.page.keyboard.press('Escape');
  }
  await tab.sees('The password is not shown again.');
  await loggedIn('hasty', await shownPassword(tab));
  await tab.button('Close').click();
  await tab.sees('Add a service');
});

test("a session outlives a new password for its own user, also if the broker's answer is lost", async () => {
  const tab = await accessPage('keeper', 'Users');
  await tab.button('New password for keeper').click();
  await tab.sees('This is your own login.');
  cluster.loseNextAnswer('AlterUserScramCredentials');
  await tab.button('Replace the password').click();
  await tab.sees('The password is not shown again.');
  await loggedIn('keeper', await shownPassword(tab));
  await tab.button('Close').click();
  await tab.link('Groups').click();
  await tab.sees('No groups');
});

test('a preview warns before it locks the caller out', async () => {
  const tab = await accessPage('deputy');
  await tab.button('Remove allow Alter on kafka-cluster for User:deputy').click();
  await tab.button('Preview').click();
  await tab.sees(/This locks you out.*: User:deputy loses Alter on the cluster/);
  const warnings = async (api: ConsoleClient, change: Change) =>
    (await api.call('POST /api/preview', change)).warnings.join();
  const deputy = await loggedIn('deputy', 'deputy-secret');
  expect(await warnings(deputy, { action: 'delete-user', user: 'deputy' })).toContain('This locks you out');
  expect(await warnings(admin, { action: 'remove-acls', principal: 'User:deputy' })).toBe('');
});

test('a preview warns before it opens a resource, and ends if that comes about later', async () => {
  const {
    west: { cluster: own },
    west,
  } = await startEastAndWest({}, { console: true, properties: OPEN });
  for (const user of ['first', 'second']) await west.must(`acl allow User:${user} read --topic orders`);
  await west.must('acl deny User:first read --topic orders --host 10.0.0.7');
  const api = await ConsoleClient.open(own.consoleUrl!);
  const ofSecond = { action: 'remove-acls', principal: 'User:second' } as const;
  const early = await api.call('POST /api/preview', ofSecond);
  expect(early.warnings).toEqual([]);

  const denial = await api.call('POST /api/preview', {
    action: 'remove-acls',
    principal: 'User:first',
    permission: 'deny',
  });
  expect(denial.warnings).toEqual([expect.stringContaining('may gain access to: Topic orders.')]);
  const run = (command: string) =>
    runCommand('sh', ['-ec', `PATH=bin:$PATH; odradek() { node bin/odradek.mjs "$@"; }; ${command}`], {
      cwd: projectRoot,
      input: 'y\n',
    });
  await run(denial.command);
  await expect.poll(() => aclsOf(api, 'first')).toEqual(['allow Read orders']);
  await run(
    (await api.call('POST /api/preview', { action: 'remove-acls', principal: 'User:first' })).command,
  );
  expect(await api.problem('POST /api/apply', { preview: early.preview })).toMatchObject({
    code: 'stale-preview',
  });

  const tab = await open(own.consoleUrl!);
  await tab.link('Access').click();
  await tab.button('Remove allow Read on orders for User:second').click();
  await tab.button('Preview').click();
  await tab.sees('open to everybody. This removes the last ACL of: Topic orders.');
});

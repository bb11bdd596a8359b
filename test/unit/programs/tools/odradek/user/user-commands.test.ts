import { afterAll, beforeAll, expect, test } from 'vitest';
import { type LoginBroker, loginBroker, loginLines } from '../../../../../support/commands/login-broker.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { snippetWith } from '../../../../../support/manual/document-snippets.ts';

let site: LoginBroker;

beforeAll(async () => {
  site = await loginBroker({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'super.users': 'User:ANONYMOUS; User:node',
    'connection.failed.authentication.delay.ms': '0',
  });
});

afterAll(() => site?.close());

const user = (words: string, more = {}) =>
  runTool(['user', ...words.split(' '), '-b', site.broker.bootstrap], {
    workingDirectory: site.directory,
    ...more,
  });

const as = (name: string, password: string, words: string, mechanism = 'SCRAM-SHA-512') => {
  const file = site.file('client', loginLines(mechanism, name, password));
  return runTool([...words.split(' '), '-b', site.secured, '--command-config', file]);
};
const logsIn = async (name: string, password: string, mechanism?: string) =>
  (await as(name, password, 'topic list', mechanism)).exitCode === 0;

test("the manual's commands create a user, change its password, list it and delete it", async () => {
  const [create, change, list, remove] = snippetWith('# Manage SCRAM users')
    .match(/(?<=^odradek user ).*?(?= +#|$)/gm)!
    .map(words => () => user(words));
  const generated = /once: (\w{40})\n$/.exec((await create!()).stdout)![1]!;
  expect(await logsIn('alice', generated)).toBe(true);
  site.file('alice.txt', 'second\n');
  expect(await change!()).toEqual({
    exitCode: 0,
    stdout: 'Changed the password of alice (SCRAM-SHA-512)\n',
    stderr: '',
  });
  expect([await logsIn('alice', generated), await logsIn('alice', 'second')]).toEqual([false, true]);
  expect((await list!()).stdout).toMatch(/^alice +SCRAM-SHA-512$/m);
  expect((await remove!()).stdout).toContain('Deleted user alice.');
  expect(await logsIn('alice', 'second')).toBe(false);
  expect(await remove!()).toMatchObject({ exitCode: 0, stdout: 'There is no user alice\n' });
});

test('a new password and a deletion concern all mechanisms of a user', async () => {
  const environment = { OLD: 'old', NEW: 'new' };
  await user('create bob --password-env OLD --mechanism SCRAM-SHA-256', { environment });
  await user('password bob --password-env OLD --mechanism SCRAM-SHA-512', { environment });
  const { stdout } = await user('password bob --password-env NEW --json', { environment });
  const mechanisms = ['SCRAM-SHA-512', 'SCRAM-SHA-256'];
  expect(JSON.parse(stdout)).toEqual({ name: 'bob', mechanisms, changed: true });
  for (const mechanism of mechanisms) expect(await logsIn('bob', 'new', mechanism)).toBe(true);
  await user('delete bob');
  expect((await user('list --json')).stdout).not.toContain('bob');
});

test('create never replaces a password, and prints none that it has not set', async () => {
  await user('create carol --password-file -', { input: 'first\n' });
  expect(await user('create carol --generate')).toMatchObject({ exitCode: 1, stdout: '' });
  const again = await user('create carol --generate --if-not-exists --json');
  expect(JSON.parse(again.stdout)).toEqual({ name: 'carol', mechanisms: ['SCRAM-SHA-512'], changed: false });
  expect(await logsIn('carol', 'first')).toBe(true);
  expect((await user('password nobody --generate')).stderr).toContain('there is no user nobody');
});

test.each([
  ['a byte-order mark and CRLF', Buffer.from('\ufeffpä ss\r\n')],
  ['UTF-16', Buffer.from('\ufeffpä ss\r\n', 'utf16le')],
])('a file with %s gives the same password', async (_, content) => {
  await user('delete dora');
  await user(`create dora --password-file ${site.file('password', content)}`);
  expect(await logsIn('dora', 'pä ss')).toBe(true);
});

test.each([
  ['create eve', 'give exactly one of'],
  ['create eve --generate --password-env A', 'give exactly one of'],
  ['create eve --password-env my-secret', 'the variable of --password-env has no password'],
  ['create eve --password-file two', 'two has several lines'],
  ['create User:eve --generate', 'The name of that user is eve'],
])('user %s is refused', async (words, message) => {
  site.file('two', 'my-secret\nmore\n');
  const { exitCode, stderr } = await user(words);
  expect([exitCode, stderr.includes('my-secret')]).toEqual([1, false]);
  expect(stderr).toContain(message);
});

test("a change to the caller's user or to a super user needs --force", async () => {
  for (const name of ['fred', 'node', 'other'])
    await user(`create ${name} --password-file -`, { input: 'pw' });
  for (const words of ['delete other fred', 'password fred --generate'])
    expect((await as('fred', 'pw', `user ${words}`)).stderr).toContain('You are logged in as fred');
  expect((await as('fred', 'pw', 'user delete node')).stderr).toContain('node is a super user');
  for (const name of ['fred', 'node', 'other']) expect(await logsIn(name, 'pw')).toBe(true);
  const forced = await as('fred', 'pw', 'user password fred --generate --force');
  expect(forced.exitCode).toBe(0);
  expect(await logsIn('fred', /once: (\w+)/.exec(forced.stdout)![1]!)).toBe(true);
  expect((await as('node', 'pw', 'user delete node --force')).stdout).toContain('Deleted user node');
});

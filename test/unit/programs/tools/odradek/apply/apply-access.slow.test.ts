import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { type Logger, silentLogger } from '../../../../../../src/common/base/logger.ts';
import { loginAs, StateFolder } from '../../../../../support/commands/state-folder.ts';
import { snippetWith } from '../../../../../support/manual/document-snippets.ts';
import { untilPasses } from '../../../../../support/runner/until.ts';

let cluster: Cluster;
const logLines: string[] = [];
const folder = new StateFolder();

const logIn = (user: string, password = `${user}-secret`, at = cluster): StateFolder =>
  folder.connect(at.bootstrapServers, loginAs(at.clientSettings().java, user, password));

beforeAll(async () => {
  const note = (message: string): void => void logLines.push(message);
  const logger: Logger = { ...silentLogger, info: note, warn: note, child: () => logger };
  cluster = await createCluster({ brokers: 3, security: true, logger });
});

beforeEach(() => {
  folder.connect(cluster.bootstrapServers, cluster.clientSettings().java);
});

afterAll(async () => {
  await cluster?.close();
  folder[Symbol.dispose]();
});

/** Lets an administrator create a user with these ACLs, whose password is `<name>-secret`. */
async function addUser(name: string, acls: readonly object[]) {
  folder.environment[name] = `${name}-secret`;
  const file = {
    users: [{ name, password: { env: name } }],
    acls: acls.map(acl => ({ principal: `User:${name}`, ...acl })),
  };
  expect(await folder.apply(file)).toMatchObject({ exitCode: 0 });
  return file;
}

test("the manual's file and commands work, and no output has the password", async () => {
  folder.write('kafka/shop.yaml', snippetWith('# kafka/shop.yaml'));
  expect((await folder.run('apply kafka')).stderr).toMatch(
    /^kafka.shop.yaml:17: user shop-api needs a password: the variable SHOP_API_PASSWORD is not set\nNothing/,
  );
  folder.environment['SHOP_API_PASSWORD'] = 'first-word';
  let output = await folder.ok('apply kafka --dry-run --json');
  for (const line of snippetWith('odradek apply kafka/ --dry-run').trim().split('\n'))
    output += await folder.ok(line.replace(/^odradek | *[#>].*/g, ''));
  expect(output).toContain('+ acl allow User:shop-api Write on Topic prefix shop.\n');
  expect(output).not.toContain('first-word');
  await logIn('shop-api', 'first-word').ok('produce shop.orders hello');
});

test('a password is set for a new user or on request, and otherwise not even read', async () => {
  const file = { users: [{ name: 'rotating', password: { file: 'secret.txt' } }] };
  folder.write('secret.txt', '\ufeffold word\r\n');
  await folder.apply(file);
  folder.write('secret.txt', '');
  expect((await folder.apply(file)).stdout).toMatch(
    /^Passwords are not compared.*\n.*Nothing has been changed/,
  );
  expect((await folder.apply(file, '--set-password rotating')).stderr).toContain(
    'must have exactly one line',
  );
  expect((await folder.apply(file, '--set-password other')).stderr).toContain('no such user');
  await logIn('rotating', 'old word').ok('topic list');
  folder.write('secret.txt', 'new word\n');
  folder.connect(cluster.bootstrapServers, cluster.clientSettings().java);
  expect((await folder.apply(file, '--set-password rot*')).stdout).toMatch(
    /SCRAM-SHA-512 .*, SCRAM-SHA-256 .* a new password/,
  );
  await logIn('rotating', 'new word').ok('topic list');
});

test('--prune deletes only the users, mechanisms, ACLs and quotas that the files own', async () => {
  const limits = { producer_byte_rate: 1_000_000 };
  folder.environment['ANY'] = 'any';
  const read = (principal: string, topic: string, prefix = false) => ({
    principal,
    topic,
    prefix,
    allow: ['Read'],
  });
  await folder.apply({
    users: ['team-old', 'team-kept', 'teammate'].map(name => ({ name, password: { env: 'ANY' } })),
    acls: [
      read('User:x', 'team.a'),
      read('User:x', 'team.', true),
      read('User:x', 'team', true),
      read('User:x', '*'),
      read('User:team-old', 'b'),
    ],
    quotas: [
      { user: 'team-old', client: 'c', limits },
      { user: 'teammate', limits },
      { otherUsers: true, limits },
    ],
  });
  const owns = {
    users: ['team-*'],
    acls: [{ topic: 'team.*' }, { principal: 'User:team-*', group: '*' }],
    quotas: [{ user: 'team-*' }],
  };
  const file = { owns, users: [{ name: 'team-kept', mechanisms: ['SCRAM-SHA-512'] }], acls: [], quotas: [] };
  expect(JSON.parse((await folder.apply(file, '--json')).stdout)).toMatchObject({
    changes: [],
    kept: { length: 5 },
  });
  const { changes } = JSON.parse((await folder.apply(file, '--prune --json')).stdout);
  expect(changes.map(({ name }: { name: string }) => name).sort()).toEqual([
    'allow User:x Read on Topic prefix team.',
    'allow User:x Read on Topic team.a',
    'team-kept (only SCRAM-SHA-256)',
    'team-old',
    'user team-old, client-id c',
  ]);
  await folder.ok('diff state.yaml');
});

test('an export with odd names applies without a change and without passwords', async () => {
  const names = ['007', 'null', 'a: b #c', 'line\nbreak\u0085\u202e\t', ' *x ', '<<'];
  await folder.apply({
    acls: names.map(group => ({
      principal: `User:${group}`,
      group,
      host: '10.1.0.0/16',
      allow: ['Read'],
      deny: ['Delete'],
    })),
    quotas: names.map(client => ({
      otherUsers: true,
      client,
      limits: { consumer_byte_rate: 2 ** 63, request_percentage: 99.5 },
    })),
  });
  for (const command of ['export', 'export --json']) {
    const exported = await folder.ok(command);
    expect(exported).toContain('10.1.0.0/16');
    expect(exported).toContain('99.5');
    expect((await folder.apply(exported)).stdout).toBe(
      'The cluster agrees with the files. Nothing has been changed.\n',
    );
  }
});

test.each([
  [{ group: 'g', allow: ['Write'] }, 'there is no Write on a group'],
  [{ topic: 'shop.*', allow: ['Read'] }, 'no topic has * in its name'],
  [{ topic: 't', host: 'example.org', allow: ['Read'] }, "write the client's IP address"],
  [{ topic: 't', host: '10.0.0.0/40', allow: ['Read'] }, 'no range of addresses'],
])('the ACL %j, which would never apply, is refused', async (acl, problem) => {
  const { stderr } = await folder.apply({ acls: [{ principal: 'User:a', ...acl }] });
  expect(stderr).toMatch(/^state.yaml:3: /);
  expect(stderr).toContain(problem);
});

test('a run that fails in the middle has created no user without rights, and a repeat completes it', async () => {
  folder.environment['ANY'] = 'any';
  const file = {
    topics: [{ name: 'halfway' }],
    users: [{ name: 'halfway', password: { env: 'ANY' } }],
    acls: [{ principal: 'User:halfway', topic: 'halfway', allow: ['Read'] }],
  };
  cluster.failNext('CreateAcls', 'UNKNOWN_SERVER_ERROR');
  expect(await folder.apply(file)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('can be repeated'),
  });
  expect((await folder.run('diff state.yaml')).stdout).toMatch(
    /^\+ user halfway.*\n\+ acl .*\nPlan: 2 to create/,
  );
  expect((await folder.apply(file)).stdout).toContain('Made 2 changes.');
});

test('a login with few rights is told what it cannot see or do, and nothing is changed', async () => {
  await folder.ok('topic create hidden seen.described seen.read');
  await addUser('limited', [
    { topic: 'seen.', prefix: true, allow: ['Describe', 'Create'] },
    { topic: 'seen.read', allow: ['DescribeConfigs'] },
  ]);
  logIn('limited');
  const blind = await folder.apply({
    topics: [{ name: 'seen.new' }, { name: 'hidden' }, { name: 'seen.described' }],
  });
  expect(blind.stderr).toMatch(
    /:6: cannot tell whether topic hidden exists.*\n.*:9: cannot read the configuration of topic seen.described/,
  );
  expect((await folder.run('diff state.yaml')).exitCode).toBe(1);
  const pruning = await folder.apply(
    { owns: { topics: ['seen.read'] }, topics: [{ name: 'seen.new' }] },
    '--prune --allow-data-loss',
  );
  expect(pruning.stderr).toContain('cannot delete topic seen.read');
  const owning = await folder.apply({ owns: { topics: ['unseen.*'] }, topics: [] }, '--prune');
  expect(owning.stderr).toContain('cannot list all topics that match unseen.*: TOPIC_AUTHORIZATION_FAILED');
  expect((await folder.run('diff state.yaml')).exitCode).toBe(1);
  const exported = await folder.run('export --json');
  expect(exported.exitCode).toBe(2);
  expect(JSON.parse(exported.stdout)).toEqual({
    topics: [{ name: 'seen.read', partitions: 1, replicas: 3 }],
  });
  expect(exported.stderr.match(/^The export is incomplete/gm)).toHaveLength(4);
});

describe('a lockout', () => {
  const OPERATOR = [
    { cluster: true, allow: ['Alter', 'DescribeConfigs'] },
    { topic: 'ops', allow: ['All'] },
  ];

  test.each<[string, (file: Awaited<ReturnType<typeof addUser>>, name: string) => object]>([
    ['denied', (_, name) => ({ acls: [{ principal: `User:${name}`, cluster: true, deny: ['Alter'] }] })],
    [
      'all-denied',
      () => ({
        topics: [{ name: 'ops' }],
        acls: [{ principal: 'User:*', topic: 'op', prefix: true, deny: ['All'] }],
      }),
    ],
    [
      'host-denied',
      () => ({ acls: [{ principal: 'User:*', cluster: true, host: '127.0.0.0/8', deny: ['All'] }] }),
    ],
    ['pruned', (_, name) => ({ owns: { acls: [{ principal: `User:${name}` }] }, acls: [] })],
    ['deleted', (_, name) => ({ owns: { users: [name] }, users: [] })],
    ['no-admin', () => ({ owns: { users: ['admin'] }, users: [] })],
  ])('of the operator %s needs --allow-lockout', async (name, fileOf) => {
    const file = fileOf(await addUser(name, OPERATOR), name);
    expect(
      await logIn(name).apply(file, `--allow-data-loss ${'owns' in file ? '--prune' : ''}`),
    ).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('needs --allow-lockout'),
    });
  });

  test('is not feared if a right is replaced, if another login loses it, or for a super user', async () => {
    await addUser('colleague', OPERATOR);
    await addUser('replacing', OPERATOR);
    const owns = { acls: [{ principal: 'User:replacing' }, { principal: 'User:colleague' }] };
    const acls = [{ principal: 'User:replacing', cluster: true, allow: ['All'] }];
    expect(await logIn('replacing').apply({ owns, acls }, '--prune')).toMatchObject({ exitCode: 0 });
    folder.connect(cluster.bootstrapServers, cluster.clientSettings().java);
    const denial = { principal: 'User:admin', cluster: true, deny: ['All'] };
    expect(await folder.apply({ acls: [denial] })).toMatchObject({ exitCode: 0 });
  });

  test("by the caller's new password needs the flag, and leaves no refused login", async () => {
    const file = await addUser('renewing', OPERATOR);
    folder.environment['renewing'] = 'renewed';
    expect((await logIn('renewing').apply(file, '--set-password *')).stderr).toContain(
      'needs --allow-lockout',
    );
    logLines.length = 0;
    expect(await folder.apply(file, '--set-password * --allow-lockout')).toMatchObject({ exitCode: 0 });
    expect(logLines).not.toContainEqual(expect.stringMatching(/login|authentic/i));
    await untilPasses(() => logIn('renewing', 'renewed').ok('topic list'));
    expect((await logIn('renewing').run('topic list')).exitCode).toBe(1);
    expect(logLines).toContainEqual(expect.stringMatching(/login|authentic/i));
  });

  test('comes after all other changes', async () => {
    await addUser('leaving', OPERATOR);
    const file = {
      users: [{ name: 'successor', password: { env: 'leaving' } }],
      acls: [{ principal: 'User:leaving', cluster: true, deny: ['All'] }],
    };
    expect(await logIn('leaving').apply(file, '--allow-lockout')).toMatchObject({ exitCode: 0 });
    await logIn('successor', 'leaving-secret').ok('topic list');
  });

  test('by the first ACL of an open cluster is found, and the last ACL of a topic gets a warning', async () => {
    const properties = { 'allow.everyone.if.no.acl.found': true };
    const open = await createCluster({ brokers: 1, security: { users: { ci: {} } }, properties });
    onTestFinished(() => open.close());
    const other = { principal: 'User:other', cluster: true, allow: ['Describe'] };
    expect((await logIn('ci', 'ci-secret', open).apply({ acls: [other] })).stderr).toContain(
      'needs --allow-lockout: The login of this command loses the right to Alter the cluster.',
    );
    const acls = [other, { principal: 'User:ci', cluster: true, allow: ['All'] }];
    const closing = await folder.apply({
      acls: [...acls, { principal: 'User:other', topic: 't', allow: ['Read'] }],
    });
    expect(closing).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining('shuts all other logins out of Topic t.'),
    });
    const opening = await folder.apply({ owns: { acls: [{ topic: 't' }] }, acls }, '--prune');
    expect(opening.stdout).toContain('Topic t will be open to every login.');
  });
});

test.each([
  'topic alter steady -p 2',
  'topic alter steady -p 2 -r 3 -c retention.ms=5000000 --delete-config segment.ms',
  'topic empty steady --execute',
  'topic delete absent --if-exists',
  'config set topic steady retention.ms=5000000',
  'config unset topic steady segment.ms',
  'config unset broker all log.retention.ms',
  'config unset broker 1 log.retention.ms',
  'config unset group absent consumer.session.timeout.ms',
  'config unset metrics absent interval.ms',
  'acl allow User:steady read --topic steady',
  'acl remove --principal User:absent --execute',
  'quota set producer_byte_rate=5000 --user steady',
  'quota unset producer_byte_rate --user absent',
  'quota unset connection_creation_rate --ip 10.9.9.9',
])("'%s' succeeds when its state holds already", async command => {
  await folder.ok('topic create steady -p 2 --if-not-exists');
  for (const _ of [1, 2]) expect(await folder.run(command)).toMatchObject({ exitCode: 0, stderr: '' });
});

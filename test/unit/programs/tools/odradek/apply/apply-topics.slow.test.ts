import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { StateFolder } from '../../../../../support/commands/state-folder.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

let cluster: Cluster;
const folder = new StateFolder();

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, tiered: true });
  folder.connect(cluster.bootstrapServers);
});

afterAll(async () => {
  await cluster?.close();
  folder[Symbol.dispose]();
});

const AGREES = 'The cluster agrees with the files. Nothing has been changed.\n';
const DAY_MS = 86_400_000;

const topicNames = async (): Promise<string[]> =>
  JSON.parse(await folder.ok('topic list --json')).map(({ name }: { name: string }) => name);

test('values in any spelling cause no drift, and an export applies without a change', async () => {
  const text = `topics:
  - name: spelled
    partitions: 2
    config:
      retention.ms: 9223372036854775807
      retention.bytes: 1e12
      segment.ms: "+0600000"
      min.cleanable.dirty.ratio: 0.50
      cleanup.policy: [delete, compact]
      preallocate: "FALSE"
`;
  expect((await folder.apply(text)).stdout).toContain('Made 1 change.');
  await folder.ok('config set topic spelled cleanup.policy=compact,delete min.cleanable.dirty.ratio=.5');
  await folder.ok('config set topic spelled leader.replication.throttled.replicas=*');
  expect((await folder.apply(text)).stdout).toBe(AGREES);
  for (const flag of ['', ' --json']) {
    const exported = await folder.ok(`export${flag}`);
    expect(exported).toContain('9223372036854775807');
    expect(exported).not.toMatch(/throttled|acls/);
    expect((await folder.apply(exported)).stdout).toBe(AGREES);
  }
  folder.write('state.yaml', text.replace('807', '806'));
  expect(await folder.run('diff state.yaml')).toMatchObject({
    exitCode: 2,
    stdout: expect.stringContaining(
      '~ topic spelled: retention.ms 9223372036854775807 -> 9223372036854775806\n',
    ),
  });
});

test('nothing is changed if any entry is refused, by the command or by the cluster', async () => {
  await folder.ok('topic create wide -p 3');
  const refused = await folder.apply(`topics:
  - name: fine
  - name: typo
    config:
      segment.ms: 1000000
      retension.ms: 5
  - name: many
    replicas: 2
  - name: wide
    partitions: 2
    replicas: 3
quotas:
  - {ip: 10.0.0.1, limits: {producer_byte_rate: 5}}
`);
  expect(refused.exitCode).toBe(1);
  expect(refused.stderr.split('\n')).toEqual([
    expect.stringMatching(/^state.yaml:6: cannot create topic typo: INVALID_CONFIG/),
    expect.stringMatching(/^state.yaml:[78]: cannot create topic many: INVALID_REPLICATION_FACTOR/),
    expect.stringMatching(/^state.yaml:10: topic wide has 3 partitions, not 2/),
    expect.stringMatching(/^state.yaml:11: .* 'odradek topic alter wide -r 3'$/),
    expect.stringMatching(/^state.yaml:13: cannot change the quotas: INVALID_REQUEST/),
    'Nothing has been changed.',
    '',
  ]);
  const invalid = await folder.apply('topics:\n  - name: fine\n    config: {retention.ms: 7d}');
  expect(invalid.stderr).toMatch(/^state.yaml:3: retention.ms must be a whole number, without a unit/);
  const acl = { principal: 'User:a', topic: 'fine', allow: ['Read'] };
  expect((await folder.apply({ topics: [{ name: 'fine' }], acls: [acl] })).stderr).toContain(
    'SECURITY_DISABLED',
  );
  expect((await folder.apply({ topics: [{ name: 'fine' }] }, '--dry-run')).stdout).toContain(
    '+ topic fine\n',
  );
  expect(await topicNames()).not.toContain('fine');
});

test('diff reports as a drift what apply cannot mend, and more partitions come with a warning', async () => {
  await folder.ok('topic create growing -p 2');
  folder.write('state.yaml', { topics: [{ name: 'growing', partitions: 1 }] });
  const { exitCode, stdout } = await folder.run('diff state.yaml --json');
  expect([exitCode, JSON.parse(stdout).conflicts]).toMatchObject([2, [{ file: 'state.yaml', line: 5 }]]);
  expect((await folder.apply({ topics: [{ name: 'growing', partitions: 4 }] })).stdout).toMatch(
    /partitions 2 -> 4\n +Warning: .* keys will go to another partition/,
  );
  expect((await folder.run('diff state.yaml')).exitCode).toBe(0);
});

const TIERED = { 'remote.storage.enable': true };

test.each<[string, object, object]>([
  ['shorter', { 'retention.ms': 2 * DAY_MS }, { 'retention.ms': DAY_MS }],
  ['shorter-default', { 'retention.ms': -1 }, {}],
  ['smaller', {}, { 'retention.bytes': 1_000_000 }],
  ['compacted', {}, { 'cleanup.policy': 'compact' }],
  ['no-longer-compacted', { 'cleanup.policy': 'compact' }, {}],
  ['untiered', TIERED, { 'remote.log.delete.on.disable': true }],
  ['unclean', {}, { 'unclean.leader.election.enable': true }],
])('the change of topic %s needs --allow-data-loss', async (name, before, after) => {
  expect((await folder.apply({ topics: [{ name, config: before }] })).exitCode).toBe(0);
  const file = { topics: [{ name, config: after }, { name: `${name}-neighbour` }] };
  expect(await folder.apply(file, '--allow-lockout')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`state.yaml:3: topic ${name} needs --allow-data-loss`),
  });
  expect((await folder.apply(file, '--allow-data-loss')).stdout).toContain('Made 2 changes.');
  expect((await folder.apply(file)).stdout).toBe(AGREES);
});

test.each<[string, object, object]>([
  ['longer', {}, { 'retention.ms': 30 * DAY_MS }],
  ['longer-default', { 'retention.ms': DAY_MS, 'retention.bytes': 1_000_000 }, {}],
  ['less-local', TIERED, { ...TIERED, 'local.retention.ms': 1_000 }],
])('the change of topic %s loses nothing, and needs no flag', async (name, before, after) => {
  await folder.apply({ topics: [{ name, config: before }] });
  expect((await folder.apply({ topics: [{ name, config: after }] })).stdout).toContain('Made 1 change.');
});

test('a longer retention needs the flag if the default has spared records with old timestamps', async () => {
  await folder.ok('topic create history');
  const producer = new Kafka({ brokers: [cluster.bootstrapServers], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  await producer.send({ topic: 'history', messages: [{ value: 'old', timestamp: '1000' }] });
  const { stderr } = await folder.apply({
    topics: [{ name: 'history', config: { 'retention.ms': 30 * DAY_MS } }],
  });
  expect(stderr).toMatch(/needs --allow-data-loss: .* The topic has such records/);
});

test('only owned topics are deleted, and only with --prune and --allow-data-loss', async () => {
  await folder.ok('topic create team.old team.kept teammate _schemas __tool');
  const topics = [{ name: 'team.kept' }];
  expect((await folder.apply({ topics }, '--prune --allow-data-loss')).stderr).toContain("under 'owns'");
  const file = { owns: { topics: ['team.*', '_*'] }, topics };
  expect((await folder.apply(file, '--allow-data-loss')).stdout).toContain(
    'kept without --prune: topic team.old.',
  );
  expect((await folder.run('diff state.yaml')).exitCode).toBe(2);
  expect((await folder.apply(file, '--prune')).stderr).toContain('topic team.old needs --allow-data-loss');
  const before = await topicNames();
  expect((await folder.apply(file, '--prune --allow-data-loss')).exitCode).toBe(0);
  expect(await topicNames()).toEqual(before.filter(name => name !== 'team.old'));
});

test('a topic whose creation has arrived unnoticed is compared again, and is no error', async () => {
  const desired = {
    topics: [{ name: 'contested', partitions: 2 }],
    quotas: [{ user: 'a', limits: { request_percentage: 50 } }],
  };
  const lines: string[] = [];
  const print = (line: string): void => {
    lines.push(line);
    // The client repeats the request, and is told that the topic exists.
    if (line.startsWith('Applying new topics')) cluster.loseNextAnswer('CreateTopics');
  };
  using watched = new StateFolder((words, options) => runTool(words, { ...options, print }));
  expect((await watched.connect(cluster.bootstrapServers).apply(desired)).exitCode).toBe(0);
  expect(lines.slice(-4)).toEqual([
    'The cluster has changed meanwhile, and is compared again.',
    '+ quota user a: request_percentage 50',
    'Applying quotas: 1',
    'Made 2 changes.',
  ]);
});

test('a quota on new partitions slows a run down, and does not stop it', async () => {
  const limited = await createCluster({ brokers: 1, properties: { 'controller.quota.window.num': 1 } });
  onTestFinished(() => limited.close());
  using other = new StateFolder().connect(limited.bootstrapServers);
  await other.ok('quota set controller_mutation_rate=8 --other-clients');
  const topics = ['a', 'b', 'c', 'd'].map(name => ({ name, partitions: 5 }));
  expect((await other.apply({ topics })).stdout).toMatch(/wait for the quota .*Made 4 changes/s);
  await other.ok('diff state.yaml');
});

test('the topics of a mirror are neither exported, changed nor pruned', async () => {
  const source = await createCluster({ brokers: 1, topics: { copied: 1, listed: 1 } });
  onTestFinished(() => source.close());
  const mirror = await createCluster({ brokers: 1, mirror: source });
  onTestFinished(() => mirror.close());
  using other = new StateFolder().connect(mirror.bootstrapServers);
  expect(JSON.parse(await other.ok('export --json')).topics).toEqual([]);
  const file = { owns: { topics: ['*'] }, topics: [{ name: 'listed', partitions: 5 }] };
  expect((await other.apply(file, '--prune --allow-data-loss')).stdout).toBe(
    `Topics of a mirror or a running restore are left as they are: listed, copied.\n${AGREES}`,
  );
});

test('topic create --if-not-exists says how the existing topic differs', async () => {
  await folder.ok('topic create made -p 2 -c cleanup.policy=compact,delete');
  const same = await folder.run(
    'topic create made -p 2 -r 1 -c cleanup.policy=delete,compact -c retention.bytes=-1 --if-not-exists',
  );
  expect(same).toEqual({ exitCode: 0, stdout: 'made is there already\n', stderr: '' });
  expect(await folder.run('topic create made -p 3 -c retention.bytes=5 --if-not-exists')).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(
      'made differs from the request: it has 2 partitions, not 3; retention.bytes is -1, not 5.',
    ),
  });
});

test('topic alter changes no key if it refuses the number of partitions', async () => {
  await folder.ok('topic create narrow -p 2');
  expect((await folder.run('topic alter narrow -p 1 -c retention.ms=5')).stderr).toContain(
    'INVALID_PARTITIONS',
  );
  expect(await folder.ok('config show topic narrow')).toContain('Nothing is set');
});

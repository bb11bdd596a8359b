import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import type { CommandResult } from '../../../../support/processes/run-command.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* The commands of `odradek` that ask a cluster, on one broker. */

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1 });
}, 60_000);

afterAll(async () => {
  await cluster?.close();
});

const odradek = (...words: string[]): Promise<CommandResult> =>
  runTool([...words, '-b', cluster.bootstrapServers]);

describe('odradek topic', () => {
  test('creates, lists, describes, changes and deletes', async () => {
    expect((await odradek('topic', 'list')).stdout).toContain("'odradek topic create NAME' makes one");
    const created = await odradek('topic', 'create', 'orders', '-p', '3', '-c', 'retention.ms=60000');
    expect(created).toEqual({ exitCode: 0, stdout: 'Created orders\n', stderr: '' });
    expect((await odradek('topic', 'list')).stdout).toBe(
      'topic   partitions  replicas  state\norders           3         1  ok\n',
    );
    await odradek('topic', 'alter', 'orders', '-p', '4', '--delete-config', 'retention.ms');
    const [described] = JSON.parse((await odradek('topic', 'describe', 'orders', '--json')).stdout);
    expect(described).toMatchObject({ name: 'orders', isInternal: false });
    expect(described.configs).not.toHaveProperty('retention.ms');
    expect(described.partitions).toHaveLength(4);
    expect(described.partitions[3]).toMatchObject({ partition: 3, leader: 1, replicas: [1], isr: [1] });
    expect((await odradek('topic', 'describe', 'orders')).stdout).toMatch(/\n +3 +1 +1 +1 +ok\n$/);
    expect((await odradek('topic', 'delete', 'orders')).stdout).toBe('Deleted orders\n');
    expect(JSON.parse((await odradek('topic', 'list', '--json')).stdout)).toEqual([]);
  });

  test('says what is wrong and what to do', async () => {
    await odradek('topic', 'create', 'there');
    const twice = await odradek('topic', 'create', 'there');
    expect(twice.exitCode).toBe(1);
    expect(twice.stderr).toMatch(
      /^cannot create topic there: TOPIC_ALREADY_EXISTS.*\n.*--if-not-exists\.\n$/,
    );
    expect((await odradek('topic', 'create', 'there', '--if-not-exists')).exitCode).toBe(0);
    expect((await odradek('topic', 'describe', 'nothing')).stderr).toContain("'odradek topic list' shows");
    expect((await odradek('topic', 'delete', 'nothing', '--if-exists')).exitCode).toBe(0);
    expect((await odradek('topic', 'create', 'a', '-p', '1.5')).stderr).toContain('--partitions: it must be');
    expect((await odradek('topic', 'alter', 'there')).stderr).toContain('nothing to change');
  });

  test('has colours on a terminal only, and none with NO_COLOR', async () => {
    const list = ['topic', 'list', '-b', cluster.bootstrapServers];
    const onTerminal = await runTool(list, { terminal: true });
    expect(onTerminal.stdout.startsWith('\u001b[1mtopic ')).toBe(true);
    const withoutColors = await runTool(list, { terminal: true, environment: { NO_COLOR: '1' } });
    expect(withoutColors.stdout).toMatch(/^topic /);
  });
});

describe('odradek produce and consume', () => {
  const produce = (input: string, ...words: string[]) =>
    runTool(['produce', ...words, '-b', cluster.bootstrapServers], { input });

  test('records come back as they went in, in the order of each partition', async () => {
    await odradek('topic', 'create', 'words', '-p', '1');
    expect(await produce('', 'words', 'a', 'b', '-k', 'key', '-H', 'from=test')).toMatchObject({
      exitCode: 0,
    });
    await produce('x=1\ny=2=3\r\nplain', 'words', '-K', '=', '-z', 'gzip');
    const format = ['--format', '%o %k %v %h\\n'];
    expect((await odradek('consume', 'words', '-e', ...format)).stdout).toBe(
      '0 key a from=test\n1 key b from=test\n2 x 1 \n3 y 2=3 \n4 null plain \n',
    );
    expect((await odradek('consume', 'words', '-e', '--from', '3')).stdout).toBe('2=3\nplain\n');
    expect((await odradek('consume', 'words', '-n', '2')).stdout).toBe('a\nb\n');
    expect((await odradek('consume', 'words', '-e', '--from', '2100-01-01')).stdout).toBe('');
    const json = (await odradek('consume', 'words', '-e', '--json')).stdout;
    await odradek('topic', 'create', 'copy', '-p', '1');
    await produce(json, 'copy', '--json');
    expect((await odradek('consume', 'copy', '-e', '--json')).stdout).toBe(
      json.replaceAll('"words"', '"copy"'),
    );
  });

  test('a large input arrives whole, over all partitions', async () => {
    await odradek('topic', 'create', 'many', '-p', '3');
    const lines = Array.from({ length: 20_000 }, (_, index) => `${index}:${'x'.repeat(index % 200)}`);
    await produce(lines.join('\n'), 'many', '-K', ':');
    const { stdout } = await odradek('consume', 'many', '-e', '--format', '%k:%v\\n');
    expect(stdout.trimEnd().split('\n').sort()).toEqual(lines.sort());
  });

  test('a group goes on where it was, and two members share the partitions', async () => {
    await odradek('topic', 'create', 'shared', '-p', '2');
    await produce('', 'shared', 'a', 'b', 'c', '-p', '0');
    expect((await odradek('consume', 'shared', '-g', 'readers', '-n', '2')).stdout).toBe('a\nb\n');
    const first = odradek('consume', 'shared', '-g', 'readers', '-n', '2');
    const second = odradek('consume', 'shared', '-g', 'readers', '-n', '1');
    await produce('', 'shared', 'd', '-p', '0');
    await produce('', 'shared', 'e', 'f', '-p', '1');
    const read = [(await first).stdout, (await second).stdout].join('').split('\n').filter(Boolean);
    expect(read).toHaveLength(3);
    expect(new Set(read).size).toBe(3);
    expect(read).not.toContain('a');
  }, 30_000);

  test('says what is wrong', async () => {
    expect((await odradek('consume', 'nothing')).stderr).toContain("'odradek topic list' shows");
    expect((await odradek('consume', 'words', '--from', 'soon')).stderr).toContain('--from soon: it must be');
    expect((await odradek('consume', 'words', '-p', '7')).stderr).toContain('there is no partition 7');
    expect((await produce('', 'words', 'x', '-p', '7')).stderr).toContain('UNKNOWN_TOPIC_OR_PARTITION');
  });
});

describe('odradek group', () => {
  test('shows the lag, goes back, and deletes', async () => {
    await odradek('topic', 'create', 'tasks', '-p', '2');
    await odradek('produce', 'tasks', 'a', 'b', 'c', '-p', '0');
    await odradek('consume', 'tasks', '-g', 'workers', '-n', '2');
    expect((await odradek('group', 'list')).stdout).toMatch(/\nworkers +classic +consumer +empty\n/);
    const described = (await odradek('group', 'describe', 'workers')).stdout;
    expect(described).toMatch(/^workers: empty, 0 members, 1 records behind\n/);
    expect(described).toMatch(/\ntasks +0 +2 +3 +1 +- +-\n/);
    const [group] = JSON.parse((await odradek('group', 'describe', 'workers', '--json')).stdout);
    expect(group).toMatchObject({ id: 'workers', state: 'Empty', members: [], lag: 1 });

    const plan = (await odradek('group', 'reset', 'workers', '--to=-1', '-t', 'tasks:0')).stdout;
    expect(plan).toMatch(/\ntasks +0 +2 +1\nNothing has been changed: --execute does it\.\n$/);
    await odradek('group', 'reset', 'workers', '--to', 'beginning', '--execute');
    expect((await odradek('consume', 'tasks', '-g', 'workers', '-n', '3')).stdout).toBe('a\nb\nc\n');
    expect((await odradek('group', 'delete', 'workers')).stdout).toBe('Deleted workers\n');
    expect((await odradek('group', 'describe', 'workers')).stderr).toContain('GROUP_ID_NOT_FOUND');
  }, 30_000);

  test('says who reads what, and leaves a group with members alone', async () => {
    await odradek('topic', 'create', 'jobs', '-p', '1');
    const reading = odradek('consume', 'jobs', '-g', 'busy', '-n', '1');
    const members = async () =>
      JSON.parse((await odradek('group', 'describe', 'busy', '--json')).stdout || '[]')[0]?.members ?? [];
    await expect.poll(async () => (await members())[0]?.partitions, { timeout: 20_000 }).toHaveLength(1);
    const reset = await odradek('group', 'reset', 'busy', '--to', 'end', '-t', 'jobs', '--execute');
    expect(reset).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('UNKNOWN_MEMBER_ID') });
    expect((await odradek('group', 'delete', 'busy')).stderr).toContain('NON_EMPTY_GROUP');
    await odradek('produce', 'jobs', 'done');
    expect((await reading).stdout).toBe('done\n');
  }, 40_000);
});

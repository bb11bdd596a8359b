import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { LocalCluster } from '../../../src/programs/local-cluster/local-cluster.ts';
import { fetchPytest } from '../../support/clients/client-tools.ts';
import { ODRADEK, PARENT, startWithDev } from '../../support/commands/dev-process.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { GroupMembers } from './group-members.ts';

/* `odradek dev` under npx, with the examples and fixtures of docs/examples/, and the faults with the Java client. */

const EXAMPLES = join(projectRoot, 'docs/examples');
const SEED = process.env.SEED ?? '7';

/** A project in which the package is installed. */
let project: string;
let env: NodeJS.ProcessEnv;

beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), 'odradek-project-'));
  const bin = join(project, 'node_modules/.bin');
  mkdirSync(bin, { recursive: true });
  symlinkSync(ODRADEK, join(bin, 'odradek'));
  writeFileSync(join(project, 'package.json'), '{}');
  env = { PATH: `${bin}${delimiter}${process.env.PATH}`, npm_config_offline: 'true' };
});

afterAll(() => rmSync(project, { recursive: true }));

describe('under npx, nothing is left after', () => {
  const NPX = ['npx', '--no', '--', 'odradek', 'dev', '--port', '0'];

  test.each([
    ['kill -9 of the parent of npx', PARENT, 'SIGKILL'],
    ['kill -9 of npx', [], 'SIGKILL'],
    ['SIGTERM to npx', [], 'SIGTERM'],
  ] as const)('%s', async (_what, parent, signal) => {
    const dev = startWithDev([...parent, ...NPX], { cwd: project, env });
    expect(JSON.parse(await dev.firstLine()).brokers).toHaveLength(3);
    dev.child.kill(signal);
    await dev.expectNothingLeft();
  });

  test('kill -9 of the parent, although the command ignores SIGTERM', async () => {
    const command = ['--', 'sh', '-c', 'trap "" TERM; echo started; sleep 400'];
    const dev = startWithDev([...PARENT, ...NPX, ...command], { cwd: project, env });
    await dev.firstLine();
    dev.child.kill('SIGKILL');
    await dev.expectNothingLeft();
  });
});

describe.each([
  ['retry-without-idempotence.mjs', /^60 orders were sent, and 6[1-9] were written$/m, 'the answer is lost'],
  ['commit-before-processing.mjs', /^20 orders were committed, and 1?\d were billed$/m, 'group billing'],
])('with faults, %s', (example, corruption, fault) => {
  const run = (...args: string[]) =>
    startWithDev(['odradek', 'dev', '--topic', 'orders', '--faults', SEED, '--', 'node', example, ...args], {
      cwd: EXAMPLES,
      env,
    }).result;

  test('is caught', async () => {
    const { exitCode, stdout, stderr } = await run();
    expect(stdout).toMatch(corruption);
    expect(stderr).toMatch(
      new RegExp(`^odradek: fault \\d+ at [\\d.]+ s, \\w+ request \\d+: .*${fault}`, 'm'),
    );
    expect(exitCode).toBe(1);
  });

  test('passes when it is repaired', async () => {
    expect(await run('--repaired')).toMatchObject({ exitCode: 0, stderr: expect.stringContaining(fault) });
  });

  test('passes without them, and so hides its defect', async () => {
    const command = ['odradek', 'dev', '--topic', 'orders', '--', 'node', example];
    expect(await startWithDev(command, { cwd: EXAMPLES, env }).result).toMatchObject({ exitCode: 0 });
  });
});

describe.each([
  ['pytest', async () => [await fetchPytest(), '-m', 'pytest'], '1 passed'],
  ['go', async () => ['go', 'test', '-count=1', '-v'], '--- PASS: TestAnOrder'],
  ['junit', async () => ['mvn', '-B', 'test'], 'Tests run: 1, Failures: 0, Errors: 0, Skipped: 0'],
])('the fixture in %s/', (folder, command, passed) => {
  test.each([
    ['starts a cluster, and leaves nothing', []],
    ['takes the cluster of odradek dev', ['odradek', 'dev', '--topic', 'orders', '--']],
  ])('%s', async (_what, prefix) => {
    const cwd = join(project, folder);
    cpSync(join(EXAMPLES, folder), cwd, { recursive: true });
    const run = startWithDev([...prefix, ...(await command())], { cwd, env, timeoutMs: 280_000 });
    expect(await run.result).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(passed) });
    await run.expectNothingLeft();
  });
});

test('the command of the README runs pytest with faults', async () => {
  const cwd = join(project, 'pytest');
  cpSync(join(EXAMPLES, 'pytest'), cwd, { recursive: true });
  const PATH = `${dirname(await fetchPytest())}${delimiter}${env.PATH}`;
  const run = startWithDev(['sh', '-ec', snippetWith('-- pytest')], { cwd, env: { ...env, PATH } });
  expect(await run.result).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining('odradek: fault 1 at'),
  });
});

test('a node without its quorum gives up its start, and its advice helps', async () => {
  const cluster = new LocalCluster({});
  onTestFinished(() => cluster.close());
  await cluster.start();
  await Promise.all(cluster.brokers.map(node => node.kill()));
  await expect(cluster.brokers[0]!.restart()).rejects.toThrow('start them together, with Promise.all');
  await Promise.all(cluster.brokers.map(node => node.restart()));
  expect(cluster.brokers.map(({ state }) => state)).toEqual(['running', 'running', 'running']);
});

test('the first command of the manual gives its tests three brokers', async () => {
  const { stdout } = await startWithDev(['sh', '-ec', snippetWith('the tests connect to')], { env }).result;
  expect(stdout).toMatch(/^the tests connect to (127\.0\.0\.1:\d+,?){3}\n$/);
});

test('the requests of the manual are answered', async () => {
  const command = ['odradek', 'dev', '--topic', 'orders', '--', 'sh', '-ec', snippetWith('call() {')];
  const { exitCode, stdout } = await startWithDev(command, { env }).result;
  expect(stdout).toContain('"state":"killed"');
  expect(stdout).not.toContain('"error"');
  expect(exitCode).toBe(0);
});

test('Java consumers of both protocols lose their partitions with their session, and revoke them in a rebalance', async () => {
  const cluster = new LocalCluster({
    brokers: 1,
    topics: { orders: 1 },
    properties: {
      'group.consumer.min.heartbeat.interval.ms': 200,
      'group.consumer.heartbeat.interval.ms': 200,
    },
  });
  await cluster.start();
  const members = new GroupMembers(cluster.bootstrapServers);
  onTestFinished(async () => {
    await members.dispose();
    await cluster.close();
  });
  const java = await members.java('billing');
  for (const protocol of ['classic', 'consumer'] as const) {
    const events = () =>
      members.events.filter(([, , member]) => member === protocol).map(([, event]) => event);
    java.join(protocol, protocol, 'orders');
    await expect.poll(events).toEqual(['assigned']);
    // The consumer would fail if its session expired while it still asks for its offsets.
    await new Promise<void>(resolve => {
      cluster.onRequest = ({ api }) => api === 'Fetch' && resolve();
    });
    await cluster.expireSession('billing');
    await expect.poll(events).toEqual(['assigned', 'lost', 'assigned']);
    await cluster.rebalance('billing');
    await expect.poll(events).toEqual(['assigned', 'lost', 'assigned', 'revoked', 'assigned']);
    await java.leave(protocol);
  }
});

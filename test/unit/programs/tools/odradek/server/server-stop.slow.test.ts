import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { runOdradek } from '../../../../../../src/programs/tools/odradek/odradek-command.ts';
import type { ToolContext } from '../../../../../../src/programs/tools/frame/tool-context.ts';
import { projectRoot } from '../../../../../support/checkout/project.ts';
import { runCommand } from '../../../../../support/processes/run-command.ts';
import { builtUrl } from '../../../../../support/checkout/built-program.ts';

/*
 * Other nodes may run on the machine of this test. The command runs in this process, on a disk whose /proc lists only
 * the processes that the test has started, so that it can stop no others.
 */

/** Settings that only the service's environment completes. */
const SECRETS = `listeners=SASL_PLAINTEXT://:9092
config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.key.password=\${file:/missing:password}`;

let root: string;
let servers: ChildProcess[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-stop-'));
  servers = [];
});

afterEach(() => {
  for (const server of servers) server.kill('SIGKILL');
  rmSync(root, { recursive: true });
});

/** A process that looks like a server started with this configuration and does nothing. */
async function pretend(
  name: string,
  nodeId: number,
  roles: string,
  ...more: string[]
): Promise<ChildProcess> {
  const controller = roles.includes('controller');
  const lines = [
    `node.id=${nodeId}`,
    `process.roles=${roles}`,
    `listeners=${roles.includes('broker') ? 'PLAINTEXT://:9092' : ''}${roles.includes(',') ? ',' : ''}${controller ? 'C://:9093' : ''}`,
    'controller.listener.names=C',
    'controller.quorum.bootstrap.servers=localhost:9093',
  ];
  writeFileSync(join(root, name), lines.join('\n'));
  const program = 'console.log("runs"); setInterval(() => {}, 1000)';
  const args = ['-e', program, '--', 'odradek', 'server', 'start', ...more, name];
  const child = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] });
  servers.push(child);
  await new Promise(resolve => child.stdout!.once('data', resolve));
  return child;
}

/** A process in `folder` that looks like a server of the file `node.properties` there, and locks its relative directory. */
async function holdData(folder: string): Promise<ChildProcess> {
  const cwd = join(root, folder);
  mkdirSync(join(cwd, 'data'), { recursive: true });
  const lines = ['node.id=1', 'process.roles=broker', 'controller.listener.names=C', 'log.dirs=data'];
  writeFileSync(
    join(cwd, 'node.properties'),
    [...lines, 'controller.quorum.voters=2@localhost:9093'].join('\n'),
  );
  const lock = builtUrl('common/runtime/node/platform/directory-lock.js');
  const program = `import('${lock}').then(({ takeLock }) => { takeLock('data/.lock'); console.log('runs'); });`;
  const words = ['odradek', 'server', 'start', 'node.properties'];
  const child = spawn(process.execPath, ['-e', `${program} process.stdin.resume()`, '--', ...words], { cwd });
  servers.push(child);
  await once(child.stdout, 'data');
  return child;
}

/** Runs `odradek server stop`, and gives its exit code or error with the node ids of the servers that it has ended. */
async function stop(...args: string[]): Promise<{ result: unknown; ended: number[] }> {
  const real = new NodeRuntime();
  const disk = Object.create(real.disk, {
    readDirectorySync: {
      value: (path: string) =>
        path === '/proc'
          ? servers.map(({ pid }) => ({ name: String(pid), isDirectory: true }))
          : real.disk.readDirectorySync(path),
    },
  });
  const context: ToolContext = {
    runtime: Object.create(real, { disk: { value: disk } }),
    workingDirectory: root,
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: () => {},
    complain: () => {},
  };
  let result: unknown;
  try {
    await runOdradek(['server', 'stop', ...args], '0', context, exitCode => {
      result = exitCode;
    });
  } catch (error) {
    result = (error as Error).message;
  }
  // The command returns when a server has ended, which may be before this process has reaped it or emitted its exit.
  for (const server of servers) {
    const status = `/proc/${server.pid}/status`;
    const hasEnded = () => !existsSync(status) || /^State:\s*Z/m.test(readFileSync(status, 'utf8'));
    if (server.signalCode === null && server.exitCode === null && hasEnded()) await once(server, 'exit');
  }
  const ended = servers.flatMap((server, index) => (server.signalCode === null ? [] : [index + 1]));
  return { result, ended };
}

describe.runIf(existsSync('/proc/self/cmdline'))('odradek server stop', () => {
  test('stops nothing when an argument is wrong, and all nodes without any', async () => {
    await pretend('a.properties', 1, 'broker,controller');
    const wrong: [string[], string][] = [
      [[''], 'the name of the configuration or directory is empty'],
      [['--', 'a.properties'], 'Unknown argument'],
      [['a.properties', 'b.properties'], 'Unknown'],
      [['--no-all'], 'say which node'],
      [['--node-id'], 'Not enough arguments'],
      [['--node-id='], '--node-id: it must be a number'],
      [['--process-role'], 'Not enough arguments'],
      [['--timeout'], 'Not enough arguments'],
      [['--timeout='], '--timeout: it must be a number of seconds'],
      [['--signal'], 'Not enough arguments'],
      [['--config'], 'Not enough arguments'],
      [['--config', 'none.properties'], 'none.properties: there is no such file'],
      [['-'], ''],
      [['none.properties'], 'none.properties: there is no such file'],
      [['--al'], 'Unknown argument'],
      [['--all', '--tiemout', '5'], 'Unknown argument'],
      [['--all', 'a.properties'], 'give either a configuration or directory, or --all'],
      [['--all', '--timeout', 'x'], '--timeout: it must be a number of seconds'],
      [['--all', '--signal', 'TREM'], '--signal TREM: there is no such signal'],
      [['--node-id', 'x'], '--node-id: it must be a number'],
    ];
    for (const [args, message] of wrong) {
      const { result, ended } = await stop(...args);
      expect(result, args.join(' ')).toContain(message);
      expect(ended, args.join(' ')).toEqual([]);
    }
    // The directory of no node.
    expect(await stop('.')).toEqual({ result: 1, ended: [] });
    await pretend('b.properties', 2, 'broker');
    expect(await stop()).toEqual({ result: 0, ended: [1, 2] });
  });

  test('stops a node by its directory, but not by a copy with hard links', async () => {
    const child = await holdData('.');
    await runCommand('cp', ['-al', 'data', 'copy'], { cwd: root });
    expect(await stop('copy')).toEqual({ result: expect.stringContaining('is a hard link'), ended: [] });
    const exited = once(child, 'exit');
    expect((await stop('data')).result).toBe(0);
    expect(await exited).toEqual([null, 'SIGTERM']);
  });

  test('needs neither the secrets of a node nor all of its disks', async () => {
    const exited = once(await holdData('.'), 'exit');
    // Checking this lock fails with EISDIR.
    mkdirSync(join(root, 'failed/.lock'), { recursive: true });
    appendFileSync(join(root, 'node.properties'), `\nlog.dirs=failed,data\n${SECRETS}`);
    expect((await stop('node.properties')).result).toBe(0);
    expect(await exited).toEqual([null, 'SIGTERM']);
    await pretend('b.properties', 2, 'broker');
    appendFileSync(join(root, 'b.properties'), `\n${SECRETS}`);
    expect(await stop('--node-id=2')).toEqual({ result: 0, ended: [1, 2] });
  });

  test('with --like-kafka does not fail if the node outlasts the wait', async () => {
    await pretend('a.properties', 1, 'broker');
    const words = ['--all', '--signal', 'CONT', '--timeout', '0'];
    expect((await stop(...words)).result).toContain('has not ended');
    expect(await stop('--like-kafka', ...words)).toEqual({ result: 0, ended: [] });
  });

  test('stops no other node whose relative directory is that of the file', async () => {
    const refused = { result: expect.stringContaining('has relative directories'), ended: [] };
    await holdData('test');
    expect(await stop('test/node.properties')).toEqual(refused);
    const exited = once(await holdData('.'), 'exit');
    expect(await stop('test/node.properties')).toEqual(refused);
    expect((await stop('node.properties')).result).toBe(0);
    expect(await exited).toEqual([null, 'SIGTERM']);
    expect(servers[0]!.signalCode).toBeNull();
  });

  test('stops all nodes with --all, and those of an id or of roles', async () => {
    await pretend('a.properties', 1, 'broker,controller');
    await pretend('b.properties', 2, 'broker', '--log-level', 'warn', '--format-if-new');
    await pretend('c.properties', 3, 'controller');
    await pretend('d.properties', 9, 'broker,controller', '--override', 'node.id=4');
    expect(await stop('--process-role=broker')).toEqual({ result: 0, ended: [2] });
    expect(await stop('--node-id=4', '--process-role=controller')).toEqual({ result: 0, ended: [2, 4] });
    expect(await stop('--node-id=9')).toEqual({ result: 1, ended: [2, 4] });
    expect(await stop('--all', '--signal', 'INT')).toEqual({ result: 0, ended: [1, 2, 3, 4] });
  });
});

test('kafka-server-stop.sh stops all nodes without an argument, as that of Apache Kafka does', async () => {
  // A copy beside a program that only prints its arguments.
  copyFileSync(join(projectRoot, 'bin/kafka-server-stop.sh'), join(root, 'stop.sh'));
  writeFileSync(join(root, 'odradek.mjs'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const stopScript = async (args: string[], env = {}): Promise<string> =>
    (await runCommand('sh', [join(root, 'stop.sh'), ...args], { env: { ...process.env, ...env } })).stdout;
  expect(await stopScript([])).toBe('server stop --like-kafka --signal TERM --all\n');
  expect(await stopScript([], { SIGNAL: 'KILL' })).toBe('server stop --like-kafka --signal KILL --all\n');
  expect(await stopScript(['--node-id=3'])).toBe('server stop --like-kafka --signal TERM --node-id=3\n');
  expect(await stopScript(['a.properties'])).toBe('server stop --like-kafka --signal TERM a.properties\n');
});

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../../../support/processes/free-ports.ts';
import { projectRoot } from '../../../../../support/checkout/project.ts';
import { buildProgram } from '../../../../../support/checkout/built-program.ts';

buildProgram();

/** A model of macOS: the system has its name, and no `/proc`. So locks use `flock`, and `ps` describes processes. */
const AS_MACOS = `
require(${JSON.stringify(join(projectRoot, 'node_modules/koffi'))});
Object.defineProperty(process, 'platform', { value: 'darwin' });
const fs = require('node:fs');
for (const [name, call] of Object.entries(fs))
  if (/^(stat|readFile|readdir)Sync$/.test(name))
    fs[name] = (path, options) => call(String(path).startsWith('/proc') ? '/missing' : path, options);
require('node:module').syncBuiltinESMExports();`;

test('on macOS a lock ends with its node, and server stop ends no program that has got the id of a node', async () => {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'odradek-macos-'));
  onTestFinished(() => fs.rmSync(cwd, { recursive: true }));
  fs.writeFileSync(join(cwd, 'macos.cjs'), AS_MACOS);
  const run = (file: string, ...args: string[]) => {
    const child = spawn(file, args, { cwd, env: { ...process.env, XDG_CACHE_HOME: cwd } });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', bytes => (output += bytes));
    const ended = new Promise<string>(resolve => child.on('close', () => resolve(output)));
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL');
      await ended;
    };
    onTestFinished(kill);
    return { pid: child.pid, ended, kill, output: () => output };
  };
  const server = (...args: string[]) =>
    run(process.execPath, '-r', './macos.cjs', join(projectRoot, 'bin/odradek.mjs'), 'server', ...args);
  const [port] = await freePorts(1);
  const settings = [
    `node.id=${port}`,
    'process.roles=controller',
    `listeners=CONTROLLER://127.0.0.1:${port}`,
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=${port}@127.0.0.1:${port}`,
    'log.dirs=data',
  ];
  fs.writeFileSync(join(cwd, 'node.properties'), settings.join('\n'));
  const start = () => server('start', 'node.properties', '--format-if-new');

  const first = start();
  await expect.poll(first.output).toContain('"started"');
  expect(await start().ended).toContain(`in use by process ${first.pid}`);
  // The relative directory of this file means another one.
  fs.cpSync(join(cwd, 'node.properties'), join(cwd, 'other/node.properties'));
  expect(await server('stop', 'other/node.properties').ended).toContain('Nothing was stopped');
  await first.kill();

  const lock = join(cwd, 'data/.lock');
  const claim = fs.readFileSync(lock, 'latin1');
  // Only a start replaces the claim of a crashed node.
  expect(await server('stop', 'data').ended).toBe('No odradek server to stop\n');
  expect(fs.readFileSync(lock, 'latin1')).toBe(claim);
  const viewer = run('tail', '-f', join(projectRoot, 'bin/odradek.mjs'));
  fs.writeFileSync(lock, claim.replace(/^\d+/, String(viewer.pid)));
  expect(await server('stop', 'data').ended).toBe('No odradek server to stop\n');

  const second = start();
  await expect.poll(second.output).toContain('"started"');
  expect(await server('stop', '--node-id', String(port)).ended).toBe(`Stopped process ${second.pid}\n`);
  expect(fs.readdirSync(join(cwd, 'odradek/nodes')).join()).not.toContain(`controller-${first.pid}`);

  const third = start();
  await expect.poll(third.output).toContain('"started"');
  expect(await server('stop', 'node.properties').ended).toBe(`Stopped process ${third.pid}\n`);
});

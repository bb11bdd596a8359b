import { existsSync, mkdirSync, readFileSync, readdirSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { freshClone, userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';

/* `npm start` in a fresh clone, in both configurations. The PATH has neither Python nor make nor Perl. */

const PROGRAMS = ['node', 'npm', 'sh', 'env', 'uname', 'dirname', 'readlink', 'sed'];
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'];
const TIMEOUT_MS = 500_000;

async function startClone(programs: readonly string[]) {
  const folder = temporaryFolder('first-start');
  onTestFinished(folder.remove);
  const [cwd, path] = [join(folder.path, 'clone'), join(folder.path, 'bin')];
  await freshClone(cwd);
  mkdirSync(path);
  for (const name of programs) {
    const candidates = process.env['PATH']!.split(delimiter).map(each => join(each, name));
    symlinkSync(candidates.find(existsSync)!, join(path, name));
  }
  const env = { ...userEnvironment(), PATH: path, CC: '', UV_THREADPOOL_SIZE: '' };
  const options = { cwd, env, timeoutMs: TIMEOUT_MS };
  const run = async (...args: string[]) => (await runCommand(process.execPath, args, options)).stdout;

  const [port, controllerPort] = await freePorts(2);
  const listeners = `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`;
  const overrides = [
    `listeners=${listeners}`,
    `advertised.listeners=${listeners}`,
    `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`,
  ].flatMap(each => ['--override', each]);
  let log = '';
  const npm = startCommand('npm', ['start', '--', ...overrides], {
    ...options,
    onLine: line => {
      log += `${line}\n`;
    },
  });
  await Promise.race([
    npm.result,
    until('the broker has started', () => log.includes('"msg":"started"'), { timeout: TIMEOUT_MS }),
  ]);
  const pid = Number.parseInt(readFileSync(join(cwd, 'data/node-1/.lock'), 'latin1'), 10);
  onTestFinished(async () => {
    process.kill(pid);
    await npm.result;
  });
  const ofProcess = (name: string): string => readFileSync(`/proc/${pid}/${name}`, 'latin1');
  expect(ofProcess('cmdline')).toContain('--initial-old-space-size=128\0--max-semi-space-size=8');
  const threads = readdirSync(`/proc/${pid}/task`).map(id => ofProcess(`task/${id}/comm`));
  expect(threads.filter(name => name === 'libuv-worker\n')).toHaveLength(16);

  const odradek = (...args: string[]) => run('bin/odradek.mjs', ...args, '-b', `127.0.0.1:${port}`);
  await odradek('topic', 'create', 'events', '-p', '1');
  const values = CODECS.map(codec => codec.repeat(100));
  for (const [index, codec] of CODECS.entries())
    await odradek('produce', 'events', values[index]!, '-z', codec);
  expect((await odradek('consume', 'events', '-n', '4')).match(/[a-z4]{300,}/g)).toEqual(values);
  return {
    log,
    run,
    maps: ofProcess('maps'),
    doctor: await run('bin/odradek.mjs', 'doctor', `127.0.0.1:${port}`),
  };
}

test('with a C compiler, the first start builds the addon and runs it', { timeout: TIMEOUT_MS }, async () => {
  const { log, maps, doctor } = await startClone([...PROGRAMS, 'cc', 'as', 'ld']);
  expect(maps).toContain('src/native/build/');
  expect(log).not.toContain('native addon');
  expect(doctor).toMatch(/^codecs .* native$/m);
});

test('without one, the portable codecs run, and the start and the doctor say so', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { log, run, maps, doctor } = await startClone(PROGRAMS);
  expect(maps).not.toMatch(/src\/native\/build\/|snappy/);
  expect(log).toMatch(
    /the native addon is missing.*npm run codecs|npm run codecs.*the native addon is missing/,
  );
  expect(doctor).toMatch(/^codecs .* portable /m);
  const tests = [
    'test/unit/common/compression/',
    'crc32c',
    'batch-check',
    'test/faults/hostile-input/batches',
  ];
  await run('node_modules/vitest/vitest.mjs', 'run', '--config', 'test/vitest.config.ts', ...tests);
});

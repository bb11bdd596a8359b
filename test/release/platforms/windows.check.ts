import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { takeLock } from '../../../src/common/runtime/node/platform/directory-lock.ts';
import { configure, STARTED, testEverydayUse } from './everyday.ts';
import { windows } from './systems.ts';

const installation = testEverydayUse(windows, 'win32-x64');

test('npm start serves with a console, and server stop finds the node without a file', async () => {
  const there = installation();
  await configure(there, 'config/server.properties', 'started');
  const npm = there.node('C:/node/bin/node_modules/npm/bin/npm-cli.js', 'start', '--no-update-notifier');
  try {
    await npm.printed(/#token=/);
  } finally {
    await there.odradek('server', 'stop', '--node-id', '1').ended;
  }
  expect(fs.readdirSync(there.path('started'))).toContain('.kafka_cleanshutdown');
  expect(await npm.ended).toMatchObject({ exitCode: 0 });
});

test('a lock is free after a crash, even if another program has the id of its process', async () => {
  const there = installation();
  const other = there.node(
    '-e',
    'fs.writeFileSync("pid", String(process.pid)); console.log("runs"); setInterval(() => {}, 1e6)',
  );
  await other.printed(/runs/);
  fs.mkdirSync(there.path('crashed'));
  fs.writeFileSync(there.path('crashed/.lock'), `${fs.readFileSync(there.path('pid'))} win32 -\n`);
  expect((await there.odradek('server', 'stop', 'crashed').ended).output).toBe('No odradek server to stop\n');
  expect(other.child.exitCode).toBeNull();
});

test('Windows and Linux share no locks, and neither displaces a silent holder of the other', async () => {
  const there = installation();
  await configure(there, 'shared.properties', 'shared');
  const start = () => there.odradek('server', 'start', 'shared.properties', '--format-if-new');
  const path = there.path('shared/.lock');
  const first = start();
  await first.printed(STARTED);
  first.child.kill('SIGSTOP');
  expect(() => takeLock(path)).toThrow(/a Windows system took this lock.*remove it/);
  await first.kill();
  fs.rmSync(path);

  const lock = takeLock(path);
  const refusal = { exitCode: 1, output: expect.stringMatching(/a Linux system took this lock/) };
  expect(await start().ended).toEqual(refusal);
  expect(await there.odradek('server', 'stop', 'shared').ended).toEqual(refusal);
  lock.release();
  await start().printed(STARTED);
});

test('odradek dev runs a batch file with its arguments, and gives its exit code', async () => {
  const there = installation();
  fs.writeFileSync(there.path('tests.cjs'), 'console.log(process.argv.slice(2).join("|"))');
  fs.writeFileSync(there.path('wrapper.cmd'), '@node tests.cjs %*\r\n@exit 7\r\n');
  const dev = there.odradek('dev', '--brokers', '1', '--', 'wrapper', 'two words', '-Dx=1');
  expect(await dev.ended).toEqual({ exitCode: 7, output: expect.stringContaining('two words|-Dx=1') });
});

test('the files of security init start a cluster, which Ctrl-C stops cleanly', async () => {
  const there = installation();
  await configure(there, 'plain.properties', 'secured');
  expect(await there.odradek('security', 'init', 'plain.properties').ended).toMatchObject({ exitCode: 0 });
  const cluster = there.odradek('cluster', 'start', 'secure');
  await cluster.printed(STARTED);
  cluster.child.kill('SIGINT');
  expect((await cluster.ended).output).toContain('ended with exit code 0');
});

test('cluster restore fills an empty directory from a backup', async () => {
  const there = installation();
  fs.mkdirSync(there.path('store'));
  fs.writeFileSync(there.path('backup.key'), Buffer.alloc(32, 'key').toString('base64'));
  const backup = [
    'remote.log.storage.system.enable=true',
    'remote.log.storage.url=store',
    'backup.key.file=backup.key',
    'backup.interval.ms=1000',
  ];
  for (const name of ['original', 'restored']) {
    await configure(there, `${name}.properties`, name);
    fs.appendFileSync(there.path(`${name}.properties`), ['', ...backup].join('\r\n'));
  }
  const original = there.odradek('server', 'start', 'original.properties', '--format-if-new');
  await original.printed(STARTED);
  const points = async () =>
    (await there.odradek('cluster', 'points', 'original.properties', '--json').ended).output;
  await expect.poll(points, { timeout: 200_000 }).toContain('"oldestPartition"');
  await original.kill();
  const { exitCode, output } = await there.odradek('cluster', 'restore', 'restored.properties').ended;
  expect(exitCode, output).toBe(0);
  await there.odradek('server', 'start', 'restored.properties').printed(STARTED);
});

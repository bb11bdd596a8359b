import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CompressionTypes, Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RELEASE, VERSION } from '../../../src/common/base/version.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { hasEnded } from '../../support/commands/host-folder.ts';
import { fetchNpmTool } from '../../support/downloads/npm-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import {
  type CommandOptions,
  type RunningCommand,
  runCommand,
  startCommand,
} from '../../support/processes/run-command.ts';

/* The files of `npm run release`. */

const TARBALL = `odradek-${RELEASE}.tgz`;
const EXECUTABLE = `odradek-${RELEASE}-linux-${process.arch}`;

let root: string;
let release: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'odradek-release-'));
  release = join(root, 'release');
  await runCommand('npm', ['run', 'release', '--', release], { cwd: projectRoot, timeoutMs: 800_000 });
}, 900_000);

afterAll(() => rmSync(root, { recursive: true, force: true }));

test('the checksums cover the tarball, the executable and the packages', async () => {
  const { stdout } = await runCommand('sha256sum', ['--check', 'SHA256SUMS'], { cwd: release });
  const packages = [
    `_${RELEASE}_amd64.deb`,
    `-${RELEASE}-1.x86_64.rpm`,
    `_${RELEASE}_arm64.deb`,
    `-${RELEASE}-1.aarch64.rpm`,
  ];
  const names = [TARBALL, EXECUTABLE, ...packages.map(ending => `odradek${ending}`)];
  expect(stdout).toBe(names.map(name => `${name}: OK\n`).join(''));
});

test('the tarball has the addon for each platform, and the code only once', async () => {
  const files = (await runCommand('tar', ['-tzf', TARBALL], { cwd: release })).stdout.split('\n');
  expect(files.filter(name => name.endsWith('.node')).sort()).toEqual(
    ['darwin', 'linux', 'win32'].flatMap(system =>
      ['arm64', 'x64'].map(processor => `package/src/native/build/${system}-${processor}.node`),
    ),
  );
  // The command sets V8's flags before it loads the bundle.
  expect(
    files.filter(name => /^package\/(src\/(?!native\/)|dist\/(broker\/|common\/|.*\.map$))/.test(name)),
  ).toEqual(['package/dist/common/runtime/node/platform/tuning.js']);
});

test('Yarn 1 installs the tarball, and compiles no codec', { timeout: 600_000 }, async () => {
  const cwd = join(root, 'yarn');
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'package.json'), '{ "name": "user", "private": true }');
  const options = { cwd, env: userEnvironment(), timeoutMs: 500_000 };
  const registry = (await runCommand('npm', ['config', 'get', 'registry'], options)).stdout.trim();
  const flags = ['--non-interactive', '--registry', registry, '--cache-folder', join(root, 'yarn-cache')];
  writeFileSync(join(cwd, '.yarnrc'), 'disable-self-update-check true\n');
  const yarn = await fetchNpmTool('yarn');
  await runCommand(process.execPath, [yarn, 'add', ...flags, `file:${join(release, TARBALL)}`], options);
  expect(['lz4', 'zstd-napi'].filter(name => existsSync(join(cwd, 'node_modules', name)))).toEqual([]);
  const program = "require('odradek').createCluster({ brokers: 1 }).then(cluster => cluster.close())";
  await runCommand(process.execPath, ['--eval', program], options);
});

describe('the executable, without any program on the PATH,', () => {
  const start = (args: string[], options: CommandOptions = {}): RunningCommand =>
    startCommand(join(release, EXECUTABLE), args, {
      cwd: root,
      ...options,
      env: { PATH: join(root, 'nothing'), HOME: join(root, 'home'), TMPDIR: root, ...options.env },
    });
  const odradek = async (...args: string[]): Promise<string> => (await start(args).result).stdout;

  test('unpacks itself in several processes at once, and restores a file that was cut short', async () => {
    const versions = await Promise.all([1, 2, 3].map(() => odradek('--version')));
    expect(versions.join('')).toBe(`${VERSION}\n`.repeat(3));
    const cache = join(root, 'home/.cache/odradek');
    const [folder] = readdirSync(cache);
    truncateSync(join(cache, folder!, 'dist/bundle/odradek.cjs'), 10);
    expect(await odradek('--version')).toBe(`${VERSION}\n`);
  });

  test('refuses a cache that others can write, and runs when the advice is followed', async () => {
    mkdirSync(join(root, 'open/odradek'), { recursive: true });
    chmodSync(join(root, 'open/odradek'), 0o777);
    const withCache = (name: string) =>
      start(['--version'], { env: { XDG_CACHE_HOME: join(root, name) }, allowedExitCodes: [1] }).result;
    expect(await withCache('open')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('Set XDG_CACHE_HOME'),
    });
    expect((await withCache('private')).exitCode).toBe(0);
  });

  test('runs a command beside odradek dev', async () => {
    const command = [
      '/bin/sh',
      '-c',
      '"$0" topic list -b "$KAFKA_BOOTSTRAP_SERVERS"',
      join(release, EXECUTABLE),
    ];
    expect(await odradek('dev', '--brokers', '1', '--topic', 'orders', '--', ...command)).toContain('orders');
  });

  test('serves a schema registry, and shows the difference of two versions', async () => {
    writeFileSync(join(root, '1.proto'), 'syntax = "proto3"; message Order { int64 id = 1; }');
    writeFileSync(join(root, '2.proto'), 'syntax = "proto3"; message Order { int64 id = 1; bool paid = 2; }');
    const script = ['register orders 1.proto', 'register orders 2.proto', 'diff orders']
      .map(words => `"$0" schema ${words} --schema-registry "$SCHEMA_REGISTRY_URL"`)
      .join(' && ');
    const command = ['/bin/sh', '-c', script, join(release, EXECUTABLE)];
    expect(await odradek('dev', '--brokers', '1', '--registry', '--', ...command)).toMatch(
      /^\+ +bool paid = 2;$/m,
    );
  });

  test('runs a cluster with its workers, addons and locks, the commands and the console', async () => {
    const ports = await freePorts(6);
    const defaults = ['9092', '9093', '9192', '9193', '9292', '9293'];
    mkdirSync(join(root, 'cluster'));
    const files = readdirSync(join(projectRoot, 'config/cluster')).filter(name =>
      name.endsWith('.properties'),
    );
    for (const name of files) {
      const text = readFileSync(join(projectRoot, 'config/cluster', name), 'utf8');
      const moved = text.replace(/\b9[012]9[23]\b/g, port => String(ports[defaults.indexOf(port)]));
      writeFileSync(join(root, 'cluster', name), moved);
    }
    const lines: string[] = [];
    const cluster = start(['cluster', 'start', 'cluster', '--console'], {
      onLine: line => lines.push(line),
      timeoutMs: 280_000,
    });
    onTestFinished(async () => {
      cluster.child.kill('SIGTERM');
      await cluster.result;
    });
    const link = (): string | undefined => /http:\S+#token=\S+/.exec(lines.join('\n'))?.[0];
    await expect.poll(link, { timeout: 150_000 }).toBeDefined();
    // The console does not wait for the nodes.
    const started = () => lines.filter(line => /^\d \| .*"msg":"started"/.test(line));
    await expect.poll(started, { timeout: 150_000 }).toHaveLength(3);

    const address = `localhost:${ports[0]}`;
    await odradek('topic', 'create', 'events', '-p', '1', '-b', address);
    const codecs = ['gzip', 'snappy', 'lz4', 'zstd'];
    for (const codec of codecs) await odradek('produce', 'events', codec, '-z', codec, '-b', address);
    const consume = [
      '--bootstrap-server',
      address,
      '--topic',
      'events',
      '--from-beginning',
      '--max-messages',
      '4',
    ];
    expect(await odradek('kafka-console-consumer', ...consume)).toBe(`${codecs.join('\n')}\n`);

    // Only a worker checks a batch that holds more than 4 MiB.
    const producer = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    const messages = [{ value: Buffer.alloc(6 << 20) }];
    const [written] = await producer.send({ topic: 'events', compression: CompressionTypes.GZIP, messages });
    await producer.disconnect();
    expect(written!.baseOffset).toBe('4');

    const { pid } = cluster.child;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
    const nodes = children.filter(child =>
      readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('\0server\0'),
    );
    expect(nodes).toHaveLength(3);
    const mapped = nodes.map(node => readFileSync(`/proc/${node}/maps`, 'utf8')).join('');
    const addons = ['koffi', 'snappy', `native/build/linux-${process.arch}`];
    expect(addons.filter(name => new RegExp(`/${name}[^/]*\\.node$`, 'm').test(mapped))).toEqual(addons);

    const { ino } = statSync(join(root, 'data/cluster/node-1/.lock'));
    expect(readFileSync('/proc/locks', 'utf8')).toMatch(new RegExp(`OFDLCK .*WRITE .*:${ino} `));

    const client = await ConsoleClient.open(link()!);
    expect(String((await client.raw('GET', '/')).body)).toContain('<html');
    expect(JSON.stringify(await client.call('GET /api/topics', {}))).toContain('"events"');

    // The console ends after its parent, and may write its code cache until then.
    cluster.child.kill('SIGTERM');
    await expect.poll(() => children.filter(child => !hasEnded(Number(child)))).toEqual([]);
  });
});

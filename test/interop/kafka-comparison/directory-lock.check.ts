import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/broker-process.ts';
import { temporaryFolder } from '../../support/broker-target.ts';
import { ClusterProcess } from '../../support/cluster-process.ts';
import { HostFolder } from '../../support/host-folder.ts';
import { odradek } from '../../support/odradek-process.ts';
import { projectRoot } from '../../support/project.ts';

/* One process uses a log directory at a time (S12): beside Apache Kafka, and across the PID namespaces of containers. */

const CONTAINER = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];

function newFolder(): string {
  const folder = temporaryFolder('lock');
  onTestFinished(() => folder.remove());
  return folder.path;
}

function inContainer(launch: BrokerLaunch): BrokerLaunch {
  return {
    ...launch,
    command(configFile, workDirectory) {
      const command = launch.command(configFile, workDirectory);
      return {
        ...command,
        file: CONTAINER[0]!,
        args: [...CONTAINER.slice(1), command.file, ...command.args],
      };
    },
  };
}

test('Apache Kafka and Odradek refuse the directory of each other, until the other is killed', async () => {
  const folder = newFolder();
  const create = async (launch: BrokerLaunch, name: string): Promise<BrokerProcess> => {
    const options = { workDirectory: join(folder, name), dataDirectory: join(folder, 'data') };
    const broker = await ClusterProcess.createSingle(launch, options);
    onTestFinished(() => (broker.running ? broker.kill() : undefined));
    return broker;
  };
  const ours = await create(odradek(), 'ours');
  const oursElsewhere = await create(inContainer(odradek()), 'elsewhere');
  const theirs = await create(await apacheKafka(), 'theirs');

  await ours.start();
  await expect(theirs.start()).rejects.toThrow('did not start (1)');
  expect(readFileSync(join(folder, 'theirs', `${theirs.name}.log`), 'utf8')).toMatch(/acquire lock/);
  await expect(oursElsewhere.start()).rejects.toThrow('another container');
  await ours.kill();

  await theirs.start();
  await expect(ours.start()).rejects.toThrow(`in use by process ${theirs.pid}`);
  await expect(oursElsewhere.start()).rejects.toThrow('another container');
  await theirs.kill();
  await ours.start();
});

describe('a lock in another container', () => {
  const moduleOf = (name: string): string =>
    join(projectRoot, `dist/common/runtime/node/platform/${name}.js`);
  const started = new Set<ChildProcessWithoutNullStreams>();

  /** Starts a process that tries to take the lock with `lockers`, and keeps it. Resolves to `taken` or the error. */
  async function take(path: string, lockers: string, before: readonly string[] = CONTAINER): Promise<string> {
    const program = `
      import * as kernel from '${moduleOf('kernel-lock')}';
      import { takeLock } from '${moduleOf('directory-lock')}';
      try { takeLock(process.argv[1], [${lockers}]); console.log('taken'); }
      catch (error) { console.log(error.message); }
      process.stdin.resume();`;
    const [file, ...args] = [...before, process.execPath, '--input-type=module', '-e', program, path];
    const child = spawn(file!, args);
    started.add(child);
    onTestFinished(endAll);
    return String((await once(child.stdout, 'data'))[0]).trim();
  }

  /** The processes end without a release, as in a crash. */
  async function endAll(): Promise<void> {
    for (const child of started) {
      child.stdin.end();
      await once(child, 'close');
    }
    started.clear();
  }

  test.each(['lockWithKoffi', 'lockWithPerl', 'lockWithPython'])(
    'by %s keeps all others out, and ends with its process',
    async name => {
      const path = join(newFolder(), '.lock');
      expect(await take(path, `kernel.${name}`)).toBe('taken');
      for (const lockers of [`kernel.${name}`, 'kernel.lockWithKoffi', ''])
        expect(await take(path, lockers)).toBe(`${path} is locked by another process`);
      await endAll();
      expect(await take(path, `kernel.${name}`)).toBe('taken');
    },
  );

  test('of Apache Kafka, which names no process, is refused by a node that cannot lock', async () => {
    const path = join(newFolder(), '.lock');
    writeFileSync(path, '');
    expect(await take(path, "() => 'unavailable'")).toMatch(/cannot be seen from here.*remove it/);
    rmSync(path);
    expect(await take(path, "() => 'unavailable'")).toBe('taken');
  });

  test.each([
    { holder: 'a node that cannot lock', change: (claim: string) => claim },
    { holder: 'an earlier version', change: (claim: string) => claim.replace(/\w{16}/, 'a'.repeat(16)) },
  ])('of $holder is refused until the file is removed, or the machine restarts', async ({ change }) => {
    const path = join(newFolder(), '.lock');
    expect(await take(path, '')).toBe('taken');
    const claim = change(readFileSync(path, 'latin1'));
    writeFileSync(path, claim);
    expect(await take(path, 'kernel.lockWithKoffi')).toMatch(/cannot be seen from here.*remove it/);
    // The namespace around the containers sees the holder.
    expect(await take(path, 'kernel.lockWithKoffi', [])).toMatch(/locked by process (?!1$)\d+$/);
    await endAll();
    rmSync(path);
    expect(await take(path, 'kernel.lockWithKoffi')).toBe('taken');
    await endAll();
    writeFileSync(path, claim.replace(/@\w+/, '@0therb00'));
    expect(await take(path, '')).toBe('taken');
  });
});

test('tools refuse a node of another container, and the machine around it can stop that node', async () => {
  const folder = await HostFolder.create();
  const elsewhere = `${CONTAINER.join(' ')} odradek`;
  const node = folder.start(`${elsewhere} server start server.properties --format-if-new`);
  onTestFinished(() => void node.child.kill('SIGKILL'));
  await node.started(1);
  for (const command of [
    'server stop server.properties',
    'host stop -c server.properties',
    'quorum save recovery -c server.properties',
    'host status -c server.properties',
    'host start -c server.properties --brokers 1',
    'storage format --standalone -t b2RyYWRlay10ZXN0LWNsdQ -c server.properties',
  ]) {
    const { stderr } = await folder.run(`${elsewhere} ${command}`, [1]);
    expect(stderr, command).toContain('in use by a process of another container');
  }
  expect((await folder.run('odradek server stop server.properties')).stdout).toContain('Stopped process');
  expect((await node.result).exitCode).toBe(0);
});

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { freePorts } from '../../../../support/processes/free-ports.ts';
import { HostFolder } from '../../../../support/commands/host-folder.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* The commands that format storage by themselves, on directories that are missing. */

const HOST = 'odradek host start -c server.properties --brokers 2';
const SERVER = 'odradek server start server.properties --format-if-new';

const textOf = (path: string): string => readFileSync(join(projectRoot, 'config', path), 'utf8');

/** The indented lines of a message: its commands, or its list of paths. */
function remedyIn(message: string): string[] {
  return Array.from(message.matchAll(/^ {2}(.*)$/gm), match => match[1]!);
}

async function usedHost(properties = {}): Promise<HostFolder> {
  const folder = await HostFolder.create(properties);
  const host = await folder.start(HOST).started(2);
  await runTool(['topic', 'create', 'orders', '-p', '1', '-r', '2', '-b', folder.bootstrap]);
  await runTool(['produce', 'orders', 'kept', '-b', folder.bootstrap]);
  await host.stop();
  return folder;
}

async function orders({ bootstrap }: HostFolder): Promise<string> {
  return (await runTool(['consume', 'orders', '-n', '1', '-b', bootstrap])).stdout;
}

describe('a host that has run before', () => {
  test('does not start while a directory is missing, and has its records when the disk is back', async () => {
    const folder = await usedHost();
    await folder.run('mv data disk');
    for (const command of [HOST, SERVER]) {
      expect(await folder.refusal(command)).toMatch(/node-1\.formatted[\s\S]*mount/);
    }
    expect(folder.has('data')).toBe(false);

    // Without the note, as an earlier version leaves a host: the other broker's directory is the sign.
    await folder.run('rm *.formatted; mv disk data; mv data/node-1 disk; mkdir data/node-1');
    for (const command of [HOST, HOST.replace('2', '1'), SERVER]) {
      expect(await folder.refusal(command)).toMatch(/node-1: not formatted.*node-1-2[\s\S]*mount/);
    }
    await folder.run('rmdir data/node-1; mv disk data/node-1');
    await folder.start(HOST).started(2);
    expect(await orders(folder)).toBe('kept\n');
  });

  test('goes on after the advice for a lost disk, and for a lost controller', async () => {
    const folder = await usedHost({ 'log.dirs': 'data/node-1,second/node-1' });
    await folder.run('rm -r second/node-1-2');
    expect(await folder.refusal(HOST)).toMatch(/^\S+second\/node-1-2: not formatted/);
    await folder.run('rm -r data/node-1-2');
    await folder.run(remedyIn(await folder.refusal(HOST)).join('\n'));
    const host = await folder.start(HOST).started(2);
    expect(await orders(folder)).toBe('kept\n');
    await host.stop();

    await folder.run('rm -r data/node-1');
    const paths = remedyIn(await folder.refusal(HOST));
    await folder.run(paths.map(path => `mv ${path} ${path}.old`).join('\n'));
    expect((await folder.start(HOST).started(2)).output.match(/Formatted/g)).toHaveLength(4);
  });
});

describe('a new node', () => {
  test('whose file names other controllers founds no cluster, and joins theirs after the advice', async () => {
    const [first, second] = [await HostFolder.create(), await HostFolder.create()];
    const servers = `${first.controller},${second.controller},127.0.0.1:${(await freePorts(1))[0]}`;
    first.configure({ 'controller.quorum.bootstrap.servers': servers });
    second.configure({ 'controller.quorum.bootstrap.servers': servers, 'node.id': '100' });
    const host = HOST.replace('2', '1');
    expect(await first.refusal(SERVER)).toContain(second.controller);
    expect(await first.refusal('odradek cluster start .')).toContain(second.controller);
    const [founding] = remedyIn(await first.refusal(host));
    const [, joining] = remedyIn(await second.refusal(host));
    expect([first.has('data'), second.has('data')]).toEqual([false, false]);

    const id = (await first.run('odradek storage random-uuid')).stdout.trim();
    await first.run(founding!.replace('ID', id));
    await second.run(joining!.replace('ID', id));
    await Promise.all([first.start(host).started(1), second.start(HOST).started(2)]);
    const { stdout } = await second.run(`odradek cluster status -b ${second.bootstrap} --json`);
    expect(JSON.parse(stdout)).toMatchObject({
      clusterId: id,
      brokers: [{ id: 1 }, { id: 100 }, { id: 101 }],
    });
  });

  test.each([
    ['other fixed voters', (own: string) => ({ 'controller.quorum.voters': `1@${own},9@127.0.0.1:9` })],
    ['a broker alone', () => ({ 'process.roles': 'broker', listeners: 'PLAINTEXT://127.0.0.1:0' })],
  ])('is not given a cluster id of its own with %s', async (_what, properties) => {
    const folder = await HostFolder.create();
    folder.configure(properties(folder.controller));
    const commands = remedyIn(await folder.refusal(HOST));
    await folder.run(commands.join('\n').replace('ID', 'b2RyYWRlay10ZXN0LWNsdQ'));
    expect(folder.has('data/node-1/meta.properties')).toBe(true);
  });

  test('is not formatted by the commands of the service files', async () => {
    const commands = [
      'server start server.properties',
      ...['systemd/odradek.service', 'systemd/host.conf'].map(
        path => /^ExecStart=odradek (.*)$/m.exec(textOf(path))![1]!,
      ),
    ];
    const folder = await HostFolder.create();
    for (const command of commands) {
      expect(await folder.refusal(`odradek ${command.replace('/etc/odradek/', '')}`)).toContain('mount');
    }
    expect(folder.has('data')).toBe(false);
  });
});

describe("--format-if-new with the image's configuration", () => {
  /** A folder with the image's configuration and an empty volume, and the command that starts it. */
  async function container(): Promise<{ folder: HostFolder; command: string }> {
    const folder = await HostFolder.create();
    const configuration = textOf('docker/server.properties')
      .replace('PLAINTEXT://:9092', `PLAINTEXT://${folder.bootstrap}`)
      .replace(/\$\{env:ADVERTISED_HOST\}:9092/, folder.bootstrap)
      .replaceAll('localhost:9093', folder.controller)
      .replace('0.0.0.0:9404', `127.0.0.1:${(await freePorts(1))[0]}`)
      .replace('/var/lib/odradek', 'volume');
    writeFileSync(join(folder.path, 'server.properties'), configuration);
    await folder.run('mkdir -p volume/lost+found');
    return { folder, command: SERVER };
  }

  test('starts on an empty volume, keeps its cluster, and never formats over data', async () => {
    const { folder, command } = await container();
    const first = await folder.start(command).started(1);
    await folder.run(`odradek topic create kept -b ${folder.bootstrap}`);
    await first.stop();
    const second = await folder.start(command).started(1);
    expect((await folder.run(`odradek topic list -b ${folder.bootstrap}`)).stdout).toContain('kept');
    await second.stop();
    await folder.run('rm volume/meta.properties');
    expect(await folder.refusal(command)).toContain('meta.properties');
  });

  test('founds no cluster if the configuration names other controllers', async () => {
    const { folder, command } = await container();
    const other = `127.0.0.1:${(await freePorts(1))[0]}`;
    folder.configure({ 'controller.quorum.bootstrap.servers': `${folder.controller},${other}` });
    expect(await folder.refusal(command)).toContain('names controllers elsewhere');
  });
});

test('cluster start formats a node that is added, and none that has run', async () => {
  const folder = await HostFolder.create();
  const broker = { 'process.roles': 'broker', listeners: 'PLAINTEXT://127.0.0.1:0' };
  folder.configure({}, 'nodes/1.properties');
  const start = 'odradek cluster start nodes';
  await (await folder.start(start).started(1)).stop();
  folder.configure({ ...broker, 'node.id': '2', 'log.dirs': 'data/node-2' }, 'nodes/2.properties');
  await (await folder.start(start).started(2)).stop();
  for (const id of [1, 2]) {
    await folder.run(`mv data/node-${id} disk`);
    expect(await folder.refusal(start)).toContain(`node-${id}: not formatted, but node ${id} has run before`);
    await folder.run(`mv disk data/node-${id}`);
  }
});

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { expect, test } from 'vitest';
import { RELEASE } from '../../../src/common/base/version.ts';
import { HostFolder } from '../../support/commands/host-folder.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

/* A machine goes from one broker to several and back, and from one version to the next. */

const HOST = 'odradek host start -c server.properties --brokers 2';
const textOf = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');

test('a host leaves transactions working for the one broker that ran before it', async () => {
  const folder = await HostFolder.create();
  const commit = async (): Promise<void> => {
    const kafka = new Kafka({ brokers: [folder.bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ transactionalId: 't', retry: { initialRetryTime: 50, retries: 10 } });
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'orders', messages: [{ value: 'x' }] });
    await transaction.commit();
    await producer.disconnect();
  };
  const server = 'odradek server start server.properties --format-if-new';
  const before = await folder.start(server).started(1);
  await runTool(['topic', 'create', 'orders', '-b', folder.bootstrap]);
  await commit();
  await before.stop();
  const host = await folder.start(HOST).printed(/a topic gets more replicas/);
  await host.stop();
  const after = await folder.start(server).started(1);
  await commit();
  expect(after.output).toMatch(/"level":"warn".*--brokers 1 --resize/);
});

test('host restart leaves a controller running while the quorum needs it', async () => {
  const folders = [await HostFolder.create(), await HostFolder.create(), await HostFolder.create()];
  const voters = folders.map(({ controller }, index) => `${index + 1}@${controller}`).join();
  const start = async (index: number): Promise<void> => {
    const folder = folders[index]!;
    folder.configure({ 'node.id': String(index + 1), 'controller.quorum.voters': voters });
    await folder.run('odradek storage format -t b2RyYWRlay10ZXN0LWNsdQ -c server.properties');
    await folder.start(HOST.replace('2', '1')).started(1);
  };
  await Promise.all([start(0), start(1)]);
  const restart = folders[0]!.start('odradek host restart -c server.properties');
  await restart.printed(/Waiting: node 1 cannot be stopped yet: controller 3 is down/);
  await start(2);
  expect(await restart.result).toMatchObject({
    exitCode: 0,
    stdout: expect.stringContaining('in sync again'),
  });
});

/** Lays this build out as `npm install --global --prefix` does, as if it were of another commit. */
function install(prefix: string, build: string): void {
  const root = join(prefix, 'lib/node_modules/odradek');
  const filter = (path: string): boolean => !/\.(d\.ts|map|cache)$/.test(path);
  for (const name of ['bin', 'dist', 'package.json'])
    cpSync(join(projectRoot, name), join(root, name), { recursive: true, filter });
  writeFileSync(join(root, 'dist/build.json'), JSON.stringify({ build }));
  symlinkSync(join(projectRoot, 'node_modules'), join(root, 'node_modules'));
  mkdirSync(join(prefix, 'bin'));
  symlinkSync('../lib/node_modules/odradek/bin/odradek.mjs', join(prefix, 'bin/odradek'));
}

test('a host that runs from a link goes to a later commit of the same version', async () => {
  const folder = await HostFolder.create();
  const builds = { old: '7.g0000000a', new: '8.g0000000b' };
  const [older, newer] = Object.values(builds).map(build => `${RELEASE}+${build}`);
  for (const [name, build] of Object.entries(builds))
    install(join(folder.path, `opt/odradek-${name}`), build);
  const here = (line: string): string =>
    line
      .replaceAll('/opt/', `${folder.path}/opt/`)
      .replace('/etc/odradek/', '')
      .replace('sudo ', `${folder.path}/opt/odradek/bin/`);
  const step = (pattern: RegExp): string => here(pattern.exec(textOf('docs/operators/UPGRADING.md'))![1]!);
  const versions = async (): Promise<unknown[]> => {
    const { stdout } = await folder.run(`odradek cluster status -b ${folder.bootstrap} --json`);
    return (JSON.parse(stdout).brokers as { version: string | null }[]).map(({ version }) => version);
  };
  await folder.run(here('ln -sfn /opt/odradek-old /opt/odradek'));
  await folder.run('odradek storage format --standalone -t b2RyYWRlay10ZXN0LWNsdQ -c server.properties');
  await folder
    .start(
      `${here(`/opt/odradek/bin/${/^ExecStart=(.+)$/m.exec(textOf('config/systemd/host.conf'))![1]!}`)} --brokers 2`,
    )
    .started(2);
  await runTool(['produce', 'orders', 'kept', '-b', folder.bootstrap]);
  expect(await versions()).toEqual([older, older]);

  // The link still leads to the old version.
  const restart = step(/`([^`]*odradek host restart --rolling[^`]*)`/);
  const early = await folder.run(restart.replace('/opt/odradek/', '/opt/odradek-new/'), [1]);
  expect(early.stderr).toContain(
    `broker 2 runs version ${older} again, and this command is version ${newer}`,
  );

  await folder.run(here('ln -sfn /opt/odradek-new /opt/odradek'));
  process.kill(folder.pidOf('data/node-1-2'), 'SIGTERM');
  await expect.poll(versions).toEqual([older, newer]);
  const doctor = async (): Promise<string> =>
    (await runTool(['doctor', folder.bootstrap])).stdout.replace(/ +/g, ' ');
  expect(await doctor()).toContain(`warning broker 1 runs odradek ${older}; broker 2 runs odradek ${newer}`);

  await folder.run(restart);
  expect(await versions()).toEqual([newer, newer]);
  expect(await doctor()).toContain(`versions cluster ok all brokers that answer run odradek ${newer}\n`);
  expect((await runTool(['consume', 'orders', '-n', '1', '-b', folder.bootstrap])).stdout).toBe('kept\n');
});

import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { temporaryFolder } from '../support/broker-target.ts';
import { snippetsOf } from '../support/document-snippets.ts';
import { freePorts } from '../support/free-ports.ts';
import { projectRoot } from '../support/project.ts';
import { awaitBackup } from '../support/restore-site.ts';
import { type RunningCommand, runCommand, startCommand } from '../support/run-command.ts';

const IDS = [1, 2, 3];
const PORTS = ['9092', '9093', '9404'];
const ODRADEK = join(projectRoot, 'bin/odradek.mjs');

test('the path to production leads to a secured cluster with a backup, which survives a rolling restart', {
  timeout: 600_000,
}, async () => {
  const [configuration] = snippetsOf('docs/operators/PRODUCTION.md', 'properties');
  const [secure, format, use, rehearse, ...others] = snippetsOf('docs/operators/PRODUCTION.md', 'sh');
  expect(others).toEqual([]);
  const { path: root, remove } = temporaryFolder('production');
  const nodes = new Map<number, RunningCommand>();
  onTestFinished(async () => {
    for (const { child } of nodes.values()) child.kill('SIGKILL');
    await Promise.allSettled([...nodes.values()].map(({ result }) => result));
    remove();
  });

  // Each machine is a folder and three ports on loopback.
  const ports = await freePorts(IDS.length * PORTS.length);
  const machine = (id: number) => join(root, `machine-${id}`);
  const on = (id: number, text: string) =>
    text
      .replaceAll('0.0.0.0', `kafka-${id}`)
      .replace(
        /kafka-(\d):(\d+)/g,
        (_, node, port) => `127.0.0.1:${ports[(node - 1) * PORTS.length + PORTS.indexOf(port)]}`,
      )
      .replace(/\/(var\/lib|etc)\/odradek/g, machine(id))
      .replaceAll('/mnt/backup/kafka', join(root, 'store'));
  const sh = (text: string, id = 1) =>
    runCommand('sh', ['-ec', `odradek() { '${ODRADEK}' "$@"; }\n${on(id, text)}`], { cwd: root });
  const start = async (id: number) => {
    const node = startCommand(ODRADEK, ['server', 'start', 'server.properties'], {
      cwd: machine(id),
      timeoutMs: 600_000,
    });
    nodes.set(id, node);
    const isReady = () => sh(`curl -fsS http://kafka-${id}:9404/readyz`);
    await Promise.race([node.result, vi.waitFor(isReady, { timeout: 120_000, interval: 500 })]);
  };

  for (const name of ['nodes', 'store']) mkdirSync(join(root, name));
  for (const id of IDS) {
    const text = configuration!.text.replace(/^(.*\n){3}/, lines => lines.replace(/\b1\b/g, `${id}`));
    writeFileSync(join(root, `nodes/${id}.properties`), on(id, text));
  }
  await sh(secure!.text);
  for (const id of IDS) {
    mkdirSync(join(machine(id), 'secure'), { recursive: true });
    copyFileSync(join(root, `secure/node-${id}.properties`), join(machine(id), 'server.properties'));
    for (const name of [`node-${id}.pem`, 'authority.pem', 'format.args', 'backup.key'])
      copyFileSync(join(root, 'secure', name), join(machine(id), 'secure', name));
    await sh(format!.text, id);
  }
  await Promise.all(IDS.map(start));
  expect((await sh(use!.text)).stdout).toContain(' 0 without a leader');
  await awaitBackup(join(root, 'store'), IDS);
  await sh(rehearse!.text);

  const admin = '-b kafka-1:9092,kafka-2:9092 --command-config secure/admin.conf';
  for (const id of IDS) {
    nodes.get(id)!.child.kill('SIGTERM');
    await nodes.get(id)!.result;
    await sh(`odradek produce orders without-${id} ${admin}`);
    await start(id);
  }
  const { stdout } = await sh(`odradek consume orders -e ${admin}`);
  expect(stdout.trim().split('\n').sort()).toEqual(['hello', 'without-1', 'without-2', 'without-3']);
});

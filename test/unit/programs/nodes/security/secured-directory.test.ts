import { X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { WORKER_TASKS } from '../../../../../src/broker/server/wiring/worker-tasks.ts';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';

/* odradek security on the files of a cluster that does not run. */

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-secured-directory-'));
  mkdirSync(join(root, 'nodes'));
});

afterEach(() => rmSync(root, { recursive: true, force: true }));

/** Returns what the command prints. Rejects with its error. */
async function odradek(...args: string[]): Promise<string> {
  const lines: string[] = [];
  const context = {
    runtime: new NodeRuntime({ tasks: WORKER_TASKS }),
    workingDirectory: root,
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: (line: string) => void lines.push(line),
    complain: (line: string) => void lines.push(line),
  };
  await runOdradek(args, '0', context, () => {});
  return lines.join('\n');
}

/** A node whose voters are in the metadata log. */
function writeNode(id: number, { folder = 'nodes', roles = 'broker,controller', more = '' } = {}): string {
  const path = join(folder, `server-${id}.properties`);
  const lines = [
    `process.roles=${roles}`,
    `node.id=${id}`,
    `listeners=PLAINTEXT://localhost:${9000 + id}${roles === 'broker' ? '' : `,CONTROLLER://localhost:${9100 + id}`}`,
    'controller.listener.names=CONTROLLER',
    'controller.quorum.bootstrap.servers=localhost:9101',
    `log.dirs=data/node-${id}`,
    more,
  ];
  writeFileSync(join(root, path), lines.join('\n'));
  return path;
}

const read = (name: string): string => readFileSync(join(root, 'secure', name), 'utf8');
const mode = (name: string): number => statSync(join(root, 'secure', name)).mode & 0o777;

function isIssuedBy(node: number, authority: string): boolean {
  const certificate = new X509Certificate(read(`node-${node}.pem`));
  return certificate.verify(new X509Certificate(authority).publicKey);
}

test('several controllers without fixed voters are formatted as the first voters', async () => {
  for (const id of [1, 2, 3]) writeNode(id);
  const text = await odradek('security', 'init', 'nodes');
  expect(text).toContain('-c secure/node-1.properties @secure/format.args @secure/controllers.args');
  expect(read('controllers.args')).toMatch(
    /^--initial-controllers\n1@localhost:9101:[\w-]{22},2@localhost:9102:[\w-]{22},3@localhost:9103:[\w-]{22}\n$/,
  );
  await expect(odradek('security', 'init', 'nodes')).rejects.toThrow('nothing is overwritten');
});

test('what an interrupted command has left is written anew', async () => {
  writeNode(1);
  await odradek('security', 'init', 'nodes');
  const key = read('authority.key');
  // As it is after the end of the process in the middle.
  writeFileSync(join(root, 'secure/unfinished'), '');
  unlinkSync(join(root, 'secure/admin.conf'));
  await expect(odradek('security', 'renew')).rejects.toThrow(
    'security init was interrupted here: run it again',
  );
  await odradek('security', 'init', 'nodes');
  expect(read('authority.key')).not.toBe(key);
  expect(read('admin.conf')).toContain('security.protocol=SASL_SSL');
  await odradek('security', 'renew');
});

test('a node is added with a certificate of the same authority and the login of the others', async () => {
  writeNode(1);
  await odradek('security', 'init', 'nodes');
  const text = await odradek('security', 'add-node', writeNode(2, { folder: '.', roles: 'broker' }));
  expect(text).toContain('odradek storage format -c secure/node-2.properties @secure/format.args');
  expect(isIssuedBy(2, read('authority.pem'))).toBe(true);
  expect([mode('node-2.pem'), mode('node-2.properties')]).toEqual([0o600, 0o600]);
  const login = /sasl\.jaas\.config=.*|super\.users=.*/g;
  expect(read('node-2.properties').match(login)).toEqual(read('node-1.properties').match(login));

  const controller = await odradek('security', 'add-node', writeNode(3, { folder: '.' }));
  expect(controller).toContain('format --no-initial-controllers -c secure/node-3.properties');
  expect(read('node-3.properties')).toContain('controller.quorum.auto.join.enable=true');

  await expect(odradek('security', 'add-node', 'server-2.properties')).rejects.toThrow(
    'secure/node-2.properties is already of node 2',
  );
  const other = writeNode(4, {
    folder: '.',
    more: 'inter.broker.listener.name=OTHER\nlisteners=OTHER://:1,CONTROLLER://:2\nlistener.security.protocol.map=OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT',
  });
  await expect(odradek('security', 'add-node', other)).rejects.toThrow('use the same names');
});

test('the instructions for a machine name the key of the backup', async () => {
  const more =
    'remote.log.storage.system.enable=true\nremote.log.storage.url=/mnt/a\nbackup.key.file=secure/backup.key';
  writeNode(1, { more });
  const files = 'authority.pem, backup.key and format.args in secure';
  expect(await odradek('security', 'init', 'nodes')).toContain(files);
  expect(await odradek('security', 'add-node', writeNode(2, { folder: '.', more }))).toContain(files);
  expect(await odradek('security', 'add-node', writeNode(3, { folder: '.' }))).toContain(
    'the other brokers make a backup',
  );
});

test('certificates are renewed, and the authority in three steps', async () => {
  for (const id of [1, 2]) writeNode(id);
  await odradek('security', 'init', 'nodes');
  const old = read('authority.pem');
  const [first, second] = [read('node-1.pem'), read('node-2.pem')];
  await odradek('security', 'renew', '1');
  expect(read('node-1.pem')).not.toBe(first);
  expect(read('node-2.pem')).toBe(second);
  expect(mode('node-1.pem')).toBe(0o600);
  await expect(odradek('security', 'renew', '7')).rejects.toThrow('there is no node 7; there are 1, 2');
  await expect(odradek('security', 'renew', '--drop-old-authority')).rejects.toThrow(
    'there is no old authority',
  );

  await odradek('security', 'renew', '--new-authority');
  const both = read('authority.pem');
  expect(both.endsWith(old)).toBe(true);
  expect(mode('authority.key')).toBe(0o600);
  await expect(odradek('security', 'renew', '--new-authority')).rejects.toThrow(
    'finish the last change first',
  );
  expect(await odradek('security', 'renew', '1')).toContain('Do the same for nodes 2');
  await expect(odradek('security', 'renew', '--drop-old-authority')).rejects.toThrow(
    'nodes 2 have certificates',
  );
  expect(await odradek('security', 'renew')).toContain('security renew --drop-old-authority');
  await odradek('security', 'renew', '--drop-old-authority');
  expect(both).toBe(read('authority.pem') + old);
  expect([1, 2].map(id => isIssuedBy(id, read('authority.pem')))).toEqual([true, true]);
});

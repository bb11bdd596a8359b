import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { CACHE_CLIENT, command, createNode, NODE } from './nodes.ts';
import { Realm } from './realm.ts';

/* What a start, `odradek doctor` and `odradek config check` say of a wrong principal, key version or clock. */

const JAAS_KEY = 'listener.name.clients.gssapi.sasl.jaas.config';

const folder = temporaryFolder('kerberos-diagnosis');
let realm: Realm;
let node: BrokerProcess;

beforeAll(async () => {
  realm = await Realm.start(folder.path);
  await realm.add(NODE, 'alice', 'web/localhost', 'kafka/elsewhere', 'gone/localhost');
  await realm.administer('delprinc', 'gone/localhost');
  // This node needs no ticket of its own.
  const properties = { 'listener.security.protocol.map': 'CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT' };
  node = await createNode(realm, 'node', properties);
  await node.start();
});

afterAll(async () => {
  await node?.dispose();
  await realm?.dispose();
  folder.remove();
});

/** The exit code and the output, in one line. */
async function outcomeOf(...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool(words, { environment: process.env });
  return `exit ${exitCode}: ${stdout}${stderr}`.replace(/\s+/g, ' ');
}

const doctor = (file = realm.clientFile('alice')) =>
  outcomeOf('doctor', node.bootstrap, '--command-config', file);

const check = (login = realm.loginOf(NODE)) =>
  outcomeOf('config', 'check', node.configFile, '--override', `${JAAS_KEY}=${login}`);

async function restartKdc(clockOffsetMinutes: number): Promise<void> {
  await realm.kill();
  realm.clockOffsetMinutes = clockOffsetMinutes;
  await realm.start();
}

test('both commands find nothing wrong with a sound node', async () => {
  expect(await doctor()).toMatch(/^exit 0: .*the broker accepts the login/);
  expect(await check()).toMatch(/^exit 0: .*0 errors, 0 warnings/);
});

describe('a wrong principal', () => {
  test('of the service is named by doctor', async () => {
    const asking = (service: string) => doctor(realm.clientFile(service, realm.loginOf('alice'), service));
    expect(await asking('kafak')).toMatch(/^exit 1: .*the KDC does not know the principal kafak\/localhost/);
    expect(await asking('web')).toMatch(/^exit 1: .*the ticket is not for kafka\/localhost@/);
  });

  test('of the client is named by doctor', async () => {
    expect(await doctor(realm.clientFile('gone/localhost'))).toMatch(
      /does not know the principal gone\/localhost@.*The cause is on this machine or at the KDC/,
    );
  });

  test('of the listener is named by config check', async () => {
    expect(await check(realm.loginOf('gone/localhost'))).toMatch(
      /^exit 1: .*not know the principal gone\/localhost@/,
    );
    expect(await check(realm.loginOf('kafka/elsewhere'))).toMatch(
      /^exit 0: .*warning: .*advertised host localhost is not the host in its principal kafka\/elsewhere@/,
    );
  });

  test('or a missing keytab stops the start', async () => {
    const other = await createNode(realm, 'other');
    const start = async (login: string) => {
      const args = [other.configFile, '--override', `${JAAS_KEY}=${login}`];
      const result = await runCommand(join(projectRoot, 'bin/kafka-server-start.sh'), args, {
        allowedExitCodes: [1],
      });
      return result.stderr;
    };
    expect(await start(realm.loginOf('nobody'))).toContain(
      `${realm.keytabOf('nobody')} cannot be read (ENOENT)`,
    );
    expect(await start(realm.loginOf(NODE).replace(`"${NODE}@`, '"kafka/h@'))).toMatch(
      /has no key of kafka\/h@.*Its principals are: kafka\/localhost@/,
    );
  });
});

test('a file that is no keytab is named by config check', async () => {
  const login = realm.loginOf(NODE).replace(realm.keytabOf(NODE), realm.configFile);
  expect(await check(login)).toMatch(/^exit 1: .*krb5.conf is not a keytab/);
});

test('a broker that is given by its IP address gets the ticket of its host name', async () => {
  const address = node.bootstrap.replace('localhost', '127.0.0.1');
  expect(await command(address, realm.clientFile('alice'), 'topic', 'list')).toMatchObject({ exitCode: 0 });
});

test.each(['1', '300'])('the right key is accepted when the KDC gives it the version %s', async version => {
  await realm.administer('modprinc', '-kvno', version, NODE);
  onTestFinished(() => realm.administer('modprinc', '-kvno', '2', NODE));
  expect(await doctor()).toMatch(/^exit 0: .*the broker accepts the login/);
  expect(await check()).toMatch(/^exit 0: .*0 errors, 0 warnings/);
});

test('a key version that the keytab lacks is named by both commands', async () => {
  const newer = join(folder.path, 'newer.keytab');
  await realm.newKey(NODE, newer);
  onTestFinished(() => copyFileSync(newer, realm.keytabOf(NODE)));
  expect(await doctor()).toMatch(
    /^exit 1: .*key version 3 of kafka\/localhost@\S+ which the broker's keytab lacks/,
  );
  expect(await check()).toMatch(
    /^exit 1: .*the KDC has another key of kafka\/localhost@.*newest key version is 2/,
  );
});

test.each([
  ['ahead of', -10, /clock differs/, /clock differs/],
  ['behind', 10, /is its clock behind that of the KDC/, /clock is behind that of the KDC/],
])(
  "a broker's clock that is %s the KDC's is named by both commands",
  async (_, minutes, ofDoctor, ofCheck) => {
    await restartKdc(minutes);
    onTestFinished(() => restartKdc(0));
    expect(await doctor()).toMatch(ofDoctor);
    expect(await check()).toMatch(ofCheck);
  },
);

test('while the KDC is down, a node starts and admits tickets, and config check says what it has not checked', async () => {
  const file = join(folder.path, 'cache.properties');
  writeFileSync(file, CACHE_CLIENT);
  await realm.kinit('alice');
  expect(await doctor(file)).toMatch(/^exit 0/);
  await realm.kill();
  await node.stop();
  await node.start();
  expect(await command(node.bootstrap, file, 'topic', 'create', 'events')).toMatchObject({ exitCode: 0 });
  expect(await doctor()).toMatch(/^exit 1: .*Cannot contact any KDC/);
  expect(await check()).toMatch(/^exit 0: .*warning: .*Cannot contact any KDC.*not checked against the KDC/);
});

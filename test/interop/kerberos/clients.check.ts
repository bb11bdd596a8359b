import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { buildKerberosClients, fetchKcat } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { runProgram } from './java-programs.ts';
import { CACHE_CLIENT, command, createNode, kcatArguments, NODE } from './nodes.ts';
import { REALM, Realm } from './realm.ts';

/* Real clients and the commands log in by Kerberos, at a node with ACLs and short sessions. */

const SESSION_MS = 3_000;

const folder = temporaryFolder('kerberos-clients');
let realm: Realm;
let node: BrokerProcess;

const administer = (...words: string[]) => command(node.bootstrap, realm.clientFile(NODE), ...words);

beforeAll(async () => {
  realm = await Realm.start(folder.path);
  await realm.add(NODE, 'alice', 'bob', 'carol', 'etl/Nightly');
  node = await createNode(realm, 'node', {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:kafka',
    'listener.name.clients.gssapi.connections.max.reauth.ms': String(SESSION_MS),
    'listener.name.clients.sasl.kerberos.principal.to.local.rules':
      'RULE:[2:$1-$2](etl-.*)s/etl/job//L, RULE:[1:$1](alice|bob), RULE:[2:$1](kafka)',
  });
  await node.start();
  for (const words of [
    ...['events', 'kcat', 'jobs'].map(topic => ['topic', 'create', topic]),
    ...['events', 'kcat'].map(topic => ['acl', 'allow', 'User:alice', 'read', 'write', '--topic', topic]),
    ['acl', 'allow', 'User:job-nightly', 'write', '--topic', 'jobs'],
  ]) {
    expect(await administer(...words)).toMatchObject({ exitCode: 0, stderr: '' });
  }
});

afterAll(async () => {
  await node?.dispose();
  await realm?.dispose();
  folder.remove();
});

async function kcat(user: string, args: string[], input = '') {
  await realm.kinit(user);
  const options = { env: realm.kcatEnvironment, input, allowedExitCodes: [1] };
  return await runCommand(await fetchKcat(), [...kcatArguments(node.bootstrap), ...args], options);
}

test('kcat, which asks for the proof of the broker, writes and reads', async () => {
  expect(await kcat('alice', ['-P', '-t', 'kcat'], 'one\ntwo\n')).toMatchObject({ exitCode: 0 });
  expect((await kcat('alice', ['-C', '-t', 'kcat', '-e'])).stdout).toBe('one\ntwo\n');
});

test('the rules give the user name that ACLs know', async () => {
  expect(await kcat('etl/Nightly', ['-P', '-t', 'jobs'], 'one\n')).toMatchObject({ exitCode: 0 });
  expect((await kcat('bob', ['-P', '-t', 'jobs'], 'one\n')).stderr).toContain('Topic authorization failed');
});

test('a principal without a rule is refused, and the log has the rules', async () => {
  const { stderr } = await kcat('carol', ['-P', '-t', 'jobs'], 'one\n');
  expect(stderr).toContain(`gives carol@${REALM} no user name`);
  expect(readFileSync(node.logFile, 'utf8')).toContain('no rule applies. The rules are RULE:[2:$1-$2]');
});

test('Java logs in, and again on the same connection when its session ends', async () => {
  const args = [node.bootstrap, 'events', realm.clientFile('alice'), String(SESSION_MS)];
  const counts = await runProgram([...realm.javaFlags, 'Sessions', ...args]);
  expect(counts).toMatch(/^successful-reauthentication-total [1-9]/m);
  expect(counts).toMatch(/^failed-reauthentication-total 0/m);
});

/** The older releases send their ticket without a handshake. */
test.each([
  ['franz-go', 'newest'],
  ['sarama', 'newest'],
  ['franz-go', 'older'],
  ['sarama', 'older'],
] as const)('%s (%s) logs in and writes', async (client, age) => {
  const login = [realm.configFile, realm.keytabOf('alice'), 'alice', REALM];
  const { stdout } = await runCommand(await buildKerberosClients(age), [
    client,
    node.bootstrap,
    'events',
    ...login,
  ]);
  expect(stdout).toBe('ok\n');
});

test('a command uses the tickets of kinit, and says when there are none', async () => {
  const file = join(folder.path, 'cache.properties');
  writeFileSync(file, CACHE_CLIENT);
  await realm.kinit('alice');
  expect((await command(node.bootstrap, file, 'topic', 'list')).stdout).toMatch(/events[\s\S]*kcat/);
  writeFileSync(file, CACHE_CLIENT.replace('=true', '=true ticketCache="none"'));
  expect((await command(node.bootstrap, file, 'topic', 'list')).stderr).toContain(
    'no valid ticket. Run kinit',
  );
});

test('a script takes its login and the service name from the JAAS file in KAFKA_OPTS', async () => {
  const [jaas, file] = [join(folder.path, 'jaas.conf'), join(folder.path, 'bare.properties')];
  writeFileSync(jaas, `KafkaClient { ${realm.loginOf('alice').replace(';', ' serviceName=kafka;')} };`);
  writeFileSync(file, 'security.protocol=SASL_PLAINTEXT\n');
  const KAFKA_OPTS = [...realm.javaFlags, `-Djava.security.auth.login.config=${jaas}`].join(' ');
  const args = ['--bootstrap-server', node.bootstrap, '--command-config', file, '--list'];
  const { stdout } = await runCommand(join(projectRoot, 'bin/kafka-topics.sh'), args, {
    env: { ...process.env, KAFKA_OPTS },
  });
  expect(stdout).toBe('events\nkcat\n');
});

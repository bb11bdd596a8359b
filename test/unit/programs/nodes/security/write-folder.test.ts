import { execFileSync } from 'node:child_process';
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { relationOf } from '../../../../../src/programs/nodes/bundle/revisions.ts';
import { company, externalAt, INIT, machine, type Workstation, workstation } from '../install/workstation.ts';

const ALL = [100, 200, 300];
const STORE = 'listener.name.external.ssl.keystore';
const COMPANY = company();

let template: Record<string, string> | undefined;

/** The command syncs each file, so it runs only once. */
async function initialized(): Promise<Workstation> {
  const here = workstation();
  if (template === undefined) await here.odradek(`${INIT} --backup /mnt/backup/kafka`);
  template ??= here.snapshot();
  for (const [name, text] of Object.entries(template)) here.write(`secure/${name}`, text);
  return here;
}

test('a bundle carries each file that its configuration names, also from a folder that was moved', async () => {
  const here = await initialized();
  const keytab = Buffer.from([5, 2, 0, 0, 0xff, 0xfe, 13, 10]);
  const store = COMPANY.keyStore('one.example');
  here.write('secure/tls/one/key store.pem', Buffer.from(`\ufeff${store}`, 'utf16le'));
  here.write('secure/secrets', 'partitions=7\r\n');
  here.write('secure/assertion', keytab);
  const dropIn =
    '[Service]\nExecStart=\nExecStart=odradek host start --no-format -c /etc/odradek/server.properties';
  here.write('secure/host.conf', dropIn);
  here.write('secure/node-200.host.conf', `${dropIn} --brokers 2`);
  here.set([100], ...externalAt('one.example'), `${STORE}.location=secure/tls/one/key store.pem`);
  here.set(
    [100],
    `num.partitions=\${file:./secure/secrets:partitions}`,
    'sasl.oauthbearer.assertion.file=/etc/odradek/assertion',
  );
  here.set([100], 'config.providers=file', 'config.providers.file.param.allowed.paths=secure');
  renameSync(join(here.root, 'secure'), join(here.root, 'kept'));
  expect(await here.odradek('cluster bundle -d kept')).toContain('other brokers have the listener EXTERNAL');
  const { files, bundle } = machine(here, 'kafka-1', 'kept');
  expect(bundle.files.get('tls-one-key_store.pem')).toEqual(Buffer.from(`\ufeff${store}`, 'utf16le'));
  expect(files.get('server.properties')).toContain('location=/etc/odradek/tls-one-key_store.pem\n');
  expect(files.get('server.properties')).toContain('{file:/etc/odradek/secrets:partitions}\n');
  expect([files.get('secrets'), bundle.files.get('assertion'), bundle.host]).toEqual([
    'partitions=7\r\n',
    keytab,
    'kafka-1',
  ]);
  expect(files.get('host.conf')).toBe(dropIn);
  const other = machine(here, 'kafka-2', 'kept').files;
  expect([other.has('secrets'), other.get('host.conf')]).toEqual([
    false,
    expect.stringContaining('--brokers 2'),
  ]);
  expect(here.read('kept/prometheus.yml')).toContain("'kafka-2:9404', 'kafka-2:9405', 'kafka-3:9404']");
  expect(here.read('kept/kafka-2.bundle')).toContain('"odradekBundle": 2');
});

test('the files and variables of a machine are named, and left to its own check', async () => {
  const here = await initialized();
  here.set(
    ALL,
    ...externalAt('e#.example'),
    `${STORE}.location=/etc/ssl/kafka.p12`,
    `${STORE}.password=\${env:SECRET}`,
  );
  here.set(
    [300],
    `${STORE}.location=`,
    `${STORE}.key=\${file:/etc/ssl/k.key}`,
    `${STORE}.certificate.chain=\${file:/etc/ssl/k.crt}`,
  );
  const text = await here.odradek('cluster bundle');
  for (const name of ['kafka.p12', 'k.key'])
    expect(text).toContain(`/etc/ssl/${name} is not in secure, so the bundle does not carry it`);
  expect(machine(here, 'kafka-1').files.get('server.properties')).toContain('{env:SECRET}');
});

test.each([
  ['super.users=User:node;User:CN=node', 'super.users lacks User:admin'],
  ['super.users=User:admin;User:CN=node', 'brokers log in as User:node'],
  ['remote.log.storage.url=/mnt/other', 'All brokers must share one store'],
])('%s may be meant, and gets a warning', async (line, warning) => {
  const here = await initialized();
  here.set([200], line);
  expect(await here.odradek('cluster bundle')).toContain(warning);
});

test.each(['none', 'requested'])(
  'a listener with ssl.client.auth=%s makes no super users in silence',
  async asks => {
    const here = await initialized();
    here.set(ALL, 'super.users=User:admin;User:node;User:CN=node;User:ANONYMOUS');
    expect(await here.odradek('cluster bundle')).not.toContain('Warning');
    here.set(ALL, `listener.name.controller.ssl.client.auth=${asks}`);
    expect(await here.odradek('cluster bundle')).toContain(
      'everybody who reaches the listener CONTROLLER is a super user',
    );
  },
);

test('the repetition of an interrupted change of the authority makes the bundles, and gives the whole advice', async () => {
  const here = await initialized();
  const before = here.read('secure/kafka-1.bundle');
  const [, advice] = (await here.odradek('security renew --new-authority')).split('Next:');
  here.write('secure/kafka-1.bundle', before);
  const repeated = here.odradek('security renew --new-authority');
  await expect(repeated).rejects.toThrow(advice);
  await expect(repeated).rejects.toThrow("The bundles were made again, with today's files of the folder.");
  expect(machine(here, 'kafka-1').files.get('authority.pem')).toBe(here.read('secure/authority.pem'));
});

test("the manual's sed on a file with Windows line ends gets a warning, whose advice gives the intended value", async () => {
  const here = await initialized();
  const path = 'secure/node-300.properties';
  here.write(path, here.read(path).replaceAll('\n', '\r\n'));
  const run = (script: string) => execFileSync('sh', ['-c', script], { cwd: here.root });
  run(`sed -i 's|^log.dirs=.*|&,/data2/kafka|' ${path}`);
  const [advice] = /sed -i .* (?=FILE)/.exec(await here.odradek('cluster bundle'))!;
  run(advice + path);
  expect(await here.odradek('cluster bundle')).not.toContain('Warning');
  expect(machine(here, 'kafka-3').config.logDirs.at(-1)).toBe('/data2/kafka');
});

const EXTERNAL = externalAt('e#.example');

test.each<[string, string[], Record<string, string>?]>([
  ['secure/none.pem is not in secure', ['ssl.keystore.location=secure/none.pem']],
  [
    'certs/node-200.pem is outside of secure',
    ['ssl.keystore.location=certs/node-200.pem'],
    { 'certs/node-200.pem': '' },
  ],
  ['must not leave the workstation', ['backup.key.file=secure/authority.key']],
  [
    'secure/node-200.pem (ssl.keystore.location) contains none',
    [],
    { 'secure/node-200.pem': COMPANY.certificate },
  ],
  ['has expired on', [], { 'secure/node-200.pem': company('Old', 1e12).keyStore('kafka-2') }],
  [
    'node 100 would refuse the certificate in secure/node-200.pem',
    ['ssl.truststore.location=secure/company.pem'],
    { 'secure/node-200.pem': COMPANY.keyStore('kafka-2', 'node'), 'secure/company.pem': COMPANY.certificate },
  ],
  ['as User:CN=node. Add that to super.users', ['super.users=User:admin;User:node']],
  [
    'so nodes have no rights there. Set listener.name.controller.ssl.client.auth=required',
    ['listener.name.controller.ssl.client.auth=none'],
  ],
  ["with 'odradek security renew'", EXTERNAL],
  [
    'secure/e.pem (ssl.keystore.location) is not for that host',
    [...EXTERNAL, `${STORE}.location=secure/e.pem`],
    { 'secure/e.pem': COMPANY.keyStore('e1.example') },
  ],
  [
    'listener.name.external.ssl',
    [...EXTERNAL, 'listener.name.extrnal.ssl.keystore.location=secure/node-200.pem'],
  ],
  ['advertised.listeners lacks EXTERNAL', [EXTERNAL[0]!, EXTERNAL[2]!]],
  ['EXTERNAL has no host in advertised.listeners', externalAt('')],
  [
    'node 100 advertises kafka-1:9093 too',
    ['advertised.listeners=SASL_SSL://kafka-2:9092,CONTROLLER://kafka-1:9093'],
  ],
  ['cannot reach a loopback address', ['listeners=SASL_SSL://localhost:9092,CONTROLLER://:9093']],
  ['listens on port 9094, and advertises port 9092', ['listeners=SASL_SSL://:9094,CONTROLLER://:9093']],
  ['they cannot reach this broker', [...externalAt('kafka-2'), 'inter.broker.listener.name=EXTERNAL']],
  ['has kafka-1:9092, which no controller', ['controller.quorum.bootstrap.servers=kafka-1:9092']],
  [
    'another password for the user node',
    [
      'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="x";',
    ],
  ],
  [
    'All brokers must share one store',
    [
      'remote.log.storage.url=s3://other',
      'rsm.config.storage.s3.region=a',
      'rsm.config.storage.aws.credentials.provider.class=DefaultCredentialsProvider',
    ],
  ],
  ['node.id is 100', ['node.id=100']],
  ['the service cannot see /var/tmp', ['log.dirs=/var/tmp/data']],
  ['the key of the backup has 5 characters', [], { 'secure/backup.key': 'short' }],
  [
    'imports ldapts, and',
    ['authorizer.module=secure/a.mjs'],
    { 'secure/a.mjs': "import os from 'os';\nimport {\n  Client } from 'ldapts';" },
  ],
  ['has no line ExecStart=', [], { 'secure/host.conf': '' }],
  ['revisions.txt is corrupt', [], { 'secure/revisions.txt': '<<<<<<< HEAD' }],
])('nothing is written, and the refusal says: %s', async (reason, lines, files = {}) => {
  const here = await initialized();
  here.set([200], ...lines);
  for (const [path, content] of Object.entries(files)) here.write(path, content);
  const before = here.snapshot();
  await expect(here.odradek('cluster bundle')).rejects.toThrow(reason);
  expect(here.snapshot()).toEqual(before);
});

test('a renewal and a further machine get the same checks', async () => {
  const here = await initialized();
  here.set([200], 'ssl.truststore.location=secure/none.pem');
  const before = here.snapshot();
  for (const command of ['security renew', 'security renew --new-authority', 'cluster add kafka-4'])
    await expect(here.odradek(command)).rejects.toThrow('secure/none.pem is not in secure');
  expect(here.snapshot()).toEqual(before);
});

test('a folder keeps its history without its bundles and its authority key, and a copy has its own', async () => {
  const here = await initialized();
  const first = machine(here, 'kafka-1').bundle;
  cpSync(join(here.root, 'secure'), join(here.root, 'copy'), { recursive: true });
  for (const name of ['kafka-1.bundle', 'authority.key']) rmSync(join(here.root, 'secure', name));
  here.write('secure/revisions.txt', `\ufeff${here.read('secure/revisions.txt').replaceAll('\n', '\r\n')}`);
  here.set(ALL, 'log.retention.hours=8760');
  expect(await here.odradek('cluster bundle')).not.toContain('Warning');
  await here.odradek('security renew -d copy');
  const [second, stale] = [machine(here, 'kafka-1'), machine(here, 'kafka-1', 'copy')];
  expect(stale.files.get('node-100.pem')).toBe(here.read('copy/node-100.pem'));
  expect([relationOf(second.bundle, first), relationOf(stale.bundle, second.bundle)]).toEqual([
    'newer',
    'diverged',
  ]);
});

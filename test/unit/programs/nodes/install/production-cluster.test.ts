import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { planHost } from '../../../../../src/programs/nodes/host/host-plan.ts';
import { readBundle } from '../../../../../src/programs/nodes/bundle/bundle.ts';
import { clusterAddress } from '../../../../../src/programs/tools/frame/with-cluster.ts';
import { INIT, machine, workstation } from './workstation.ts';

test('a new cluster has the defaults of production, and each bundle has only the keys of its machine', async () => {
  const here = workstation();
  const text = await here.odradek(`${INIT} kafka-4 --backup /mnt/backup/kafka --racks a,b,c,a`);
  expect(text).toMatch(/kafka-2 +200 +broker,controller +secure\/kafka-2.bundle +9092 +9092,9093 +9404/);
  expect(text).toMatch(/kafka-4 +400 +broker +secure\/kafka-4.bundle +9092 +9092 +9404/);

  const { files, config } = machine(here, 'kafka-2');
  expect([...files.keys()].sort()).toEqual(
    'authority.pem backup.key controllers.args format.args node-200.pem server.properties'.split(' '),
  );
  const expected = {
    'broker.rack': 'b',
    'ssl.keystore.location': '/etc/odradek/node-200.pem',
    'ssl.truststore.location': '/etc/odradek/authority.pem',
    'backup.key.file': '/etc/odradek/backup.key',
    'default.replication.factor': '3',
    'offsets.topic.replication.factor': '3',
    'min.insync.replicas': '2',
    'controller.quorum.auto.join.enable': 'true',
    'authorizer.class.name': expect.stringContaining('StandardAuthorizer'),
  };
  expect(Object.fromEntries(Object.keys(expected).map(key => [key, config.unchecked.text(key)]))).toEqual(
    expected,
  );
  expect(config.listeners.map(each => each.securityProtocol)).toEqual(['SASL_SSL', 'SSL']);
  expect(config.quorumVoters).toEqual([]);
  expect(files.get('controllers.args')).toMatch(
    /\n100@kafka-1:9093:\S+,200@kafka-2:9093:\S+,300@kafka-3:9093:[\w-]+\n$/,
  );
  expect(new X509Certificate(files.get('node-200.pem')!).checkHost('kafka-2')).toBe('kafka-2');
  expect(planHost(config, 64).at(-1)).toContain('node.id=263');

  const bundle = here.read('secure/kafka-2.bundle');
  expect(bundle).not.toContain(/password="(\w+)"/.exec(here.read('secure/admin.conf'))![1]);
  expect(bundle).not.toContain(here.read('secure/authority.key').split('\n')[1]);
  const modeOf = (name: string): number => statSync(join(here.root, 'secure', name)).mode & 0o077;
  expect(['kafka-2.bundle', 'backup.key', 'admin.conf'].map(modeOf)).toEqual([0, 0, 0]);
  expect(here.read('secure/prometheus.yml')).toContain(
    "['kafka-1:9404', 'kafka-2:9404', 'kafka-3:9404', 'kafka-4:9404']",
  );
  expect(here.read('secure/prometheus-rules.yml')).toContain('alert: KafkaNodeDown');
});

test('the metrics of all nodes have one password, which Prometheus gets', async () => {
  const here = workstation();
  await here.odradek(INIT);
  await here.odradek('cluster add kafka-4');
  const { metricsPassword } = machine(here, 'kafka-4').config;
  expect(metricsPassword).toMatch(/^[\da-f]{32}$/);
  expect(machine(here, 'kafka-1').config.metricsPassword).toBe(metricsPassword);
  expect(here.read('secure/prometheus.yml')).toContain(`password: "${metricsPassword}"`);
  expect(statSync(join(here.root, 'secure/prometheus.yml')).mode & 0o077).toBe(0);
  const path = join(here.root, 'secure/node-200.properties');
  writeFileSync(path, here.read('secure/node-200.properties').replace(metricsPassword!, 'other'));
  await expect(here.odradek('cluster bundle')).rejects.toThrow('Copy metrics.password from');
});

test('racks switch follower fetching on, and each gets a controller', async () => {
  const here = workstation();
  const selectorIn = (folder: string) =>
    machine(here, 'kafka-1', folder).config.text('replica.selector.class');
  const text = await here.odradek(`${INIT} kafka-4 kafka-5 kafka-6 --racks a,a,b,b,c,c`);
  expect(text.match(/^\S+(?= .*controller)/gm)).toEqual(['kafka-1', 'kafka-3', 'kafka-5']);
  expect(text).not.toContain('two zones');
  expect(selectorIn('secure')).toBe('org.apache.kafka.common.replica.RackAwareReplicaSelector');
  await here.odradek(`${INIT} --racks a,b,c --override replica.selector.class= -d leaders`);
  await here.odradek(`${INIT} -d plain`);
  expect(['leaders', 'plain'].map(selectorIn)).toEqual([null, null]);
});

test('two zones are told their limits, and a further machine needs its rack', async () => {
  const here = workstation();
  expect(await here.odradek(`${INIT} --racks a,b,b`)).toMatch(
    /two zones.*\nWithout b, the controllers have no majority.*\n.*min.insync.replicas/,
  );
  await expect(here.odradek('cluster add kafka-4')).rejects.toThrow('in the racks a, b: name the rack');
  const { notes } = JSON.parse(await here.odradek('cluster add kafka-4 --racks a --json'));
  expect(notes).toHaveLength(3);
  const { config } = machine(here, 'kafka-4');
  expect([config.text('broker.rack'), config.isSet('replica.selector.class')]).toEqual(['a', true]);
});

test('the admin file works without its folder, and follows a change of the authority', async () => {
  const here = workstation();
  await here.odradek(INIT);
  const old = here.read('secure/authority.pem');
  await here.odradek('security renew --new-authority');
  const both = here.read('secure/authority.pem');
  copyFileSync(join(here.root, 'secure/admin.conf'), join(here.root, 'copy.conf'));
  rmSync(join(here.root, 'secure'), { recursive: true });
  const { security } = await clusterAddress(here.context, {
    bootstrapServer: 'kafka-1:9092',
    commandConfig: 'copy.conf',
  });
  expect(both.endsWith(old) && both !== old).toBe(true);
  expect(security.tls?.trustedCertificates?.replace(/\s/g, '')).toBe(both.replace(/\s/g, ''));
});

test('a bucket is reached with the role of the machine, or with keys that travel in the bundle', async () => {
  const here = workstation();
  await here.odradek(`${INIT} --backup s3://bucket/kafka --override rsm.config.storage.s3.region=eu-west-1`);
  expect(machine(here, 'kafka-1').files.get('server.properties')).toMatch(
    /provider.class=DefaultCredentialsProvider\n[\s\S]*region=eu-west-1\n/,
  );
  writeFileSync(join(here.root, 'keys'), '\ufeffaws.access.key.id=a\r\naws.secret.access.key=b\r\n');
  await here.odradek(`${INIT} --backup s3://bucket/kafka --s3-credentials keys -d other`);
  const { files } = machine(here, 'kafka-1', 'other');
  expect(files.get('s3.credentials')).toMatch(/^aws.access.key.id=a/);
  expect(files.get('server.properties')).toContain('credentials.file=/etc/odradek/s3.credentials\n');
  expect(files.get('server.properties')).not.toContain('provider');
});

test('a further machine gets the settings and the backup key of the others, also in a folder that was moved', async () => {
  const here = workstation();
  await here.odradek(`${INIT} --backup /mnt/backup/kafka --override log.durability=fsync`);
  renameSync(join(here.root, 'secure'), join(here.root, 'kept'));
  const before = machine(here, 'kafka-1', 'kept').files;
  const report = JSON.parse(await here.odradek('cluster add Kafka-4 -d kept --json'));
  expect(report.machines).toMatchObject([{ host: 'kafka-4', nodeId: 400, roles: ['broker'] }]);
  const { files, config } = machine(here, 'kafka-4', 'kept');
  expect(config.text('log.durability')).toBe('fsync');
  expect(config.advertisedListeners).toMatchObject([
    { host: 'kafka-4', port: 9092, securityProtocol: 'SASL_SSL' },
  ]);
  expect(files.get('backup.key')).toBe(before.get('backup.key'));
  expect(new X509Certificate(files.get('node-400.pem')!).checkHost('kafka-4')).toBe('kafka-4');
  expect(machine(here, 'kafka-1', 'kept').files).toEqual(before);
  expect(here.read('kept/prometheus.yml')).toContain("'kafka-4:9404'");
  await expect(here.odradek('cluster add kafka-4 -d kept')).rejects.toThrow('install kept/kafka-4.bundle');
  await expect(here.odradek('cluster add kafka-5 -d kept --racks a')).rejects.toThrow('have no broker.rack');
});

test('the bundles follow a renewal and an edited configuration', async () => {
  const here = workstation();
  await here.odradek(INIT);
  const old = machine(here, 'kafka-1').files.get('node-100.pem');
  expect(await here.odradek('security renew')).toContain('sudo odradek node install');
  expect(here.read('secure/node-100.pem')).not.toBe(old);
  expect(machine(here, 'kafka-1').files.get('node-100.pem')).toBe(here.read('secure/node-100.pem'));

  appendFileSync(join(here.root, 'secure/node-100.properties'), 'num.partitions=6\r\n');
  await here.odradek('cluster bundle');
  expect(machine(here, 'kafka-1').config.int('num.partitions')).toBe(6);
  appendFileSync(join(here.root, 'secure/node-100.properties'), 'num.partition=6\n');
  await expect(here.odradek('cluster bundle')).rejects.toThrow('num.partitions');
});

test('one machine is a cluster with one replica', async () => {
  const here = workstation();
  expect(await here.odradek('cluster init 10.0.0.5')).toContain('The cluster has no backup');
  const { files, config } = machine(here, '10.0.0.5');
  expect([config.int('default.replication.factor'), config.int('min.insync.replicas')]).toEqual([1, 1]);
  expect(files.has('controllers.args')).toBe(false);
  expect(config.text('log.durability')).toBe('fsync');
  expect(await here.odradek('cluster init a -d synced')).not.toContain('power cut');
  expect(await here.odradek('cluster init a -d fast --override log.durability=page-cache')).toContain(
    'a power cut loses acknowledged records',
  );
});

test.each([
  ['a b', 'two machines'],
  ['a b A', 'a is named twice'],
  ['a,b,c', 'not a host name'],
  ['root@a b c', 'not a host name'],
  ['../a b c', 'not a host name'],
  ['localhost', 'clients on other machines'],
  ['a b c --racks x,y', 'one rack for each of the 3'],
  ['a b c --backup backup', 'an absolute path'],
  ['a b c --backup s3://B', 'must be s3://bucket'],
  ['a b c --backup /var/lib/odradek/data/x', 'outside of the log directory'],
  ['a b c --backup /var/tmp/backup', 'the service cannot see /var/tmp'],
  ['a b c --override create.topic.policy=rules.mjs', 'rules.mjs is not in secure'],
  ['a b c --s3-credentials keys', 'needs a bucket'],
  ['a b c --override node.id=1', 'each node has its own value'],
  ['a b c --override log.retention.hour=1', 'log.retention.hours'],
])('cluster init %s is refused, and writes nothing', async (words, reason) => {
  const here = workstation();
  await expect(here.odradek(`cluster init ${words}`)).rejects.toThrow(reason);
  expect(existsSync(join(here.root, 'secure'))).toBe(false);
});

test('a second cluster init overwrites no key', async () => {
  const here = workstation();
  await here.odradek(`${INIT} --backup /mnt/backup`);
  const key = here.read('secure/backup.key');
  await expect(here.odradek(`${INIT} --backup /mnt/backup`)).rejects.toThrow('nothing is overwritten');
  expect(here.read('secure/backup.key')).toBe(key);
});

test('a bundle is read as users copy it, and refused if it is cut short or names a path', async () => {
  const here = workstation();
  await here.odradek(INIT);
  const text = here.read('secure/kafka-1.bundle');
  const read = (content: string | Buffer) => {
    writeFileSync(join(here.root, 'copy'), content);
    return readBundle(here.context, 'copy');
  };
  const bundle = read(text);
  expect(read(`\ufeff${text.replaceAll('\n', '\r\n')}`)).toEqual(bundle);
  expect(read(Buffer.from(`\ufeff${text}`, 'utf16le'))).toEqual(bundle);
  const renamed = ['../passwd', 'node.bundle'].map(name => text.replace('"authority.pem"', `"${name}"`));
  for (const wrong of ['', 'null', '[]', text.slice(0, -40), here.read('secure/admin.conf'), ...renamed])
    expect(() => read(wrong)).toThrow('copy is not a bundle');
  // Release 0.3.0 stored text as strings.
  const files = Object.fromEntries([...bundle.files].map(([name, bytes]) => [name, String(bytes)]));
  expect(read(JSON.stringify({ ...JSON.parse(text), odradekBundle: 1, files }))).toEqual(bundle);
  expect(() => read(text.replace('"odradekBundle": 2', '"odradekBundle": 3'))).toThrow('a newer version');
});

test('alerts go only to an Alertmanager that the operator has named, and later commands keep it', async () => {
  const here = workstation();
  expect(await here.odradek('cluster init kafka-1')).toContain('Its alerts reach nobody until');
  expect(here.read('secure/prometheus.yml')).not.toContain('9093');
  await expect(here.odradek('cluster bundle --alertmanager kafka-1:9093')).rejects.toThrow(
    'listens at port 9093',
  );
  expect(await here.odradek('cluster bundle --alertmanager alerts:9093')).not.toContain('reach nobody');
  const edited = here
    .read('secure/prometheus.yml')
    .replace('    - static_configs:', '    - scheme: https\n      static_configs:');
  here.write('secure/prometheus.yml', edited);
  expect(await here.odradek('cluster add kafka-2 kafka-3 --controllers')).toContain(
    'sudo odradek cluster grow',
  );
  expect(here.read('secure/prometheus.yml')).toContain(
    'alerting:\n  alertmanagers:\n    - scheme: https\n      static_configs:\n        - targets: ["alerts:9093"]\nrule_files',
  );
});

test('the command that cluster init prints adds a context for the cluster', async () => {
  const here = workstation();
  Object.assign(here.context.environment, { HOME: here.root });
  const [, words] = /odradek (context add .*)/.exec(await here.odradek(INIT))!;
  expect(await here.odradek(words!)).toBe('Added context kafka-1.\nCommands without -b use context kafka-1.');
  expect(await here.odradek('context list')).toContain('kafka-1:9092,kafka-2:9092,kafka-3:9092');
});

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readMetaProperties } from '../../../../../src/broker/log/directories/meta-properties.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { formatConfigMessage } from '../../../../../src/common/config/config-message.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import {
  saslCredentialsOf,
  saslListenerConfigOf,
} from '../../../../../src/common/config/login/sasl-config.ts';
import { loadConfig } from '../../../../../src/programs/nodes/configuration-files.ts';
import {
  OWN_FILE,
  propertiesTextOf,
  readContainerSetup,
} from '../../../../../src/programs/nodes/container/container-setup.ts';
import { prepareVolume } from '../../../../../src/programs/nodes/container/container-volume.ts';
import { keyOfVariable } from '../../../../../src/programs/nodes/container/variables.ts';
import type { NodeContext } from '../../../../../src/programs/nodes/node-context.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';

type Texts = Readonly<Record<string, string>>;

const SHIPPED = readFileSync(join(projectRoot, 'config/docker/server.properties'), 'utf8');
const META = 'version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\n';
const NODE = {
  KAFKA_NODE_ID: '1',
  KAFKA_PROCESS_ROLES: 'broker,controller',
  KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9093',
};

/** A container of the image with these variables and further files. */
function container(variables: Texts, files: Texts = {}): NodeContext {
  const runtime = new ManualRuntime();
  const all = { [OWN_FILE]: SHIPPED, '/opt/odradek/config/docker/server.properties': SHIPPED, ...files };
  for (const [path, text] of Object.entries(all)) {
    runtime.disk.makeDirectorySync(dirname(path));
    runtime.disk.replaceFileSync(path, Buffer.from(text));
  }
  const environment = { ADVERTISED_HOST: 'localhost', ...variables };
  return {
    runtime,
    environment,
    workingDirectory: '/',
    hostName: 'c0ffee',
    print: () => {},
    complain: () => {},
  };
}

const setupOf = (variables: Texts, files?: Texts) => readContainerSetup(container(variables, files));
const configOf = (variables: Texts, files?: Texts): KafkaConfig => setupOf(variables, files).config;
const warningsOf = (variables: Texts, files?: Texts): string[] =>
  setupOf(variables, files).warnings.map(formatConfigMessage);

describe('a variable', () => {
  test.each([
    ['KAFKA_LOG_RETENTION_MS', 'log.retention.ms'],
    ['KAFKA_A__B___C_D', 'a_b-c.d'],
    ['KAFKA_CFG_NUM_PARTITIONS', 'num.partitions'],
    ['KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH', 'listener.name.sasl_ssl.ssl.client.auth'],
    [
      'KAFKA_LISTENER_NAME_A_SCRAM-SHA-256_SASL_JAAS_CONFIG',
      'listener.name.a.scram-sha-256.sasl.jaas.config',
    ],
  ])('%s sets %s', (name, key) => expect(keyOfVariable(name)).toBe(key));

  test('counts more than a mounted file and its Bitnami spelling, and less than the command line', () => {
    const variables = { KAFKA_NUM_PARTITIONS: '3', KAFKA_CFG_NUM_PARTITIONS: '4', KAFKA_BROKER_RACK: 'a' };
    const files = { '/mnt/shared/config/server.properties': 'num.partitions=2\nlog.retention.hours=5' };
    const { config, warnings } = readContainerSetup(container(variables, files), ['broker.rack=b']);
    const keys = ['num.partitions', 'log.retention.hours', 'broker.rack'];
    expect(keys.map(key => config.unchecked.text(key))).toEqual(['3', '5', 'b']);
    expect(warnings.map(formatConfigMessage)).toEqual([
      'KAFKA_CFG_NUM_PARTITIONS: has no effect: KAFKA_NUM_PARTITIONS counts more',
    ]);
  });

  test('has the escapes and continued lines of a properties file, and keeps plain line ends', () => {
    expect(configOf({ KAFKA_BROKER_RACK: 'a\\tb \\\n   c\nd\\\\' }).text('broker.rack')).toBe('a\tb c\nd\\');
  });

  test.each([
    'KAFKA_HEAP_OPTS',
    'KAFKA_OPTS',
    'KAFKA_JMX_PORT',
    'KAFKA_LOG4J_ROOT_LOGLEVEL',
    'KAFKA_NUM_PARTITION',
    'KAFKA_PASSWORD',
    'KAFKA_NODE_ID_COMMAND',
    'KAFKA_SSL_KEYSTORE_CREDENTIALS',
    'KAFKA_CERTIFICATE_PASSWORD',
    'KAFKA_CLIENT_PASSWORDS',
    'KAFKA_CFG_ZOOKEEPER_CONNECT',
    'CONFLUENT_SUPPORT_CUSTOMER_ID',
    'ADVERTISED_HOST',
  ])('without effect is named, and its value is not: %s', name => {
    const warnings = warningsOf({ ...NODE, [name]: 's3cr3t' });
    expect(warnings).toEqual([expect.stringMatching(new RegExp(`^${name}: .*has no effect`))]);
    expect(warnings[0]).not.toContain('s3cr3t');
  });

  test('that a file refers to is no key', () => {
    const files = { '/mnt/shared/config/server.properties': `broker.rack=\${env:KAFKA_ZONE}` };
    expect(warningsOf({ KAFKA_ZONE: 'a' }, files)).toEqual([]);
  });

  test('with a wrong value is named in the error, together with misspelt ones', () => {
    expect(() => setupOf({ KAFKA_NUM_PARTITIONS: 'many', KAFKA_LISTENER: 'x' })).toThrow(
      /^KAFKA_LISTENER: .* listeners\nKAFKA_NUM_PARTITIONS: num.partitions: 'many'/,
    );
    expect(() => setupOf({ ODRADEK_FORMAT: 'true' })).toThrow('if-new, always, never');
  });
});

describe('a node without roles', () => {
  test('takes a broker id of -1 for any id', () => {
    expect(configOf({ KAFKA_ZOOKEEPER_CONNECT: 'zk:2181', KAFKA_BROKER_ID: '-1' }).nodeId).toBe(1);
  });

  test("is the node of the image's file", () => {
    const context = container({ ADVERTISED_HOST: 'kafka.example.com' });
    const { config, warnings } = readContainerSetup(context);
    const facts = (each: KafkaConfig): unknown[] => [
      ...[
        each.nodeId,
        each.processRoles,
        each.listeners,
        each.advertisedListeners,
        each.advertisedControllerListeners,
      ],
      ...[each.quorumVoters, each.quorumBootstrapServers, each.logDirs, each.metricsListener],
    ];
    expect(facts(config)).toEqual(facts(loadConfig(context, OWN_FILE).config));
    expect(warnings).toEqual([]);
  });

  test('listens at the ports that it advertises, and gives its controller another one on loopback', () => {
    const { listeners, metricsListener } = configOf({
      KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092,OUTSIDE://[::1]:9093',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT',
    });
    expect(listeners.map(({ host, port }) => `${host}:${port}`)).toEqual([
      ':9092',
      ':9093',
      'localhost:9094',
    ]);
    expect(metricsListener?.host).toBe('127.0.0.1');
  });

  test('keeps its metrics on loopback if it has ACLs', () => {
    const config = configOf({
      KAFKA_AUTHORIZER_CLASS_NAME: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    });
    expect(config.metricsListener?.host).toBe('127.0.0.1');
  });

  test('keeps the listener of its controller in the written configuration', () => {
    const context = container({ KAFKA_LISTENERS: 'PLAINTEXT://:9092' });
    const written = `${propertiesTextOf(readContainerSetup(context))}num.partitions=5\n`;
    context.runtime.disk.replaceFileSync('/written', Buffer.from(written));
    const { config } = readContainerSetup(context, [], '/written');
    expect([config.controllerListeners.length, config.int('num.partitions')]).toEqual([1, 5]);
  });

  test('takes the id and the static voters of the volume of another image', () => {
    const { nodeId, quorumVoters } = configOf(
      {},
      {
        '/bitnami/kafka/data/meta.properties': META.replace('node.id=1', 'node.id=0'),
        '/bitnami/kafka/data/__cluster_metadata-0/quorum-state': '{"leaderId":0,"data_version":0}',
      },
    );
    expect([nodeId, quorumVoters]).toEqual([0, [{ nodeId: 0, host: 'localhost', port: 9093 }]]);
  });

  test.each(['KAFKA_BROKER_ID', 'KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR'])(
    'does not start as one of several brokers with ZooKeeper, by %s',
    name => {
      expect(() => setupOf({ KAFKA_ZOOKEEPER_CONNECT: 'zk:2181', [name]: '2' })).toThrow(
        /remove KAFKA_ZOOKEEPER_CONNECT/,
      );
      expect(configOf({ [name]: '2' }).processRoles.size).toBe(2);
    },
  );
});

describe('a broker that was written for ZooKeeper', () => {
  const OLD = { KAFKA_ZOOKEEPER_CONNECT: 'zk:2181' };

  test.each([
    [{}, '9092 c0ffee:9092'],
    [{ ADVERTISED_HOST: 'a', KAFKA_PORT: 'tcp://kafka:9092' }, '9092 a:9092'],
    [{ KAFKA_ADVERTISED_HOST_NAME: 'a', KAFKA_PORT: '9093' }, '9093 a:9093'],
    [{ KAFKA_ADVERTISED_HOST_NAME: 'a', KAFKA_ADVERTISED_PORT: '19092' }, '9092 a:19092'],
    [{ KAFKA_ADVERTISED_HOST_NAME: 'a', KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9000' }, '9000 a:9000'],
    [{ KAFKA_ADVERTISED_HOST_NAME: 'a', KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://b:9000' }, '9000 b:9000'],
  ])('with %j has the port and the address %s', (variables, expected) => {
    const { listeners, advertisedListeners } = configOf({ ...OLD, ...variables });
    const { host, port } = advertisedListeners[0]!;
    expect(`${listeners[0]!.port} ${host || 'c0ffee'}:${port}`).toBe(expected);
  });

  test('does not guess the address that a command would print', () => {
    const variables = { ...OLD, HOSTNAME_COMMAND: 'hostname' };
    expect(() => setupOf(variables)).toThrow('into KAFKA_ADVERTISED_LISTENERS');
    expect(() => setupOf({ ...variables, KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:9092' })).not.toThrow();
  });

  test('keeps its authorizer, and gives only itself more permissions', () => {
    const variables = { ...OLD, KAFKA_AUTHORIZER_CLASS_NAME: 'kafka.security.auth.SimpleAclAuthorizer' };
    const config = configOf({ ...variables, KAFKA_SUPER_USERS: 'User:a' });
    expect(config.text('authorizer.class.name')).toMatch(/StandardAuthorizer$/);
    expect(config.text('super.users')).toBe(`User:a;User:${saslCredentialsOf(config, 'CONTROLLER')!.user}`);
    expect(warningsOf(variables).join()).toContain('ACLs in ZooKeeper are not read');
    expect(() => setupOf({ ...OLD, KAFKA_AUTHORIZER_CLASS_NAME: 'my.AclAuthorizer' })).toThrow('my.Acl');
  });

  test('takes its list of topics, and names a wrong entry', () => {
    const variables = {
      KAFKA_CREATE_TOPICS: '"a:2:1:compact,delete; b\r\n;c:x:1;"',
      KAFKA_CREATE_TOPICS_SEPARATOR: ';',
    };
    expect(setupOf(variables).firstTopics).toMatchObject([
      { name: 'a', numPartitions: 2, replicationFactor: 1, configs: [{ value: 'compact,delete' }] },
      { name: 'b', numPartitions: -1, replicationFactor: -1, configs: [] },
    ]);
    expect(warningsOf(variables)).toEqual([expect.stringContaining('entry 3 is skipped')]);
  });
});

test('a folder that is mounted at /opt/kafka/config is read', () => {
  const files = { '/opt/kafka/config/server.properties': 'super.users=User:admin' };
  expect(configOf(NODE, files).text('super.users')).toBe('User:admin');
});

test('a file in that folder does not lead away from existing data', () => {
  const files = {
    '/opt/kafka/config/server.properties': 'log.dirs=/tmp/new',
    '/var/lib/odradek/meta.properties': META,
  };
  expect(() => setupOf(NODE, files)).toThrow('names /tmp/new without data');
});

test.each([
  ['KAFKA_TLS_CLIENT_AUTH', 'ssl.client.auth'],
  ['KAFKA_TLS_SSL_CLIENT_AUTH', 'listener.name.ssl.ssl.client.auth'],
])('%s also holds for a key store with another name', (name, key) => {
  const { settings } = setupOf({
    KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092,SSL://kafka:9094',
    KAFKA_CFG_SSL_KEYSTORE_LOCATION: '/certs/own.jks',
    KAFKA_CFG_SSL_KEYSTORE_PASSWORD: 'secret',
    KAFKA_TLS_TRUSTSTORE_FILE: '/certs/trust.jks',
    [name]: 'required',
  });
  expect([key, 'ssl.truststore.location'].map(each => settings.get(each))).toEqual([
    'required',
    '/certs/trust.jks',
  ]);
});

describe('the data directory', () => {
  const mounts = (...paths: string[]): Texts => ({
    '/proc/self/mountinfo': ['/', '/var/lib/odradek', '/var/lib/kafka', '/kafka', ...paths]
      .map(
        path =>
          `1 0 8:1 /volumes/${paths.includes(path) ? 'data' : 'f'.repeat(64)}/_data ${path} rw - ext4\n`,
      )
      .join(''),
  });

  test.each([
    [['/tmp'], /goes to \/var\/lib\/odradek, and not to the volume at \/tmp\./],
    [
      ['/bitnami', '/var/lib/odradek'],
      /goes to \/bitnami\/kafka\/data, and not to the volume at \/var\/lib\/odradek\./,
    ],
  ])('is named in a warning if it leaves out one of the mounts %j', (paths, text) => {
    expect(warningsOf(NODE, mounts(...paths))).toEqual([expect.stringMatching(text)]);
  });

  test('is not left on an anonymous volume when a named one is added', () => {
    const data = { '/var/lib/odradek/meta.properties': '' };
    const files = { ...mounts('/var/lib/kafka/data'), ...data };
    expect(() => setupOf(NODE, files)).toThrow('mv /var/lib/odradek/* /var/lib/kafka/data');
    expect(configOf({ ...NODE, KAFKA_LOG_DIRS: '/var/lib/odradek' }, files).logDirs).toEqual([
      '/var/lib/odradek',
    ]);
    expect(warningsOf(NODE, { ...mounts('/var/lib/kafka/data', '/var/lib/odradek'), ...data })).toEqual([]);
  });

  test.each([
    ['/kafka/kafka-logs-old/file', '/kafka/kafka-logs'],
    ['/kafka/create-topics.sh', '/var/lib/odradek'],
  ])('without ZooKeeper and with a volume that has %s is %s', (path, directory) => {
    expect(configOf(NODE, { ...mounts('/kafka'), [path]: '' }).logDirs).toEqual([directory]);
  });

  test.each([[[]], [['/bitnami']], [['/var/lib/odradek', '/tmp']]])(
    'needs no warning with the mounts %j',
    paths => {
      expect(warningsOf(NODE, mounts(...paths))).toEqual([]);
    },
  );

  test("is not left for an empty one, also if it is another image's", () => {
    const files = { '/bitnami/kafka/data/meta.properties': META };
    expect(() => setupOf({ ...NODE, KAFKA_LOG_DIR: '/tmp/logs' }, files)).toThrow(
      '/bitnami/kafka/data has the data',
    );
  });

  test.each([
    '/var/lib/odradek',
    '/var/lib/kafka/data',
    '/bitnami/kafka/data',
    '/tmp/kraft-combined-logs',
    '/tmp/kafka-logs',
  ])('is %s if that has data', path =>
    expect(
      configOf(NODE, { [`${path}/meta.properties`]: META, ...mounts('/bitnami', path) }).logDirs,
    ).toEqual([path]),
  );

  test.each([
    ['/bitnami', '/bitnami/kafka/data'],
    ['/var/lib/kafka', '/var/lib/kafka/data'],
    ['/tmp', '/var/lib/odradek'],
    ['/kafka', '/var/lib/odradek'],
  ])('of a new node with a mount at %s is %s', (mount, path) => {
    expect(configOf(NODE, mounts(mount)).logDirs).toEqual([path]);
  });

  test('is not guessed among several with data, nor moved away from data by a variable', () => {
    const own = { '/var/lib/odradek/meta.properties': META };
    const both = { ...own, '/tmp/kafka-logs/orders-0/a.log': '' };
    expect(() => setupOf(NODE, both)).toThrow('KAFKA_LOG_DIRS');
    expect(configOf({ ...NODE, KAFKA_LOG_DIRS: '/var/lib/odradek' }, both).logDirs).toEqual([
      '/var/lib/odradek',
    ]);
    expect(() => setupOf({ ...NODE, KAFKA_LOG_DIRS: '/tmp/new' }, own)).toThrow('Remove that setting');
  });
});

describe('logins and stores', () => {
  const SASL = {
    ...NODE,
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: 'PLAIN',
    KAFKA_INTER_BROKER_USER: 'broker',
    KAFKA_INTER_BROKER_PASSWORD: 'a "b" \\ ü,;',
    KAFKA_CLIENT_USERS: 'alice@example.com,bob',
    KAFKA_CLIENT_PASSWORDS_FILE: '/run/secrets/passwords',
  };
  const files = { '/run/secrets/passwords': 'one;two\n' };

  test("of Bitnami's variables keep every character, also in the written configuration", () => {
    const context = container(SASL, files);
    const setup = readContainerSetup(context);
    context.runtime.disk.replaceFileSync('/written', Buffer.from(propertiesTextOf(setup)));
    for (const config of [setup.config, loadConfig(context, '/written').config]) {
      expect(Object.fromEntries(saslListenerConfigOf(config, 'PLAINTEXT').plainPasswords)).toEqual({
        'alice@example.com': 'one',
        bob: 'two',
        broker: SASL.KAFKA_INTER_BROKER_PASSWORD,
      });
      expect(saslCredentialsOf(config, 'PLAINTEXT')?.password).toBe(SASL.KAFKA_INTER_BROKER_PASSWORD);
    }
    expect(setup.firstUsers).toHaveLength(4);
  });

  test('have no default password', () => {
    expect(() => setupOf({ ...SASL, KAFKA_CLIENT_PASSWORDS_FILE: '' })).toThrow('2 users, but');
    expect(() => setupOf({ ...SASL, KAFKA_INTER_BROKER_PASSWORD: '' }, files)).toThrow('no username');
  });

  test('in /etc/kafka/secrets are not copied into the written configuration', () => {
    const variables = {
      ...NODE,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
      KAFKA_SSL_KEYSTORE_FILENAME: 'node.jks',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: 'password',
    };
    const setup = setupOf(variables, { '/etc/kafka/secrets/password': 's3cr3t\n' });
    expect(setup.config.text('ssl.keystore.password')).toBe('s3cr3t');
    expect(propertiesTextOf(setup)).not.toContain('s3cr3t');
    expect(() => setupOf(variables)).toThrow(
      /KAFKA_SSL_KEYSTORE_CREDENTIALS: .* no file \/etc\/kafka\/secrets\/password/,
    );
  });
});

describe('an empty volume', () => {
  async function prepare(context: NodeContext, logger = new MemoryLogger()): Promise<string | undefined> {
    await prepareVolume(context, logger, readContainerSetup(context));
    return readMetaProperties(context.runtime.disk, '/var/lib/odradek')?.clusterId;
  }

  test("gets the given cluster id, or that of Apache Kafka's image", async () => {
    expect(await prepare(container({ ...NODE, KAFKA_KRAFT_CLUSTER_ID: 'local' }))).toBe('local');
    expect(await prepare(container(NODE))).toBe('5L6g3nShT-eMCtK--X86sw');
    expect(await prepare(container({}))).toMatch(/^(?!5L6g)[\w-]{22}$/);
    await expect(prepare(container({ CLUSTER_ID: 'a\nnode.id=2' }))).rejects.toThrow('no cluster id');
  });

  test.each(['kafka-prod', "'quoted'", 'a b=c:\\n#', 'Küche 集群'])('gets the cluster id %s', async id => {
    expect(await prepare(container({ ...NODE, CLUSTER_ID: `${id}\r` }))).toBe(id);
  });

  test("with a file in the place of the image's, which names other controllers, needs a cluster id", async () => {
    const files = {
      [OWN_FILE]: SHIPPED.replace('servers=localhost:9093', 'servers=localhost:9093,other:9093'),
    };
    await expect(prepare(container({}, files))).rejects.toThrow('names controllers elsewhere');
  });

  test('is the only one that CLUSTER_ID has an effect on', async () => {
    const logger = new MemoryLogger();
    const context = container({ CLUSTER_ID: 'other' }, { '/var/lib/odradek/meta.properties': META });
    expect(await prepare(context, logger)).toBe('MkU3OEVBNTcwNTJENDM2Qk');
    expect(JSON.stringify(logger.entries)).toContain('CLUSTER_ID: has no effect');
  });
});

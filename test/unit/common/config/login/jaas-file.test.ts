import { describe, expect, test } from 'vitest';
import { readJaasFile } from '../../../../../src/common/config/login/jaas-file.ts';
import {
  parseSaslCredentials,
  saslCredentialsOf,
  saslListenerConfigOf,
} from '../../../../../src/common/config/login/sasl-config.ts';
import { machineWith, readConfig } from '../../../../support/config/config-of-text.ts';

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule';
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule';
const KAFKA_OPTS = '-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf\n-Dadmin.secret=from-property';
const SERVER = `process.roles=broker,controller
node.id=1
listeners=INNER://:9092,OUTER://:9094,CONTROLLER://:9093
listener.security.protocol.map=INNER:SASL_PLAINTEXT,OUTER:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=INNER
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=PLAIN
`;
const FILE = `// Brokers
KafkaServer {
  ${PLAIN} required
    username="admin" /* the brokers' user; { } */
    password="\${admin.secret}"
    user_admin="\${admin.secret}"
    user_zoe='a"b\\\\c;}//ü';
  ${SCRAM} optional username="second" password="second";
};
"outer.KafkaServer"{${PLAIN} REQUIRED user_bob=bob-secret;};
KafkaClient { ${SCRAM} required username="tool" password="\${{kept}}"; };
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="zk"; };
`;

const machineOf = (file: string) => machineWith({ '/etc/jaas.conf': file }, { KAFKA_OPTS });
const serverWith = (file: string, lines = '') => readConfig(SERVER + lines, machineOf(file));
const usersOf = ({ config }: ReturnType<typeof serverWith>, listener: string) =>
  Object.fromEntries(saslListenerConfigOf(config!, listener).plainPasswords);

describe('the JAAS file of KAFKA_OPTS', () => {
  test('gives each listener the users of its own section, or of KafkaServer', () => {
    const server = serverWith(FILE);
    expect(server.errorLines).toEqual([]);
    expect(usersOf(server, 'INNER')).toEqual({ admin: 'from-property', zoe: 'a"b\\c;}//ü' });
    expect(usersOf(server, 'OUTER')).toEqual({ bob: 'bob-secret' });
  });

  test.each(['PLAIN', 'SCRAM-SHA-256'])('gives a node the first user of the section for %s', mechanism => {
    const { config } = serverWith(FILE, `sasl.mechanism.inter.broker.protocol=${mechanism}\n`);
    const credentials = { mechanism, user: 'admin', password: 'from-property' };
    expect(saslCredentialsOf(config!, 'INNER')).toEqual(credentials);
    expect(saslCredentialsOf(config!.withDynamic(new Map(), new Map()), 'INNER')).toEqual(credentials);
  });

  test('is weaker than sasl.jaas.config', () => {
    const line = `listener.name.outer.plain.sasl.jaas.config=${PLAIN} required user_eve="e";\n`;
    expect(usersOf(serverWith(FILE, line), 'OUTER')).toEqual({ eve: 'e' });
  });

  test('may lack a mechanism with which this node does not log in', () => {
    const file = `KafkaServer { ${SCRAM} required username="a" password="b"; };`;
    const server = serverWith(file, 'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n');
    expect(server.errorLines).toEqual([]);
    expect(usersOf(server, 'OUTER')).toEqual({});
  });

  test('may be missing if no listener has logins', () => {
    const lines = 'listener.security.protocol.map=INNER:PLAINTEXT,OUTER:PLAINTEXT,CONTROLLER:PLAINTEXT\n';
    expect(readConfig(SERVER + lines, machineWith({}, { KAFKA_OPTS })).errorLines).toEqual([]);
    expect(readConfig(SERVER, machineWith({}, { KAFKA_OPTS })).errorLines[0]).toContain(
      'the JAAS file /etc/jaas.conf from the Java options is unusable: it cannot be read (ENOENT)',
    );
  });

  test.each([
    [`KafkaServer {\n${PLAIN} required password="hunter2"\n};`, 'in line 3: a semicolon is missing'],
    [`KafkaServer {\r\n${PLAIN} required password="hunter2;\r\n};`, 'in line 2: the quote that opens here'],
    [`KafkaServer { ${PLAIN} required password="hunter2"; }`, 'at its end: a semicolon is expected after'],
    [`KafkaServer { ${PLAIN} required password="\${hunter2}"; };`, 'refers to a system property'],
    ['hunter2 {};\nhunter2 {};', 'in line 2: an earlier section has the same name'],
    ['Client {};', 'has no section inner.KafkaServer or KafkaServer'],
    [`KafkaServer { ${SCRAM} required password="hunter2"; };`, `has no ${PLAIN} in its section KafkaServer`],
    [`KafkaServer { ${PLAIN} required user_a="hunter2"; };`, 'the login in /etc/jaas.conf has no username'],
  ])('is refused without showing its text: %j', (file, reason) => {
    const errors = serverWith(file).errorLines.join('\n');
    expect(errors).toContain(reason);
    expect(errors).not.toContain('hunter2');
  });

  test.each([
    ['=/etc/jaas.conf', Buffer.from(`\ufeff${FILE}`, 'utf16le')],
    ['file:///etc/jaas.conf', Buffer.from(`\ufeff${FILE}`)],
    ['../etc/jaas.conf', Buffer.from(FILE)],
  ])('gives the tools its section KafkaClient: %s', (location, bytes) => {
    const environment = { KAFKA_OPTS: `${KAFKA_OPTS} -Djava.security.auth.login.config=${location}` };
    const file = readJaasFile({ environment, readFile: () => bytes }, '/srv');
    expect(file?.path).toBe('/etc/jaas.conf');
    expect(parseSaslCredentials('SCRAM-SHA-512', undefined, new Map(), path => path, file)).toEqual({
      ok: true,
      value: { mechanism: 'SCRAM-SHA-512', user: 'tool', password: '${{kept}}' },
    });
  });
});

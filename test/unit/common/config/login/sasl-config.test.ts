import { describe, expect, test } from 'vitest';
import { inspectKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import {
  parseSaslCredentials,
  saslCredentialsOf,
  saslListenerConfigOf,
} from '../../../../../src/common/config/login/sasl-config.ts';
import { snippetWith } from '../../../../support/manual/document-snippets.ts';

const NODE = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CLIENTS://:9094,C://:9093
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,C:PLAINTEXT
controller.listener.names=C
controller.quorum.voters=1@localhost:9093
`;
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required';

function inspect(lines: string) {
  const file = parsePropertiesFile('f', Buffer.from(NODE + lines));
  return inspectKafkaConfig({ file, overrides: [], workingDirectory: '/', hostName: 'h' });
}

function problemsOf(lines: string): string[] {
  return inspect(lines).problems.map(({ key, message }) => `${key}: ${message}`);
}

describe('the configuration of a SASL listener', () => {
  test('has mechanisms, users and limits of its own, or those of all listeners', () => {
    const { config, problems } = inspect(`
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.clients.sasl.enabled.mechanisms=PLAIN, SCRAM-SHA-512
listener.name.clients.plain.sasl.jaas.config=${PLAIN} username="b" password="x" user_alice="a secret" user_b="x";
listener.name.clients.scram-sha-512.connections.max.reauth.ms=5000
connections.max.reauth.ms=9000
sasl.server.max.receive.size=1000
`);
    expect(problems).toEqual([]);
    expect(saslListenerConfigOf(config!, 'CLIENTS')).toEqual({
      mechanisms: ['PLAIN', 'SCRAM-SHA-512'],
      plainPasswords: new Map([
        ['alice', 'a secret'],
        ['b', 'x'],
      ]),
      maxReauthMs: new Map([
        ['PLAIN', 9000],
        ['SCRAM-SHA-512', 5000],
      ]),
      maxReceiveBytes: 1000,
      failureDelayMs: 100,
    });
  });

  test('needs no users for SCRAM: they are in the metadata of the cluster', () => {
    expect(problemsOf('sasl.enabled.mechanisms=SCRAM-SHA-256')).toEqual([]);
  });

  test('explains that Kerberos is the default', () => {
    expect(problemsOf('')).toEqual([
      'listener.name.clients.gssapi.sasl.jaas.config: is missing: it holds the logins of GSSAPI. GSSAPI means ' +
        'Kerberos, and is the default of sasl.enabled.mechanisms: set that key for another mechanism',
    ]);
  });

  test.each([
    ['sasl.enabled.mechanisms=plain', /^sasl.enabled.mechanisms: plain is refused .* in capitals$/],
    [
      'sasl.enabled.mechanisms=PLAIN',
      /^listener.name.clients.plain.sasl.jaas.config: is missing: it holds the logins/,
    ],
    [
      `sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=${PLAIN} user_a="hunter2";`,
      /without the names of listener and mechanism is not read for it$/,
    ],
    [
      `sasl.enabled.mechanisms=PLAIN\nlistener.name.clients.plain.sasl.jaas.config=${PLAIN} user_a="hunter2"`,
      /^listener.name.clients.plain.sasl.jaas.config: is not a login: at its end: a semicolon is missing$/,
    ],
    [
      `sasl.enabled.mechanisms=PLAIN\nlistener.name.clients.plain.sasl.jaas.config=${PLAIN} password="hunter2";`,
      /names no user/,
    ],
    [
      `sasl.enabled.mechanisms=PLAIN\nlistener.name.clients.plain.sasl.jaas.config=${SCRAM} user_a="hunter2";`,
      /must begin with the login module of PLAIN, org.apache.kafka.common.security.plain.PlainLoginModule$/,
    ],
    [
      'sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.server.callback.handler.class=com.example.Logins',
      /classes for the Java virtual machine cannot be loaded/,
    ],
  ])('that is wrong names the key and no password: %s', (lines, problem) => {
    const problems = problemsOf(lines);
    expect(problems).toHaveLength(1);
    expect(problems[0]).toMatch(problem);
    expect(problems[0]).not.toContain('hunter2');
  });
});

describe('the login of a node at others', () => {
  const nodes = `inter.broker.listener.name=CLIENTS
sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
listener.name.clients.plain.sasl.jaas.config=${PLAIN} user_a="hunter2";
`;
  const login = 'listener.name.clients.scram-sha-256.sasl.jaas.config';

  test('is that of the listener among brokers, and of controllers', () => {
    const { config, problems } = inspect(`${nodes}${login}=${SCRAM} username="node" password="x";`);
    expect(problems).toEqual([]);
    expect(saslCredentialsOf(config!, 'CLIENTS')).toEqual({
      mechanism: 'SCRAM-SHA-256',
      user: 'node',
      password: 'x',
    });
    expect(saslCredentialsOf(config!, 'C')).toBeUndefined();
  });

  test.each([
    ['', /^listener.name.clients.scram-sha-256.sasl.jaas.config: is missing/],
    [`${login}=${SCRAM} username="node";`, /has no password: this node logs in with them at other nodes$/],
    [`${login}=${SCRAM} username="node" password="hunter2"`, /a semicolon is missing$/],
    [
      'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512',
      /^sasl.mechanism.inter.broker.protocol: SCRAM-SHA-512 is not among the mechanisms of the listener CLIENTS/,
    ],
    [
      'sasl.mechanism.inter.broker.protocol=GSSAPI',
      /GSSAPI is not among the mechanisms of the listener CLIENTS/,
    ],
    ['sasl.mechanism.inter.broker.protocol=PLAIN', /plain.sasl.jaas.config: has no username and no password/],
  ])('that is wrong is one problem: %s', (lines, problem) => {
    const problems = problemsOf(nodes + lines);
    expect(problems).toHaveLength(1);
    expect(problems[0]).toMatch(problem);
    expect(problems[0]).not.toContain('hunter2');
  });

  test('cannot be by SCRAM among several controllers', () => {
    const lines = `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT,C:SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
sasl.mechanism.controller.protocol=SCRAM-SHA-256
listener.name.c.scram-sha-256.sasl.jaas.config=${SCRAM} username="node" password="x";
`;
    expect(problemsOf(lines)).toEqual([]);
    const three = 'controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093';
    expect(problemsOf(lines + three)).toEqual([
      expect.stringMatching(
        /^sasl.mechanism.controller.protocol: SCRAM-SHA-256 is refused with several controllers/,
      ),
    ]);
  });
});

describe('an example of docs/operators/AUTHENTICATION.md', () => {
  test.each([
    ['for clients', snippetWith('listeners=PLAINTEXT://localhost:9092,CLIENTS')],
    ['between nodes', snippetWith('listeners=BROKERS')],
  ])('configures a node with logins %s', (_what, snippet) => {
    const node = `process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
controller.quorum.voters=1@localhost:9093
advertised.listeners=auto
`;
    const file = parsePropertiesFile('f', Buffer.from(node + snippet));
    const input = { file, overrides: [], workingDirectory: '/', hostName: 'h' };
    expect(inspectKafkaConfig(input).problems).toEqual([]);
  });

  test('logs a client in', () => {
    const { entries } = parsePropertiesFile('f', Buffer.from(snippetWith('sasl.mechanism=SCRAM-SHA-512')));
    const values = new Map(entries.map(({ key, value }) => [key, value]));
    expect(parseSaslCredentials(values.get('sasl.mechanism')!, values.get('sasl.jaas.config'))).toEqual({
      ok: true,
      value: { mechanism: 'SCRAM-SHA-512', user: 'alice', password: 'secret' },
    });
  });

  test('logs a client in with a delegation token', () => {
    const { entries } = parsePropertiesFile('f', Buffer.from(snippetWith('tokenauth="true"')));
    const values = new Map(entries.map(({ key, value }) => [key, value]));
    expect(parseSaslCredentials(values.get('sasl.mechanism')!, values.get('sasl.jaas.config'))).toEqual({
      ok: true,
      value: { mechanism: 'SCRAM-SHA-256', user: 'the id', password: 'the HMAC', isDelegationToken: true },
    });
  });
});

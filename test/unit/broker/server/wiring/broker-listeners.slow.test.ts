import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ConfigResourceType } from '../../../../../src/broker/metadata/config-resource.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { TestCluster, type TestNode } from '../../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { until } from '../../../../support/runner/until.ts';
import { sendOnce, WireClient } from '../../../../support/wire/wire-client.ts';

const MAP = 'listener.security.protocol.map';
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const LOGINS = {
  'listener.name.extra.sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.extra.plain.sasl.jaas.config': `${PLAIN} user_alice="secret";`,
};

describe.each([
  ['that is its own controller', ['broker,controller']],
  ['with a separate controller', ['controller', 'broker']],
] as const)('the listeners of a broker %s', (_, roles) => {
  let cluster: TestCluster;
  let node: TestNode;

  beforeAll(async () => {
    cluster = await TestCluster.start({ roles });
    node = cluster.node(roles.length);
  });
  afterAll(() => cluster.close());

  /** Sets keys of the broker; null deletes. Returns the message of the error, if there is one. */
  async function alter(values: Record<string, string | null>): Promise<string | null> {
    const configs = Object.entries(values).map(([name, value]) => ({
      name,
      configOperation: value === null ? 1 : 0,
      value,
    }));
    const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: String(node.id), configs }];
    const { responses } = await sendOnce(node.port, INCREMENTAL_ALTER_CONFIGS, 1, { resources });
    const { errorCode, errorMessage } = responses[0]!;
    expect(errorCode).toBe(errorMessage === null ? Errors.NONE : Errors.INVALID_REQUEST);
    return errorMessage;
  }

  const withExtra = (protocol: string, port = 0) => ({
    listeners: `${node.config.text('listeners')},EXTRA://127.0.0.1:${port}`,
    [MAP]: `PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTRA:${protocol}`,
  });

  async function extraPort(): Promise<number> {
    await until('the listener is open', () => node.server.port('EXTRA') !== undefined);
    return node.server.port('EXTRA')!;
  }

  async function removeExtra(): Promise<void> {
    expect(await alter({ listeners: null, [MAP]: null })).toBeNull();
    await until('the listener is closed', () => node.server.port('EXTRA') === undefined);
  }

  test('one is added and removed, with its connections', async () => {
    expect(await alter(withExtra('PLAINTEXT'))).toBeNull();
    const port = await extraPort();
    const client = await WireClient.open(port);
    expect(await client.send(METADATA, 4, { topics: [] })).toMatchObject({ clusterId: cluster.clusterId });
    expect(await alter(withExtra('SASL_PLAINTEXT'))).toContain('must keep EXTRA:PLAINTEXT');
    await removeExtra();
    await client.expectClosed();
    await expect(WireClient.open(port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  test('one with logins is added, and is advertised after a restart', async () => {
    expect(await alter({ ...withExtra('SASL_PLAINTEXT'), ...LOGINS })).toBeNull();
    const client = await WireClient.open(await extraPort(), { patienceMs: 60_000 });
    await expect(client.logIn('alice', 'wrong')).rejects.toThrow('Invalid username or password');
    client.close();

    await node.restart();
    // The tool finds its login in a JAAS file.
    const [properties, jaas] = [join(node.directory, 'client.properties'), join(node.directory, 'jaas.conf')];
    writeFileSync(properties, 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n');
    writeFileSync(jaas, `KafkaClient { ${PLAIN} username="alice" password="secret"; };`);
    const words = [
      'topic',
      'create',
      'orders',
      '-b',
      `127.0.0.1:${await extraPort()}`,
      '--command-config',
      properties,
    ];
    const environment = { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}` };
    expect(await runTool(words, { environment })).toMatchObject({ exitCode: 0, stderr: '' });
    await removeExtra();
  });

  test('one with TLS is added only with a usable key store', async () => {
    const path = join(node.directory, 'extra.pem');
    const values = {
      ...withExtra('SSL'),
      'listener.name.extra.ssl.keystore.type': 'PEM',
      'listener.name.extra.ssl.keystore.location': path,
    };
    expect(await alter(values)).toContain('extra.pem');
    const { privateKey, certificate } = new CertificateAuthority().issue({ subject: [['CN', 'extra']] });
    writeFileSync(path, privateKey + certificate);
    expect(await alter(values)).toBeNull();
    const socket = connect({ port: await extraPort(), host: '127.0.0.1', rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    expect(socket.getPeerCertificate().subject.CN).toBe('extra');
    socket.destroy();
    await removeExtra();
  });

  test('one whose port is taken is logged, does not prevent a start, and opens when it is corrected', async () => {
    const blocker = createServer().listen(0, '127.0.0.1');
    await once(blocker, 'listening');
    expect(await alter(withExtra('PLAINTEXT', (blocker.address() as AddressInfo).port))).toBeNull();
    await node.restart();
    expect(node.logger.messages('error').join()).toContain('a listener cannot be opened');
    blocker.close();
    expect(await alter(withExtra('PLAINTEXT'))).toBeNull();
    await extraPort();
    await removeExtra();
  });

  test('a change that would break the broker is refused', async () => {
    const { listeners } = withExtra('PLAINTEXT');
    expect(await alter({ listeners })).toContain('the listener EXTRA has no protocol');
    expect(await alter({ listeners: 'nonsense' })).toContain('is not of the form NAME://host:port');
    expect(await alter({ [MAP]: 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL' })).toContain(
      'must keep CONTROLLER:PLAINTEXT',
    );
    const withoutFirst = listeners.slice(listeners.indexOf(',') + 1);
    expect(await alter({ ...withExtra('PLAINTEXT'), listeners: withoutFirst })).toContain(
      'the listener among brokers',
    );
    const noLogins = { ...withExtra('SASL_PLAINTEXT'), 'listener.name.extra.plain.sasl.jaas.config': null };
    expect(await alter({ ...LOGINS, ...noLogins })).toContain('sasl.jaas.config is missing');
  });
});

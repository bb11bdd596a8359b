import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import type { Message } from '../../../src/common/protocol/schema.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { ALTER_REPLICA_LOG_DIRS } from '../../../src/common/protocol/messages/34-alter-replica-log-dirs.ts';
import { SASL_AUTHENTICATE } from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { OFFSET_FOR_LEADER_EPOCH } from '../../../src/common/protocol/messages/23-offset-for-leader-epoch.ts';
import { apacheKafka, runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { launchOf, startTarget, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { QUIRKS, quirkyKeySet, quirkyToken } from '../../support/security/provider-quirks.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { AUDIENCE, ISSUER } from '../../support/security/token-issuer.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { heartbeatRefusals } from '../../support/groups/heartbeat-refusals.ts';
import { Session } from '../../support/wire/session.ts';

const OAUTH = 'org.apache.kafka.common.security.oauthbearer';
const PATIENCE_MS = 60_000;
const authority = new CertificateAuthority();
const own = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
// The authority has the name of the trusted one: otherwise the Java client would not send the certificate.
const stranger = new CertificateAuthority().issue({ subject: [['CN', 'stranger']] });

/** Each test states one behaviour, and runs against both brokers. */
describe.each([targetName(), 'apache-kafka-4.4.0'] as const)('%s', name => {
  const isKafka = name !== 'odradek';
  let folder: ReturnType<typeof temporaryFolder>;
  let broker: BrokerProcess;
  let saslPort: number;
  let tlsPort: number;

  const file = (fileName: string, text: string): string => {
    writeFileSync(`${folder.path}/${fileName}`, text);
    return `${folder.path}/${fileName}`;
  };

  beforeAll(async () => {
    folder = temporaryFolder('refusals');
    const [port, controllerPort, ...more] = (await freePorts(4)) as [number, number, number, number];
    [saslPort, tlsPort] = more;
    const keysUrl = `file:${file('keys.json', quirkyKeySet())}`;
    const secured = `SASL://127.0.0.1:${saslPort},SSL://127.0.0.1:${tlsPort}`;
    const properties = {
      ...heartbeatRefusals.properties,
      'log.dirs': `${folder.path}/data,${folder.path}/second`,
      listeners: `PLAINTEXT://0.0.0.0:${port},CONTROLLER://127.0.0.1:${controllerPort},${secured}`,
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},${secured}`,
      'listener.security.protocol.map':
        'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,SSL:SSL',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'listener.name.sasl.oauthbearer.sasl.jaas.config': `${OAUTH}.OAuthBearerLoginModule required;`,
      'listener.name.sasl.oauthbearer.sasl.server.callback.handler.class': `${OAUTH}.OAuthBearerValidatorCallbackHandler`,
      'sasl.oauthbearer.jwks.endpoint.url': keysUrl,
      'sasl.oauthbearer.expected.issuer': ISSUER,
      'sasl.oauthbearer.expected.audience': AUDIENCE,
      'ssl.client.auth': 'required',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': file('broker.pem', own.privateKey + own.certificate),
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': file('ca.pem', authority.certificate),
    };
    file('stranger.pem', stranger.privateKey + stranger.certificate);
    mkdirSync(`${folder.path}/second`);
    const flags = [
      '-Xmx512m',
      '-XX:TieredStopAtLevel=1',
      `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keysUrl}`,
    ];
    const launch = await (isKafka ? apacheKafka('4.4.0', flags) : launchOf(name));
    broker = await ClusterProcess.createSingle(launch, {
      workDirectory: folder.path,
      port,
      controllerPort,
      properties,
    });
    await broker.start();
  });

  afterAll(async () => {
    await broker?.dispose();
    folder?.remove();
  });

  async function afterHandshake(): Promise<WireClient> {
    const client = await WireClient.open(saslPort, { patienceMs: PATIENCE_MS });
    await client.send(SASL_HANDSHAKE, 1, { mechanism: 'OAUTHBEARER' });
    return client;
  }

  test('a listener at 0.0.0.0 takes IPv6', async () => {
    const client = await WireClient.open({ host: '::1', port: broker.port }, { patienceMs: PATIENCE_MS });
    expect((await client.send(API_VERSIONS, 0, {})).errorCode).toBe(0);
    client.close();
  });

  test('a replica is created in the log directory that was named before its topic existed', async () => {
    const client = await WireClient.open(broker.port, { patienceMs: PATIENCE_MS });
    const session = new Session(broker.port, 'early', 0);
    const path = `${folder.path}/second`;
    const { results } = await client.send(ALTER_REPLICA_LOG_DIRS, 2, {
      dirs: [{ path, topics: [{ name: session.name('t'), partitions: [0, 1, 2] }] }],
    });
    expect(results[0]!.partitions[0]!.errorCode).toBe(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    await session.createTopic('t', 3);
    expect(readdirSync(path).filter(each => each.startsWith('early-t-'))).toHaveLength(3);
    session.close();
    client.close();
  });

  test('a refused heartbeat says why', async () => {
    const client = await WireClient.open(broker.port, { patienceMs: PATIENCE_MS });
    const refusals = Object.values(await heartbeatRefusals.run(client));
    client.close();
    expect(refusals.map(({ code }) => code)).toEqual([
      ...['INVALID_REGULAR_EXPRESSION', 'INVALID_REGULAR_EXPRESSION', 'GROUP_MAX_SIZE_REACHED'],
      ...['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID', 'GROUP_ID_NOT_FOUND', 'GROUP_MAX_SIZE_REACHED'],
      ...['INVALID_REQUEST', 'GROUP_MAX_SIZE_REACHED'],
    ]);
    for (const { message } of refusals) expect(message).toMatch(/\w \w/);
  });

  test.each([
    ['ApiVersions', API_VERSIONS, {}],
    ['SaslHandshake', SASL_HANDSHAKE, { mechanism: 'OAUTHBEARER' }],
  ] as const)('%s in the middle of a login gets ILLEGAL_SASL_STATE', async (_name, api, body) => {
    const client = await afterHandshake();
    expect((await client.send<Message, typeof api.response>(api, 1, body)).errorCode).toBe(
      Errors.ILLEGAL_SASL_STATE,
    );
    expect(await client.receive()).toBeUndefined();
  });

  test.each(QUIRKS)('a login by a token: $name', async quirk => {
    const client = await afterHandshake();
    const authBytes = Buffer.from(`n,,\x01auth=Bearer ${quirkyToken(quirk, Date.now())}\x01\x01`);
    const answer = await client.send(SASL_AUTHENTICATE, 2, { authBytes });
    client.close();
    const isAccepted = answer.errorCode === 0 && answer.authBytes.length === 0;
    expect(isAccepted).toBe(quirk.isAccepted || (isKafka && quirk.isStricter === true));
  });

  test('a follower answers a newer leader epoch with UNKNOWN_LEADER_EPOCH', async () => {
    const [port] = (await freePorts(1)) as [number];
    const properties = {
      'process.roles': 'broker',
      'node.id': '2',
      listeners: `PLAINTEXT://127.0.0.1:${port}`,
    };
    const leader = await startTarget(
      'leader',
      { port, controllerPort: broker.controllerPort, properties },
      name,
    );
    const client = await WireClient.open(broker.port, { patienceMs: PATIENCE_MS });
    const codesOf = async (currentLeaderEpoch: number) => {
      const wanted = { partition: 0, partitionIndex: 0, currentLeaderEpoch };
      const fetched = await client.send(FETCH, 10, {
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{ topic: 'followed', partitions: [{ ...wanted, fetchOffset: 0, partitionMaxBytes: 100 }] }],
      });
      const listed = await client.send(LIST_OFFSETS, 5, {
        replicaId: -1,
        topics: [{ name: 'followed', partitions: [{ ...wanted, timestamp: -1 }] }],
      });
      const ended = await client.send(OFFSET_FOR_LEADER_EPOCH, 4, {
        topics: [{ topic: 'followed', partitions: [{ ...wanted, leaderEpoch: 0 }] }],
      });
      return [fetched.responses, listed.topics, ended.topics].map(
        topics => topics[0]!.partitions[0]!.errorCode,
      );
    };
    try {
      const assignments = [{ partitionIndex: 0, brokerIds: [2, 1] }];
      await client.send(CREATE_TOPICS, 5, {
        topics: [{ name: 'followed', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }],
      });
      await expect
        .poll(() => codesOf(1), { timeout: PATIENCE_MS })
        .toEqual(Array(3).fill(Errors.UNKNOWN_LEADER_EPOCH));
      expect(await codesOf(0)).toEqual(Array(3).fill(Errors.NOT_LEADER_OR_FOLLOWER));
    } finally {
      client.close();
      await leader.dispose();
    }
  });

  describe.each(['TLSv1.2', 'TLSv1.3'])('an untrusted certificate gets an alert with %s', protocol => {
    test('the Java client', async () => {
      const lines = [
        ...['security.protocol=SSL', `ssl.protocol=${protocol}`, `ssl.enabled.protocols=${protocol}`],
        ...['ssl.keystore.type=PEM', `ssl.keystore.location=${folder.path}/stranger.pem`],
        ...['ssl.truststore.type=PEM', `ssl.truststore.location=${folder.path}/ca.pem`],
      ];
      const config = file('client.properties', lines.join('\n'));
      const args = ['--list', '--bootstrap-server', `127.0.0.1:${tlsPort}`, '--command-config', config];
      const { stdout, stderr } = await runKafkaTool('org.apache.kafka.tools.TopicCommand', args, {
        allowedExitCodes: [1],
      });
      expect(stdout + stderr).toMatch(/SslAuthenticationException[\s\S]*Received fatal alert/);
    });

    test('kcat', async () => {
      await fetchKcat();
      const keys = [
        ...['security.protocol=SSL', `ssl.ca.location=${folder.path}/ca.pem`],
        ...[
          `ssl.key.location=${folder.path}/stranger.pem`,
          `ssl.certificate.location=${folder.path}/stranger.pem`,
        ],
      ];
      // librdkafka has no key for the version of TLS.
      const openssl = `openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nMaxProtocol=${protocol}\n`;
      const args = ['-L', '-m', '3', '-b', `127.0.0.1:${tlsPort}`, ...keys.flatMap(key => ['-X', key])];
      const env = { ...process.env, OPENSSL_CONF: file('openssl.cnf', openssl) };
      const { stderr } = await runCommand('kcat', args, { env, allowedExitCodes: [1] });
      expect(stderr).toMatch(/SSL alert number/);
      expect(stderr.includes('SSL handshake failed')).toBe(protocol === 'TLSv1.2');
    });
  });
});

test.each([targetName(), 'apache-kafka-4.4.0'] as const)(
  '%s: bootstrap.controllers fails at a metadata version before 3.7',
  async name => {
    const target = await startTarget(
      'old-metadata',
      { formatArguments: ['--release-version', '3.6-IV2'] },
      name,
    );
    try {
      const args = ['cluster-id', '--bootstrap-controller', `127.0.0.1:${target.broker.controllerPort}`];
      const { stdout, stderr } = await runKafkaTool('org.apache.kafka.tools.ClusterTool', args, {
        allowedExitCodes: [1],
      });
      expect(stdout + stderr).toMatch(/UnsupportedVersionException: Direct-to-controller communication/);
    } finally {
      await target.dispose();
    }
  },
);

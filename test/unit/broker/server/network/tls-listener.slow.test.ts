import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as tls from 'node:tls';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { ProduceRequest } from '../../../../../src/common/protocol/messages/00-produce.ts';
import { ApiVersionsRequest } from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';
import type { ToolContext } from '../../../../../src/programs/tools/frame/tool-context.ts';
import { CertificateAuthority, type Issued } from '../../../../support/security/certificate-authority.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';

const authority = new CertificateAuthority();
const hosts = ['localhost', '127.0.0.1'];
const own = authority.issue({ subject: [['CN', 'broker']], hosts });
const client = authority.issue({
  subject: [
    ['O', 'Example'],
    ['OU', 'Services'],
    ['CN', 'Billing'],
  ],
});

let directory: string;
let broker: TestBroker | undefined;
let logger: MemoryLogger;
/** Of the last request by its API. */
const principals = new Map<string, string>();

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'odradek-tls-'));
  logger = new MemoryLogger();
});

afterEach(async () => {
  await broker?.close();
  broker = undefined;
  rmSync(directory, { recursive: true, force: true });
});

function stored({ privateKey, certificate }: Issued, name = 'broker.pem'): string {
  const path = join(directory, name);
  writeFileSync(path, `${privateKey}${certificate}`);
  return path;
}

/** A broker whose every listener has TLS. */
async function start(properties: Record<string, string> = {}): Promise<TestBroker> {
  broker = await TestBroker.start({
    logger,
    interceptRequest(context, api) {
      if (context.listenerKind === 'broker') principals.set(api, context.principal);
      return undefined;
    },
    properties: {
      listeners: 'SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'SSL://127.0.0.1:0',
      'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'SSL',
      'ssl.keystore.location': stored(own),
      'ssl.truststore.certificates': authority.certificate,
      ...properties,
    },
  });
  return broker;
}

function kafka(from: Issued | undefined = undefined): Kafka {
  const identity = from === undefined ? {} : { key: from.privateKey, cert: from.certificate };
  return new Kafka({
    brokers: [`localhost:${broker!.portOf('SSL')}`],
    ssl: { ca: authority.certificate, ...identity },
    logLevel: logLevel.NOTHING,
  });
}

/** The principal that handlers see for a client. */
async function principalOf(from: Issued | undefined): Promise<string | undefined> {
  principals.clear();
  const admin = kafka(from).admin();
  await admin.connect();
  await admin.listTopics();
  await admin.disconnect();
  return principals.get('Metadata');
}

describe('a broker whose listeners have TLS', () => {
  test('writes all records of a producer that closes its connection without waiting (acks=0)', async () => {
    await start();
    const admin = kafka().admin();
    await admin.createTopics({ topics: [{ topic: 'unanswered', numPartitions: 1 }] });
    // The connection waits for a worker to check such a batch, and the end comes meanwhile.
    const records = new RecordBatchBuilder({ compression: CompressionType.GZIP })
      .append({ timestamp: Date.now(), key: null, value: Buffer.alloc(8_000_000) })
      .build();
    const topicData = [{ name: 'unanswered', partitionData: [{ index: 0, records }] }];
    const frame = requestFrame(ProduceRequest, 3, { acks: 0, timeoutMs: 1_000, topicData });
    const count = 3;
    const socket = tls.connect({ host: 'localhost', port: broker!.portOf('SSL'), ca: authority.certificate });
    socket.write(requestFrame(ApiVersionsRequest, 0, {}));
    await new Promise(resolve => socket.once('data', resolve));
    socket.end(Buffer.concat(Array.from({ length: count }, () => frame)));
    await new Promise(resolve => socket.resume().once('close', resolve));
    await expect
      .poll(async () => (await admin.fetchTopicOffsets('unanswered'))[0]?.high, { timeout: 20_000 })
      .toBe(String(count));
    await admin.disconnect();
  });

  test('serves clients, and itself', async () => {
    await start();
    const producer = kafka().producer();
    await producer.connect();
    await producer.send({ topic: 'events', messages: [{ value: 'x'.repeat(200_000) }, { value: 'hello' }] });
    await producer.disconnect();
    const consumer = kafka().consumer({ groupId: 'g' });
    await consumer.connect();
    await consumer.subscribe({ topic: 'events', fromBeginning: true });
    const values: number[] = [];
    await new Promise<void>((resolve, reject) => {
      consumer
        .run({
          async eachMessage({ message }) {
            values.push(message.value!.length);
            if (values.length === 2) resolve();
          },
        })
        .catch(reject);
    });
    await consumer.disconnect();
    expect(values).toEqual([200_000, 5]);
    expect(logger.messages('warn')).toEqual([]);
  });

  test('knows clients by their certificates', async () => {
    await start({ 'ssl.client.auth': 'requested' });
    expect(await principalOf(client)).toBe('User:CN=Billing,OU=Services,O=Example');
    expect(await principalOf(undefined)).toBe('User:ANONYMOUS');
  });

  test('makes names of certificates by its rules, which one listener may have of its own', async () => {
    await start({
      'ssl.client.auth': 'requested',
      'ssl.principal.mapping.rules': 'DEFAULT',
      'listener.name.ssl.ssl.principal.mapping.rules':
        'RULE:^CN=([^,]+),OU=Services.*$/$1@services/L,DEFAULT',
    });
    expect(await principalOf(client)).toBe('User:billing@services');
    expect(await principalOf(own)).toBe('User:CN=broker');
  });

  test('knows clients and nodes that log in over TLS by their login', async () => {
    const login =
      'org.apache.kafka.common.security.plain.PlainLoginModule required ' +
      'username="node" password="own" user_node="own" user_alice="secret";';
    await start({
      'listener.security.protocol.map': 'SSL:SASL_SSL,CONTROLLER:SASL_SSL',
      'inter.broker.listener.name': 'SSL',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'sasl.mechanism.controller.protocol': 'PLAIN',
      'listener.name.ssl.plain.sasl.jaas.config': login,
      'listener.name.controller.plain.sasl.jaas.config': login,
      'ssl.client.auth': 'required',
    });
    const admin = new Kafka({
      brokers: [`localhost:${broker!.portOf('SSL')}`],
      ssl: { ca: authority.certificate },
      sasl: { mechanism: 'plain', username: 'alice', password: 'secret' },
      logLevel: logLevel.NOTHING,
    }).admin();
    await admin.connect();
    await admin.listTopics();
    await admin.disconnect();
    expect(principals.get('Metadata')).toBe('User:alice');
  });

  test('closes the connection of a client that no rule has a name for', async () => {
    await start({
      'listener.name.ssl.ssl.principal.mapping.rules': 'RULE:^CN=nobody$/x/',
      'ssl.client.auth': 'requested',
    });
    const { certificate: cert, privateKey: key } = client;
    const options = { host: '127.0.0.1', port: broker!.portOf('SSL'), ca: authority.certificate, cert, key };
    const refusedSocket = tls.connect(options).on('error', () => {});
    await new Promise(resolve => refusedSocket.on('close', resolve));
    const refused = logger.entries.find(({ message }) => message.startsWith('a TLS connection is closed'));
    expect(refused?.fields.reason).toBe('no rule of ssl.principal.mapping.rules matches the certificate');
  });

  test('takes new certificates from kafka-configs, keeps open connections, and starts with them again', async () => {
    const first = stored(own, 'first.pem');
    await start({ 'listener.name.ssl.ssl.keystore.location': first, 'ssl.allow.dn.changes': 'true' });
    const shown = (): Promise<string> =>
      new Promise((resolve, reject) => {
        const port = broker!.portOf('SSL');
        const socket = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate }, () => {
          resolve(String(socket.getPeerCertificate().subject.CN));
          socket.destroy();
        });
        socket.on('error', reject);
      });
    const admin = kafka().admin();
    const alter = (value: string): Promise<unknown> => {
      const configEntries = [{ name: 'listener.name.ssl.ssl.keystore.location', value }];
      return admin.alterConfigs({ validateOnly: false, resources: [{ type: 4, name: '1', configEntries }] });
    };
    await admin.connect();
    expect(await shown()).toBe('broker');
    const disconnects: unknown[] = [];
    admin.on(admin.events.DISCONNECT, event => disconnects.push(event));
    await expect(alter(join(directory, 'none.pem'))).rejects.toMatchObject({ type: 'INVALID_REQUEST' });
    expect(await shown()).toBe('broker');
    await alter(stored(authority.issue({ subject: [['CN', 'renewed']], hosts }), 'renewed.pem'));
    await untilPasses(async () => expect(await shown()).toBe('renewed'), { timeout: 5_000 });
    expect(disconnects).toEqual([]);
    await admin.disconnect();
    rmSync(first);
    await broker!.restart();
    expect(await shown()).toBe('renewed');
  });

  test('refuses the certificates of an authority that has been taken out of the trust store', async () => {
    const retired = new CertificateAuthority('Retired Authority');
    const old = retired.issue({ subject: [['CN', 'old']] });
    const trust = (name: string, ...authorities: CertificateAuthority[]): string => {
      const path = join(directory, name);
      writeFileSync(path, authorities.map(({ certificate }) => certificate).join(''));
      return path;
    };
    await start({
      'ssl.client.auth': 'required',
      'ssl.truststore.certificates': '',
      'ssl.truststore.location': trust('both.pem', authority, retired),
    });
    expect(await principalOf(old)).toBe('User:CN=old');
    const admin = kafka(client).admin();
    await admin.connect();
    const value = trust('new.pem', authority);
    const configEntries = [{ name: 'listener.name.ssl.ssl.truststore.location', value }];
    await admin.alterConfigs({ validateOnly: false, resources: [{ type: 4, name: '1', configEntries }] });
    await admin.disconnect();
    const isServed = (): Promise<boolean> => {
      const { privateKey: key, certificate: cert } = old;
      const port = broker!.portOf('SSL');
      const socket = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate, key, cert });
      socket.write(requestFrame(ApiVersionsRequest, 0, {}));
      return new Promise(resolve => {
        socket.on('data', () => {
          resolve(true);
          socket.destroy();
        });
        socket.on('error', () => {}).on('close', () => resolve(false));
      });
    };
    await untilPasses(async () => expect(await isServed()).toBe(false), { timeout: 5_000 });
    const refusals = () => logger.entries.filter(({ message }) => message.startsWith('a TLS connection is'));
    await untilPasses(() => expect(refusals()).toHaveLength(1), { timeout: 5_000 });
    const [refusal] = refusals();
    expect(refusal!.fields).toMatchObject({ listener: 'SSL', address: '127.0.0.1' });
    expect(refusal!.fields.reason).toMatch(
      /UNABLE_TO_GET_ISSUER_CERT_LOCALLY\): .*CN=Retired Authority, .*ssl\.truststore\.location/,
    );
    expect(await principalOf(client)).toBe('User:CN=Billing,OU=Services,O=Example');
  });

  test('answers the commands of odradek that have a client file', async () => {
    await start({ 'ssl.client.auth': 'required' });
    const file = (security: string): string => {
      const path = join(directory, 'client.properties');
      writeFileSync(path, `security.protocol=${security}\nssl.keystore.location=client.pem\n${trusted}`);
      return path;
    };
    writeFileSync(join(directory, 'authority.pem'), authority.certificate);
    const trusted = 'ssl.truststore.location=authority.pem\n';
    stored(client, 'client.pem');
    const printed: string[] = [];
    const context: ToolContext = {
      runtime: new NodeRuntime(),
      workingDirectory: directory,
      hostName: 'localhost',
      environment: {},
      terminal: false,
      print: line => printed.push(line),
      complain: line => printed.push(line),
    };
    const status = (security: string): Promise<void> => {
      const address = `localhost:${broker!.portOf('SSL')}`;
      const args = ['cluster', 'status', '-b', address, '--command-config', file(security)];
      return runOdradek(args, '1', context, () => {});
    };
    await status('SSL');
    expect(printed.join('\n')).toMatch(/1 +127\.0\.0\.1|127\.0\.0\.1:\d+/);
    await expect(status('SASL_SSL')).rejects.toThrow(
      /GSSAPI means Kerberos, and is the default of sasl\.mechanism/,
    );
  });

  test('goes on while others connect and say nothing, or no TLS', async () => {
    await start();
    const port = broker!.portOf('SSL');
    const silent = Array.from({ length: 50 }, () => net.connect(port, '127.0.0.1'));
    const plain = net.connect(port, '127.0.0.1', () => plain.write(Buffer.alloc(100, 1)));
    await new Promise(resolve => plain.on('close', resolve).on('error', () => {}));
    expect(await principalOf(undefined)).toBe('User:ANONYMOUS');
    for (const socket of silent) socket.destroy();
  });
});

describe('ssl.cipher.suites', () => {
  /** Returns the version and suite of a handshake, or `refused`. */
  function negotiated(options: tls.ConnectionOptions): Promise<string> {
    const port = broker!.portOf('SSL');
    const socket = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate, ...options });
    return new Promise<string>(resolve => {
      socket.on('secureConnect', () => resolve(`${socket.getProtocol()} ${socket.getCipher().standardName}`));
      socket.on('error', () => resolve('refused'));
    }).finally(() => socket.destroy());
  }

  test('without a suite of TLS 1.3 turns that version off', async () => {
    const suite = 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384';
    await start({ 'ssl.cipher.suites': suite });
    expect(await negotiated({})).toBe(`TLSv1.2 ${suite}`);
    expect(await negotiated({ minVersion: 'TLSv1.3' })).toBe('refused');
  });

  test('allows only its suites of TLS 1.3, and unknown names are a warning', async () => {
    await start({ 'ssl.cipher.suites': 'TLS_EMPTY_RENEGOTIATION_INFO_SCSV,TLS_AES_128_GCM_SHA256' });
    expect(await negotiated({})).toBe('TLSv1.3 TLS_AES_128_GCM_SHA256');
    expect(await negotiated({ ciphers: 'TLS_AES_256_GCM_SHA384' })).toBe('refused');
    expect(await negotiated({ maxVersion: 'TLSv1.2' })).toBe('refused');
    expect(logger.entries.find(({ message }) => message === 'a TLS setting is ignored')).toMatchObject({
      level: 'warn',
      fields: { reason: expect.stringContaining('TLS_EMPTY_RENEGOTIATION_INFO_SCSV') },
    });
  });
});

describe('a broker does not start', () => {
  const elsewhere = authority.issue({ subject: [['CN', 'other']] });
  const day = 86_400_000;
  const expired = authority.issue({ subject: [['CN', 'old']], notAfter: new Date(Date.now() - day / 2) });
  const future = authority.issue({ subject: [['CN', 'new']], notBefore: new Date(Date.now() + day) });

  test.each([
    ['without a certificate', () => ({ 'ssl.keystore.location': '' }), /the listener \w+ has no certificate/],
    [
      'without its file',
      () => ({ 'ssl.keystore.location': join(directory, 'none.p12') }),
      /cannot use .*none\.p12 \(ssl\.keystore\.location\): it is not there/,
    ],
    [
      'with the key of another certificate',
      () => ({ 'ssl.keystore.location': stored({ ...own, privateKey: elsewhere.privateKey }, 'mixed.pem') }),
      /mixed\.pem .*its first certificate does not belong to its private key/,
    ],
    [
      'with a certificate that has expired',
      () => ({ 'ssl.keystore.location': stored(expired, 'expired.pem') }),
      /expired\.pem .*the certificate of CN=old has expired on /,
    ],
    [
      'with a certificate that is not valid yet',
      () => ({ 'ssl.keystore.location': stored(future, 'future.pem') }),
      /future\.pem .*the certificate of CN=new is not valid before /,
    ],
    [
      'with a cipher suite that nobody knows',
      () => ({ 'ssl.cipher.suites': 'TLS_FAST' }),
      /cannot use TLS_FAST of ssl\.cipher\.suites/,
    ],
    [
      'without a cipher suite for its version of TLS',
      () => ({ 'ssl.enabled.protocols': 'TLSv1.3', 'ssl.cipher.suites': 'TLS_RSA_WITH_AES_128_CBC_SHA' }),
      /has no suite for TLSv1\.3 in ssl\.cipher\.suites/,
    ],
    [
      'with a private key in place of its path',
      () => ({ 'ssl.keystore.location': own.privateKey }),
      /^[^-]*has a private key in ssl\.keystore\.location[^-]*$/,
    ],
    ['with rules that are none', () => ({ 'ssl.principal.mapping.rules': 'RULE:a' }), /'RULE:a' is no rule/],
    ['with only old versions', () => ({ 'ssl.enabled.protocols': 'TLSv1.1' }), /no version of TLS to speak/],
  ] as const)('%s', async (_what, properties, message) => {
    await expect(start(properties())).rejects.toThrow(message);
  });
});

test('the log warns of a certificate that expires within 30 days', async () => {
  const soon = {
    subject: [['CN', 'soon']],
    hosts,
    notAfter: new Date(Date.now() + 10.5 * 86_400_000),
  } as const;
  await start({ 'ssl.keystore.location': stored(authority.issue(soon), 'soon.pem') });
  const warning = logger.entries.find(({ message }) => message.startsWith('a certificate expires soon'));
  expect(warning?.fields).toMatchObject({ certificate: 'CN=soon', days: 10 });
});

test('the log warns of a certificate that is not for the advertised host', async () => {
  const elsewhere = authority.issue({ subject: [['CN', 'x']], hosts: ['elsewhere.example'] });
  await start({
    'ssl.endpoint.identification.algorithm': '',
    'ssl.keystore.location': stored(elsewhere, 'elsewhere.pem'),
  });
  const warning = logger.entries.find(({ message }) => message.includes('not for the host'));
  expect(warning?.fields).toMatchObject({ host: '127.0.0.1', certificate: 'CN=x' });
});

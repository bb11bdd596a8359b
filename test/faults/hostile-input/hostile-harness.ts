import { once } from 'node:events';
import * as tls from 'node:tls';
import { expect } from 'vitest';
import { MemoryLogger } from '../../../src/common/base/logger.ts';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { SASL_AUTHENTICATE } from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';
import { ownTimeMs, TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import { WireClient } from '../../support/wire/wire-client.ts';

const MIB = 1024 * 1024;

const PLAIN_LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';

/** How an attacker reaches the broker. Each but the first needs {@link securedListeners}. */
export const WAYS = ['in plain text', 'over TLS', 'after a login', 'before the login'] as const;
export type Way = (typeof WAYS)[number];

const LISTENERS: Readonly<Record<Way, string>> = {
  'in plain text': 'PLAINTEXT',
  'over TLS': 'SSL',
  'after a login': 'SASL_PLAINTEXT',
  'before the login': 'SASL_PLAINTEXT',
};

/** Properties of a broker that has a listener of each security protocol. Its user is `alice`, with the password `secret`. */
export function securedListeners(): Record<string, string> {
  const authority = new CertificateAuthority();
  const { certificate, privateKey } = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
  const names = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];
  const listeners = names.map(name => `${name}://127.0.0.1:0`).join();
  return {
    listeners: `${listeners},CONTROLLER://127.0.0.1:0`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': [
      ...names.map(name => `${name}:${name}`),
      'CONTROLLER:PLAINTEXT',
    ].join(),
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': privateKey,
    'ssl.keystore.certificate.chain': certificate,
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_LOGIN} user_alice="secret";`,
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${PLAIN_LOGIN} user_alice="secret";`,
  };
}

/** Logs in by PLAIN. Returns the error code of the broker; `undefined` if it closed the connection. */
export async function logIn(client: WireClient, password = 'secret'): Promise<number | undefined> {
  await client.trySend(SASL_HANDSHAKE, 1, { mechanism: 'PLAIN' });
  const authBytes = Buffer.from(`\0alice\0${password}`);
  const answer = await client.trySend(SASL_AUTHENTICATE, 2, { authBytes });
  return answer?.errorCode;
}

/** A broker with a topic `orders` of one partition, and the means to see that it came to no harm. */
export class HostileHarness {
  readonly broker: TestBroker;
  readonly logger: MemoryLogger;

  private constructor(broker: TestBroker, logger: MemoryLogger) {
    this.broker = broker;
    this.logger = logger;
  }

  static async start(properties: Readonly<Record<string, string>> = {}): Promise<HostileHarness> {
    const logger = new MemoryLogger();
    const broker = await TestBroker.start({ logger, properties });
    const client = await WireClient.open(broker.port);
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
    const created = await client.send(CREATE_TOPICS, 7, {
      topics,
      timeoutMs: 5000,
    });
    expect(created.topics[0]!.errorCode).toBe(0);
    client.close();
    return new HostileHarness(broker, logger);
  }

  async connect(way: Way = 'in plain text'): Promise<WireClient> {
    const port = this.broker.portOf(LISTENERS[way]);
    if (way === 'over TLS') return connectTls(port);
    const client = await WireClient.open(port);
    if (way === 'after a login') expect(await logIn(client)).toBe(0);
    return client;
  }

  get ordersId(): string {
    return this.broker.services.metadata().topics.topic('orders')!.id;
  }

  /**
   * Runs `attack` while another client asks and asks. Fails if that one waits too long, if memory grows by more than
   * `growthMaxMiB`, or if the broker reports an error of its own (X2, X9, X10). The wait includes the test's own work.
   */
  async survives(attack: () => Promise<void>, growthMaxMiB = 32): Promise<void> {
    const bystander = await this.connect();
    const errorsBefore = this.logger.messages('error').length;
    const memoryBefore = process.memoryUsage().arrayBuffers;
    let memoryMax = memoryBefore;
    let slowestMs = 0;
    let done = false;
    const watching = (async () => {
      while (!done) {
        const startMs = ownTimeMs();
        const answer = await bystander.send(API_VERSIONS, 0, {});
        expect(answer.errorCode).toBe(0);
        slowestMs = Math.max(slowestMs, ownTimeMs() - startMs);
        memoryMax = Math.max(memoryMax, process.memoryUsage().arrayBuffers);
        await new Promise(resolve => setTimeout(resolve, 2));
      }
    })();
    try {
      await attack();
    } finally {
      done = true;
      await watching.finally(() => bystander.close());
    }
    expect(slowestMs).toBeLessThan(TURN_MAX_MS);
    expect((memoryMax - memoryBefore) / MIB).toBeLessThan(growthMaxMiB);
    expect(this.logger.entries.filter(entry => entry.level === 'error').slice(errorsBefore)).toEqual([]);
  }

  async close(): Promise<void> {
    await this.broker.close();
  }
}

/** One for all clients: making a context takes milliseconds on the event loop that the broker shares with the test. */
const secureContext = tls.createSecureContext();

export async function connectTls(port: number): Promise<WireClient> {
  const socket = tls.connect({ port, host: '127.0.0.1', rejectUnauthorized: false, secureContext });
  await once(socket, 'secureConnect');
  return new WireClient(socket.setNoDelay(true));
}

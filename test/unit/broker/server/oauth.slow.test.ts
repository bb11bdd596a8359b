import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { MetadataRequest, MetadataResponse } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { SASL_HANDSHAKE } from '../../../../src/common/protocol/messages/17-sasl-handshake.ts';
import {
  SASL_AUTHENTICATE,
  SaslAuthenticateRequest,
} from '../../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { OAuthBearerClient } from '../../../../src/common/security/oauth/oauth-bearer.ts';
import { runOdradek } from '../../../../src/programs/tools/odradek/odradek-command.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../support/in-process/test-cluster.ts';
import { AUDIENCE, ISSUER, TokenIssuer } from '../../../support/security/token-issuer.ts';
import { framed, requestFrame, responseBody } from '../../../support/wire/frames.ts';
import { sendOnce, WireClient } from '../../../support/wire/wire-client.ts';

/* Logins with tokens, over real sockets. The identity provider is a server of this process. */

const MODULE = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required';
const NO_EXTENSIONS = new Map<string, string>();

const issuer = new TokenIssuer();
const logger = new MemoryLogger();
let address: string;
let broker: TestBroker;

function tokenProperties(): Record<string, string> {
  return {
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': `${address}/keys`,
    'sasl.oauthbearer.expected.audience': AUDIENCE,
    'sasl.oauthbearer.expected.issuer': ISSUER,
    'sasl.oauthbearer.token.endpoint.url': `${address}/token`,
  };
}

beforeAll(async () => {
  address = await issuer.listen();
  broker = await TestBroker.start({
    logger,
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      ...tokenProperties(),
    },
  });
});

afterAll(async () => {
  await broker?.close();
  issuer.close();
});

async function connect(): Promise<WireClient> {
  const client = await WireClient.open(broker.portOf('CLIENTS'));
  expect((await client.send(SASL_HANDSHAKE, 1, { mechanism: 'OAUTHBEARER' })).errorCode).toBe(0);
  return client;
}

function firstMessage(token: string): { authBytes: Buffer } {
  return { authBytes: new OAuthBearerClient(token, NO_EXTENSIONS).initialResponse() };
}

function failures(): unknown[] {
  return logger.entries
    .filter(({ message }) => message === 'an authentication has failed')
    .map(({ fields }) => fields.reason);
}

describe('a client with a token', () => {
  test('is served as its user, also what it has sent before the answer', async () => {
    const client = await connect();
    const token = await issuer.token('alice');
    client.writeBytes(
      requestFrame(SaslAuthenticateRequest, 2, firstMessage(token), 90),
      requestFrame(MetadataRequest, 1, { topics: null }, 91),
    );
    expect((await client.receive())?.readInt32BE(0)).toBe(90);
    const answer = framed((await client.receive())!);
    expect(responseBody(MetadataResponse, 1, answer).brokers).toHaveLength(1);
    client.close();
  });

  test('hears when the session ends: with its token', async () => {
    const client = await connect();
    const exp = Math.floor(Date.now() / 1000) + 100;
    const answer = await client.send(
      SASL_AUTHENTICATE,
      2,
      firstMessage(await issuer.token('alice', { exp })),
    );
    expect(answer.errorCode).toBe(0);
    expect(Number(answer.sessionLifetimeMs)).toBeGreaterThan(80_000);
    expect(Number(answer.sessionLifetimeMs)).toBeLessThanOrEqual(100_000);
    client.close();
  });

  test('is refused in two steps, and only the log says why', async () => {
    const client = await connect();
    const refused = await client.send(
      SASL_AUTHENTICATE,
      2,
      firstMessage(await issuer.token('alice', { aud: 'shop' })),
    );
    expect([refused.errorCode, refused.authBytes.toString()]).toEqual([0, '{"status":"invalid_token"}']);
    const failed = await client.send(SASL_AUTHENTICATE, 2, { authBytes: Buffer.from([1]) });
    expect(failed).toMatchObject({
      errorCode: Errors.SASL_AUTHENTICATION_FAILED,
      errorMessage: '{"status":"invalid_token"}',
    });
    await client.expectClosed();
    expect(failures()).toEqual([
      `the token is for the audience "shop"; sasl.oauthbearer.expected.audience is ${AUDIENCE}`,
    ]);
  });

  test('signed with a new key is taken at once, and strange keys lead to no flood of questions', async () => {
    issuer.rotate('RS256');
    const before = issuer.asked.length;
    const client = await connect();
    const answer = await client.send(SASL_AUTHENTICATE, 2, firstMessage(await issuer.token('alice')));
    expect(answer.authBytes.toString()).toBe('');
    client.close();
    const stranger = new TokenIssuer();
    for (let count = 0; count < 5; count++) {
      const other = await connect();
      const refused = await other.send(SASL_AUTHENTICATE, 2, firstMessage(await stranger.token('alice')));
      expect(refused.authBytes.toString()).toContain('invalid_token');
      other.close();
    }
    expect(issuer.asked.length - before).toBe(1);
  });

  test('may be kafkajs', async () => {
    const kafka = new Kafka({
      brokers: [`127.0.0.1:${broker.portOf('CLIENTS')}`],
      sasl: {
        mechanism: 'oauthbearer',
        oauthBearerProvider: async () => ({ value: await issuer.token('bob') }),
      },
      logLevel: logLevel.NOTHING,
    });
    const admin = kafka.admin();
    await admin.connect();
    expect((await admin.describeCluster()).brokers).toHaveLength(1);
    await admin.disconnect();
  });

  test('may be a command of odradek, which gets the token itself', async () => {
    const printed: string[] = [];
    const file = join(broker.directory, 'client.properties');
    const run = (secret: string) => {
      writeFileSync(
        file,
        `security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url=${address}/token
sasl.jaas.config=${MODULE} clientId="carol" clientSecret="${secret}";
`,
      );
      const server = `127.0.0.1:${broker.portOf('CLIENTS')}`;
      const context = {
        runtime: new NodeRuntime(),
        workingDirectory: broker.directory,
        hostName: 'localhost',
        environment: {},
        terminal: false,
        print: (line: string) => void printed.push(line),
        complain: (line: string) => void printed.push(line),
      };
      return runOdradek(
        ['cluster', 'status', '-b', server, '--command-config', file],
        '1',
        context,
        () => {},
      );
    };
    await run(issuer.clientSecret);
    expect(printed.join('\n')).toContain('127.0.0.1');
    await expect(run('wrong')).rejects.toThrow(/status 401: invalid_client, wrong secret/);
  });
});

test('where keys come from cannot change while the broker runs', async () => {
  const name = 'listener.name.clients.oauthbearer.sasl.oauthbearer.jwks.endpoint.url';
  const configs = [{ name, configOperation: 0, value: `${address}/other` }];
  const resources = [{ resourceType: 4, resourceName: '1', configs }];
  const answer = await sendOnce(broker.port, INCREMENTAL_ALTER_CONFIGS, 1, {
    resources,
    validateOnly: false,
  });
  expect(answer.responses[0]).toMatchObject({
    errorCode: Errors.INVALID_REQUEST,
    errorMessage: expect.stringMatching(/cannot change while the broker runs/),
  });
});

test('nodes log in to each other with tokens that they fetch, and renew', async () => {
  const provider = new TokenIssuer();
  provider.lifetimeSeconds = 4;
  const url = await provider.listen();
  const cluster = await TestCluster.create({
    roles: ['broker,controller', 'broker,controller', 'broker'],
    properties: {
      ...tokenProperties(),
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
      'sasl.mechanism.controller.protocol': 'OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': `${url}/keys`,
      'sasl.oauthbearer.token.endpoint.url': `${url}/token`,
      'sasl.oauthbearer.client.credentials.client.id': 'node',
      'sasl.oauthbearer.client.credentials.client.secret': provider.clientSecret,
    },
  });
  try {
    await Promise.all(cluster.nodes.map(node => node.server.start()));
    const fetched = () => provider.asked.filter(path => path === '/token').length;
    const atStart = fetched();
    await expect.poll(fetched, { timeout: 20_000 }).toBeGreaterThan(atStart + 3);
    const lines = cluster.nodes.flatMap(node => node.logger.entries.map(entry => JSON.stringify(entry)));
    expect(lines.filter(line => line.includes('authentication has failed'))).toEqual([]);
    expect(lines.filter(line => line.includes(provider.clientSecret))).toEqual([]);
  } finally {
    await cluster.close();
    provider.close();
  }
});

import { beforeEach, describe, expect, test } from 'vitest';
import { LimitedLogger, MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { HEARTBEAT, HeartbeatRequest } from '../../../../../src/common/protocol/messages/12-heartbeat.ts';
import {
  SASL_HANDSHAKE,
  SaslHandshakeRequest,
  SaslHandshakeResponse,
} from '../../../../../src/common/protocol/messages/17-sasl-handshake.ts';
import {
  API_VERSIONS,
  ApiVersionsRequest,
  ApiVersionsResponse,
} from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import {
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
} from '../../../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { saslHandshake } from '../../../../../src/broker/server/handlers/17-sasl-handshake.ts';
import { saslAuthenticate } from '../../../../../src/broker/server/handlers/36-sasl-authenticate.ts';
import { defineHandler } from '../../../../../src/broker/server/handlers/handler.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import { Connection } from '../../../../../src/broker/server/network/connection.ts';
import { RequestBudget } from '../../../../../src/broker/server/network/request-budget.ts';
import { RequestRouter } from '../../../../../src/broker/server/network/request-router.ts';
import { SaslListener } from '../../../../../src/broker/server/network/sasl-listener.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { framed, requestFrame, responseBody } from '../../../../support/wire/frames.ts';
import { imageOf } from '../handlers/handler-harness.ts';
import { FakeSocket } from '../fake-network.ts';

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const KEYS = `sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.plaintext.plain.sasl.jaas.config=${LOGIN} user_alice="secret" user_bob="other";
sasl.server.max.receive.size=200`;

let runtime: ManualRuntime;
let socket: FakeSocket;
let logger: MemoryLogger;
let listener: SaslListener;
/** The principals of the heartbeats that were served. */
let served: string[];

const heartbeat = defineHandler({
  ...HEARTBEAT,
  authorize: [],
  handle({ principal }) {
    served.push(principal);
    return { errorCode: 0 };
  },
});
const apiVersions = defineHandler({
  ...API_VERSIONS,
  authorize: [],
  handle: () => ({ errorCode: 0 }),
});

function open(more = '', seed = 1, metadata = MetadataImage.EMPTY): void {
  runtime = new ManualRuntime({ seed });
  logger = new MemoryLogger();
  served = [];
  listener = new SaslListener('PLAINTEXT', {
    runtime,
    logger,
    config: brokerConfig(`${KEYS}\n${more}`),
    metadata: () => metadata,
    clusterId: 'b2RyYWRlay10ZXN0LWNsdQ',
  });
  connect();
}

function connect(clientAddress = '10.0.0.1'): Connection {
  socket = new FakeSocket();
  const limited = new LimitedLogger(logger, () => runtime.nowMs, 10_000);
  const table = new HandlerTable([heartbeat, apiVersions, saslHandshake, saslAuthenticate]);
  return new Connection(
    runtime,
    socket,
    {
      listenerName: 'PLAINTEXT',
      listenerKind: 'broker',
      clientAddress,
      localAddress: { host: '10.0.0.200', port: 9092 },
      principal: 'User:ANONYMOUS',
      connectionId: 'c-1',
    },
    {
      router: new RequestRouter(table, {} as BrokerServices, limited),
      logger: limited,
      options: { maxFrameBytes: 10_000, maxIdleMs: 600_000 },
      sasl: listener,
      budget: new RequestBudget(runtime.memory.requests, 0),
      isServing: true,
      onClosed() {},
    },
  );
}

function beat(memberId = 'm'): Buffer {
  return requestFrame(HeartbeatRequest, 4, { groupId: 'g', memberId });
}

function shakeHands(mechanism = 'PLAIN', version = 1) {
  socket.receive(requestFrame(SaslHandshakeRequest, version, { mechanism }));
  return responseBody(SaslHandshakeResponse, version, socket.writes.at(-1)!);
}

function authenticate(text: string, version = 2): void {
  socket.receive(requestFrame(SaslAuthenticateRequest, version, { authBytes: Buffer.from(text) }));
}

function authenticated(version = 2) {
  return responseBody(SaslAuthenticateResponse, version, socket.writes.at(-1)!);
}

beforeEach(() => open());

describe('a connection that has to log in', () => {
  test('asks for versions, names a mechanism, proves who it is, and is served', () => {
    socket.receive(requestFrame(ApiVersionsRequest, 0, {}));
    expect(responseBody(ApiVersionsResponse, 0, socket.writes[0]!).errorCode).toBe(0);
    expect(shakeHands()).toEqual({ errorCode: 0, mechanisms: ['PLAIN', 'SCRAM-SHA-256'] });
    authenticate('\0alice\0secret');
    expect(authenticated()).toMatchObject({ errorCode: 0, errorMessage: '', sessionLifetimeMs: 0 });
    socket.receive(beat());
    expect(served).toEqual(['User:alice']);
  });

  test('may send the messages of the mechanism without headers after SaslHandshake 0', async () => {
    shakeHands('PLAIN', 0);
    socket.receive(framed(Buffer.from('\0alice\0secret')));
    expect(socket.writes.at(-1)).toEqual(Buffer.alloc(4));
    socket.receive(beat());
    expect(served).toEqual(['User:alice']);

    connect();
    shakeHands('PLAIN', 0);
    const answers = socket.writes.length;
    socket.receive(framed(Buffer.from('\0alice\0wrong')));
    await runtime.pass(99);
    expect(socket.ended).toBe(false);
    await runtime.pass(1);
    expect([socket.ended, socket.writes.length]).toEqual([true, answers]);
  });

  test('hears of a wrong password after the delay, and is closed with it', async () => {
    shakeHands();
    const answers = socket.writes.length;
    authenticate('\0alice\0wrong');
    socket.receive(beat());
    await runtime.pass(99);
    expect(socket.writes).toHaveLength(answers);
    await runtime.pass(1);
    expect(authenticated()).toMatchObject({
      errorCode: Errors.SASL_AUTHENTICATION_FAILED,
      errorMessage: 'Authentication failed: Invalid username or password',
    });
    expect([socket.ended, served]).toEqual([true, []]);
  });

  test.each([
    ['ApiVersions', API_VERSIONS, {}],
    ['a second SaslHandshake', SASL_HANDSHAKE, { mechanism: 'PLAIN' }],
  ] as const)(
    'hears ILLEGAL_SASL_STATE for %s in the middle of the login, and is closed',
    async (_what, { request, response }, body) => {
      shakeHands();
      socket.receive(requestFrame(request, 1, body));
      authenticate('\0alice\0secret');
      socket.receive(beat());
      await runtime.pass(100);
      expect(responseBody(response, 1, socket.writes[1]!).errorCode).toBe(Errors.ILLEGAL_SASL_STATE);
      expect([socket.writes.length, socket.ended, served]).toEqual([2, true, []]);
    },
  );

  test('hears which mechanisms there are when it asks for another one', async () => {
    socket.receive(requestFrame(SaslHandshakeRequest, 1, { mechanism: 'GSSAPI' }));
    await runtime.pass(100);
    expect(responseBody(SaslHandshakeResponse, 1, socket.writes[0]!)).toEqual({
      errorCode: Errors.UNSUPPORTED_SASL_MECHANISM,
      mechanisms: ['PLAIN', 'SCRAM-SHA-256'],
    });
    expect(socket.ended).toBe(true);
  });

  test('is told no reason where that would tell of users', async () => {
    shakeHands('SCRAM-SHA-256');
    authenticate('n,,n=alice,r=x');
    expect(authenticated().errorCode).toBe(0);
    authenticate('c=biws,r=y,p=AAAA');
    await runtime.pass(100);
    expect(authenticated().errorMessage).toBe(
      'Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256',
    );
  });

  test.each([
    ['any other request', () => socket.receive(beat())],
    [
      'another request in the middle of the login',
      () => {
        shakeHands();
        socket.receive(beat());
      },
    ],
    ['SaslAuthenticate without a mechanism', () => authenticate('\0alice\0secret')],
    ['a request that is too large', () => socket.receive(beat('x'.repeat(300)))],
    ['the length of one', () => socket.receive(Buffer.from([0, 0, 1, 0]))],
    ['what is no request', () => socket.receive(Buffer.from('GET / HTTP/1.1\r\n\r\n'))],
  ])('is closed for %s', (_what, send) => {
    send();
    expect([socket.ended, served]).toEqual([true, []]);
  });

  test('is closed when it takes too long', () => {
    const connection = connect();
    shakeHands();
    runtime.advance(30_000);
    connection.checkDeadlines(runtime.nowMs);
    expect(socket.destroyed).toBe(false);
    runtime.advance(1);
    connection.checkDeadlines(runtime.nowMs);
    expect(socket.destroyed).toBe(true);
  });

  test('may send large requests and stay when it has logged in', () => {
    const connection = connect();
    shakeHands();
    authenticate('\0alice\0secret');
    runtime.advance(60_000);
    connection.checkDeadlines(runtime.nowMs);
    socket.receive(beat('x'.repeat(300)));
    expect(served).toEqual(['User:alice']);
  });

  test('cannot log in again where sessions have no end', () => {
    shakeHands();
    authenticate('\0alice\0secret');
    expect(shakeHands().errorCode).toBe(Errors.ILLEGAL_SASL_STATE);
    authenticate('\0bob\0other');
    expect(authenticated()).toMatchObject({
      errorCode: Errors.ILLEGAL_SASL_STATE,
      errorMessage: 'this connection has authenticated already',
    });
    socket.receive(beat());
    expect(served).toEqual(['User:alice']);
  });
});

describe('the salt that an unknown user is shown', () => {
  const saltOf = (user: string): string => {
    connect();
    shakeHands('SCRAM-SHA-256');
    authenticate(`n,,n=${user},r=nonce`);
    return /,s=([^,]+),/.exec(authenticated().authBytes.toString())![1]!;
  };
  const user = (name: string, key: number): MetadataRecord =>
    metadataRecord('UserScramCredentialRecord', {
      name,
      mechanism: 1,
      salt: Buffer.alloc(8, key),
      storedKey: Buffer.alloc(32, key),
      serverKey: Buffer.alloc(32, key),
      iterations: 4096,
    });
  const offsetsTopic = (topicId: string): MetadataRecord =>
    metadataRecord('TopicRecord', { name: '__consumer_offsets', topicId });
  const [alice, bob] = [user('alice', 1), user('bob', 2)];
  const topic = offsetsTopic('AAAAAAAAAAAAAAAAAAAAAQ');

  test('is the same after a restart, as that of a known one is', () => {
    const before = saltOf('nobody');
    open('', 2);
    expect(saltOf('nobody')).toBe(before);
    expect(saltOf('somebody')).not.toBe(before);
  });

  test('follows from metadata that all nodes have, and clients do not', () => {
    const salts = [[], [alice], [bob], [topic], [offsetsTopic('AAAAAAAAAAAAAAAAAAAAAg')]].map(
      (records, seed) => {
        open('', seed, imageOf(...records));
        return saltOf('nobody');
      },
    );
    expect(new Set(salts).size).toBe(salts.length);
    open('', 7, imageOf(alice, bob));
    const ofOneNode = saltOf('nobody');
    open('', 8, imageOf(bob, alice));
    expect(saltOf('nobody')).toBe(ofOneNode);
  });

  test.each([
    ['there is a consumer group', '', [topic]],
    ['the nodes have a secret', 'delegation.token.secret.key=secret', []],
  ])('does not change with the users once %s', (_when, keys, records) => {
    open(keys, 1, imageOf(...records, alice));
    const before = saltOf('nobody');
    open(keys, 1, imageOf(...records, alice, bob));
    expect(saltOf('nobody')).toBe(before);
  });
});

describe('the challenge for an unknown user', () => {
  const challengeOf = (user: string, extension = ''): { salt: Buffer; iterations: number } => {
    connect();
    shakeHands('SCRAM-SHA-256');
    authenticate(`n,,n=${user},r=nonce${extension}`);
    const [, salt, iterations] = /,s=([^,]+),i=(\d+)/.exec(authenticated().authBytes.toString())!;
    return { salt: Buffer.from(salt!, 'base64'), iterations: Number(iterations) };
  };
  const user = (name: string, iterations: number, salt: Buffer, mechanism = 1): MetadataRecord => {
    const keys = { storedKey: Buffer.alloc(32), serverKey: Buffer.alloc(32) };
    return metadataRecord('UserScramCredentialRecord', { name, mechanism, iterations, salt, ...keys });
  };
  const SECRET = 'delegation.token.secret.key=secret';
  const KAFKA_SALT = Buffer.from('1x8kq0z3m5v7b9n2c4d6f8g0hj');
  const strangers = Array.from({ length: 100 }, (_, index) => `nobody-${index}`);

  test('has the iterations and the form of salt of known users, in their proportions', () => {
    const ofJava = ['a', 'b', 'c'].map(name => user(name, 8192, KAFKA_SALT));
    const ofOtherMechanism = user('e', 5000, KAFKA_SALT, 2);
    open(SECRET, 1, imageOf(...ofJava, user('d', 16_384, Buffer.alloc(64, 200)), ofOtherMechanism));
    const forms = strangers.map(name => {
      const { salt, iterations } = challengeOf(name);
      return `${iterations} ${/^[0-9a-z]{22,26}$/.test(salt.toString()) ? 'text' : salt.length}`;
    });
    expect(new Set(forms)).toEqual(new Set(['8192 text', '16384 64']));
    expect(forms.filter(form => form === '8192 text').length).toBeGreaterThan(60);
  });

  test('seldom changes when a user is added, and then changes as with a new password', () => {
    const users = strangers.slice(0, 20).map((_, at) => user(`u${at}`, at < 10 ? 4096 : 8192, KAFKA_SALT));
    open(SECRET, 1, imageOf(...users));
    const before = strangers.map(name => challengeOf(name));
    open(SECRET, 2, imageOf(user('new', 16_384, KAFKA_SALT), ...users.toReversed()));
    const changed = strangers
      .map((name, index) => [before[index]!, challengeOf(name)] as const)
      .filter(([old, now]) => old.iterations !== now.iterations);
    expect(changed.length).toBeGreaterThan(0);
    expect(changed.length).toBeLessThan(20);
    expect(changed.filter(([old, now]) => old.salt.equals(now.salt))).toEqual([]);
  });

  test('differs from the challenge for a token of that name, as that of a known user does', () => {
    open(SECRET, 1, imageOf(user('alice', 4096, KAFKA_SALT)));
    expect(challengeOf('nobody').salt).not.toEqual(challengeOf('nobody', ',tokenauth=true').salt);
  });

  test('has the iterations of tokens if the client asks for a token', () => {
    open(SECRET, 1, imageOf(user('alice', 8192, KAFKA_SALT)));
    expect(challengeOf('nobody', ',tokenauth=true').iterations).toBe(4096);
  });
});

describe('the answer to a failed login', () => {
  /** The time until a wrong password is answered, in ms. */
  const delayOf = async (address: string): Promise<number> => {
    connect(address);
    shakeHands();
    authenticate('\0alice\0wrong');
    const begunMs = runtime.nowMs;
    while (!socket.ended) await runtime.pass(50);
    return runtime.nowMs - begunMs;
  };

  test('comes later with each failure of an address, until it logs in', async () => {
    const delays = [];
    for (let i = 0; i < 8; i++) delays.push(await delayOf('10.0.0.1'));
    expect(delays).toEqual([100, 200, 400, 800, 1600, 3200, 5000, 5000]);
    expect(await delayOf('10.0.0.2')).toBe(100);
    connect('10.0.0.1');
    shakeHands();
    authenticate('\0alice\0secret');
    expect(authenticated().errorCode).toBe(0);
    expect(await delayOf('10.0.0.1')).toBe(100);
  });
});

test('failed logins are counted, and one of an address is logged in a while, without the password', () => {
  for (let i = 0; i < 3; i++) {
    connect();
    shakeHands();
    authenticate('\0alice\0hunter2');
  }
  expect(listener.failureCount).toBe(3);
  const lines = logger.entries.filter(({ message }) => message === 'an authentication has failed');
  expect(lines).toHaveLength(1);
  expect(lines[0]!.fields).toMatchObject({ address: '10.0.0.1', mechanism: 'PLAIN', failuresOfListener: 1 });
  expect(JSON.stringify(logger.entries)).not.toContain('hunter2');
});

test.each([
  ['PLAIN', 'alice', true],
  ['PLAIN', 'hunter2', false],
  ['SCRAM-SHA-256', 'alice', true],
  ['SCRAM-SHA-256', 'hunter2', false],
])('a refused login by %s names %s in the log only if that user exists', (mechanism, name, exists) => {
  const keys = { salt: Buffer.alloc(16), storedKey: Buffer.alloc(32), serverKey: Buffer.alloc(32) };
  const alice = { name: 'alice', mechanism: 1, iterations: 4096, ...keys };
  open('', 1, imageOf(metadataRecord('UserScramCredentialRecord', alice)));
  shakeHands(mechanism);
  if (mechanism === 'PLAIN') authenticate(`\0${name}\0wrong`);
  else {
    authenticate(`n,,n=${name},r=x`);
    const [nonce] = authenticated().authBytes.toString().split(',');
    authenticate(`c=biws,${nonce},p=${Buffer.alloc(32).toString('base64')}`);
  }
  const lines = logger.entries.filter(({ message }) => message === 'an authentication has failed');
  expect(lines.map(({ fields }) => fields?.['user'])).toEqual([exists ? name : undefined]);
  expect(JSON.stringify(logger.entries)).not.toContain('hunter2');
});

describe('a session with an end', () => {
  beforeEach(() => {
    open('connections.max.reauth.ms=5000');
    shakeHands();
    authenticate('\0alice\0secret');
  });

  test('is told to the client, and goes on after another login', () => {
    expect(authenticated().sessionLifetimeMs).toBe(5000);
    runtime.advance(4_900);
    expect(shakeHands().errorCode).toBe(0);
    authenticate('\0alice\0secret');
    expect(authenticated()).toMatchObject({ errorCode: 0, sessionLifetimeMs: 5000 });
    runtime.advance(4_900);
    socket.receive(beat());
    expect([served, socket.ended]).toEqual([['User:alice'], false]);
  });

  test('ends with the first request after it', () => {
    runtime.advance(5_000);
    socket.receive(beat());
    runtime.advance(1);
    socket.receive(beat());
    expect([served, socket.ended]).toEqual([['User:alice'], true]);
  });

  test.each([
    ['PLAIN', '\0bob\0other', 'Cannot change principals during re-authentication'],
    ['SCRAM-SHA-256', 'n,,n=alice,r=x', /not supported for re-authentication of mechanism 'PLAIN'$/],
    ['PLAIN', '\0alice\0wrong', 'Authentication failed: Invalid username or password'],
  ])('cannot become another one: %s %j', async (mechanism, message, text) => {
    expect(shakeHands(mechanism).errorCode).toBe(0);
    authenticate(message);
    await runtime.pass(100);
    expect(authenticated().errorCode).toBe(Errors.SASL_AUTHENTICATION_FAILED);
    expect(authenticated().errorMessage).toMatch(text);
    expect(socket.ended).toBe(true);
  });

  test.each([
    [3_000, 3_000],
    [9_000, 5_000],
    [-1, 1],
  ])('ends with the credential of the client: in %i ms', (leftMs, sessionLifetimeMs) => {
    const credentialExpiresAtMs = runtime.clock.wallMs() + leftMs;
    const server = { userName: 'alice', credentialExpiresAtMs, evaluateResponse: () => Buffer.alloc(0) };
    listener.createServer = () => server;
    connect();
    shakeHands();
    authenticate('');
    expect(authenticated()).toMatchObject({ errorCode: 0, sessionLifetimeMs });
    runtime.advance(sessionLifetimeMs + 1);
    socket.receive(beat());
    expect([served, socket.ended]).toEqual([[], true]);
  });

  test('is renewed once a second at most', () => {
    shakeHands();
    authenticate('\0alice\0secret');
    runtime.advance(999);
    expect(shakeHands().errorCode).toBe(Errors.ILLEGAL_SASL_STATE);
    runtime.advance(1);
    expect(shakeHands().errorCode).toBe(0);
  });
});

import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Api } from '../../../src/common/protocol/api.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import type { Infer, Input, Message } from '../../../src/common/protocol/schema.ts';
import {
  CREATE_DELEGATION_TOKEN,
  type CreateDelegationTokenRequest,
} from '../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { RENEW_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/39-renew-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/40-expire-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/41-describe-delegation-token.ts';
import { tokenHmac } from '../../../src/common/security/delegation-token.ts';
import { logInByPlain, logInByScram } from '../../support/wire/sasl-login.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { lastSeen } from '../../support/runner/until.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';

/* The same requests for delegation tokens go to our broker and to Apache Kafka: the answers must be equal. */

const SECRET = 'a secret';
const HOUR = 3_600_000;

interface Side {
  readonly target: StartedTarget;
  readonly port: number;
}

let sides: readonly Side[];

async function start(name: 'odradek' | 'apache-kafka-4.4.0'): Promise<Side> {
  const [port, controllerPort, clientPort] = [await freePort(), await freePort(), await freePort()];
  const listeners = `PLAINTEXT://127.0.0.1:${port},CLIENTS://127.0.0.1:${clientPort}`;
  const users = ['alice', 'bob'].map(user => `user_${user}="secret"`).join(' ');
  const modules = 'org.apache.kafka.common.security';
  const properties = {
    listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'listener.name.clients.plain.sasl.jaas.config': `${modules}.plain.PlainLoginModule required ${users};`,
    'listener.name.clients.scram-sha-256.sasl.jaas.config': `${modules}.scram.ScramLoginModule required;`,
    'delegation.token.secret.key': SECRET,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  };
  const target = await startTarget(`tokens-${name}`, { port, controllerPort, properties }, name);
  return { target, port: clientPort };
}

beforeAll(async () => {
  sides = await Promise.all([start('odradek'), start('apache-kafka-4.4.0')]);
});

afterAll(async () => {
  await Promise.all((sides ?? []).map(({ target }) => target.dispose()));
});

/** Answers with what differs from run to run replaced: times as their distance from the issue, in hours. */
class Transcript {
  readonly lines: unknown[] = [];
  private issued = 0;

  async ask<Q extends Message, A extends Message>(
    client: WireClient,
    api: Api<Q, A>,
    version: number,
    body: Input<Q>,
  ): Promise<Infer<A>> {
    const answer = await client.trySend(api, version, body);
    const { issueTimestampMs } = (answer ?? {}) as { issueTimestampMs?: number };
    if (issueTimestampMs !== undefined && issueTimestampMs > 0) this.issued = issueTimestampMs;
    this.lines.push([api.request.name, this.masked(answer, '')]);
    return answer!;
  }

  private masked(value: unknown, name: string): unknown {
    if (/timestamp/i.test(name) && (value as number) > 0) {
      return `${Math.round((Number(value) - this.issued) / HOUR)} hours after the issue`;
    }
    if (name === 'tokenId' && value !== '') return 'an id';
    if (Buffer.isBuffer(value)) return `${value.length} bytes`;
    if (Array.isArray(value)) return value.map(item => this.masked(item, ''));
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.masked(item, key)]));
  }
}

/**
 * Asks again until the answer is the expected one, or for 60 s. Apache Kafka answers a change of a token before its broker
 * and its controller know of it.
 */
async function settledAnswer<T>(
  ask: () => Promise<T>,
  isExpected: (answer: T) => boolean,
): Promise<T | string> {
  return lastSeen<T | string>(() => ask().catch((error: Error) => error.message), {
    timeout: 60_000,
    interval: 100,
    holds: answer => typeof answer !== 'string' && isExpected(answer),
  });
}

const user = (principalName: string) => ({ principalType: 'User', principalName });

async function transcriptOf({ port }: Side, version: number): Promise<unknown[]> {
  const transcript = new Transcript();
  const [alice, bob] = [
    await logInByPlain(port, 'alice', 'secret'),
    await logInByPlain(port, 'bob', 'secret'),
  ];
  const shared = Math.min(version, 2);
  const create = (client: WireClient, changes: Partial<Input<typeof CreateDelegationTokenRequest>> = {}) => {
    const owner = version < 3 ? {} : { ownerPrincipalType: null, ownerPrincipalName: null };
    const body = { ...owner, renewers: [], maxLifetimeMs: -1, ...changes };
    return transcript.ask(client, CREATE_DELEGATION_TOKEN, version, body);
  };
  const describe = (client: WireClient, owners: ReturnType<typeof user>[] | null) =>
    transcript.ask(client, DESCRIBE_DELEGATION_TOKEN, version, { owners });

  const token = await create(alice, { renewers: [user('bob'), user('bob')] });
  expect(token.hmac).toEqual(tokenHmac(SECRET, token.tokenId));
  const { hmac } = token;
  const short = await create(alice, { maxLifetimeMs: 2 * HOUR });
  const tokens = [token, short];
  await create(alice, { renewers: [{ principalType: 'Group', principalName: 'g' }] });
  if (version >= 3) {
    await create(alice, { ownerPrincipalType: 'User', ownerPrincipalName: 'bob' });
    tokens.push(await create(alice, { ownerPrincipalType: 'User', ownerPrincipalName: 'alice' }));
  }
  const logIn = async ({ tokenId, hmac: password }: { tokenId: string; hmac: Buffer }, hours: number) => {
    const login = await settledAnswer(
      () => logInByScram(port, tokenId, password.toString('base64'), { isToken: true }),
      ({ lifetimeMs }) => Math.round(lifetimeMs / HOUR) === hours,
    );
    if (typeof login === 'string') throw new Error(login);
    transcript.lines.push(`a session of ${Math.round(login.lifetimeMs / HOUR)} hours`);
    return login.client;
  };
  for (const client of [await logIn(short, 2), await logIn(token, 24)]) client.close();
  await settledAnswer(
    () => alice.send(RENEW_DELEGATION_TOKEN, 2, { hmac: short.hmac, renewPeriodMs: -1 }),
    ({ errorCode }) => errorCode === Errors.NONE,
  );
  for (const owners of [[], [user('alice')], [user('bob')], [user('carol')]]) await describe(bob, owners);
  for (const renewPeriodMs of [HOUR, -1, 0, 1000 * HOUR]) {
    await transcript.ask(bob, RENEW_DELEGATION_TOKEN, shared, { hmac, renewPeriodMs });
  }
  await transcript.ask(bob, RENEW_DELEGATION_TOKEN, shared, { hmac: short.hmac, renewPeriodMs: -1 });
  await transcript.ask(bob, EXPIRE_DELEGATION_TOKEN, shared, { hmac: short.hmac, expiryTimePeriodMs: -1 });
  await transcript.ask(bob, RENEW_DELEGATION_TOKEN, shared, { hmac: Buffer.from('x'), renewPeriodMs: -1 });
  await transcript.ask(bob, EXPIRE_DELEGATION_TOKEN, shared, {
    hmac: Buffer.alloc(0),
    expiryTimePeriodMs: -1,
  });
  for (const expiryTimePeriodMs of [HOUR, 1000 * HOUR]) {
    await transcript.ask(alice, EXPIRE_DELEGATION_TOKEN, shared, { hmac, expiryTimePeriodMs });
  }

  // A client that has logged in with a token.
  const withToken = await logIn(token, 7 * 24);
  await create(withToken);
  await describe(withToken, null);
  await transcript.ask(withToken, RENEW_DELEGATION_TOKEN, shared, { hmac, renewPeriodMs: -1 });
  await transcript.ask(withToken, EXPIRE_DELEGATION_TOKEN, shared, { hmac, expiryTimePeriodMs: -1 });

  for (const each of tokens) {
    await transcript.ask(alice, EXPIRE_DELEGATION_TOKEN, shared, { hmac: each.hmac, expiryTimePeriodMs: -1 });
  }
  await settledAnswer(
    () => alice.send(DESCRIBE_DELEGATION_TOKEN, 3, { owners: null }),
    answer => answer.tokens.length === 0,
  );
  await describe(alice, null);
  for (const client of [alice, bob, withToken]) client.close();
  return transcript.lines;
}

test.each([1, 2, 3])('version %i', async version => {
  const [ours, theirs] = await Promise.all(sides.map(side => transcriptOf(side, version)));
  expect(theirs!.length).toBeGreaterThan(20);
  expect(ours).toEqual(theirs);
});

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { errorName, Errors } from '../../../../src/common/protocol/errors.ts';
import { CREATE_ACLS } from '../../../../src/common/protocol/messages/30-create-acls.ts';
import {
  CREATE_DELEGATION_TOKEN,
  type CreateDelegationTokenRequest,
} from '../../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { RENEW_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/39-renew-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/40-expire-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/41-describe-delegation-token.ts';
import {
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../../src/common/security/acl/acl.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { sendOnce, type WireClient } from '../../../support/wire/wire-client.ts';
import { logInByPlain, logInByScram } from '../../../support/wire/sasl-login.ts';

/* Delegation tokens, over real sockets: alice and bob log in by PLAIN, and by SCRAM with their tokens. */

const SECRET = 'the secret of the cluster';
const ANY_HMAC = Buffer.alloc(64);

const logger = new MemoryLogger();
const clients: WireClient[] = [];
let broker: TestBroker;
let alice: WireClient;
let bob: WireClient;

beforeAll(async () => {
  const users = ['alice', 'bob'].map(user => `user_${user}="secret"`).join(' ');
  broker = await TestBroker.start({
    logger,
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'listener.name.clients.plain.sasl.jaas.config': `x.PlainLoginModule required ${users};`,
      'delegation.token.secret.key': SECRET,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  });
  [alice, bob] = [await logInAs('alice'), await logInAs('bob')];
});

afterAll(async () => {
  for (const client of clients) client.close();
  await broker?.close();
});

async function logInAs(user: string): Promise<WireClient> {
  const client = await logInByPlain(broker.portOf('CLIENTS'), user, 'secret');
  clients.push(client);
  return client;
}

interface Token {
  readonly tokenId: string;
  readonly hmac: Buffer;
}

async function logInWith({ tokenId, hmac }: Token, mechanismName = 'SCRAM-SHA-256') {
  const options = { mechanismName, isToken: true };
  const login = await logInByScram(broker.portOf('CLIENTS'), tokenId, hmac.toString('base64'), options);
  clients.push(login.client);
  return login;
}

const user = (principalName: string) => ({ principalType: 'User', principalName });

async function create(client: WireClient, changes: Partial<CreateDelegationTokenRequest> = {}, version = 3) {
  const body = { renewers: [], maxLifetimeMs: -1, ...changes };
  const owner = version < 3 ? {} : { ownerPrincipalType: null, ownerPrincipalName: null };
  return await client.send(CREATE_DELEGATION_TOKEN, version, { ...owner, ...body });
}

async function described(client: WireClient, owners: ReturnType<typeof user>[] | null = null) {
  const { tokens } = await client.send(DESCRIBE_DELEGATION_TOKEN, 3, { owners });
  return tokens.map(({ tokenId }) => tokenId);
}

const errorOf = ({ errorCode }: { readonly errorCode: number }) => errorName(errorCode);

test.each([0, 1, 2, 3])('a token is created, described, renewed and removed at version %i', async version => {
  const token = await create(alice, { renewers: [user('bob')] }, version);
  const day = 86_400_000;
  expect(token).toMatchObject({ errorCode: 0, ...user('alice') });
  if (version === 3) expect(token.tokenRequesterPrincipalName).toBe('alice');
  expect([token.expiryTimestampMs, token.maxTimestampMs]).toEqual([
    Number(token.issueTimestampMs) + day,
    Number(token.issueTimestampMs) + 7 * day,
  ]);
  const { tokens } = await bob.send(DESCRIBE_DELEGATION_TOKEN, version, { owners: [user('alice')] });
  expect(tokens).toMatchObject([
    {
      ...user('alice'),
      issueTimestamp: token.issueTimestampMs,
      expiryTimestamp: token.expiryTimestampMs,
      maxTimestamp: token.maxTimestampMs,
      tokenId: token.tokenId,
      hmac: token.hmac,
      renewers: [user('bob')],
    },
  ]);
  const shared = Math.min(version, 2);
  const { hmac } = token;
  const renewed = await bob.send(RENEW_DELEGATION_TOKEN, shared, { hmac, renewPeriodMs: 1000 });
  expect(renewed.errorCode).toBe(0);
  expect(renewed.expiryTimestampMs).toBeLessThan(Number(token.expiryTimestampMs));
  expect(
    (await alice.send(EXPIRE_DELEGATION_TOKEN, shared, { hmac, expiryTimePeriodMs: -1 })).errorCode,
  ).toBe(0);
  expect(await described(alice)).toEqual([]);
});

describe('a login with a token', () => {
  test('is one of its owner, by each mechanism, for as long as the token is valid', async () => {
    const token = await create(alice, { maxLifetimeMs: 60_000 });
    for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512']) {
      const { lifetimeMs } = await logInWith(token, mechanism);
      expect(lifetimeMs).toBeGreaterThan(0);
      expect(lifetimeMs).toBeLessThanOrEqual(60_000);
    }
    await alice.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac: token.hmac, expiryTimePeriodMs: -1 });
  });

  test('gives no tokens, and shows none', async () => {
    const token = await create(alice);
    const { client } = await logInWith(token);
    const { hmac } = token;
    const answers = [
      await create(client),
      await client.send(RENEW_DELEGATION_TOKEN, 2, { hmac, renewPeriodMs: -1 }),
      await client.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac, expiryTimePeriodMs: -1 }),
      await client.send(DESCRIBE_DELEGATION_TOKEN, 3, { owners: null }),
    ];
    expect(new Set(answers.map(errorOf))).toEqual(new Set(['DELEGATION_TOKEN_REQUEST_NOT_ALLOWED']));
    await alice.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac, expiryTimePeriodMs: -1 });
  });

  test('fails with another HMAC, with a token that was removed, and with one that has ended', async () => {
    const token = await create(alice);
    await expect(logInWith({ ...token, hmac: ANY_HMAC })).rejects.toThrow(/invalid credentials/);
    await alice.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac: token.hmac, expiryTimePeriodMs: -1 });
    await expect(logInWith(token)).rejects.toThrow(/invalid credentials/);
    const short = await create(alice, { maxLifetimeMs: 1 });
    while (Date.now() <= Number(short.maxTimestampMs)) await new Promise(resolve => setTimeout(resolve, 1));
    await expect(logInWith(short)).rejects.toThrow(/invalid credentials/);
    await alice.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac: short.hmac, expiryTimePeriodMs: -1 });
  });

  test('works after a restart of the broker', async () => {
    const token = await create(alice);
    await broker.restart();
    await logInWith(token);
    [alice, bob] = [await logInAs('alice'), await logInAs('bob')];
    const expired = await alice.send(EXPIRE_DELEGATION_TOKEN, 2, {
      hmac: token.hmac,
      expiryTimePeriodMs: -1,
    });
    expect(expired.errorCode).toBe(0);
  });
});

test('tokens are refused on a listener without authentication', async () => {
  const body = { ownerPrincipalType: null, ownerPrincipalName: null, renewers: [], maxLifetimeMs: -1 };
  for (const port of [broker.port, broker.controllerPort]) {
    const answers = [
      await sendOnce(port, CREATE_DELEGATION_TOKEN, 3, body),
      await sendOnce(port, RENEW_DELEGATION_TOKEN, 2, { hmac: ANY_HMAC, renewPeriodMs: -1 }),
      await sendOnce(port, EXPIRE_DELEGATION_TOKEN, 2, { hmac: ANY_HMAC, expiryTimePeriodMs: -1 }),
      await sendOnce(port, DESCRIBE_DELEGATION_TOKEN, 3, { owners: null }),
    ];
    expect(new Set(answers.map(errorOf))).toEqual(new Set(['DELEGATION_TOKEN_REQUEST_NOT_ALLOWED']));
    expect(answers[0]).toMatchObject({ expiryTimestampMs: -1, tokenId: '', ...user('ANONYMOUS') });
  }
});

test('owners and renewers are users', async () => {
  const group = { principalType: 'Group', principalName: 'admins' };
  expect(errorOf(await create(alice, { renewers: [group] }))).toBe('INVALID_PRINCIPAL_TYPE');
});

describe('a token for somebody else', () => {
  const forBob = { ownerPrincipalType: 'User', ownerPrincipalName: 'bob' };

  async function allow(resourceType: number, resourceName: string, operation: number) {
    const acl = { resourceType, resourceName, operation, principal: 'User:alice', host: '*' };
    const creation = {
      ...acl,
      resourcePatternType: PatternType.LITERAL,
      permissionType: AclPermission.ALLOW,
    };
    const { results } = await sendOnce(broker.port, CREATE_ACLS, 3, { creations: [creation] });
    expect(results.map(errorOf)).toEqual(['NONE']);
  }

  test('needs the right to create it, and to see it', async () => {
    expect(await create(alice, forBob)).toMatchObject({
      errorCode: Errors.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
      ...user('bob'),
      tokenRequesterPrincipalName: 'alice',
    });
    await allow(AclResourceType.USER, 'User:bob', AclOperationCode.CREATE_TOKENS);
    const token = await create(alice, forBob);
    expect(token).toMatchObject({ errorCode: 0, ...user('bob'), tokenRequesterPrincipalName: 'alice' });
    expect(await described(bob)).toEqual([token.tokenId]);
    expect(await described(bob, [])).toEqual([]);
    expect(await described(bob, [user('alice')])).toEqual([]);

    expect(await described(alice)).toEqual([]);
    await allow(AclResourceType.USER, 'User:bob', AclOperationCode.DESCRIBE_TOKENS);
    expect(await described(alice)).toEqual([token.tokenId]);
    const other = await create(bob);
    const { hmac } = other;
    expect(errorOf(await alice.send(RENEW_DELEGATION_TOKEN, 2, { hmac, renewPeriodMs: -1 }))).toBe(
      'DELEGATION_TOKEN_OWNER_MISMATCH',
    );
  });

  test('of another type than User cannot be had', async () => {
    await allow(AclResourceType.USER, 'Group:bob', AclOperationCode.CREATE_TOKENS);
    const owner = { ownerPrincipalType: 'Group', ownerPrincipalName: 'bob' };
    expect(errorOf(await create(alice, owner))).toBe('INVALID_PRINCIPAL_TYPE');
  });
});

test('neither the secret nor an HMAC is in the log', async () => {
  const token = await create(alice);
  const text = JSON.stringify(logger.entries);
  expect(text).not.toContain(SECRET);
  expect(text).not.toContain(token.hmac.toString('base64'));
});

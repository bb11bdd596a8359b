import { beforeEach, describe, expect, test } from 'vitest';
import { INT64_MAX, type Int64 } from '../../../../../src/common/base/int64.ts';
import { defaultBootstrapRecords } from '../../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { ControllerHarness, errorOf } from '../support/controller-harness.ts';

const HOUR = 3_600_000;
const KEYS = {
  'delegation.token.secret.key': 'a secret',
  'delegation.token.max.lifetime.ms': String(10 * HOUR),
  'delegation.token.expiry.time.ms': String(4 * HOUR),
  'delegation.token.expiry.check.interval.ms': String(HOUR),
};

let harness: ControllerHarness;

beforeEach(async () => {
  harness = await ControllerHarness.started([1], { config: KEYS });
});

const create = (maxLifetimeMs: Int64 = -1, owner = 'User:alice') =>
  harness.controller.createDelegationToken({
    owner,
    requester: 'User:admin',
    renewers: ['User:renewer'],
    maxLifetimeMs,
  });
const now = () => harness.clock.clock.wallMs();
const tokenIds = () => [...harness.loader.image().delegationTokens.tokens.keys()];

describe('a delegation token', () => {
  test('is in the metadata without its HMAC, and ends when it must be renewed', async () => {
    const { token, hmac } = await create();
    expect(token).toMatchObject({
      owner: 'User:alice',
      requester: 'User:admin',
      renewers: ['User:renewer'],
      issueTimestamp: now(),
      expirationTimestamp: now() + 4 * HOUR,
      maxTimestamp: now() + 10 * HOUR,
    });
    expect(hmac).toHaveLength(64);
    expect(harness.loader.image().delegationTokens.tokens.get(token.tokenId)).toEqual(token);
  });

  test('lives as long as was asked for, and no longer than the configuration allows', async () => {
    const { token: short } = await create(HOUR);
    expect([short.expirationTimestamp, short.maxTimestamp]).toEqual([now() + HOUR, now() + HOUR]);
    const { token: long } = await create(INT64_MAX);
    expect(long.maxTimestamp).toBe(now() + 10 * HOUR);
  });

  test('is renewed by its owner and its renewers, up to the end of its life', async () => {
    const { hmac } = await create();
    const { controller, clock } = harness;
    clock.advance(3 * HOUR);
    expect(await controller.renewDelegationToken(hmac, -1, 'User:alice')).toBe(now() + 4 * HOUR);
    expect(await controller.renewDelegationToken(hmac, HOUR, 'User:renewer')).toBe(now() + HOUR);
    clock.advance(HOUR);
    expect(await controller.renewDelegationToken(hmac, 100 * HOUR, 'User:alice')).toBe(now() + 4 * HOUR);
    clock.advance(3 * HOUR);
    expect(await controller.renewDelegationToken(hmac, -1, 'User:alice')).toBe(now() + 3 * HOUR);
  });

  test('ends earlier, or at once, when it is told to', async () => {
    const { hmac } = await create();
    const { controller } = harness;
    expect(await controller.expireDelegationToken(hmac, HOUR, 'User:renewer')).toBe(now() + HOUR);
    expect(await controller.expireDelegationToken(hmac, INT64_MAX, 'User:alice')).toBe(now() + 10 * HOUR);
    expect(await controller.expireDelegationToken(hmac, -1, 'User:alice')).toBe(now());
    expect(tokenIds()).toEqual([]);
    expect(await errorOf(controller.renewDelegationToken(hmac, -1, 'User:alice'))).toBe(
      'DELEGATION_TOKEN_NOT_FOUND',
    );
  });

  test('is nothing to others', async () => {
    const { hmac } = await create();
    const { controller } = harness;
    for (const principal of ['User:admin', 'User:bob']) {
      const errors = [
        await errorOf(controller.renewDelegationToken(hmac, -1, principal)),
        await errorOf(controller.expireDelegationToken(hmac, -1, principal)),
      ];
      expect(errors).toEqual(['DELEGATION_TOKEN_OWNER_MISMATCH', 'DELEGATION_TOKEN_OWNER_MISMATCH']);
    }
    const unknown = Buffer.alloc(64);
    expect(await errorOf(controller.expireDelegationToken(unknown, -1, 'User:alice'))).toBe(
      'DELEGATION_TOKEN_NOT_FOUND',
    );
  });

  test('cannot be renewed when it has expired, but removed', async () => {
    const { hmac } = await create(HOUR / 2);
    const { controller, clock } = harness;
    clock.advance(HOUR / 2 + 1);
    expect(await errorOf(controller.renewDelegationToken(hmac, -1, 'User:alice'))).toBe(
      'DELEGATION_TOKEN_EXPIRED',
    );
    expect(await errorOf(controller.expireDelegationToken(hmac, HOUR, 'User:alice'))).toBe(
      'DELEGATION_TOKEN_EXPIRED',
    );
    await controller.expireDelegationToken(hmac, -1, 'User:alice');
    expect(tokenIds()).toEqual([]);
  });
});

test('expired tokens are removed now and then, the others stay', async () => {
  const { token } = await create();
  for (let i = 0; i < 600; i++) await create(HOUR / 2);
  await harness.clock.pass(HOUR / 2 + 1);
  expect(tokenIds()).toHaveLength(601);
  await harness.clock.pass(HOUR);
  expect(tokenIds()).toEqual([token.tokenId]);
});

test('without a secret there are no tokens', async () => {
  harness = await ControllerHarness.started([1], { config: { 'delegation.token.secret.key': '' } });
  const errors = [
    await errorOf(create()),
    await errorOf(harness.controller.renewDelegationToken(Buffer.alloc(64), -1, 'User:alice')),
    await errorOf(harness.controller.expireDelegationToken(Buffer.alloc(64), -1, 'User:alice')),
  ];
  expect(new Set(errors)).toEqual(new Set(['DELEGATION_TOKEN_AUTH_DISABLED']));
});

test('tokens need metadata.version 14', async () => {
  harness = await ControllerHarness.started([1], { config: KEYS, bootstrap: defaultBootstrapRecords(13) });
  expect(await errorOf(create())).toBe('UNSUPPORTED_VERSION');
});

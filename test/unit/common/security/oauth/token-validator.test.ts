import { createHmac } from 'node:crypto';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type {
  SignedTokenChecks,
  UnsecuredTokenChecks,
} from '../../../../../src/common/config/login/oauth-config.ts';
import type { TokenValidator } from '../../../../../src/common/security/oauth/token-claims.ts';
import { createTokenValidator } from '../../../../../src/common/security/oauth/token-validator.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { QUIRKS, quirkyKeySet, quirkyToken } from '../../../../support/security/provider-quirks.ts';
import {
  AUDIENCE,
  ISSUER,
  type TokenClaims,
  TokenIssuer,
} from '../../../../support/security/token-issuer.ts';

const SECONDS = NOW_MS / 1000;
const CHECKS: SignedTokenChecks = {
  kind: 'signed',
  keysUrl: 'file:///keys.json',
  refreshMs: 3_600_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 10_000,
  issuer: ISSUER,
  audiences: ['other', AUDIENCE],
  userClaim: 'sub',
  scopeClaim: 'scope',
  clockSkewMs: 30_000,
  tlsValues: new Map(),
};

let issuer: TokenIssuer;
let runtime: ManualRuntime;

beforeAll(() => {
  issuer = new TokenIssuer(() => NOW_MS);
});

beforeEach(() => {
  runtime = new ManualRuntime();
  writeKeys(issuer.keySet());
});

function writeKeys(text: string): void {
  runtime.disk.replaceFileSync('/keys.json', Buffer.from(text));
}

function validator(changes: Partial<SignedTokenChecks> = {}): TokenValidator {
  return createTokenValidator(runtime, new MemoryLogger(), { ...CHECKS, ...changes });
}

function part(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

describe('a signed token', () => {
  test('proves its user until it expires', async () => {
    const token = await issuer.token('alice', { aud: ['x', AUDIENCE], scope: ['a', 'b'] });
    expect(await validator().validate(token)).toMatchObject({ user: 'alice', expiresAtMs: NOW_MS + 300_000 });
  });

  test.each(QUIRKS)('with $name is accepted: $isAccepted', async quirk => {
    const { keys } = JSON.parse(quirkyKeySet());
    writeKeys(JSON.stringify({ keys: [null, 'no key', ...keys] }));
    const proving = validator().validate(quirkyToken(quirk, NOW_MS));
    if (quirk.isAccepted) expect((await proving).user).toBe('alice');
    else await expect(proving).rejects.toThrow(/^the (token|signature)/);
  });

  test('may name the user in another claim, and come from anybody if the configuration says so', async () => {
    const token = await issuer.token('x', { client: 'bob', iss: undefined, aud: undefined });
    const lenient = validator({ userClaim: 'client', issuer: undefined, audiences: [] });
    expect(await lenient.validate(token)).toMatchObject({ user: 'bob' });
  });

  test.each<[string, TokenClaims, RegExp]>([
    ['has expired', { exp: SECONDS - 31 }, /^the token expired 31 s ago; clocks may differ by 30 s/],
    ['is not valid yet', { nbf: SECONDS + 31 }, /^the token is valid only in 31 s/],
    ['has no end', { exp: undefined }, /^the token has no claim exp/],
    ['has an end that is no time', { exp: 'tomorrow' }, /^the claim exp of the token is no time in seconds/],
    ['does not say when it was issued', { iat: undefined }, /^the token has no claim iat/],
    ['has no user', { sub: undefined }, /^the token has no claim sub/],
    ['has an empty user', { sub: ' ' }, /^the token has no claim sub/],
    ['has a scope twice', { scope: ['a', 'a'] }, /^the claim scope of the token holds a scope/],
    [
      'is of another issuer',
      { iss: 'https://evil' },
      /issuer "https:\/\/evil"; sasl.oauthbearer.expected.issuer is/,
    ],
    ['has no issuer', { iss: undefined }, /^the token is from the issuer nothing/],
    ['is for another audience', { aud: 'shop' }, /^the token is for the audience "shop"/],
    ['has no audience', { aud: undefined }, /^the token is for the audience nothing/],
  ])('is refused if it %s', async (_what, claims, reason) => {
    await expect(validator().validate(await issuer.token('alice', claims))).rejects.toThrow(reason);
  });

  test('is taken a little after its end and before its beginning: clocks differ', async () => {
    const token = await issuer.token('alice', { exp: SECONDS - 29, nbf: SECONDS + 29 });
    expect(await validator().validate(token)).toMatchObject({ user: 'alice' });
  });

  test('is refused if any part of it was changed', async () => {
    const [header, payload, signature] = (await issuer.token('alice')).split('.');
    const claims = JSON.parse(Buffer.from(payload!, 'base64url').toString());
    const forged = [header, part({ ...claims, sub: 'admin' }), signature].join('.');
    await expect(validator().validate(forged)).rejects.toThrow(
      /^the signature of the token is not that of the key/,
    );
  });

  test('is refused without a signature, and with one that a public key can make', async () => {
    const [, payload] = (await issuer.token('alice')).split('.');
    const none = `${part({ alg: 'none' })}.${payload}.`;
    await expect(validator().validate(none)).rejects.toThrow(/algorithm "none": it has no signature/);
    const signed = `${part({ alg: 'HS256' })}.${payload}`;
    const signature = createHmac('sha256', issuer.keySet()).update(signed).digest('base64url');
    await expect(validator().validate(`${signed}.${signature}`)).rejects.toThrow(
      /algorithm "HS256": allowed are/,
    );
  });

  test.each([
    ['opaque', 'abc', /not a JSON Web Token of three parts/],
    ['of five parts', 'a.b.c.d.e', /not a JSON Web Token of three parts/],
    ['no JSON', 'a.b.c', /not a JSON Web Token/],
    ['huge', `${'a'.repeat(70_000)}.b.c`, /^the token has 70004 characters; at most 65536 are taken$/],
  ])('is refused if it is %s', async (_what, token, reason) => {
    await expect(validator().validate(token)).rejects.toThrow(reason);
  });
});

describe('an unsecured token', () => {
  const checks: UnsecuredTokenChecks = {
    kind: 'unsecured',
    userClaim: 'sub',
    scopeClaim: 'scope',
    requiredScope: ['login'],
    clockSkewMs: 0,
  };
  const claims = { sub: 'alice', exp: SECONDS + 10, scope: 'login other' };

  test('is taken by the unsecured validator only', async () => {
    const unsecured = createTokenValidator(runtime, new MemoryLogger(), checks);
    const token = `${part({ alg: 'none' })}.${part(claims)}.`;
    expect(await unsecured.validate(token)).toMatchObject({ user: 'alice' });
    await expect(unsecured.validate(await issuer.token('alice'))).rejects.toThrow(/^the token is signed/);
    const poor = `${part({ alg: 'none' })}.${part({ ...claims, scope: 'other' })}.`;
    await expect(unsecured.validate(poor)).rejects.toThrow(/lacks the scope login/);
  });
});

import { describe, expect, test } from 'vitest';
import {
  OAuthBearerClient,
  OAuthBearerServer,
  parseTokenMessage,
} from '../../../../../src/common/security/oauth/oauth-bearer.ts';
import type { TokenValidator } from '../../../../../src/common/security/oauth/token-claims.ts';
import { SaslError } from '../../../../../src/common/security/sasl/sasl-mechanism.ts';
import { SEED } from '../../../../support/runner/seed.ts';

const VALIDATOR: TokenValidator = {
  async validate(token) {
    if (token !== 'good') throw new SaslError('the token is bad');
    return { user: 'alice', expiresAtMs: 5, claims: new Map() };
  },
  close() {},
};

function message(text: string): Buffer {
  return Buffer.from(text.replaceAll('|', '\x01'));
}

describe('the server', () => {
  test('knows the user of a good token, and when it ends', async () => {
    const server = new OAuthBearerServer(VALIDATOR);
    const client = new OAuthBearerClient('good', new Map([['traceId', 'a b']]));
    expect(client.initialResponse()).toEqual(message('n,,|auth=Bearer good|traceId=a b||'));
    const answer = await server.evaluateResponse(client.initialResponse());
    expect([answer.length, server.userName, server.credentialExpiresAtMs]).toEqual([0, 'alice', 5]);
    expect(client.evaluateChallenge(answer)).toBeUndefined();
  });

  test('tells the client of a refusal without its reason, and fails with the next message', async () => {
    const server = new OAuthBearerServer(VALIDATOR);
    const client = new OAuthBearerClient('bad', new Map());
    const challenge = await server.evaluateResponse(client.initialResponse());
    expect(challenge.toString()).toBe('{"status":"invalid_token"}');
    expect(server.refusal?.message).toBe('the token is bad');
    const acknowledgement = client.evaluateChallenge(challenge)!;
    expect(acknowledgement).toEqual(Buffer.from([1]));
    expect(() => server.evaluateResponse(acknowledgement)).toThrow(server.refusal);
    expect(server.refusal?.clientMessage).toBe('{"status":"invalid_token"}');
    expect(() => client.evaluateChallenge(Buffer.alloc(0))).toThrow(/refused the token/);
    expect(server.userName).toBeUndefined();
  });

  test('takes an authorization id only if it is the user', async () => {
    const server = new OAuthBearerServer(VALIDATOR);
    expect(await server.evaluateResponse(message('n,a=alice,|auth=Bearer good||'))).toHaveLength(0);
    const other = new OAuthBearerServer(VALIDATOR);
    await expect(other.evaluateResponse(message('n,a=bob,|auth=Bearer good||'))).rejects.toThrow(
      /authorization id/,
    );
    expect(other.userName).toBeUndefined();
  });
});

describe('the first message', () => {
  test('may have the scheme in any case, and signs in its id', () => {
    const parsed = parseTokenMessage(message('n,a=a=2Cb=3D,|x=1|auth=bEARER  a.b-c_d||'));
    expect(parsed).toEqual({ token: 'a.b-c_d', authorizationId: 'a,b=' });
  });

  test.each([
    [
      '',
      'n,,',
      'n,,|',
      'n,,||',
      'y,,|auth=Bearer a||',
      'n,|auth=Bearer a||',
      'n,,|auth=Bearer a|',
      'n,,|auth=Bearer a',
    ],
    ['n,,|x=1||', 'n,,|auth=Basic a||', 'n,,|auth=Bearer||', 'n,,|auth=Bearer a b||', 'n,,|auth=Bearer a=||'],
    [
      'n,,|auth=Bearer a|x||',
      'n,,|auth=Bearer a|x=||',
      'n,,|auth=Bearer a|x1=1||',
      'n,,|auth=Bearer a|x=é||',
    ],
    ['n,,|auth=Bearer a|||', 'n,a=,|auth=Bearer a||', 'n,a=b=2c,|auth=Bearer a||', '\0alice\0secret'],
  ])('is refused if it is malformed: %j, ...', (...texts) => {
    for (const text of texts) expect(() => parseTokenMessage(message(text)), text).toThrow(/malformed/);
  });

  test('that was corrupted anywhere is understood as before or refused, and never anything else', () => {
    const good = message('n,a=alice,|auth=Bearer good|trace=a||');
    let seed = SEED;
    const below = (bound: number): number => {
      seed = (Math.imul(seed, 1103515245) + 12345) & 0x7fff_ffff;
      return (seed >> 8) % bound;
    };
    let refusals = 0;
    for (let run = 0; run < 5_000; run++) {
      const corrupt = Buffer.from(good);
      for (let count = 1 + below(3); count > 0; count--) corrupt[below(corrupt.length)] = below(256);
      const cut = corrupt.subarray(0, below(4) === 0 ? below(corrupt.length) : corrupt.length);
      try {
        const { token } = parseTokenMessage(cut);
        expect(token).toMatch(/^[-_.a-zA-Z0-9]+$/);
      } catch (error) {
        expect(error).toBeInstanceOf(SaslError);
        refusals++;
      }
    }
    expect(refusals).toBeGreaterThan(2_500);
    expect(refusals).toBeLessThan(5_000);
  });
});

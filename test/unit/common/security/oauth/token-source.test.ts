import { generateKeyPairSync } from 'node:crypto';
import { compactVerify } from 'jose';
import { beforeEach, describe, expect, test } from 'vitest';
import type {
  Assertion,
  TokenLogin,
  TokenOrigin,
} from '../../../../../src/common/config/login/oauth-config.ts';
import type { HttpAnswer, HttpRequest } from '../../../../../src/common/runtime/runtime.ts';
import { TokenSource, tokenSourceOf } from '../../../../../src/common/security/oauth/token-source.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { TokenIssuer } from '../../../../support/security/token-issuer.ts';

const SERVER: Extract<TokenOrigin, { kind: 'server' }> = {
  kind: 'server',
  url: 'https://issuer.example/token',
  clientId: 'a node',
  clientSecret: 'x:y/é',
  scope: 'kafka read',
  assertion: undefined,
  isGrantedByAssertion: false,
  isEncoded: false,
  timeoutMs: 1_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 10_000,
  tlsValues: new Map(),
};

let runtime: ManualRuntime;
let asked: HttpRequest[];
let answer: () => Promise<HttpAnswer>;

beforeEach(() => {
  asked = [];
  const manual = new ManualRuntime();
  const issuer = new TokenIssuer(() => manual.clock.wallMs());
  issuer.lifetimeSeconds = 1_000;
  answer = async () => ({
    status: 200,
    body: Buffer.from(JSON.stringify({ access_token: await issuer.token(`node ${asked.length}`) })),
  });
  runtime = Object.assign(manual, {
    http: {
      ask: (request: HttpRequest) => {
        asked.push(request);
        return answer();
      },
    },
  });
});

function loginWith(origin: TokenOrigin): TokenLogin {
  const refresh = { windowFactor: 0.8, windowJitter: 0, minPeriodMs: 60_000, bufferMs: 300_000 };
  return { origin, extensions: new Map(), refresh };
}

function userOf(token: string): unknown {
  return JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString()).sub;
}

describe('the tokens of a node', () => {
  test('are asked for with its id and secret', async () => {
    await new TokenSource(runtime, loginWith(SERVER)).token();
    await new TokenSource(runtime, loginWith({ ...SERVER, isEncoded: true, scope: undefined })).token();
    const credentials = asked.map(({ headers }) =>
      Buffer.from(headers['authorization']!.replace('Basic ', ''), 'base64').toString(),
    );
    expect(credentials).toEqual(['a node:x:y/é', 'a%20node:x%3Ay%2F%C3%A9']);
    expect(asked.map(({ method, body }) => [method, body])).toEqual([
      ['POST', 'grant_type=client_credentials&scope=kafka+read'],
      ['POST', 'grant_type=client_credentials'],
    ]);
  });

  test('can be asked for with an assertion that the node signs', async () => {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = privateKey.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'p' });
    runtime.disk.replaceFileSync('/key.pem', Buffer.from(pem));
    runtime.disk.replaceFileSync('/template.json', Buffer.from('{"header":{"kid":"k"},"payload":{"x":1}}'));
    const assertion: Assertion = {
      kind: 'signed',
      algorithm: 'ES256',
      keyPath: '/key.pem',
      passphrase: 'p',
      templatePath: '/template.json',
      claims: new Map([['iss', 'node']]),
      expiresInSeconds: 300,
      notBeforeSeconds: 60,
      hasId: true,
    };
    const origin = { ...SERVER, clientSecret: undefined, scope: undefined, assertion };
    await new TokenSource(runtime, loginWith(origin)).token();
    await new TokenSource(runtime, loginWith({ ...origin, isGrantedByAssertion: true })).token();
    const [instead, alone] = asked.map(({ body }) => new URLSearchParams(body as string));
    expect([...instead!.keys()]).toEqual([
      'grant_type',
      'client_assertion_type',
      'client_assertion',
      'client_id',
    ]);
    expect(asked[0]!.headers['authorization']).toBeUndefined();
    const { payload, protectedHeader } = await compactVerify(instead!.get('client_assertion')!, publicKey);
    expect(protectedHeader).toEqual({ alg: 'ES256', typ: 'JWT', kid: 'k' });
    const seconds = NOW_MS / 1000;
    const times = { iat: seconds, exp: seconds + 300, nbf: seconds - 60 };
    const claims = JSON.parse(Buffer.from(payload).toString());
    expect(claims).toEqual({ iss: 'node', x: 1, ...times, jti: expect.stringMatching(/^[0-9a-f]{32}$/) });
    expect([...alone!.keys()]).toEqual(['grant_type', 'assertion']);
    expect(alone!.get('grant_type')).toBe('urn:ietf:params:oauth:grant-type:jwt-bearer');
  });

  test('are renewed before they end, while the old one is in use', async () => {
    const source = tokenSourceOf(runtime, loginWith(SERVER));
    expect(tokenSourceOf(runtime, loginWith({ ...SERVER }))).toBe(source);
    expect((await Promise.all([source.token(), source.token()])).map(userOf)).toEqual(['node 1', 'node 1']);
    // The buffer of 300 s counts more than the share of 0.8.
    await runtime.pass(699_999);
    await source.token();
    expect(asked).toHaveLength(1);
    await runtime.pass(1);
    expect(userOf(await source.token())).toBe('node 1');
    // The issuer signs in another thread.
    await expect.poll(async () => userOf(await source.token())).toBe('node 2');
    expect(asked).toHaveLength(2);
  });

  test('stay in use while the server is down, which is asked again with a backoff', async () => {
    const source = new TokenSource(runtime, loginWith(SERVER));
    await source.token();
    answer = async () => ({ status: 401, body: Buffer.from('{"error":"invalid_client"}') });
    await runtime.pass(900_000);
    for (let count = 0; count < 5; count++) {
      expect(userOf(await source.token())).toBe('node 1');
      await runtime.settle();
    }
    expect(asked).toHaveLength(2);
    await runtime.pass(100_000);
    await expect(source.token()).rejects.toThrow(
      'this node has no token: https://issuer.example/token: the server answers with status 401: invalid_client',
    );
  });

  test.each([
    ['no token', '{}', /has no access_token/],
    ['no JSON', '<html>', /has no access_token/],
    ['an opaque token', '{"access_token":"abc"}', /not a JSON Web Token/],
    ['a token without end', '{"access_token":"e30.e30."}', /has no claim exp/],
  ])('are none if the server gives %s', async (_what, body, reason) => {
    answer = async () => ({ status: 200, body: Buffer.from(body) });
    await expect(new TokenSource(runtime, loginWith(SERVER)).token()).rejects.toThrow(reason);
  });

  test('can be in a file, and can be unsecured', async () => {
    const issuer = new TokenIssuer(() => NOW_MS);
    runtime.disk.replaceFileSync('/token', Buffer.from(`${await issuer.token('filed')}\n`));
    const filed = new TokenSource(runtime, loginWith({ kind: 'file', url: 'file:///token' }));
    expect(userOf(await filed.token())).toBe('filed');
    const claims = new Map([['sub', 'anybody']]);
    const unsecured = new TokenSource(runtime, loginWith({ kind: 'unsecured', claims, lifetimeMs: 1_000 }));
    expect(userOf(await unsecured.token())).toBe('anybody');
    expect(await unsecured.token()).toMatch(/\.$/);
  });
});

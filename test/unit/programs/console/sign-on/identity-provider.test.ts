import { expect, test, vi } from 'vitest';
import { providerProxiesOf } from '../../../../../src/common/config/http-proxies.ts';
import type { HttpRequest } from '../../../../../src/common/runtime/runtime.ts';
import { IdentityProvider } from '../../../../../src/programs/console/sign-on/identity-provider.ts';
import { parseSignOnConfig } from '../../../../../src/programs/console/sign-on/sign-on-config.ts';
import { UserToken } from '../../../../../src/programs/console/sign-on/user-token.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { ISSUER } from '../../../../support/security/token-issuer.ts';

const CLIENT = '1-a.apps.example';

/** A provider behind a proxy, which reads HTTP Basic with `decode`, and renews no ID token. */
async function providerWith(
  secret: string,
  decode: (text: string) => string = String,
  token = 'access_token',
) {
  const posted: string[] = [];
  const json = (status: number, body: object) => ({ status, body: Buffer.from(JSON.stringify(body)) });
  const ask = async ({ method, headers, body, proxy }: HttpRequest) => {
    expect(proxy?.url).toBe('http://proxy.test');
    if (method === 'GET')
      return json(200, {
        issuer: ISSUER,
        authorization_endpoint: `${ISSUER}/login`,
        token_endpoint: `${ISSUER}/token`,
      });
    posted.push(new URLSearchParams(String(body)).get('refresh_token')!);
    if (decode(atob(headers['authorization']!.slice(6))) !== `${CLIENT}:${secret}`)
      return json(401, { error: 'invalid_client' });
    return json(200, { access_token: 'access', token_type: 'Bearer', refresh_token: 'next' });
  };
  const runtime = Object.assign(new ManualRuntime(), { http: { ask } });
  const file = new Map(
    Object.entries({ issuer: ISSUER, 'client.id': CLIENT, 'client.secret': secret, token }),
  );
  const proxies = providerProxiesOf(name => (name === 'HTTPS_PROXY' ? 'proxy.test' : undefined));
  const provider = new IdentityProvider(runtime, parseSignOnConfig('f', '/', file), proxies);
  await provider.begin(() => ({
    redirectUri: 'https://console.test/',
    state: 's',
    nonce: 'n',
    verifier: 'v',
  }));
  return { provider, runtime, posted };
}

test.each<[string, string, (text: string) => string, number]>([
  ['a-b_c', 'does not decode', String, 2],
  ['a+b/%=', 'does not decode', String, 3],
  ['a+b/%=', 'decodes', decodeURIComponent, 2],
])('the secret %s works at a provider that %s HTTP Basic', async (secret, _, decode, requests) => {
  const { provider, posted } = await providerWith(secret, decode);
  expect([(await provider.renew('r')).token, (await provider.renew('r')).token]).toEqual([
    'access',
    'access',
  ]);
  expect(posted).toHaveLength(requests);
});

test('after a renewal without an ID token, the present one serves until it expires', async () => {
  const { provider, runtime, posted } = await providerWith('secret', String, 'id_token');
  const renewals = vi.spyOn(provider, 'renew');
  const token = new UserToken(provider, runtime.clock, {
    token: 'id',
    refreshToken: 'first',
    lifetimeMs: 100_000,
    identity: { sub: 'alice' },
  });
  await runtime.pass(80_000);
  await token.current();
  await renewals.mock.results[0]!.value;
  await runtime.pass(10_000);
  expect(await token.current()).toBe('id');
  await runtime.pass(10_000);
  await expect(token.current()).rejects.toThrow('no new ID token');
  expect(posted).toEqual(['first', 'next']);
});

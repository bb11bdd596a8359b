import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { parseConnectionSecurity } from '../../../src/common/client/connection/connection-security.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { parsePublicUrl } from '../../../src/programs/console/reverse-proxy.ts';
import { IdentityProvider } from '../../../src/programs/console/sign-on/identity-provider.ts';
import { parseSignOnConfig } from '../../../src/programs/console/sign-on/sign-on-config.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { startTestConsole } from '../../support/console/test-console.ts';
import { OTHER_RESOURCE, TestProvider } from './identity-provider.ts';

/* Single sign-on over HTTP, with a real provider and a real broker. The tests move the console's clock. */

/** Nothing connects to it: the tests take the provider's answer from its redirect. */
const PUBLIC_URL = 'https://localhost/kafka';
const MINUTE_MS = 60_000;
let provider: TestProvider;
let cluster: Cluster;

beforeAll(async () => {
  provider = await TestProvider.start(`${PUBLIC_URL}/signed-on`);
  cluster = await createCluster({
    brokers: 1,
    topics: { orders: { partitions: 1 }, salaries: { partitions: 1 } },
    security: { users: { frieda: { allow: { topic: 'orders' } } } },
    properties: provider.brokerProperties,
  });
});

beforeEach(() => {
  Object.assign(provider, { tokenSeconds: 600, givesRefreshTokens: true, renewals: 0 });
  provider.closed.clear();
});

afterAll(async () => {
  await cluster?.close();
  await provider?.stop();
});

async function start(changes: Record<string, string> = {}, publicUrl = PUBLIC_URL) {
  const real = new NodeRuntime();
  let aheadMs = 0;
  const clock = {
    wallMs: () => real.clock.wallMs() + aheadMs,
    monotonicMs: () => real.clock.monotonicMs() + aheadMs,
  };
  const runtime = { ...real, clock };
  const trust = new Map(Object.entries({ ...cluster.clientSettings().java, 'security.protocol': 'SSL' }));
  const security = parseConnectionSecurity(real, trust, { name: 'trust', directory: '/' });
  if (!security.ok) throw new Error(security.problem);
  const properties = new Map(Object.entries({ ...provider.consoleProperties, ...changes }));
  const served = await startTestConsole({
    runtime,
    bootstrap: cluster.bootstrapServers,
    security: security.value,
    mechanisms: ['OAUTHBEARER'],
    publicUrl: parsePublicUrl(publicUrl),
    provider: new IdentityProvider(runtime, parseSignOnConfig('oidc.properties', '/', properties)),
  });
  onTestFinished(() => served.close());
  const api = new ConsoleClient(served.url);
  const begin = async (browser = api): Promise<string> => (await browser.call('POST /api/sign-on', {})).url;
  const visit = async (browser = api) => ({ callback: await provider.visit(await begin(browser), 'frieda') });
  return {
    api,
    begin,
    visit,
    logIn: async () => api.call('POST /api/login', await visit()),
    refusal: async () => api.problem('POST /api/login', await visit()),
    /** The next tokens live that much longer, because the provider's clock stays behind. */
    pass(minutes: number): void {
      aheadMs += minutes * MINUTE_MS;
      provider.tokenSeconds += minutes * 60;
    },
  };
}

const topicsOf = async (api: ConsoleClient) =>
  (await api.call('GET /api/topics', {})).rows.map(({ name }) => name);

test.each([
  ['an access token', {}],
  ['a secret in the body', { 'client.authentication': 'client_secret_post' }],
  [
    'the ID token of a public client',
    { 'client.id': 'public', 'client.secret': '', resource: '', token: 'id_token' },
  ],
])("the broker gives the user's own rights for %s", async (_, changes) => {
  const { api, logIn } = await start(changes);
  expect(await logIn()).toMatchObject({ login: 'sign-on', active: { user: 'frieda' } });
  expect(await topicsOf(api)).toEqual(['orders']);
  expect(await api.problem('GET /api/topic', { topic: 'salaries' })).toMatchObject({ code: 'denied' });
});

test('an answer counts once, in time, and only in the browser that has asked for it', async () => {
  const { api, begin, visit, pass } = await start();
  const [first, second, late] = [await visit(), await visit(), await visit()];
  const other = new ConsoleClient(api.url);
  const foreign = { status: 401, message: expect.stringContaining('not begun in this browser') };
  expect(await other.problem('POST /api/login', first)).toMatchObject(foreign);
  const own = new URLSearchParams((await visit(other)).callback);
  expect(await other.problem('POST /api/login', first)).toMatchObject(foreign);
  // The code of another login does not fit this browser's verifier.
  own.set('code', new URLSearchParams(second.callback).get('code')!);
  expect((await other.problem('POST /api/login', { callback: `${own}` })).message).toContain('invalid_grant');
  const changed = new URL(await begin());
  changed.searchParams.set('nonce', 'other');
  const callback = await provider.visit(changed.href, 'frieda');
  expect((await api.problem('POST /api/login', { callback })).message).toContain('"nonce"');

  const { cookie } = api;
  await api.call('POST /api/login', first);
  api.cookie = cookie;
  expect((await api.problem('POST /api/login', first)).message).toContain('invalid_grant');
  pass(16);
  expect((await api.problem('POST /api/login', late)).message).toContain('more than 15 minutes');
  const password = { user: 'frieda', password: 'frieda-secret' };
  expect((await api.problem('POST /api/login', password)).message).toBe('A login must be by single sign-on.');
});

test('parallel requests renew an expired token once, and a closed account ends the session and its streams', async () => {
  const { api, logIn, pass } = await start();
  await logIn();
  for (const renewals of [1, 2]) {
    pass(11);
    await Promise.all([topicsOf(api), topicsOf(api), topicsOf(api)]);
    expect(provider.renewals).toBe(renewals);
  }
  const live = api.lines('POST /api/live', { topic: 'orders' });
  expect((await live.next()).value).toEqual({ type: 'waiting' });
  provider.closed.add('frieda');
  pass(11);
  const ended = {
    code: 'no-session',
    advice: expect.stringContaining('refused to renew your token: invalid_grant'),
  };
  let last: unknown;
  for await (const line of live) last = line;
  expect(last).toMatchObject({ type: 'error', error: ended });
  expect(await api.problem('GET /api/topics', {})).toMatchObject(ended);
});

test('a token without a refresh token ends its session when it expires', async () => {
  const { api, logIn, pass } = await start();
  provider.givesRefreshTokens = false;
  await logIn();
  pass(8);
  expect(await topicsOf(api)).toEqual(['orders']);
  pass(3);
  expect((await api.problem('GET /api/topics', {})).advice).toMatch(/has expired.*no refresh token/);
});

test('while the provider is down, a valid token works and an expired one waits for it', async () => {
  const { api, logIn, pass } = await start();
  await logIn();
  await provider.stop();
  try {
    const down = `The identity provider at ${provider.issuer} does not answer`;
    expect(await api.problem('POST /api/sign-on', {})).toMatchObject({
      status: 503,
      message: expect.stringContaining(down),
    });
    pass(8);
    expect(await topicsOf(api)).toEqual(['orders']);
    pass(3);
    expect(await api.problem('GET /api/topics', {})).toMatchObject({
      status: 503,
      message: expect.stringContaining(`Your token has expired. ${down}`),
    });
  } finally {
    await provider.listen();
  }
  pass(1);
  expect(await topicsOf(api)).toEqual(['orders']);
});

test('a redirect address that the provider does not know is named before the browser leaves', async () => {
  const { api } = await start({}, 'https://localhost/other');
  expect(await api.problem('POST /api/sign-on', {})).toMatchObject({
    message: expect.stringContaining('does not accept this console'),
    advice: expect.stringContaining('https://localhost/other/signed-on'),
  });
});

test('a browser that goes around the proxy is sent to the public address', async () => {
  const { api } = await start();
  const { body } = await api.send('POST /api/sign-on', {}, { origin: api.url });
  expect(JSON.parse(body.toString()).error.advice).toBe(`Log in at ${PUBLIC_URL}/`);
});

test.each([
  [
    'another audience',
    { resource: OTHER_RESOURCE },
    /cluster has refused your token.*audience "https:..mail/,
  ],
  ['an opaque token', { resource: '' }, /cluster has refused your token.*not a JSON Web Token/],
  ['a wrong secret', { 'client.secret': 'wrong' }, /invalid_client.*check client.id and client.secret/],
  ['a claim that is missing', { 'user.claim': 'email' }, /no claim email/],
])('a login with %s says so', async (_, changes, words) => {
  const { code, message, advice } = await (await start(changes)).refusal();
  expect(`${code} ${message} ${advice}`).toMatch(words);
  expect(code).toBe('login-failed');
});

test('a clock that is ahead, and an issuer of another name, are named', async () => {
  const { pass, refusal } = await start();
  pass(20);
  provider.tokenSeconds = 600;
  expect((await refusal()).message).toMatch(/a token that expired \d+ s ago/);
  const { api } = await start({ issuer: provider.issuer.replace('127.0.0.1', 'localhost') });
  expect((await api.problem('POST /api/sign-on', {})).message).toContain(
    'does not match the expected issuer',
  );
});

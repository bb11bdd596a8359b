import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Routes } from '../../../../src/programs/console/api.ts';
import type { ConsoleSettings } from '../../../../src/programs/console/console-settings.ts';
import { ProblemError } from '../../../../src/programs/console/problem.ts';
import { ROUTES } from '../../../../src/programs/console/routes.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { startTestConsole } from '../../../support/console/test-console.ts';
import { SAMPLES } from '../../../support/console/console-fixture.ts';
import { GUARDED } from '../../../support/console/rights-suite.ts';
import { buildProgram } from '../../../support/checkout/built-program.ts';

buildProgram();

const NAMES = Object.keys(ROUTES) as (keyof Routes)[];

/** A console whose network has no broker, and counts the attempts to reach one. Its clock can be moved. */
async function lonely(settings: Partial<Omit<ConsoleSettings, 'bootstrap'>> = {}) {
  const real = new NodeRuntime();
  const state = { connections: 0, aheadMs: 0, msPerConnection: 0 };
  const runtime = {
    ...real,
    clock: { wallMs: () => real.clock.wallMs(), monotonicMs: () => real.clock.monotonicMs() + state.aheadMs },
    network: {
      listen: () => Promise.reject(new Error('no listener')),
      connect() {
        state.connections++;
        state.aheadMs += state.msPerConnection;
        return Promise.reject(new Error('no route'));
      },
    },
  };
  const served = await startTestConsole({ bootstrap: 'broker.invalid:9092', runtime, ...settings });
  onTestFinished(() => served.close());
  return { served, state };
}

describe('a session', () => {
  test('is needed by every route but five, which ask no broker', async () => {
    const { served, state } = await lonely();
    expect(NAMES.filter(name => ROUTES[name].access === 'public')).toEqual([
      'GET /api/session',
      'POST /api/login',
      'POST /api/sign-on',
      'POST /api/new-link',
      'POST /api/logout',
    ]);
    const api = new ConsoleClient(served.url);
    for (const cookie of [undefined, `odradek-${new URL(served.url).port}=guess`]) {
      api.cookie = cookie;
      for (const { route, request } of GUARDED) {
        expect(await api.problem(route, request), route).toMatchObject({ status: 401, code: 'no-session' });
      }
    }
    expect(await api.call('GET /api/session', {})).toEqual({
      login: 'token',
      mechanisms: [],
      readOnly: false,
      active: null,
    });
    expect(state.connections).toBe(0);
  });

  test('is opened by a link once, and a new link goes to the operator only', async () => {
    const { served, state } = await lonely();
    const token = served.link().split('#token=')[1]!;
    const api = new ConsoleClient(served.url);
    const { headers } = await api.send('POST /api/login', { token });
    expect(headers['set-cookie']).toEqual([
      expect.stringMatching(/^odradek-\d+=[\w-]{43}; Path=\/; HttpOnly; SameSite=Strict$/),
    ]);
    const other = new ConsoleClient(served.url);
    expect(await other.problem('POST /api/login', { token })).toMatchObject({
      status: 401,
      code: 'login-failed',
    });
    expect(
      await other.problem('POST /api/login', { user: 'a', password: 'b', mechanism: 'PLAIN' }),
    ).toMatchObject({ status: 400 });
    expect(await other.call('POST /api/new-link', {})).toEqual({});
    state.aheadMs -= 60_000;
    expect(await other.problem('POST /api/new-link', {})).toMatchObject({ status: 429 });
    expect(served.shownLinks).toHaveLength(1);
    await ConsoleClient.open(served.shownLinks[0]!);
  });

  test('ends at a logout, when it is idle, after a day, and when ten newer ones are open', async () => {
    const { served, state } = await lonely();
    const open = () => ConsoleClient.open(served.link());
    const isActive = async (api: ConsoleClient) => (await api.call('GET /api/session', {})).active !== null;
    const leaving = await open();
    const { cookie } = leaving;
    await leaving.call('POST /api/logout', {});
    leaving.cookie = cookie;
    expect(await isActive(leaving)).toBe(false);

    const [idle, busy] = [await open(), await open()];
    const activity: boolean[] = [];
    for (let step = 0; step < 7; step++) {
      state.aheadMs += 3.5 * 3_600_000;
      activity.push(await isActive(busy));
      if (step === 1) expect(await isActive(idle)).toBe(false);
    }
    expect(activity).toEqual([true, true, true, true, true, true, false]);

    const many: ConsoleClient[] = [];
    while (many.length < 11) many.push(await open());
    expect(await Promise.all(many.map(isActive))).toEqual([false, ...Array(10).fill(true)]);
  });
});

test('--read-only refuses every POST that does more than read, before any broker is asked', async () => {
  const { served, state } = await lonely({ readOnly: true });
  const api = await ConsoleClient.open(served.link());
  const changing = GUARDED.filter(({ route }) => /^POST \/api\/(?!search$|live$)/.test(route));
  expect(changing.length).toBeGreaterThan(4);
  for (const { route, request } of changing) {
    expect(await api.problem(route, request), route).toMatchObject({ status: 403, code: 'read-only' });
  }
  expect(state.connections).toBe(0);
});

test('a cluster that does not answer is reported with advice', async () => {
  const { served, state } = await lonely();
  state.msPerConnection = 60_000;
  const api = await ConsoleClient.open(served.link());
  expect(await api.problem('GET /api/cluster', {})).toMatchObject({
    status: 503,
    message: expect.stringContaining('broker.invalid:9092 cannot be reached'),
    advice: expect.stringContaining('odradek doctor'),
  });
});

describe('a request of another site', () => {
  test('is refused by its Host, also for the page', async () => {
    const api = new ConsoleClient((await lonely()).served.url);
    for (const host of [
      'evil.example',
      'localhost.evil.example',
      '127.0.0.1.evil.example',
      'localhost@evil.example',
    ]) {
      for (const path of ['/', '/api/session'])
        expect((await api.raw('GET', path, { host })).status, host).toBe(403);
    }
    for (const host of ['localhost:1', 'LOCALHOST', '[::1]:9080']) {
      expect((await api.raw('GET', '/api/session', { host })).status, host).toBe(200);
    }
  });

  test('is refused by its Origin on every route, although it has the cookie', async () => {
    const { served, state } = await lonely();
    const api = await ConsoleClient.open(served.link());
    const foreign = [{ origin: 'http://127.0.0.1:1' }, { origin: 'null' }, { 'sec-fetch-site': 'same-site' }];
    for (const route of NAMES) {
      for (const headers of foreign)
        expect((await api.send(route, SAMPLES[route][0], headers)).status, route).toBe(403);
    }
    expect((await api.send('POST /api/logout', {}, { 'content-type': 'text/plain' })).status).toBe(400);
    const own = await api.send(
      'GET /api/session',
      {},
      { origin: served.url, 'sec-fetch-site': 'same-origin' },
    );
    expect(JSON.parse(own.body.toString()).active).not.toBeNull();
    expect(own.headers['content-security-policy']).toMatch(/^default-src 'none'; .*frame-ancestors 'none'$/);
    expect(own.headers['content-security-policy']).not.toMatch(/unsafe|\*/);
    expect(own.headers).toMatchObject({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
    expect(state.connections).toBe(0);
  });
});

test('with TLS the Host must be a name of the certificate, and the cookie is Secure', async () => {
  const authority = new CertificateAuthority();
  const { certificate, privateKey } = authority.issue({
    subject: [['CN', 'web']],
    hosts: ['localhost', 'kafka.example'],
  });
  const tls = {
    privateKey,
    certificateChain: certificate,
    trustedCertificates: undefined,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    cipherSuites: undefined,
    clientAuthentication: 'none',
    checksServerName: false,
  } as const;
  const { served } = await lonely({ listen: { host: '127.0.0.1', port: 0, tls } });
  const api = new ConsoleClient(served.url, authority.certificate);
  const { headers } = await api.send(
    'POST /api/login',
    { token: served.link().split('#token=')[1] },
    { host: 'kafka.example', origin: 'https://kafka.example' },
  );
  expect(headers['set-cookie']![0]).toMatch(/^__Host-odradek-.*; Secure$/);
  for (const host of ['other.example', '10.0.0.1', '1.2.3'])
    expect((await api.raw('GET', '/api/session', { host })).status).toBe(403);
});

describe('a wrong request', () => {
  test('is answered with the field and what it must be', async () => {
    const { served, state } = await lonely();
    const api = await ConsoleClient.open(served.link());
    const message = async (route: string, request: unknown) => {
      const problem = await api.problem(route, request);
      expect(problem.status).toBe(400);
      return problem.message;
    };
    expect(await message('GET /api/topics', { limit: 501 })).toBe(
      'limit must be a whole number from 1 to 500.',
    );
    expect(await message('GET /api/topic', { topic: 'a/b' })).toContain('topic must be the name of a topic');
    expect(
      await message('GET /api/record', { topic: 'a', partition: 0, offset: '9223372036854775808' }),
    ).toContain('offset must be');
    expect(
      await message('POST /api/produce', { topic: 'a', records: [{ value: { base64: '*' } }] }),
    ).toContain('records[0].value must be');
    const misspelt = {
      action: 'reset-offsets',
      group: 'g',
      to: 'end',
      topics: [{ topic: 'a', partition: 0 }],
    };
    expect(await message('POST /api/preview', misspelt)).toBe('topics[0] has the unknown field partition.');
    expect(await message('POST /api/search', { topic: 'a', bootstrap: 'other:1' })).toContain(
      'unknown field bootstrap',
    );
    expect(await message('POST /api/login', { token: 'x'.repeat(20_000) })).toContain(
      'The body must be at most',
    );
    expect((await api.raw('POST', '/api/produce', { 'content-type': 'application/json' }, '{')).status).toBe(
      400,
    );
    expect((await api.raw('DELETE', '/api/topic')).status).toBe(404);
    expect(state.connections).toBe(0);
  });

  test('of any shape meets a reader that accepts it or names the problem', async () => {
    const changed = fc.record({
      name: fc.constantFrom(...NAMES),
      field: fc.nat(),
      value: fc.jsonValue(),
      isWhole: fc.boolean(),
    });
    await fc.assert(
      fc.property(changed, ({ name, field, value, isWhole }) => {
        const sample = SAMPLES[name][field % SAMPLES[name].length]!;
        const keys = [...Object.keys(sample), '__proto__'];
        try {
          ROUTES[name].read(isWhole ? value : { ...sample, [keys[field % keys.length]!]: value }, '');
        } catch (error) {
          expect(error).toBeInstanceOf(ProblemError);
        }
      }),
      { numRuns: 1_000 },
    );
  });
});

test('docs/reference/CONSOLE-REFERENCE.md lists exactly the routes that there are', () => {
  const page = readFileSync(join(projectRoot, 'docs/reference/CONSOLE-REFERENCE.md'), 'utf8');
  const listed = Array.from(page.matchAll(/^\| `((?:GET|POST) \/api\/[a-z-]+)`/gm), ([, route]) => route);
  expect(listed).toEqual(NAMES);
});

import { createHook } from 'node:async_hooks';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import { CURRENT_MS, NameLookups } from '../../../../../../src/common/runtime/node/network/name-lookups.ts';
import { openSocket } from '../../../../../../src/common/runtime/node/network/open-socket.ts';
import type { TlsSettings } from '../../../../../../src/common/runtime/runtime.ts';
import { freePort } from '../../../../../support/processes/free-ports.ts';
import { ManualRuntime } from '../../../../../support/runtime/manual-runtime.ts';

const network = new NodeNetwork();
const client = new NodeHttpClient();
const target = { host: 'localhost', timeoutMs: 60_000 };
const request = { method: 'GET', headers: {}, timeoutMs: 60_000, maxBytes: 1 } as const;
const tls = { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3' } as TlsSettings;

const ATTEMPTS: Record<string, (port: number) => Promise<unknown>> = {
  TCP: async port => (await network.connect({ ...target, port })).destroy(),
  TLS: port => network.connect({ ...target, port, tls }),
  HTTP: port => client.ask({ ...request, url: `http://localhost:${port}` }),
  HTTPS: port => client.ask({ ...request, url: `https://localhost:${port}` }),
  'a proxy': port => {
    const proxy = { url: `http://localhost:${port}`, authorization: undefined };
    return client.ask({ ...request, url: `https://localhost:${port}`, proxy });
  },
};

test.for(Object.keys(ATTEMPTS))(
  'connections over %s share a lookup only while it is under way',
  async (name, context) => {
    let [lookups, accepted] = [0, 0];
    const server = await network.listen({ host: 'localhost', port: 0, backlog: 20 }, socket => {
      accepted++;
      socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
      socket.destroy();
    });
    const hook = createHook({ init: (_id, type) => type === 'GETADDRINFOREQWRAP' && lookups++ }).enable();
    context.onTestFinished(() => {
      hook.disable();
      return server.close();
    });
    for (const round of [1, 2]) {
      await Promise.allSettled(Array.from({ length: 5 }, () => ATTEMPTS[name]!(server.port)));
      expect(lookups).toBe(round);
    }
    await expect.poll(() => accepted).toBe(10);
  },
);

describe('a name with several addresses', () => {
  const name = { host: 'kafka', timeoutMs: 60_000 };
  const namesWith = (...addresses: string[]) => new NameLookups(new ManualRuntime(), async () => addresses);
  /** The broadcast address of the loopback network, to which the system makes no connection. */
  const NO_ROUTE = '127.255.255.255';

  test('is reached at the first address that accepts', async () => {
    const server = await network.listen({ host: '127.0.0.1', port: 0, backlog: 5 }, each => each.destroy());
    onTestFinished(() => server.close());
    const socket = await openSocket({ ...name, port: server.port }, namesWith(NO_ROUTE, '::1', '127.0.0.1'));
    expect(socket.remoteAddress).toBe('127.0.0.1');
    socket.destroy();
  });

  test('has refused only if every address has', async () => {
    const to = { ...name, port: await freePort() };
    const failure = (names: NameLookups, skipped: string[] = []) =>
      openSocket({ ...to, skipped }, names).catch((error: unknown) => error);
    expect(await failure(namesWith('127.0.0.1', '127.0.0.2'))).toMatchObject({
      code: 'ECONNREFUSED',
      message: `connect ECONNREFUSED 127.0.0.1:${to.port}, connect ECONNREFUSED 127.0.0.2:${to.port}`,
    });
    expect(await failure(namesWith('127.0.0.1', NO_ROUTE))).toMatchObject({ code: 'ENETUNREACH' });
    expect(await failure(namesWith('127.0.0.1', '127.0.0.2'), ['127.0.0.2'])).toMatchObject({
      code: 'EHOSTUNREACH',
    });
  });

  test('has not refused if its addresses are old', async () => {
    const runtime = new ManualRuntime();
    const names = new NameLookups(runtime, async () => {
      if (runtime.nowMs === 0) return ['127.0.0.1'];
      throw Object.assign(new Error('getaddrinfo EAI_AGAIN kafka'), { code: 'EAI_AGAIN' });
    });
    await names.addressesOf('kafka');
    runtime.advance(CURRENT_MS);
    await expect(openSocket({ ...name, port: await freePort() }, names)).rejects.toMatchObject({
      code: 'EAI_AGAIN',
      message: expect.stringContaining('ECONNREFUSED'),
    });
  });
});

import { createHook } from 'node:async_hooks';
import { expect, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import type { TlsSettings } from '../../../../../../src/common/runtime/runtime.ts';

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

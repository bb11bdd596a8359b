import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { NodeWebServer } from '../../../../src/runtime/node/node-web-server.ts';
import type { WebRequest, WebResponse } from '../../../../src/runtime/web-server.ts';
import { ConsoleClient } from '../../../support/console-client.ts';

async function serving(body: (request: WebRequest) => Promise<WebResponse['body']> | WebResponse['body']) {
  const server = await new NodeWebServer().listen({ host: '127.0.0.1', port: 0 }, async request => ({
    status: 200,
    headers: {},
    body: await body(request),
  }));
  onTestFinished(() => server.close());
  return { server, client: new ConsoleClient(`http://127.0.0.1:${server.port}`) };
}

test('a body is read up to its limit', async () => {
  const { client } = await serving(
    async request => `${request.method} ${request.target} ${await request.body(4)}`,
  );
  expect(String((await client.raw('PUT', '/a?b', {}, '1234')).body)).toBe('PUT /a?b 1234');
  expect(String((await client.raw('POST', '/', {}, '12345')).body)).toBe('POST / undefined');
});

test('a stream is pulled only as the client reads, and is ended when the client goes', async () => {
  const seen = { parts: 0, isEnded: false, signal: undefined as AbortSignal | undefined };
  const { client } = await serving(async function* ({ signal }) {
    seen.signal = signal;
    try {
      for (; seen.parts < 4_000; seen.parts++) yield 'x'.repeat(64 * 1024);
    } finally {
      seen.isEnded = true;
    }
  });
  const response = await client.start('GET', '/');
  await sleep(100);
  expect(seen.signal!.aborted).toBe(false);
  response.destroy();
  await expect.poll(() => seen.isEnded).toBe(true);
  expect(seen.signal!.aborted).toBe(true);
  expect(seen.parts).toBeLessThan(1_000);
});

test('a stream that fails is broken off, so that the client does not take it for complete', async () => {
  const { client } = await serving(async function* () {
    yield 'half';
    throw new Error('lost');
  });
  await expect(client.raw('GET', '/')).rejects.toThrow();
});

test('closing the server ends a stream that waits', async () => {
  const { server, client } = await serving(async function* ({ signal }) {
    yield 'first';
    await new Promise(resolve => signal.addEventListener('abort', resolve));
  });
  const broken = expect(buffer(await client.start('GET', '/'))).rejects.toThrow();
  await server.close();
  await broken;
});

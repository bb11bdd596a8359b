import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { NodeHttpServer } from '../../../../../../src/common/runtime/node/http/node-http-server.ts';
import type {
  HttpLimits,
  HttpResponse,
  IncomingRequest,
} from '../../../../../../src/common/runtime/runtime.ts';
import { ConsoleClient } from '../../../../../support/console/console-client.ts';

const LIMITS: HttpLimits = {
  connectionsMax: 100,
  headersMaxBytes: 8_192,
  headersMs: 60_000,
  requestMs: 60_000,
  stallMs: 60_000,
};

async function serving(
  body: (request: IncomingRequest) => Promise<HttpResponse['body']> | HttpResponse['body'],
  limits: Partial<HttpLimits> = {},
) {
  const server = await new NodeHttpServer().listen(
    { host: '127.0.0.1', port: 0 },
    { ...LIMITS, ...limits },
    async request => ({
      status: 200,
      headers: {},
      body: await body(request),
    }),
  );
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

test('a signal that is first read after the end of its response is aborted', async () => {
  const requests: IncomingRequest[] = [];
  const { server } = await serving(request => String(requests.push(request)));
  const socket = connect(server.port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  for (const target of ['/first', '/second']) {
    socket.write(`GET ${target} HTTP/1.1\r\nHost: a\r\n\r\n`);
    await once(socket, 'data');
  }
  expect(requests[0]!.signal.aborted).toBe(true);
});

test('a stream that fails is broken off, so that the client does not take it for complete', async () => {
  const { client } = await serving(async function* () {
    yield 'half';
    throw new Error('lost');
  });
  await expect(client.raw('GET', '/')).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('closing the server ends a stream that waits', async () => {
  const { server, client } = await serving(async function* ({ signal }) {
    yield 'first';
    await new Promise(resolve => signal.addEventListener('abort', resolve));
  });
  const broken = expect(buffer(await client.start('GET', '/'))).rejects.toMatchObject({ code: 'ECONNRESET' });
  await server.close();
  await broken;
});

test('a stream is not pulled for HEAD', async () => {
  let isPulled = false;
  const { client } = await serving(async function* () {
    isPulled = true;
    yield 'unseen';
  });
  expect((await client.raw('HEAD', '/')).status).toBe(200);
  expect(isPulled).toBe(false);
});

test('a client that takes nothing of a stream is disconnected', async () => {
  let isEnded = false;
  const { server } = await serving(
    async function* () {
      try {
        for (;;) yield 'x'.repeat(64 * 1024);
      } finally {
        isEnded = true;
      }
    },
    { stallMs: 20 },
  );
  const socket = connect(server.port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  await expect.poll(() => isEnded, { timeout: 20_000 }).toBe(true);
});

test('headers above their limit are refused', async () => {
  const { client } = await serving(() => 'ok', { headersMaxBytes: 1_000 });
  expect((await client.raw('GET', '/', { long: 'x'.repeat(500) })).status).toBe(200);
  expect((await client.raw('GET', '/', { long: 'x'.repeat(1_000) })).status).toBe(431);
});

test('a connection above the limit is closed at once', async () => {
  const { server, client } = await serving(() => 'ok', { connectionsMax: 1 });
  const first = connect(server.port, '127.0.0.1').on('error', () => {});
  await once(first, 'connect');
  await expect(client.raw('GET', '/')).rejects.toMatchObject({
    code: expect.toBeOneOf(['ECONNRESET', 'EPIPE']),
  });
  first.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
  expect(String(await buffer(first))).toMatch(/^HTTP\/1.1 200 /);
});

test('the streams of pipelined requests all end when the client goes', async () => {
  const streams = { begun: 0, ended: 0 };
  const { server } = await serving(async function* () {
    streams.begun++;
    try {
      for (;;) yield 'x'.repeat(64 * 1024);
    } finally {
      streams.ended++;
    }
  });
  const socket = connect(server.port, '127.0.0.1').on('error', () => {});
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(3));
  await expect.poll(() => streams.begun, { timeout: 20_000 }).toBe(3);
  socket.destroy();
  await expect.poll(() => streams.ended, { timeout: 20_000 }).toBe(3);
});

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import { StallTimer } from '../../../../../../src/common/runtime/node/http/stall-timer.ts';
import type { HttpRequest } from '../../../../../../src/common/runtime/runtime.ts';

/* Server and client share one event loop, so a slow machine delays both alike. */

const STALL_MS = 600;
const LARGE = Buffer.alloc(48 * 1024 * 1024);

async function ask(listener: RequestListener, more: Partial<HttpRequest> = {}): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const limits = { timeoutMs: Infinity, stallMs: STALL_MS, maxBytes: 100 };
  return (
    await new NodeHttpClient().ask({ url, method: 'GET', headers: {}, ...limits, ...more })
  ).body.toString();
}

test.each<[string, RequestListener, Partial<HttpRequest>]>([
  ['before its answer', () => {}, {}],
  ['in its answer', (_, response) => response.write('x'), { unseenMs: 3_600_000 }],
  ['in its upload', () => {}, { method: 'PUT', body: LARGE }],
])('a request that stalls %s fails', async (_, listener, more) => {
  await expect(ask(listener, { ...more, stallMs: 50 })).rejects.toThrow(
    'ETIMEDOUT: no byte has moved for 50 ms',
  );
});

test('a slow download goes on while bytes arrive', async () => {
  const answer = ask(async (_, response) => {
    for (let count = 0; count < 20; count++, await sleep(STALL_MS / 10)) response.write('x');
    response.end();
  });
  expect(await answer).toHaveLength(20);
});

test('a slow upload goes on while bytes leave', async () => {
  const slowly: RequestListener = async (request, response) => {
    let size = 0;
    for await (const chunk of request) {
      // The first half is slow. The buffers of the sockets can hold only a part of the second.
      if (size < LARGE.length / 2 && size >> 20 !== (size + chunk.length) >> 20) await sleep(STALL_MS / 12);
      size += chunk.length;
    }
    response.end(String(size));
  };
  expect(await ask(slowly, { method: 'PUT', body: LARGE })).toBe(String(LARGE.length));
});

test('the server has the time for unseen work before it answers', async () => {
  const late: RequestListener = (_, response) => void sleep(STALL_MS + 100).then(() => response.end('done'));
  expect(await ask(late, { unseenMs: 60_000 })).toBe('done');
});

test('progress that arrives while the process stands still counts', async () => {
  let stalls = 0;
  const timer = new StallTimer(1, () => stalls++);
  await new Promise<void>(resolve => {
    // Runs after the limit has passed, and before the end of that turn of the event loop.
    setTimeout(() => resolve(timer.restart(60_000)), 1);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  });
  await sleep(5);
  timer.stop();
  expect(stalls).toBe(0);
});

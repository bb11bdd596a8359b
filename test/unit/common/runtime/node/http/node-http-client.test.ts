import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import type { HttpRequest, TlsSettings } from '../../../../../../src/common/runtime/runtime.ts';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';

const client = new NodeHttpClient();
let server: Server | undefined;

afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

async function listen(created: Server): Promise<number> {
  server = created;
  created.listen(0, '127.0.0.1');
  await once(created, 'listening');
  return (created.address() as AddressInfo).port;
}

async function ask(listener: RequestListener, more: Partial<HttpRequest> = {}) {
  const url = `http://127.0.0.1:${await listen(createServer(listener))}/path?x=1`;
  return client.ask({ url, method: 'GET', headers: {}, timeoutMs: 10_000, maxBytes: 1_000, ...more });
}

test('sends a request and gives the answer, whatever its status', async () => {
  const answer = await ask(
    (request, response) => {
      request.on('data', body => response.writeHead(404).end(`${request.method} ${request.url} ${body}`));
    },
    { method: 'POST', body: 'text' },
  );
  expect([answer.status, answer.body.toString()]).toEqual([404, 'POST /path?x=1 text']);
});

test('does not follow to another address', async () => {
  const answer = await ask((_request, response) => response.writeHead(302, { location: '/other' }).end());
  expect(answer.status).toBe(302);
});

test('breaks off an answer that is too large, or takes too long', async () => {
  await expect(ask((_request, response) => response.end('x'.repeat(1_001)))).rejects.toThrow(
    'the answer has more than 1000 bytes',
  );
  server?.close();
  const slowly: RequestListener = (_request, response) => void response.writeHead(200).write('x');
  await expect(ask(slowly, { timeoutMs: 100 })).rejects.toThrow('ETIMEDOUT: no whole answer within 100 ms');
  server?.close();
  await expect(ask(() => {}, { timeoutMs: 100 })).rejects.toThrow(/ETIMEDOUT/);
});

test('trusts the authorities that it is given, and no others', async () => {
  const authority = new CertificateAuthority();
  const { privateKey, certificate } = authority.issue({ subject: [['CN', 'x']], hosts: ['127.0.0.1'] });
  const port = await listen(
    createSecureServer({ key: privateKey, cert: certificate }, (_request, response) => response.end('ok')),
  );
  const tls: TlsSettings = {
    privateKey: undefined,
    certificateChain: undefined,
    trustedCertificates: authority.certificate,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    cipherSuites: undefined,
    clientAuthentication: 'none',
    checksServerName: true,
  };
  const request: HttpRequest = {
    url: `https://127.0.0.1:${port}/`,
    method: 'GET',
    headers: {},
    timeoutMs: 10_000,
    maxBytes: 100,
  };
  expect((await client.ask({ ...request, tls })).body.toString()).toBe('ok');
  await expect(client.ask(request)).rejects.toThrow(/certificate/);
});

test('sends a large binary body, and reads the answer into the given memory', async () => {
  const body = randomBytes(600_000);
  const target = Buffer.alloc(700_000);
  const answer = await ask((request, response) => request.pipe(response.setHeader('ETag', 'x')), {
    method: 'PUT',
    body,
    target,
  });
  expect([
    answer.headers?.get('etag'),
    answer.body.buffer === target.buffer,
    answer.body.equals(body),
  ]).toEqual(['x', true, true]);
});

test('keeps an error out of the given memory, and refuses an answer that does not fit it', async () => {
  const target = Buffer.alloc(2);
  const answer = await ask((_request, response) => response.writeHead(500).end('failed'), { target });
  expect([answer.body.toString(), target]).toEqual(['failed', Buffer.alloc(2)]);
  server?.close();
  await expect(ask((_request, response) => response.end('abc'), { target })).rejects.toMatchObject({
    code: 'EMSGSIZE',
  });
});

test('fails an answer that is cut off', async () => {
  const cut: RequestListener = (_request, response) =>
    void response.writeHead(200, { 'content-length': 10 }).write('x', () => response.destroy());
  await expect(ask(cut)).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('sends no more of a body once an early answer has ended the request', async () => {
  const body = Buffer.alloc(16 * 1024 * 1024);
  const received: Buffer[] = [];
  let closed: Promise<unknown> | undefined;
  const early: RequestListener = (request, response) => {
    closed = new Promise(resolve => request.socket.on('close', resolve));
    request.on('data', chunk => received.push(chunk));
    response.writeHead(403).end();
  };
  expect((await ask(early, { method: 'PUT', body, keepsAlive: true })).status).toBe(403);
  body.fill(1);
  await closed;
  expect(received.some(chunk => chunk.includes(1))).toBe(false);
});

test('many large downloads at once arrive whole, also from a server that closes its connections', async () => {
  const content = randomBytes(1_500_000);
  const port = await listen(createServer((_request, response) => response.end(content)));
  const download = async (keepsAlive: boolean): Promise<boolean> => {
    const request = {
      url: `http://127.0.0.1:${port}/`,
      method: 'GET',
      headers: {},
      timeoutMs: 10_000,
      maxBytes: 0,
    } as const;
    return (await client.ask({ ...request, keepsAlive, target: Buffer.alloc(content.length) })).body.equals(
      content,
    );
  };
  for (const keepsAlive of [true, true, false]) {
    expect(await Promise.all([1, 2, 3, 4].map(() => download(keepsAlive)))).toEqual([true, true, true, true]);
  }
});

import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { NodeHttpClient } from '../../../../../src/common/runtime/node/http/node-http-client.ts';
import type { HttpRequest } from '../../../../../src/common/runtime/runtime.ts';
import { askServer } from '../../../../../src/common/security/oauth/endpoint.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const authority = new CertificateAuthority();
const servers: Server[] = [];
/** The paths of all requests that the servers got. */
const asked: string[] = [];

afterEach(() => {
  asked.length = 0;
  for (const server of servers.splice(0)) server.close();
});

/** Starts a server that redirects the paths in `redirects`, and answers `keys` otherwise. Returns its origin. */
async function serve(
  scheme: 'http' | 'https',
  redirects: Record<string, string> = {},
  { status = 302, issuer = authority } = {},
): Promise<string> {
  const listener: RequestListener = ({ url }, response) => {
    asked.push(url!);
    const location = redirects[url!];
    if (location === undefined) response.end('keys');
    else response.writeHead(status, { location }).end();
  };
  const { privateKey: key, certificate: cert } = issuer.issue({
    subject: [['CN', 'x']],
    hosts: ['127.0.0.1'],
  });
  const server = scheme === 'http' ? createServer(listener) : createSecureServer({ key, cert }, listener);
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function ask(url: string, method: HttpRequest['method'] = 'GET') {
  const clock = { wallMs: () => Date.now(), monotonicMs: () => 0 };
  const runtime = { ...new ManualRuntime(), clock, http: new NodeHttpClient() };
  const tlsValues = new Map([['ssl.truststore.certificates', authority.certificate]]);
  return askServer(runtime, { url, timeoutMs: 30_000, tlsValues }, { method, headers: {} });
}

test.each([301, 302, 303, 307, 308])('a GET follows a redirect with status %i', async status => {
  const origin = await serve('http', { '/a/old': 'new' }, { status });
  expect(await ask(`${origin}/a/old`)).toEqual({ status: 200, text: 'keys' });
  expect(asked).toEqual(['/a/old', '/a/new']);
});

test.each(['GET', 'POST'] as const)('a %s names its User-Agent', async method => {
  const origin = await serve('http');
  const [[request]] = await Promise.all([once(servers[0]!, 'request'), ask(origin, method)]);
  expect(request.headers['user-agent']).toMatch(/^odradek\/\d/);
});

test('a redirect may lead to https, where the trust store applies', async () => {
  const trusted = await serve('https');
  const untrusted = await serve('https', {}, { issuer: new CertificateAuthority('Other') });
  const origin = await serve('http', { '/trusted': trusted, '/untrusted': untrusted });
  expect((await ask(`${origin}/trusted`)).text).toBe('keys');
  await expect(ask(`${origin}/untrusted`)).rejects.toThrow(/CN=Other, which is not in the trust store/);
});

test('a redirect never leads from https to http, or to a file', async () => {
  const plain = await serve('http', { '/file': 'file:///keys.json' });
  const origin = await serve('https', { '/old': `${plain}/plain` });
  await expect(ask(`${origin}/old`)).rejects.toThrow(/redirects to http:.*only to https:/);
  await expect(ask(`${plain}/file`)).rejects.toThrow(/redirects to file:/);
  expect(asked).toEqual(['/old', '/file']);
});

test('at most five redirects are followed', async () => {
  await expect(ask(`${await serve('http', { '/loop': '/loop' })}/loop`)).rejects.toThrow(/more than 5 times/);
  expect(asked).toHaveLength(6);
});

test('a POST, which carries credentials, is not sent to another address', async () => {
  const origin = await serve('http', { '/old': '/new' }, { status: 307 });
  expect((await ask(`${origin}/old`, 'POST')).status).toBe(307);
  expect(asked).toEqual(['/old']);
});

test('all redirects share the time of one request', async () => {
  const runtime = new ManualRuntime();
  const timeouts: number[] = [];
  const http = {
    async ask({ timeoutMs }: HttpRequest) {
      timeouts.push(timeoutMs);
      await runtime.pass(400);
      return { status: 302, location: '/next', body: Buffer.alloc(0) };
    },
  };
  const endpoint = { url: 'http://127.0.0.1/keys', timeoutMs: 1_000, tlsValues: new Map<string, string>() };
  const answer = askServer(Object.assign(runtime, { http }), endpoint, { method: 'GET', headers: {} });
  await expect(answer).rejects.toThrow(/ETIMEDOUT/);
  expect(timeouts).toEqual([1_000, 600, 200]);
});

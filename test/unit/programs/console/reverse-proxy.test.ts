import { describe, expect, test } from 'vitest';
import type { IncomingRequest } from '../../../../src/common/runtime/runtime.ts';
import type { ConsoleSettings } from '../../../../src/programs/console/console-settings.ts';
import { RequestGuard } from '../../../../src/programs/console/request-guard.ts';
import { parsePublicUrl, TrustedProxies } from '../../../../src/programs/console/reverse-proxy.ts';

const requestFrom = (remoteAddress: string, headers: Readonly<Record<string, string>> = {}) =>
  ({ remoteAddress, header: name => headers[name] }) as IncomingRequest;

test.each([
  ['192.0.2.1', '198.51.100.1', '192.0.2.1'],
  ['10.0.0.7', '198.51.100.1', '198.51.100.1'],
  ['::ffff:10.0.0.7', '203.0.113.9, 198.51.100.1', '198.51.100.1'],
  ['10.0.0.7', '203.0.113.9, 198.51.100.1:4711, 10.1.2.3', '198.51.100.1'],
  ['10.0.0.7', '198.51.100.1, unknown', '10.0.0.7'],
  ['10.0.0.7', '', '10.0.0.7'],
  ['10.0.0.7', '[2001:db8::5]:4711', '2001:db8::/64'],
])('a request from %s that is forwarded for "%s" counts for %s', (peer, forwarded, client) => {
  const proxies = new TrustedProxies(['10.0.0.7', '10.1.0.0/16']);
  expect(proxies.clientOf(requestFrom(peer, { 'x-forwarded-for': forwarded }))).toBe(client);
});

test('a wrong public URL or proxy is refused with the name of its option', () => {
  for (const end of ['/?a=b', '/#a', '/a"b', '/a;b', '//a', '/api', '/api/kafka'])
    expect(() => parsePublicUrl(`https://tools.example${end}`), end).toThrow('--public-url');
  for (const url of ['tools.example/kafka', 'ftp://tools.example', 'https://me:secret@tools.example'])
    expect(() => parsePublicUrl(url), url).toThrow('--public-url');
  for (const name of ['nginx', '', '10.0.0.0/33', '0.0.0.0/0', '::/0'])
    expect(() => new TrustedProxies([name]), name).toThrow('--trusted-proxy');
  expect(parsePublicUrl('https://Tools.example:443/a/b/')).toMatchObject({
    origin: 'https://tools.example',
    path: '/a/b',
  });
});

describe('a console behind a proxy', () => {
  const guardWith = (changes: Partial<ConsoleSettings> = {}) =>
    new RequestGuard(changes.listen ?? { host: '10.0.0.8', port: 9080 }, {
      mechanisms: ['PLAIN'],
      publicUrl: parsePublicUrl('https://tools.example/kafka'),
      proxies: new TrustedProxies(['10.0.0.7']),
      ...changes,
    });

  test('does not start without a login, TLS for browsers, or a named proxy for its plain port', () => {
    const listen = { host: '127.0.0.1', port: 9080 };
    expect(() => guardWith({ listen, mechanisms: [] })).toThrow('needs --login');
    expect(() => guardWith({ listen, publicUrl: parsePublicUrl('http://tools.example') })).toThrow(
      'https://',
    );
    expect(() => guardWith({ proxies: new TrustedProxies() })).toThrow('--trusted-proxy');
    expect(() => guardWith({ publicUrl: undefined })).toThrow('--public-url');
  });

  test('answers at its plain port only the proxy and its own machine', () => {
    const guard = guardWith();
    for (const peer of ['10.0.0.7', '::ffff:10.0.0.7', '127.0.0.1']) guard.checkPeer(requestFrom(peer));
    const other = requestFrom('10.0.0.9', { 'x-forwarded-for': '10.0.0.7' });
    expect(() => guard.checkPeer(other)).toThrow('10.0.0.9 is not named');
  });

  test('takes any Host from the proxy, and no Origin but the public one', () => {
    const guard = guardWith();
    guard.checkHost(requestFrom('10.0.0.7', { host: 'console:9080' }));
    guard.checkHost(requestFrom('127.0.0.1', { host: 'tools.example' }));
    const forwarded = { host: 'other.example', 'x-forwarded-host': 'tools.example' };
    expect(() => guard.checkHost(requestFrom('127.0.0.1', forwarded))).toThrow('host name');
    guard.checkOrigin(requestFrom('10.0.0.7', { host: 'console:9080', origin: 'https://tools.example' }));
    for (const host of ['tools.example', 'other.example']) {
      const request = requestFrom('10.0.0.7', { host, origin: `http://${host}` });
      expect(() => guard.checkOrigin(request), host).toThrow('another site');
    }
  });
});

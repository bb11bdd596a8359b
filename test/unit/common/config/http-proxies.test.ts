import { expect, test } from 'vitest';
import { httpProxiesOf, proxyFor } from '../../../../src/common/config/http-proxies.ts';
import { MINIMAL_LINES, machineWith, readConfig } from '../../../support/config/config-of-text.ts';

/* These tests only choose a route. They make no request. */

const BOTH = { HTTP_PROXY: 'plain.test:3128', HTTPS_PROXY: 'https://secure.test/' };
const routeOf = (url: string, variables: Record<string, string>) =>
  proxyFor(
    httpProxiesOf(name => variables[name]),
    url,
  );

test('each scheme has its variable, and lower case goes first', () => {
  expect(routeOf('http://s3.test', BOTH)?.url).toBe('http://plain.test:3128');
  expect(routeOf('https://s3.test', BOTH)?.url).toBe('https://secure.test');
  expect(routeOf('https://s3.test', { ...BOTH, https_proxy: 'lower.test' })?.variable).toBe('https_proxy');
  expect(routeOf('https://s3.test', { HTTP_PROXY: 'plain.test' })).toBeUndefined();
  expect(
    routeOf('https://s3.test', { ...BOTH, no_proxy: 's3.test', NO_PROXY: 'other.test' }),
  ).toBeUndefined();
});

test('a login is decoded, and is no part of the address', () => {
  expect(routeOf('http://s3.test', { http_proxy: 'http://me:p%40s%-ü@proxy.test:1' })).toMatchObject({
    url: 'http://proxy.test:1',
    authorization: `Basic ${Buffer.from('me:p@s%-ü').toString('base64')}`,
  });
});

test.each([
  ['*', 'https://a.test', true],
  ['x.test, S3.test', 'https://bucket.s3.test', true],
  ['.s3.test', 'https://s3.test', true],
  ['*.s3.test', 'https://a.s3.test.', true],
  ['s3.test', 'https://nos3.test', false],
  ['s3.test:443', 'https://s3.test', true],
  ['s3.test:443', 'https://s3.test:9000', false],
  ['192.0.2.0/25', 'http://192.0.2.127:9000', true],
  ['192.0.2.0/25', 'http://192.0.2.128', false],
  ['192.0.2.0/x,2.1', 'http://192.0.2.1', false],
  ['2001:db8::1', 'http://[2001:db8:0::1]', true],
  ['[2001:db8::1]:81', 'http://[2001:db8::1]', false],
])('with NO_PROXY=%s, %s is reached directly: %s', (NO_PROXY, url, isDirect) => {
  expect(routeOf(url, { ...BOTH, NO_PROXY }) === undefined).toBe(isDirect);
});

test.each([
  'localhost',
  'bucket.localhost',
  '127.8.0.1',
  '[::1]',
  '[::ffff:127.0.0.1]',
  '169.254.0.1',
  '[fd00:ec2::1]',
])('%s never has a proxy', host => expect(routeOf(`http://${host}/`, BOTH)).toBeUndefined());

test('a proxy of another kind is ignored, with a warning that does not quote it', () => {
  const variables = {
    HTTPS_PROXY: 'socks5://me:hidden@proxy.test',
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
  };
  const lines = 'remote.log.storage.system.enable=true\nremote.log.storage.url=s3://logs';
  const { errorLines, warningLines } = readConfig(MINIMAL_LINES + lines, machineWith({}, variables));
  expect([errorLines, warningLines]).toEqual([
    [],
    [expect.stringContaining('the store ignores HTTPS_PROXY')],
  ]);
  expect(warningLines[0]).not.toContain('hidden');
  expect(routeOf('https://s3.test', variables)).toBeUndefined();
});

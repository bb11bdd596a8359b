import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { startProxy } from '../../../../support/tier/mock-proxy.ts';
import { MockS3 } from '../../../../support/tier/mock-s3.ts';
import { s3Fixture } from './s3-fixture.ts';
import { failureOf } from '../../../../support/tier/store-contract.ts';

/* Only the proxy on 127.0.0.1 knows the host `store.test`. The fixture refuses a request that would look it up. */

const s3 = s3Fixture();
const authority = new CertificateAuthority();
const folder = mkdtempSync(join(tmpdir(), 'odradek-proxy-'));
writeFileSync(join(folder, 'ca.pem'), authority.certificate);
afterAll(() => rmSync(folder, { recursive: true }));

function tlsFor(host: string) {
  const { privateKey, certificate } = authority.issue({ subject: [['CN', 'x']], hosts: [host] });
  return { key: privateKey, cert: certificate };
}

async function setUp(scheme: string, proxyScheme = 'http', certified = 'store.test') {
  s3.mock.close();
  s3.mock = await MockS3.start(scheme === 'https' ? tlsFor(certified) : undefined);
  const proxy = await startProxy(
    Number(new URL(s3.mock.endpoint).port),
    proxyScheme === 'https' ? tlsFor('127.0.0.1') : undefined,
  );
  const variable = `${scheme.toUpperCase()}_PROXY`;
  const open = (login = '', more = {}, endpoint = `${scheme}://store.test`) =>
    s3.open({
      properties: {
        'rsm.config.storage.s3.endpoint.url': endpoint,
        'rsm.config.storage.s3.ca.file': join(folder, 'ca.pem'),
      },
      variables: { [variable]: proxy.url.replace('//', `//${login}`), ...more },
      config: { partBytes: 400_000 },
    });
  return { proxy, variable, open };
}

describe.each(['http', 'https'])('a store at %s', scheme => {
  test.each(['http', 'https'])('is reached through a proxy at %s, with its login', async proxyScheme => {
    const { proxy, variable, open } = await setUp(scheme, proxyScheme);
    proxy.login = 'me:hidden@word';
    const refused = await failureOf(open('me:hidden@').list(''));
    expect(refused).toMatch(
      new RegExp(`^unavailable: .*refuses the login .*Set ${variable} to a URL with user:password@`),
    );
    expect(refused).not.toContain('hidden');
    const store = open('me:hidden%40word@');
    const [content, target] = [randomBytes(900_000), Buffer.alloc(899_999)];
    await store.put('a b', content);
    await store.readRange('a b', 1, target);
    expect(target.equals(content.subarray(1))).toBe(true);
    expect(await failureOf(store.get('none', 1))).toMatch(/^not-found/);
    if (scheme === 'http') expect(proxy.asked.at(-1)).toBe('GET http://store.test/tier/none');
    else {
      expect(new Set(proxy.asked)).toEqual(new Set(['CONNECT store.test:443']));
      expect(proxy.asked.length).toBeLessThan(s3.mock.requests.length);
      expect(s3.mock.requests.filter(({ headers }) => 'proxy-authorization' in headers)).toEqual([]);
    }
  });

  test('is asked again when the proxy is silent or fails', async () => {
    const { proxy, open } = await setUp(scheme);
    proxy.faults = ['silence'];
    s3.isHurried = () => s3.asked.length === 1;
    const store = open();
    await store.list('');
    // The tunnel that never opened is closed too.
    await expect.poll(() => proxy.tunnels.size).toBe(0);
    proxy.faults = [502];
    expect(await store.list('')).toEqual([]);
  });

  test("does not take the proxy's refusal for a missing right, and its advice leads past the proxy", async () => {
    const { proxy, variable, open } = await setUp(scheme);
    proxy.faults = [403];
    expect(await failureOf(open().list(''))).toMatch(
      new RegExp(`^unavailable: .*the proxy answers 403.* of ${variable}, unless NO_PROXY names their host`),
    );
    expect(await failureOf(open('', { NO_PROXY: 'store.test' }).list(''))).toContain(
      `a test must not ask ${scheme}://store.test`,
    );
    expect(proxy.asked).toHaveLength(1);
  });
});

test('a store on this machine is reached without the proxy', async () => {
  const { proxy, open } = await setUp('http');
  await open('', {}, s3.mock.endpoint).list('');
  expect(proxy.asked).toEqual([]);
});

test('the certificate at the end of a tunnel must have the name of the store', async () => {
  const { open } = await setUp('https', 'http', '127.0.0.1');
  expect(await failureOf(open().list(''))).toContain("does not match certificate's altnames");
  expect(s3.mock.requests).toEqual([]);
});

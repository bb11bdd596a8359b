import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import * as tls from 'node:tls';
import { describe, expect, test } from 'vitest';
import { NodeNetwork } from '../../../../../src/common/runtime/node/network/node-network.ts';
import { type ListenerTls, readListenerTls } from '../../../../../src/common/security/tls/listener-tls.ts';

/*
 * The certificates in stores/hierarchy were made by openssl 3.0, and keytool of Java 17 added the trusted entries.
 *
 *  root ┬ team ┬ alice ── by-alice      alice has CA:false
 *       │      ├ bob
 *       │      └ signer ── by-signer    signer has keyCertSign, and no basic constraints
 *       ├ other-team ── carol
 *       └ dave
 */

/** The chains that clients send. */
const CLIENTS = [
  'alice',
  'alice team root',
  'bob team',
  'carol other-team root',
  'dave root',
  'by-alice alice team',
  'by-signer signer team',
];

/** Reads a file of stores/, or several that are joined by `+`. */
function file(names: string): Buffer {
  return Buffer.concat(
    names.split('+').map(name => readFileSync(new URL(`stores/${name}`, import.meta.url))),
  );
}

function listener(values: Record<string, string>): ListenerTls {
  const all = new Map(Object.entries({ 'ssl.keystore.location': 'hierarchy/dave.pem', ...values }));
  const input = { owner: 'the listener', isServer: true, host: undefined, values: all, nowMs: Date.now() };
  return readListenerTls(input, file);
}

/** Returns the chains with which a handshake succeeds. */
async function admitted({ settings }: ListenerTls): Promise<string[]> {
  let report: (isAdmitted: boolean) => void;
  const options = { host: '127.0.0.1', port: 0, backlog: 5, tls: () => settings };
  const server = await new NodeNetwork().listen(options, async socket => {
    const peer = await socket.handshake!().catch(() => undefined);
    socket.destroy();
    report(peer?.certificate !== undefined);
  });
  const chains: string[] = [];
  for (const chain of CLIENTS) {
    const pems = chain.split(' ').map(name => file(`hierarchy/${name}.pem`));
    const cert = pems.map(pem => new X509Certificate(pem).toString()).join('');
    const own = { key: pems[0]!, cert, rejectUnauthorized: false };
    const client = tls.connect({ host: '127.0.0.1', port: server.port, ...own }).on('error', () => {});
    if (await new Promise<boolean>(resolve => (report = resolve))) chains.push(chain);
    client.destroy();
  }
  await server.close();
  return chains;
}

describe.each(['required', 'requested'])('with ssl.client.auth=%s', clientAuth => {
  const ofTeam = ['alice', 'alice team root', 'bob team'];
  const onlyAlice = ['alice', 'alice team root'];

  // The trust manager of Java 17 admits the same chains.
  test.each([
    ['a root', 'root.pem', ['alice team root', 'bob team', 'carol other-team root', 'dave root']],
    ['an intermediate authority', 'team.pem', ofTeam],
    ['the certificate of a client', 'alice.pem', onlyAlice],
    ['a key with its chain', 'chain.p12', onlyAlice],
    ['a key, and its issuer as a trusted entry', 'leaf-and-trust.p12', ofTeam],
    ['a key with its chain, and its issuer as a trusted entry', 'key-and-trust.p12', ofTeam],
    ['a certificate that may sign and is no authority', 'signer.pem+hierarchy/alice.pem', onlyAlice],
  ])('a trust store with %s admits the clients that Java admits', async (_content, name, expected) => {
    const store = {
      'ssl.truststore.location': `hierarchy/${name}`,
      'ssl.truststore.password': 'store-secret',
    };
    expect(await admitted(listener({ 'ssl.client.auth': clientAuth, ...store }))).toEqual(expected);
  });
});

test('a certificate that may sign and is no authority is named, and never replaced by the public authorities', () => {
  const { warnings } = listener({ 'ssl.truststore.location': 'hierarchy/signer.pem+hierarchy/root.pem' });
  expect(warnings).toEqual([expect.stringMatching(/does not trust CN=signer in /)]);
  expect(() => listener({ 'ssl.truststore.location': 'hierarchy/signer.pem' })).toThrow(
    /needs a trusted certificate.*CN=signer/,
  );
});

test.each([
  ['key.jks', 'store-secret', 1],
  ['key.jks', undefined, 1],
  ['key.jceks', 'store-secret', 1],
  ['encrypted.pem', undefined, 2],
])('the key store %s is a trust store without the password of its key (%s)', (name, password, count) => {
  const passwords = password === undefined ? {} : { 'ssl.truststore.password': password };
  const { trustedCertificates } = listener({ 'ssl.truststore.location': name, ...passwords }).settings;
  expect(trustedCertificates!.match(/BEGIN CERTIFICATE/g)).toHaveLength(count);
});

test('a suite with DHE can be the only one', async () => {
  const suite = 'TLS_DHE_RSA_WITH_AES_128_GCM_SHA256';
  const { settings } = listener({ 'ssl.keystore.location': 'rsa.pem', 'ssl.cipher.suites': suite });
  const options = { host: '127.0.0.1', port: 0, backlog: 5, tls: () => settings };
  const server = await new NodeNetwork().listen(options, socket => {
    socket.handshake!()
      .finally(() => socket.end())
      .catch(() => {});
  });
  const own = { ciphers: 'DHE-RSA-AES128-GCM-SHA256', rejectUnauthorized: false };
  const client = tls.connect({ host: '127.0.0.1', port: server.port, ...own });
  await once(client, 'secureConnect');
  expect(client.getCipher().standardName).toBe(suite);
  client.destroy();
  await server.close();
});

test('a store may have the type JCEKS', () => {
  const { certificate } = listener({
    'ssl.keystore.type': 'JCEKS',
    'ssl.keystore.location': 'key.jceks',
    'ssl.keystore.password': 'store-secret',
    'ssl.key.password': 'key-secret',
  });
  expect(certificate?.subject).toContain('CN=broker');
});

import { once } from 'node:events';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import * as tls from 'node:tls';
import { afterEach, describe, expect, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import type { TlsSettings, TlsVersion } from '../../../../../../src/common/runtime/runtime.ts';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';
import {
  ADMITTED,
  REFUSED,
  type Shape,
  STRICTER,
} from '../../../../../support/security/certificate-shapes.ts';

const network = new NodeNetwork();
const own = new CertificateAuthority().issue({ subject: [['CN', 'node']], keyType: 'rsa' });
const closers: (() => unknown)[] = [];
/** The peers of these tests may use weak certificates. */
const ciphers = 'DEFAULT@SECLEVEL=0';

afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

function settingsOf({ trusted }: Shape, version: TlsVersion): TlsSettings {
  return {
    privateKey: own.privateKey,
    certificateChain: own.certificate,
    trustedCertificates: trusted,
    minVersion: version,
    maxVersion: version,
    cipherSuites: undefined,
    clientAuthentication: 'required',
    checksServerName: true,
  };
}

/** Returns a function that connects to a listener as the peer. It resolves with the verdict of the listener. */
async function listenFor(shape: Shape, version: TlsVersion) {
  const settings = settingsOf(shape, version);
  let verdict: Promise<string>;
  const listener = await network.listen(
    { host: '127.0.0.1', port: 0, backlog: 5, tls: () => settings },
    socket => {
      verdict = socket.handshake!().then(() => {
        socket.write([Buffer.from('welcome')]);
        socket.end();
        return 'admitted';
      }, String);
    },
  );
  closers.push(() => listener.close());
  let session: Buffer | undefined;
  return async (): Promise<{ verdict: string; atPeer: string; isResumed: boolean }> => {
    const options = { key: shape.key, cert: shape.chain, ciphers, rejectUnauthorized: false, session };
    const peer = tls.connect(listener.port, '127.0.0.1', options);
    peer.on('session', next => {
      session = next;
    });
    const atPeer = String(await once(peer, 'data').catch(String));
    const isResumed = peer.isSessionReused();
    // The session tickets of TLS 1.3 may follow the data.
    if (atPeer === 'welcome') await once(peer.resume(), 'close');
    peer.destroy();
    return { verdict: await verdict, atPeer, isResumed };
  };
}

async function serveAs({ key, chain }: Shape): Promise<number> {
  const server = https.createServer({ key, cert: chain, ciphers }, (_request, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closers.push(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

async function connectTo(shape: Shape, version: TlsVersion, serverName = 'peer.example'): Promise<void> {
  const to = { host: '127.0.0.1', port: await serveAs(shape), timeoutMs: 30_000, serverName };
  (await network.connect({ ...to, tls: settingsOf(shape, version) })).destroy();
}

describe.each(['TLSv1.2', 'TLSv1.3'] as const)('with %s and two trusted authorities of one name', version => {
  describe.each(Object.entries(ADMITTED))('a certificate %s', (_name, make) => {
    test('admits a client, also when it resumes its session', async () => {
      const connect = await listenFor(make('client'), version);
      expect(await connect()).toEqual({ verdict: 'admitted', atPeer: 'welcome', isResumed: false });
      expect(await connect()).toMatchObject({ verdict: 'admitted', atPeer: 'welcome' });
    });

    test('admits a server, but only for its host', async () => {
      const shape = make('server');
      await connectTo(shape, version);
      await expect(connectTo(shape, version, 'other.test')).rejects.toThrow(/does not match/);
    });
  });

  test('a client below an intermediate authority resumes its session', async () => {
    const connect = await listenFor(ADMITTED['below an intermediate authority']!('client'), version);
    await connect();
    expect(await connect()).toEqual({ verdict: 'admitted', atPeer: 'welcome', isResumed: true });
  });

  describe.each(Object.entries({ ...REFUSED, ...STRICTER }))('a certificate %s', (_name, [make, cause]) => {
    test('is refused for a client each time, with an alert and the true cause', async () => {
      const connect = await listenFor(make('client'), version);
      const refused = { verdict: expect.stringMatching(cause), atPeer: expect.stringContaining('alert') };
      expect(await connect()).toMatchObject(refused);
      expect(await connect()).toMatchObject(refused);
    });

    test('is refused for a server, with the true cause', async () => {
      await expect(connectTo(make('server'), version)).rejects.toThrow(cause);
    });
  });
});

test('HTTPS follows the same rules', async () => {
  const ask = async (shape: Shape, checksServerName: boolean) =>
    new NodeHttpClient().ask({
      url: `https://127.0.0.1:${await serveAs(shape)}/`,
      method: 'GET',
      headers: {},
      timeoutMs: 30_000,
      maxBytes: 100,
      tls: { ...settingsOf(shape, 'TLSv1.3'), checksServerName },
    });
  const admitted = ADMITTED['of the new authority']!('server');
  expect(await ask(admitted, false)).toMatchObject({ status: 200 });
  await expect(ask(admitted, true)).rejects.toThrow(/does not match/);
  await expect(ask(REFUSED['that has expired']![0]('server'), false)).rejects.toThrow(/has expired/);
});

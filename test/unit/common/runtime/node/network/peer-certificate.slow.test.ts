import { X509Certificate } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import * as tls from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NodeHttpClient } from '../../../../../../src/common/runtime/node/http/node-http-client.ts';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import type { TlsSettings, TlsVersion } from '../../../../../../src/common/runtime/runtime.ts';
import { CertificateAuthority, Extension } from '../../../../../support/security/certificate-authority.ts';
import { KNOWS_MALLOC, usedMemory } from '../../../../../support/memory/used-memory.ts';

/** A few connections show the leak of so large a certificate. Node resumes no session of more than 10 KB. */
const CERTIFICATE_BYTES = 8_000;
const ROUNDS = 5;
/** Node takes memory for small buffers in pieces of up to 64 KiB. A round must leak far more than that. */
const CONNECTIONS = 30;

const comment = Extension.comment('x'.repeat(CERTIFICATE_BYTES));
const extensions = [Extension.authority(), comment];
const root = new CertificateAuthority('Root', { extensions });
const intermediate = new CertificateAuthority('Intermediate', { parent: root, extensions });
const leaf = intermediate.issue({ subject: [['CN', 'peer']], hosts: ['127.0.0.1'], extensions: [comment] });
const peer = { key: leaf.privateKey, cert: leaf.certificate + intermediate.certificate + root.certificate };
const { raw } = new X509Certificate(leaf.certificate);
const stranger = new CertificateAuthority('Stranger');
const own = stranger.issue({ subject: [['CN', 'node']] });
const network = new NodeNetwork();

function trusting({ certificate }: CertificateAuthority, version: TlsVersion): TlsSettings {
  return {
    privateKey: own.privateKey,
    certificateChain: own.certificate,
    trustedCertificates: certificate,
    minVersion: version,
    maxVersion: version,
    cipherSuites: undefined,
    clientAuthentication: 'required',
    checksServerName: true,
  };
}

/** Returns a function that connects as the peer, and resolves with the certificate that the listener has admitted. */
async function listen(settings: TlsSettings) {
  let admitted: Promise<Buffer | undefined>;
  const at = { host: '127.0.0.1', port: 0, backlog: 5, tls: () => settings };
  const listener = await network.listen(at, socket => {
    admitted = socket.handshake!().then(
      ({ certificate }) => {
        socket.write([Buffer.from('welcome')]);
        socket.end();
        return certificate;
      },
      () => undefined,
    );
  });
  onTestFinished(() => listener.close());
  return async (resumed?: Buffer) => {
    const options = { ...peer, rejectUnauthorized: false, session: resumed };
    const client = tls.connect(listener.port, '127.0.0.1', options).on('error', () => {});
    let session: Buffer | undefined;
    let isResumed = false;
    client.on('session', next => (session = next));
    client.on('secureConnect', () => (isResumed = client.isSessionReused()));
    await new Promise(resolve => client.resume().once('close', resolve));
    return { isAdmitted: (await admitted)?.equals(raw) ?? false, session, isResumed };
  };
}

async function serve(): Promise<{ host: string; port: number; timeoutMs: number }> {
  const server = https.createServer(peer, (_request, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, timeoutMs: 60_000 };
}

/** A leak shows in all rounds, and code that is compiled or a table that grows only in a few: the median counts. */
async function expectNoLeak(connect: () => Promise<unknown>): Promise<void> {
  const growths: number[] = [];
  let before = await usedMemory();
  for (let round = 0; round < ROUNDS; round++) {
    for (let count = 0; count < CONNECTIONS; count++) await connect();
    const after = await usedMemory();
    growths.push((after.mallocBytes - before.mallocBytes) / CONNECTIONS);
    before = after;
  }
  expect(growths.sort((a, b) => a - b)[ROUNDS >> 1], `${growths}`).toBeLessThan(CERTIFICATE_BYTES);
}

describe.runIf(KNOWS_MALLOC)('no certificate stays in memory', () => {
  describe.each(['TLSv1.2', 'TLSv1.3'] as const)('with %s', version => {
    test('of a client that is admitted', async () => {
      const connect = await listen(trusting(root, version));
      await expectNoLeak(async () => expect(await connect()).toMatchObject({ isAdmitted: true }));
    });

    test('of a client that resumes its session', async () => {
      const connect = await listen(trusting(root, version));
      const { session } = await connect();
      await expectNoLeak(async () =>
        expect(await connect(session)).toMatchObject({ isAdmitted: true, isResumed: true }),
      );
    });

    test('of a client that is refused', async () => {
      const connect = await listen(trusting(stranger, version));
      await expectNoLeak(async () => expect(await connect()).toMatchObject({ isAdmitted: false }));
    });
  });

  test('of a server, admitted or refused', async () => {
    const to = await serve();
    const [right, wrong] = [trusting(root, 'TLSv1.3'), trusting(stranger, 'TLSv1.3')];
    await expectNoLeak(async () => {
      (await network.connect({ ...to, tls: right })).destroy();
      await expect(network.connect({ ...to, tls: wrong })).rejects.toThrow('Root');
    });
  });

  test('of a server of HTTPS', async () => {
    const { host, port, timeoutMs } = await serve();
    const request = { url: `https://${host}:${port}/`, headers: {}, timeoutMs, maxBytes: 0 };
    const [client, settings] = [new NodeHttpClient(), trusting(root, 'TLSv1.3')];
    await expectNoLeak(() => client.ask({ ...request, method: 'GET', tls: settings }));
  });
});

test('connections of HTTPS with the same settings share one context of OpenSSL', async () => {
  const contexts: unknown[] = [];
  const onResponse = (message: unknown): void => {
    const { request } = message as { request: { socket: { _tlsOptions: tls.ConnectionOptions } } };
    contexts.push(request.socket._tlsOptions.secureContext);
  };
  subscribe('http.client.response.finish', onResponse);
  onTestFinished(() => void unsubscribe('http.client.response.finish', onResponse));
  const { host, port, timeoutMs } = await serve();
  const request = { url: `https://${host}:${port}/`, headers: {}, timeoutMs, maxBytes: 0 };
  const [client, settings] = [new NodeHttpClient(), trusting(root, 'TLSv1.3')];
  for (const method of ['GET', 'HEAD'] as const) await client.ask({ ...request, method, tls: settings });
  expect(contexts[0]).toBeDefined();
  expect(contexts[1]).toBe(contexts[0]);
});

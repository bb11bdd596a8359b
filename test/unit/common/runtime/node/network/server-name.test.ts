import { once } from 'node:events';
import * as tls from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import type { TlsSettings } from '../../../../../../src/common/runtime/runtime.ts';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';

const authority = new CertificateAuthority();
const hosts = ['k1.example', 'kafka', 'my_kafka.example', 'k1-.example', '127.0.0.1'];
const { privateKey, certificate } = authority.issue({ subject: [['CN', 'broker']], hosts });
const settings = {
  trustedCertificates: authority.certificate,
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.3',
  checksServerName: true,
} as TlsSettings;

async function listen() {
  const server = tls.createServer({ key: privateKey, cert: certificate }, socket =>
    socket.on('error', () => {}),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as { port: number };
  const connect = (serverName: string) =>
    new NodeNetwork().connect({ host: '127.0.0.1', port, timeoutMs: 60_000, tls: settings, serverName });
  return { server, connect };
}

test.for([
  ['k1.example', 'k1.example'],
  ['k1.example.', 'k1.example'],
  ['kafka', 'kafka'],
  ['my_kafka.example', false],
  ['k1-.example', false],
  ['127.0.0.1', false],
] as const)('a TLS connection to %s sends the server name %s', async ([host, sent]) => {
  const { server, connect } = await listen();
  const [socket, [accepted]] = await Promise.all([connect(host), once(server, 'secureConnection')]);
  socket.destroy();
  expect((accepted as tls.TLSSocket).servername).toBe(sent);
});

test('the certificate is checked for a name that is not sent', async () => {
  const { connect } = await listen();
  await expect(connect('other_kafka.example')).rejects.toMatchObject({
    code: 'ERR_TLS_CERT_ALTNAME_INVALID',
  });
});

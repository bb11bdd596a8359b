import { Duplex } from 'node:stream';
import * as tls from 'node:tls';
import type { TlsSettings, TlsTrial } from '../../runtime.ts';
import { tlsFailureOf, UntrustedPeerError } from '../../tls-failure.ts';
import { TlsContext } from './tls-context.ts';

/** Carries out a handshake in memory in which both ends have `settings`. See `Network.checkTls`. */
export async function tryHandshake(settings: TlsSettings, serverName: string | undefined): Promise<TlsTrial> {
  const context = TlsContext.of(settings);
  const options = { secureContext: context.secureContext, rejectUnauthorized: false };
  if (settings.privateKey === undefined) return {};
  const requestCert = settings.clientAuthentication !== 'none';
  const [serverWire, clientWire] = wirePair();
  const server = new tls.TLSSocket(serverWire, { ...options, isServer: true, requestCert });
  const client = tls.connect({ ...options, socket: clientWire });
  const refusalOf = (socket: tls.TLSSocket, peer: 'client' | 'server'): UntrustedPeerError | undefined => {
    const error = context.refusalOf(socket, peer);
    if (error === undefined || error instanceof UntrustedPeerError) return error;
    // The peer has not shown its certificate.
    throw new Error(`its key cannot be used by a ${peer}`);
  };
  try {
    const [asClient, ofServer] = await Promise.all([
      whenSecure(server, () => (requestCert ? refusalOf(server, 'client') : undefined)),
      whenSecure(client, () => ({
        asServer: refusalOf(client, 'server'),
        otherHost:
          settings.checksServerName && serverName
            ? tls.checkServerIdentity(serverName, client.getPeerCertificate())?.message
            : undefined,
      })),
    ]);
    return { asClient, ...ofServer };
  } catch (error) {
    return { failure: tlsFailureOf(error) ?? (error as Error).message };
  } finally {
    client.destroy();
    server.destroy();
  }
}

/** Resolves with the result of `look` at the end of the handshake. */
function whenSecure<T>(socket: tls.TLSSocket, look: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
    socket.prependOnceListener('secure', () => {
      try {
        resolve(look());
      } catch (error) {
        reject(error);
      }
    });
  });
}

/** Two streams, each of which reads what is written to the other. */
function wirePair(): [Duplex, Duplex] {
  const end = (other: () => Duplex): Duplex =>
    new Duplex({
      read() {},
      write(chunk, _encoding, done) {
        queueMicrotask(() => other().push(chunk));
        done();
      },
    });
  const pair: [Duplex, Duplex] = [end(() => pair[1]), end(() => pair[0])];
  return pair;
}

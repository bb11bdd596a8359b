import { Duplex } from 'node:stream';
import * as tls from 'node:tls';
import type { TlsSettings, TlsTrial, TlsTrialOptions } from '../../runtime.ts';
import { tlsFailureOf, UntrustedPeerError } from '../../tls-failure.ts';
import { setImmediate } from '../real-time.ts';
import { TlsContext } from './tls-context.ts';

/** A handshake in memory takes fewer than ten turns of the event loop, however busy the machine is. */
const TURNS_MAX = 100;

/** Carries out a handshake in memory in which both ends have `settings`. See `Network.checkTls`. */
export async function tryHandshake(
  settings: TlsSettings,
  trial: TlsTrialOptions | undefined,
): Promise<TlsTrial> {
  const context = TlsContext.of(settings);
  const options = { secureContext: context.secureContext, rejectUnauthorized: false };
  if (trial === undefined || settings.privateKey === undefined) return {};
  const { serverName } = trial;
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
    const ends = Promise.all([
      whenSecure(server, () => (requestCert ? refusalOf(server, 'client') : undefined)),
      whenSecure(client, () => ({
        asServer: refusalOf(client, 'server'),
        otherHost:
          settings.checksServerName && serverName
            ? tls.checkServerIdentity(serverName, client.getPeerCertificate())?.message
            : undefined,
      })),
    ]);
    const [asClient, ofServer] = (await Promise.race([ends, stalled(client)])) ?? [];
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

/**
 * Resolves if the handshake stands still, which says nothing about the settings. Node completes writes to a stream with
 * `setImmediate`, and the fake timers of an application's test may have replaced that.
 */
async function stalled(socket: tls.TLSSocket): Promise<undefined> {
  for (let turn = 0; turn < TURNS_MAX && !socket.destroyed; turn++)
    await new Promise<void>(resolve => setImmediate(resolve));
}

/** Two streams, each of which reads what is written to the other. */
function wirePair(): [Duplex, Duplex] {
  const end = (other: () => Duplex): Duplex =>
    new Duplex({
      read() {},
      write(chunk, _encoding, done) {
        setImmediate(() => other().push(chunk));
        done();
      },
    });
  const pair: [Duplex, Duplex] = [end(() => pair[1]), end(() => pair[0])];
  return pair;
}

import type { Socket as TcpSocket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { ClosedByPeerError } from '../../closed-by-peer.ts';
import type { TlsPeer, TlsSettings } from '../../runtime.ts';
import { UntrustedPeerError } from '../../tls-failure.ts';
import { setImmediate } from '../real-time.ts';
import { certificateOfPeer } from './peer-certificate.ts';
import { Alert, closeWithAlert } from './tls-alert.ts';
import { TlsContext } from './tls-context.ts';
import { handleOf } from './verify-chain.ts';

export interface Secured extends TlsPeer {
  readonly socket: TLSSocket;
}

/** By OpenSSL's error code, for a certificate of a trusted authority. */
const ALERTS: ReadonlyMap<string, number> = new Map([
  ['CERT_HAS_EXPIRED', Alert.CERTIFICATE_EXPIRED],
  ['INVALID_PURPOSE', Alert.UNSUPPORTED_CERTIFICATE],
]);
/** OpenSSL's error codes for a first message that is not TLS. */
const WITHOUT_TLS: ReadonlySet<string | undefined> = new Set([
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_HTTP_REQUEST',
]);
const NO_CERTIFICATE = 'peer did not return a certificate, and ssl.client.auth is required';

/**
 * Carries out the server's side of a handshake on an accepted connection. A refused client gets an alert. Rejects with
 * the reason when the connection has closed. The caller has the deadline.
 */
export function serverHandshake(below: TcpSocket, settings: TlsSettings): Promise<Secured> {
  const context = TlsContext.of(settings);
  const requestCert = settings.clientAuthentication !== 'none';
  // OpenSSL would refuse a client in the middle of its messages, and the reset of the connection could hide the alert.
  const socket = new TLSSocket(below, {
    isServer: true,
    secureContext: context.secureContext,
    requestCert,
    rejectUnauthorized: false,
  });
  /** The secret of the server's records in TLS 1.3, for an alert. */
  let secret: Buffer | undefined;
  let reason: Error | undefined;
  if (requestCert) {
    socket.on('keylog', line => {
      const [label, , hex] = line.toString('latin1').trim().split(' ');
      if (label === 'SERVER_TRAFFIC_SECRET_0' && hex !== undefined) secret = Buffer.from(hex, 'hex');
    });
  }
  const handle = handleOf(socket)!;
  const { onerror } = handle;
  // Node sends OpenSSL's own alert only after it has completed its previous write, at the end of the event loop turn.
  handle.onerror = error => {
    reason ??= readable(error);
    setImmediate(() => socket.destroy());
  };
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(reason ?? new ClosedByPeerError());
    const refuse = (error: Error, alert: number): void => {
      reason = error;
      closeWithAlert(socket, below, alert, secret);
    };
    socket.on('error', ignore).once('close', onClose);
    socket.once('secure', () => {
      const refusal = requestCert ? context.refusalOf(socket, 'client') : undefined;
      const certificate = requestCert ? certificateOfPeer(socket) : undefined;
      if (certificate === undefined && settings.clientAuthentication === 'required') {
        const isTls13 = socket.getProtocol() === 'TLSv1.3';
        refuse(new Error(NO_CERTIFICATE), isTls13 ? Alert.CERTIFICATE_REQUIRED : Alert.HANDSHAKE_FAILURE);
      } else if (certificate !== undefined && refusal !== undefined) {
        refuse(refusal, alertOf(refusal));
      } else {
        handle.onerror = onerror;
        // Until this call Node keeps later errors of OpenSSL to itself.
        (socket as unknown as { _releaseControl(): void })._releaseControl();
        socket.off('close', onClose).removeAllListeners('keylog');
        resolve({ socket, certificate });
      }
    });
  });
}

function ignore(): void {}

function alertOf(refusal: Error & { readonly code: string }): number {
  if (refusal instanceof UntrustedPeerError && refusal.isUnknownAuthority) return Alert.UNKNOWN_CA;
  return ALERTS.get(refusal.code) ?? Alert.BAD_CERTIFICATE;
}

/** Reduces an OpenSSL error to its reason, without the source locations. */
function readable(error: Error): Error {
  const { code, reason } = error as { code?: string; reason?: string };
  if (WITHOUT_TLS.has(code)) {
    return new Error(`the client does not use TLS: is its security.protocol right? (${reason})`);
  }
  return reason === undefined ? error : new Error(reason);
}

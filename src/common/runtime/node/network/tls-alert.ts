import { createCipheriv, createHmac } from 'node:crypto';
import type { Socket as TcpSocket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { clearTimeout, setTimeout } from '../real-time.ts';

/** The alerts that refuse a certificate (RFC 8446, section 6.2). */
export const Alert = {
  HANDSHAKE_FAILURE: 40,
  BAD_CERTIFICATE: 42,
  UNSUPPORTED_CERTIFICATE: 43,
  CERTIFICATE_EXPIRED: 45,
  UNKNOWN_CA: 48,
  CERTIFICATE_REQUIRED: 116,
} as const;

const ALERT_RECORD = 21;
const ENCRYPTED_RECORD = 23;
const FATAL = 2;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The longest wait for a refused client to close the connection, in ms. */
const LINGER_MS = 1_000;

/** The cipher suites of TLS 1.3 that Java has too. */
const SUITES: ReadonlyMap<string, { cipher: string; keyBytes: number; hash: string }> = new Map([
  ['TLS_AES_128_GCM_SHA256', { cipher: 'aes-128-gcm', keyBytes: 16, hash: 'sha256' }],
  ['TLS_AES_256_GCM_SHA384', { cipher: 'aes-256-gcm', keyBytes: 32, hash: 'sha384' }],
  ['TLS_CHACHA20_POLY1305_SHA256', { cipher: 'chacha20-poly1305', keyBytes: 32, hash: 'sha256' }],
]);

/**
 * Ends a server's handshake with a fatal alert, and closes the connection. Call it during the event
 * `secure`. `secret` is the SERVER_TRAFFIC_SECRET_0 of TLS 1.3.
 *
 * Node lets OpenSSL complete the handshake with any certificate, and has no function that sends an alert. During that
 * event the server's last messages (Finished in TLS 1.2, the session tickets in TLS 1.3) are not sent yet. The alert
 * is written to the TCP socket in their place, and the socket is shut down before they can follow.
 */
export function closeWithAlert(
  socket: TLSSocket,
  below: TcpSocket,
  alert: number,
  secret: Buffer | undefined,
): void {
  const record = recordOf(socket, alert, secret);
  if (record === undefined) {
    socket.destroy();
    return;
  }
  below.write(record);
  // `end` would shut the socket down only after Node has sent the last messages.
  below._final(() => {});
  // Closing with unread bytes resets the connection, and the client may then miss the alert.
  const linger = setTimeout(() => socket.destroy(), LINGER_MS);
  socket.once('close', () => clearTimeout(linger));
  socket.on('error', () => socket.destroy());
  socket.once('end', () => socket.destroy());
  socket.resume();
}

/** The alert as the client expects the server's next record; `undefined` for an unknown cipher suite. */
function recordOf(socket: TLSSocket, alert: number, secret: Buffer | undefined): Buffer | undefined {
  if (socket.getProtocol() !== 'TLSv1.3') return Buffer.from([ALERT_RECORD, 3, 3, 0, 2, FATAL, alert]);
  const suite = SUITES.get(socket.getCipher().standardName);
  if (suite === undefined || secret === undefined) return undefined;
  const content = Buffer.from([FATAL, alert, ALERT_RECORD]);
  const header = Buffer.from([ENCRYPTED_RECORD, 3, 3, 0, content.length + TAG_BYTES]);
  const key = expandLabel(suite.hash, secret, 'key', suite.keyBytes);
  // The nonce of the first record is the IV itself (RFC 8446, section 5.3).
  const nonce = expandLabel(suite.hash, secret, 'iv', NONCE_BYTES);
  const cipher = createCipheriv(suite.cipher as 'aes-128-gcm', key, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(header);
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** HKDF-Expand-Label with an empty context, for at most one block of the hash (RFC 8446, section 7.1). */
function expandLabel(hash: string, secret: Buffer, label: string, bytes: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`);
  const info = Buffer.from([0, bytes, name.length, ...name, 0, 1]);
  return createHmac(hash, secret).update(info).digest().subarray(0, bytes);
}

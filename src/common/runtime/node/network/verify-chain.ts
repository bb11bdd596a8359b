import type { X509Certificate } from 'node:crypto';
import { Duplex } from 'node:stream';
import * as tls from 'node:tls';

/** An error of OpenSSL's verification of a certificate chain. */
export type VerifyError = Error & { readonly code: string };

/** The parts of Node's handle of a TLS socket that have no public counterpart. */
export interface TlsHandle {
  /** The last error of the verification of the peer's chain. A peer without a certificate has an error too. */
  verifyError(): VerifyError | null | undefined;
  /** Node calls it with an error of OpenSSL, and it destroys the socket. */
  onerror(error: Error): void;
}

/** Returns `null` if the socket is closed. Bun's `_handle` is no TLS handle, but its `ssl` imitates one. */
export function handleOf(socket: tls.TLSSocket): TlsHandle | null {
  const { _handle, ssl } = socket as unknown as Record<'_handle' | 'ssl', TlsHandle | null>;
  return 'bun' in process.versions ? ssl : _handle;
}

const TLS_1_2 = words(0x0303);
const HANDSHAKE_RECORD = 22;
const RECORD_BYTES_MAX = 16_384;
const MessageType = { CLIENT_HELLO: 1, SERVER_HELLO: 2, CERTIFICATE: 11 } as const;
const ECDHE_ECDSA_SUITE = 0xc02b;
const ECDHE_RSA_SUITE = 0xc02f;
/** The version, 32 bytes for the random number, and an empty session id. */
const HELLO_START = Buffer.concat([TLS_1_2, Buffer.alloc(33)]);
const NO_COMPRESSION = Buffer.from([0]);
const RENEGOTIATION_INFO = Buffer.concat([words(0xff01), sized(2, sized(1))]);
/** X25519, P-256, P-384 and P-521. */
const SUPPORTED_GROUPS = Buffer.concat([words(10), sized(2, sized(2, words(29, 23, 24, 25)))]);
/** One algorithm for each type of key: ECDSA, Ed25519, Ed448, RSA and RSA-PSS. */
const SIGNATURE_ALGORITHMS = Buffer.concat([
  words(13),
  sized(2, sized(2, words(0x0403, 0x0807, 0x0808, 0x0804, 0x0809))),
]);

/**
 * Lets OpenSSL verify the chain of a peer against the trust store of `context`, by all rules of a handshake. Returns
 * `null` if the chain is valid, and `undefined` if OpenSSL has given no verdict. `context` must allow TLS 1.2, and
 * needs a key if the peer is a client.
 *
 * Node has no function for this. So a socket in memory gets the first two messages of such a peer, Hello and
 * Certificate (RFC 5246, section 7.4), and OpenSSL verifies the chain as it reads them. That the peer has the private
 * key is not shown here: the real handshake has done that.
 */
export function verifyChain(
  chain: readonly X509Certificate[],
  peer: 'client' | 'server',
  secureContext: tls.SecureContext,
): VerifyError | null | undefined {
  const wire = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  const options = { secureContext, rejectUnauthorized: false };
  const socket =
    peer === 'client'
      ? new tls.TLSSocket(wire, { ...options, isServer: true, requestCert: true })
      : tls.connect({ ...options, socket: wire });
  socket.on('error', () => {});
  try {
    const hello = peer === 'client' ? clientHello() : serverHello(chain[0]!);
    const certificates = sized(3, ...chain.map(({ raw }) => sized(3, raw)));
    wire.emit('data', Buffer.concat([hello, records(MessageType.CERTIFICATE, certificates)]));
    if (socket.getPeerCertificate()?.raw?.equals(chain[0]!.raw) !== true) return undefined;
    return handleOf(socket)!.verifyError() ?? null;
  } finally {
    socket.destroy();
  }
}

function clientHello(): Buffer {
  return records(
    MessageType.CLIENT_HELLO,
    HELLO_START,
    sized(2, words(ECDHE_ECDSA_SUITE, ECDHE_RSA_SUITE)),
    sized(1, NO_COMPRESSION),
    sized(2, RENEGOTIATION_INFO, SUPPORTED_GROUPS, SIGNATURE_ALGORITHMS),
  );
}

function serverHello({ publicKey }: X509Certificate): Buffer {
  const suite = publicKey.asymmetricKeyType?.startsWith('rsa') ? ECDHE_RSA_SUITE : ECDHE_ECDSA_SUITE;
  return records(
    MessageType.SERVER_HELLO,
    HELLO_START,
    words(suite),
    NO_COMPRESSION,
    sized(2, RENEGOTIATION_INFO),
  );
}

/** One handshake message, in as many records as it needs. */
function records(type: number, ...parts: readonly Buffer[]): Buffer {
  const message = Buffer.concat([Buffer.from([type]), sized(3, ...parts)]);
  const all: Buffer[] = [];
  for (let at = 0; at < message.length; at += RECORD_BYTES_MAX)
    all.push(Buffer.from([HANDSHAKE_RECORD]), TLS_1_2, sized(2, message.subarray(at, at + RECORD_BYTES_MAX)));
  return Buffer.concat(all);
}

/** `parts` behind their length, which takes `lengthBytes`. */
function sized(lengthBytes: number, ...parts: readonly Buffer[]): Buffer {
  const all = Buffer.concat([Buffer.alloc(lengthBytes), ...parts]);
  all.writeUIntBE(all.length - lengthBytes, 0, lengthBytes);
  return all;
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap(value => [value >> 8, value & 0xff]));
}

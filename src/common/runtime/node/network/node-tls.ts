import { constants } from 'node:crypto';
import { isIP, type LookupFunction, type Socket as TcpSocket } from 'node:net';
import * as tls from 'node:tls';
import { ClosedByPeerError } from '../../closed-by-peer.ts';
import type { ConnectOptions, SocketHandlers, TlsPeer, TlsSettings } from '../../runtime.ts';
import { NodeSocket } from './node-socket.ts';
import { receiveDecrypted } from './receive-decrypted.ts';
import { Alert, closeWithAlert } from './tls-alert.ts';
import { monotonicMs, setImmediate, setTimeout } from '../real-time.ts';

/** OpenSSL needs a name for the sessions that clients can resume. */
const SESSION_CONTEXT = 'odradek';

interface Handshake {
  readonly below: TcpSocket;
  /** The secret of the server's records in TLS 1.3, for an alert. */
  secret?: Buffer;
  /** The reason why the client's certificate is refused, while the connection closes. */
  refusal?: Error;
  readonly resolve: (socket: tls.TLSSocket) => void;
  readonly reject: (error: Error) => void;
}

/** Carries out the server's side of handshakes with one {@link TlsSettings}. It does not listen itself. */
class TlsServer {
  private readonly server: tls.Server;
  private readonly handshakes = new Map<string, Handshake>();
  private readonly settings: TlsSettings;

  constructor(settings: TlsSettings, context: tls.SecureContext) {
    this.settings = settings;
    this.server = tls.createServer({
      ...contextOptions(settings),
      requestCert: settings.clientAuthentication !== 'none',
      // OpenSSL then sends an alert to a client without a certificate.
      rejectUnauthorized: settings.clientAuthentication === 'required',
      // The caller of `handshake` has its own deadline.
      handshakeTimeout: 0,
    });
    // `tls.Server` makes its own context and drops `allowPartialTrustChain`. No option gives it a finished context.
    Object.assign(this.server, { _sharedCreds: context });
    if (settings.clientAuthentication !== 'none')
      this.server.on('keylog', (line, socket) => this.keysKnown(line, socket));
    this.server.on('secureConnection', socket => this.secured(socket));
    this.server.on('tlsClientError', (error, socket) => this.failed(error, socket));
  }

  /** Carries out the handshake on an accepted connection. */
  secure(socket: TcpSocket): Promise<tls.TLSSocket> {
    const key = keyOf(socket);
    return new Promise((resolve, reject) => {
      // If TLS closed the connection, `tlsClientError` with the reason comes first.
      const onClose = (): unknown =>
        setImmediate(() => handshake.reject(handshake.refusal ?? new ClosedByPeerError()));
      const end = (): void => {
        socket.off('close', onClose);
        // A later connection may have the same address and port.
        if (this.handshakes.get(key) === handshake) this.handshakes.delete(key);
      };
      const handshake: Handshake = {
        below: socket,
        resolve: secured => {
          end();
          resolve(secured);
        },
        reject: error => {
          end();
          reject(error);
        },
      };
      this.handshakes.set(key, handshake);
      socket.once('close', onClose);
      this.server.emit('connection', socket);
    });
  }

  /** Prepares for an alert. No other event gives the TLS socket before its handshake ends. */
  private keysKnown(line: Buffer, socket: tls.TLSSocket): void {
    // Node would close an untrusted client's connection without an alert; `secured` refuses it instead. OpenSSL has
    // read the option already, and still refuses a client without a certificate.
    Object.assign(socket, { _rejectUnauthorized: false });
    const [label, , secret] = line.toString('latin1').trim().split(' ');
    if (label !== 'SERVER_TRAFFIC_SECRET_0' || secret === undefined) return;
    const handshake = this.handshakes.get(keyOf(socket));
    if (handshake !== undefined) handshake.secret = Buffer.from(secret, 'hex');
  }

  private secured(socket: tls.TLSSocket): void {
    const handshake = this.handshakes.get(keyOf(socket));
    if (handshake === undefined) {
      socket.destroy();
    } else if (this.admits(socket)) {
      handshake.resolve(socket);
    } else {
      handshake.refusal = untrusted(socket);
      closeWithAlert(socket, handshake.below, problemOf(socket).alert, handshake.secret);
    }
  }

  private admits(socket: tls.TLSSocket): boolean {
    const { clientAuthentication } = this.settings;
    if (clientAuthentication === 'none' || socket.authorized) return true;
    return clientAuthentication === 'requested' && socket.getPeerX509Certificate() === undefined;
  }

  private failed(error: Error, socket: tls.TLSSocket): void {
    // The closed TLS socket has lost its address. The TCP socket below it still has it.
    const { _parent: below } = socket as unknown as { _parent?: TcpSocket };
    const reason = socket.authorizationError ? untrusted(socket) : error;
    // The client has closed the connection, which the `close` event reports.
    if (reason === error && (error as { code?: string }).code === 'ECONNRESET') return;
    this.handshakes.get(keyOf(below ?? socket))?.reject(reason === error ? readable(error) : reason);
  }
}

/** OpenSSL's error codes for a first message that is not TLS. */
const WITHOUT_TLS: ReadonlySet<string | undefined> = new Set([
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_HTTP_REQUEST',
]);

/** Reduces an OpenSSL error to its reason, without the source locations. */
function readable(error: Error): Error {
  const { code, reason } = error as { code?: string; reason?: string };
  if (WITHOUT_TLS.has(code)) {
    return new Error(`the client does not use TLS: is its security.protocol right? (${reason})`);
  }
  return reason === undefined ? error : new Error(reason);
}

/** The alert for the client of an invalid certificate, and the advice for the log of this node. */
interface CertificateProblem {
  readonly alert: number;
  readonly remedy: string;
}

/** By OpenSSL error code. All other codes concern the certificate authority. */
const PROBLEMS: ReadonlyMap<string, CertificateProblem> = new Map([
  ['CERT_HAS_EXPIRED', { alert: Alert.CERTIFICATE_EXPIRED, remedy: 'renew it' }],
  ['CERT_NOT_YET_VALID', { alert: Alert.BAD_CERTIFICATE, remedy: 'check the clocks of both machines' }],
  [
    'INVALID_PURPOSE',
    {
      alert: Alert.UNSUPPORTED_CERTIFICATE,
      remedy: 'it is for servers only: issue one for clients (extendedKeyUsage=clientAuth)',
    },
  ],
]);
const UNKNOWN_AUTHORITY: CertificateProblem = {
  alert: Alert.UNKNOWN_CA,
  remedy:
    'add the certificate of its authority to ssl.truststore.location, or give the client one of an authority in there',
};

function problemOf({ authorizationError }: tls.TLSSocket): CertificateProblem {
  return PROBLEMS.get(String(authorizationError)) ?? UNKNOWN_AUTHORITY;
}

function untrusted(socket: tls.TLSSocket): Error {
  const { remedy } = problemOf(socket);
  return new Error(`the certificate of the client is not trusted (${socket.authorizationError}): ${remedy}`);
}

function keyOf({ remoteAddress, remotePort }: TcpSocket): string {
  return `${remoteAddress} ${remotePort}`;
}

/** TLS over `node:tls`. Contexts are cached for as long as their settings are in use. */
export class NodeTls {
  private readonly servers = new WeakMap<TlsSettings, TlsServer>();
  private readonly contexts = new WeakMap<TlsSettings, tls.SecureContext>();
  /** Handshakes that clients have begun, in the order of their first messages. */
  private readonly begun: (() => void)[] = [];
  /** A handshake is running, or the pause after it is not over. */
  private isPacing = false;

  /** Throws an error that says why the settings cannot be used. */
  check(settings: TlsSettings): void {
    this.contextOf(settings);
  }

  accept(socket: TcpSocket, receiveBuffer: Buffer, settings: () => TlsSettings): NodeSocket {
    return new AcceptedTlsSocket(socket, receiveBuffer, async () => {
      await this.turn(socket);
      const current = settings();
      let server = this.servers.get(current);
      if (server === undefined) {
        server = new TlsServer(current, this.contextOf(current));
        this.servers.set(current, server);
      }
      return server.secure(socket);
    });
  }

  connect({ host, port, tls: settings, serverName }: ConnectOptions, lookup: LookupFunction): tls.TLSSocket {
    const name = serverName ?? host;
    const socket = tls.connect({
      host,
      port,
      lookup,
      secureContext: this.contextOf(settings!),
      // SNI allows host names only. The certificate is checked for IP addresses too.
      ...(isIP(name) === 0 ? { servername: name } : {}),
      checkServerIdentity: (_host, certificate) =>
        settings!.checksServerName ? tls.checkServerIdentity(name, certificate) : undefined,
    });
    return socket.setNoDelay(true);
  }

  private contextOf(settings: TlsSettings): tls.SecureContext {
    let context = this.contexts.get(settings);
    if (context === undefined) {
      context = tls.createSecureContext(contextOptions(settings));
      this.contexts.set(settings, context);
    }
    return context;
  }

  /**
   * Resolves when the client has sent its first message and this connection's turn has come. Answering that message
   * takes a millisecond or more. So handshakes run one at a time, each followed by a pause as long as its event loop
   * turn. However many begin at once, established connections keep half of the time.
   */
  private turn(socket: TcpSocket): Promise<void> {
    return new Promise((resolve, reject) => {
      const onClose = (): void => reject(new ClosedByPeerError());
      socket.once('close', onClose);
      socket.once('readable', () => {
        this.begun.push(() => {
          socket.off('close', onClose);
          if (socket.destroyed) onClose();
          else resolve();
        });
        if (this.isPacing) return;
        this.isPacing = true;
        setImmediate(() => this.next());
      });
    });
  }

  private next(): void {
    const answer = this.begun.shift();
    this.isPacing = answer !== undefined;
    if (answer === undefined) return;
    const startedAt = monotonicMs();
    answer();
    setImmediate(() => setTimeout(() => this.next(), monotonicMs() - startedAt));
  }
}

/** The options of Node for a context with these settings. */
export function contextOptions(settings: TlsSettings): tls.SecureContextOptions {
  const { privateKey, certificateChain, trustedCertificates, cipherSuites } = settings;
  return {
    ...(privateKey === undefined ? {} : { key: privateKey }),
    ...(certificateChain === undefined ? {} : { cert: certificateChain }),
    ...(trustedCertificates === undefined ? {} : { ca: trustedCertificates }),
    ...(cipherSuites === undefined ? {} : { ciphers: cipherSuites }),
    minVersion: settings.minVersion,
    maxVersion: settings.maxVersion,
    // Without parameters, OpenSSL never chooses a suite with DHE.
    ...(/(^|:)DHE-/.test(cipherSuites ?? '') ? { dhparam: 'auto' } : {}),
    // As in Java, a certificate in the trust store need not be self-signed.
    allowPartialTrustChain: true,
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_CIPHER_SERVER_PREFERENCE,
    sessionIdContext: SESSION_CONTEXT,
  };
}

/** A connection to a listener with TLS. It uses the TCP socket until the handshake is complete, then the TLS socket. */
class AcceptedTlsSocket extends NodeSocket {
  readonly handshake: () => Promise<TlsPeer>;
  private readonly receiveBuffer: Buffer;
  private isSecured = false;
  private isReading = false;

  constructor(accepted: TcpSocket, receiveBuffer: Buffer, secure: () => Promise<tls.TLSSocket>) {
    super(accepted);
    this.receiveBuffer = receiveBuffer;
    this.handshake = async () => {
      const secured = await secure();
      secured.on('error', error => {
        this.error = error;
      });
      this.socket = secured;
      this.isSecured = true;
      return { certificate: secured.getPeerX509Certificate()?.raw };
    };
  }

  override setHandlers(handlers: SocketHandlers): void {
    super.setHandlers(handlers);
    if (!this.isSecured || this.isReading) return;
    this.isReading = true;
    const { socket } = this;
    receiveDecrypted(socket, this.receiveBuffer, chunk => this.receive(chunk));
    socket.allowHalfOpen = true;
    socket.once('end', () => this.closeAfterPeer());
  }

  /**
   * Closes the connection if the peer has closed its side. Not during a pause: TLS reports the end with the last
   * records, and the reader may still have requests from them to start.
   */
  private closeAfterPeer(): void {
    const { socket } = this;
    if (!socket.readableEnded || socket.isPaused()) return;
    // With nothing left to send, an orderly end would only cost one more record and a wait for the system.
    if (socket.writableLength === 0) socket.destroy();
    else socket.end();
  }

  override pause(): void {
    if (this.isSecured) super.pause();
  }

  override resume(): void {
    if (!this.isSecured) return;
    super.resume();
    this.closeAfterPeer();
  }
}

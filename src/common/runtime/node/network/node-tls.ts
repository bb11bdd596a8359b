import type { Socket as TcpSocket } from 'node:net';
import * as tls from 'node:tls';
import { ClosedByPeerError } from '../../closed-by-peer.ts';
import type {
  ConnectOptions,
  SocketHandlers,
  TlsPeer,
  TlsSettings,
  TlsTrial,
  TlsTrialOptions,
} from '../../runtime.ts';
import { NodeSocket } from './node-socket.ts';
import { receiveDecrypted } from './receive-decrypted.ts';
import { type Secured, serverHandshake } from './server-handshake.ts';
import { serverNameOf } from './server-name.ts';
import { TlsContext } from './tls-context.ts';
import { tryHandshake } from './tls-trial.ts';
import { monotonicMs, setImmediate, setTimeout } from '../real-time.ts';

/** The longest pause between two handshakes. A longer turn is not the handshake's work: the process has stood still. */
const PAUSE_MS_MAX = 50;

/** TLS over `node:tls`. */
export class NodeTls {
  /** Handshakes that clients have begun, in the order of their first messages. */
  private readonly begun: (() => void)[] = [];
  /** A handshake is running, or the pause after it is not over. */
  private isPacing = false;

  /** See `Network.checkTls`. */
  check(settings: TlsSettings, trial: TlsTrialOptions | undefined): Promise<TlsTrial> {
    return tryHandshake(settings, trial);
  }

  accept(socket: TcpSocket, receiveBuffer: Buffer, settings: () => TlsSettings): NodeSocket {
    return new AcceptedTlsSocket(socket, receiveBuffer, async () => {
      await this.turn(socket);
      return serverHandshake(socket, settings());
    });
  }

  /**
   * Returns a function that begins a client's handshake on an open connection. Throws if the settings cannot be used,
   * so that no connection is opened for them.
   */
  clientOf(options: ConnectOptions): (opened: TcpSocket) => tls.TLSSocket {
    const context = TlsContext.of(options.tls!);
    return opened => this.secure(opened, options, context);
  }

  private secure(
    opened: TcpSocket,
    { host, tls: settings, serverName }: ConnectOptions,
    context: TlsContext,
  ): tls.TLSSocket {
    const name = serverName ?? host;
    const socket = tls.connect({
      socket: opened,
      host,
      secureContext: context.secureContext,
      servername: serverNameOf(name) ?? '',
      checkServerIdentity: (_host, certificate) =>
        settings!.checksServerName ? tls.checkServerIdentity(name, certificate) : undefined,
    });
    context.verifyServerOf(socket);
    return socket;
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
    setImmediate(() => setTimeout(() => this.next(), Math.min(monotonicMs() - startedAt, PAUSE_MS_MAX)));
  }
}

/** A connection to a listener with TLS. It uses the TCP socket until the handshake is complete, then the TLS socket. */
class AcceptedTlsSocket extends NodeSocket {
  readonly handshake: () => Promise<TlsPeer>;
  private readonly receiveBuffer: Buffer;
  private isSecured = false;
  private isReading = false;

  constructor(accepted: TcpSocket, receiveBuffer: Buffer, secure: () => Promise<Secured>) {
    super(accepted);
    this.receiveBuffer = receiveBuffer;
    this.handshake = async () => {
      const { socket: secured, certificate } = await secure();
      secured.on('error', error => {
        this.error = error;
      });
      this.socket = secured;
      this.isSecured = true;
      return { certificate };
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

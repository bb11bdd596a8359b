import type * as net from 'node:net';
import type { Socket, SocketHandlers } from '../../runtime.ts';

const NO_HANDLERS: SocketHandlers = { onData() {}, onDrain() {}, onClose() {} };

/** A connected TCP socket. */
export class NodeSocket implements Socket {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  protected socket: net.Socket;
  private handlers: SocketHandlers | undefined;
  protected error: Error | undefined;
  private draining = false;

  constructor(socket: net.Socket) {
    this.socket = socket;
    // Save the addresses now: Node forgets them when the socket closes.
    this.remoteAddress = plainAddress(socket.remoteAddress);
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = plainAddress(socket.localAddress);
    this.localPort = socket.localPort ?? 0;
    socket.on('error', error => {
      // The first error is the cause: a reset may follow a TLS alert.
      this.error ??= error;
    });
  }

  setHandlers(handlers: SocketHandlers): void {
    const first = this.handlers === undefined;
    this.handlers = handlers;
    if (!first) return;
    this.socket.on('close', () => {
      const last = this.handlers!;
      // Node keeps a closed TLS socket until a full garbage collection. It must not keep the connection's state too.
      this.handlers = NO_HANDLERS;
      last.onClose(this.error);
    });
  }

  /** The socket's creator calls this for each chunk read. */
  receive(chunk: Buffer): void {
    this.handlers?.onData(chunk);
  }

  /** See `SocketHandlers.nextReadBytes`. */
  get nextReadBytes(): number {
    return this.handlers?.nextReadBytes?.() ?? Number.POSITIVE_INFINITY;
  }

  get bufferedBytes(): number {
    return this.socket.writableLength;
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): void {
    const { socket } = this;
    if (chunks.length === 0 || !socket.writable) return;
    const last = chunks.length - 1;
    const written =
      onWritten === undefined
        ? this.written
        : (error?: Error | null): void => {
            if (!error) onWritten();
            this.written();
          };
    if (last === 0) {
      socket.write(chunks[0]!, written);
    } else {
      // Corked chunks leave as one writev.
      socket.cork();
      for (let index = 0; index < last; index++) socket.write(chunks[index]!);
      socket.write(chunks[last]!, written);
      socket.uncork();
    }
    this.expectDrain();
  }

  /** Arranges for `onDrain`, unless the system has accepted all bytes at once. */
  protected expectDrain(): void {
    if (this.bufferedBytes > 0) this.draining = true;
  }

  private readonly written = (): void => this.afterWrite();

  /** Called when a write to the stream has ended or failed. */
  protected afterWrite(): void {
    if (!this.draining || this.bufferedBytes > 0) return;
    this.draining = false;
    if (!this.socket.destroyed) this.handlers?.onDrain();
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  end(): void {
    this.socket.end();
  }

  destroy(): void {
    this.socket.destroy();
  }
}

/** A listener on all interfaces sees IPv4 peers as IPv6 addresses. */
function plainAddress(address: string | undefined): string {
  if (address === undefined) return '';
  return address.startsWith('::ffff:') ? address.slice(7) : address;
}

import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

/** All channels of the process read into this buffer. Node's default allocates 64 KiB for each read. */
const READ_BUFFER = Buffer.allocUnsafeSlow(1024 * 1024);
const SIZE_BYTES = 4;

/** Where a channel connects, on 127.0.0.1. */
export interface Endpoint {
  readonly port: number;
  readonly hasTls?: boolean;
}

export interface ChannelListener {
  /** `bytes[start]` is the size field of a whole answer. The bytes are valid only during the call. May throw. */
  onAnswer(bytes: Buffer, start: number): void;
  /** The connection has ended without `end`, or `onAnswer` has thrown. */
  onFailure(error: unknown): void;
}

/** A connection for prebuilt requests that uses little CPU. Requests written during one read leave in one write. */
export class Channel {
  private readonly socket: Socket;
  private readonly listener: ChannelListener;
  /** Holds the first `partBytes` of an answer that did not come in one read. */
  private part = Buffer.alloc(0);
  private partBytes = 0;
  private isEnded = false;

  /** Requests may be written at once; they wait until the connection is open. */
  constructor({ port, hasTls }: Endpoint, listener: ChannelListener) {
    this.listener = listener;
    const onread = { buffer: READ_BUFFER, callback: (bytes: number) => this.read(bytes) };
    const options = { port, host: '127.0.0.1', onread, rejectUnauthorized: false };
    this.socket = hasTls ? connectTls(options) : connect(options);
    this.socket.setNoDelay(true);
    this.socket.on('error', error => this.fail(error));
    this.socket.on('close', () => this.fail(new Error('the broker closed the connection')));
  }

  write(request: Buffer): void {
    this.socket.write(request);
  }

  end(): void {
    this.isEnded = true;
    this.socket.destroy();
  }

  private fail(error: unknown): void {
    if (this.isEnded) return;
    this.end();
    this.listener.onFailure(error);
  }

  private read(bytes: number): boolean {
    this.socket.cork();
    try {
      if (this.partBytes === 0) {
        this.keep(READ_BUFFER, this.deliver(READ_BUFFER, bytes), bytes);
      } else {
        this.keep(READ_BUFFER, 0, bytes);
        const used = this.deliver(this.part, this.partBytes);
        if (used > 0) this.part.copyWithin(0, used, this.partBytes);
        this.partBytes -= used;
      }
    } catch (error) {
      this.fail(error);
    }
    this.socket.uncork();
    return true;
  }

  /** Passes the whole answers before `end` to the listener. Returns the position behind the last one. */
  private deliver(bytes: Buffer, end: number): number {
    let start = 0;
    while (start + SIZE_BYTES <= end) {
      const next = start + SIZE_BYTES + bytes.readInt32BE(start);
      if (next > end) break;
      this.listener.onAnswer(bytes, start);
      start = next;
    }
    return start;
  }

  private keep(bytes: Buffer, start: number, end: number): void {
    if (start === end) return;
    const needed = this.partBytes + end - start;
    if (needed > this.part.length) this.part = Buffer.concat([this.part], 2 * needed);
    this.partBytes += bytes.copy(this.part, this.partBytes, start, end);
  }
}

import { READ_BYTES_MAX, READ_BYTES_MIN } from '../../../../src/common/runtime/read-sizes.ts';
import type { Socket, SocketHandlers } from '../../../../src/common/runtime/runtime.ts';

/** One end of a connection in the hands of a test. */
export class FakeSocket implements Socket {
  readonly remoteAddress: string;
  readonly remotePort = 50_000;
  readonly localAddress = '127.0.0.1';
  readonly localPort = 9092;
  /** What each write held, joined. */
  readonly writes: Buffer[] = [];
  /** While false, nothing that is written leaves the buffer. */
  draining = true;
  bufferedBytes = 0;
  paused = false;
  ended = false;
  destroyed = false;
  /** The size that the reader has asked for. A test may deliver more, as TLS does. */
  nextReadBytes = READ_BYTES_MIN;
  private handlers: SocketHandlers | undefined;
  private unwritten: (() => void)[] = [];

  constructor(remoteAddress = '10.0.0.1') {
    this.remoteAddress = remoteAddress;
  }

  setHandlers(handlers: SocketHandlers): void {
    this.handlers = handlers;
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): void {
    const joined = Buffer.concat(chunks);
    this.writes.push(joined);
    if (!this.draining) this.bufferedBytes += joined.length;
    if (onWritten === undefined) return;
    if (this.draining) onWritten();
    else this.unwritten.push(onWritten);
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  end(): void {
    this.ended = true;
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.handlers?.onClose(undefined);
  }

  receive(...chunks: readonly Uint8Array[]): void {
    for (const chunk of chunks) this.handlers!.onData(Buffer.from(chunk));
    this.nextReadBytes = Math.min(READ_BYTES_MAX, this.handlers!.nextReadBytes?.() ?? READ_BYTES_MAX);
  }

  drain(): void {
    this.bufferedBytes = 0;
    this.draining = true;
    for (const onWritten of this.unwritten.splice(0)) onWritten();
    this.handlers!.onDrain();
  }
}

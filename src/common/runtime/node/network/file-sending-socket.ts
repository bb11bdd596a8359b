import type { FileRange } from '../../runtime.ts';
import { NodeSocket } from './node-socket.ts';

/** The bytes of a range that go through memory when the rest of it cannot be sent at once. */
const PIECE_BYTES = 64 * 1024;

/** Chunks for one gathered write, a range of a file, or the callback at the end of a write. */
type Part = Uint8Array[] | FileRange | (() => void);

/**
 * A TCP socket without TLS, which can send ranges of files from the page cache.
 *
 * A range bypasses Node's stream, so it is sent only while that stream is empty. If the socket is full, or the bytes
 * have left the cache, one piece is read off the event loop and written to the stream. The end of that write tells that
 * the socket has room again, and its failure tells that the peer is gone.
 */
export class FileSendingSocket extends NodeSocket {
  private readonly parts: Part[] = [];
  private queuedBytes = 0;
  /** The bytes of the first part that are sent, if that part is a range. */
  private sentOfRange = 0;
  private piece: Buffer | undefined;
  private isReading = false;
  private isEnding = false;

  override get bufferedBytes(): number {
    return super.bufferedBytes + this.queuedBytes;
  }

  override write(chunks: readonly Uint8Array[], onWritten?: () => void): void {
    if (this.parts.length === 0) super.write(chunks, onWritten);
    else this.writeWithFiles(chunks, onWritten);
  }

  writeWithFiles(chunks: readonly (Uint8Array | FileRange)[], onWritten?: () => void): void {
    if (this.isEnding || !this.socket.writable) return;
    const { parts } = this;
    for (const chunk of chunks) {
      const last = parts.at(-1);
      if (!(chunk instanceof Uint8Array)) parts.push(chunk);
      else if (Array.isArray(last)) last.push(chunk);
      else parts.push([chunk]);
      this.queuedBytes += chunk.length;
    }
    if (onWritten !== undefined) parts.push(onWritten);
    this.sendParts();
    this.expectDrain();
  }

  override end(): void {
    this.isEnding = true;
    if (this.parts.length === 0) super.end();
  }

  protected override afterWrite(): void {
    if (this.parts.length > 0) this.sendParts();
    super.afterWrite();
  }

  private sendParts(): void {
    const { socket, parts } = this;
    while (parts.length > 0) {
      if (!socket.writable || socket.writableLength > 0 || this.isReading) return;
      const part = parts[0]!;
      if (typeof part === 'function') {
        parts.shift();
        part();
      } else if (Array.isArray(part)) {
        parts.shift();
        for (const chunk of part) this.queuedBytes -= chunk.length;
        super.write(part);
      } else {
        const { _handle: handle } = socket as unknown as { _handle?: { fd?: number } };
        const count = handle?.fd === undefined ? 0 : part.send(handle.fd, this.sentOfRange);
        if (count > 0) this.advance(part, count);
        else void this.sendPiece(part);
      }
    }
    this.piece = undefined;
    if (this.isEnding) super.end();
  }

  private async sendPiece(range: FileRange): Promise<void> {
    this.piece ??= Buffer.allocUnsafeSlow(PIECE_BYTES);
    const piece = this.piece.subarray(0, Math.min(PIECE_BYTES, range.length - this.sentOfRange));
    this.isReading = true;
    try {
      await range.read(piece, this.sentOfRange);
    } catch (error) {
      // The peer has been told the length of the range, so nothing else can take its place.
      this.socket.destroy(error as Error);
      return;
    }
    this.isReading = false;
    this.advance(range, piece.length);
    super.write([piece]);
    this.sendParts();
  }

  private advance(range: FileRange, count: number): void {
    this.queuedBytes -= count;
    this.sentOfRange += count;
    if (this.sentOfRange < range.length) return;
    this.sentOfRange = 0;
    this.parts.shift();
  }
}

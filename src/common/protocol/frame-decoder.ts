import { readInt32BE } from '../base/bytes/big-endian.ts';
import { type MemoryReference, memoryPool } from '../base/bytes/counted-memory.ts';

/** A frame whose length is negative or above the limit. Nothing after it can be read: the connection has to close. */
export class FrameError extends Error {
  /** The length that the frame declared, bytes. */
  readonly declaredBytes: number;

  constructor(declaredBytes: number, limitBytes: number) {
    super(
      declaredBytes < 0
        ? `a frame declares a length of ${declaredBytes} bytes`
        : `a frame declares ${declaredBytes} bytes, ${limitBytes} are allowed`,
    );
    this.name = 'FrameError';
    this.declaredBytes = declaredBytes;
  }
}

/** The size of the length before each frame. */
export const LENGTH_BYTES = 4;
/** The initial buffer size of a partial frame. It doubles as bytes arrive, up to the declared length. */
const PARTIAL_MIN_BYTES = 2048;
/** Frames below this size share memory: an allocation of its own would cost more than it holds. */
const POOLED_MAX_BYTES = 2048;

/**
 * Cuts a byte stream into frames: a 4-byte big-endian length, then that many bytes. It knows no socket: chunks of any
 * size go in by {@link push}, frames come out by {@link next}, at the caller's pace.
 *
 * Every byte is copied once, into the memory of its frame, so that the memory it was received into can serve the next
 * read. The decoder's memory grows with the bytes that have arrived, never with the length that a frame declares.
 */
export class FrameDecoder {
  private limitBytes: number;
  /** Complete frames that have not been returned yet, starting at index `head`. */
  private frames: MemoryReference[] = [];
  private head = 0;
  private available = 0;
  /** The bytes received so far of an incomplete length prefix, as an integer. */
  private lengthSoFar = 0;
  private lengthFilled = 0;
  /** The length of the frame that has begun; -1 between frames. */
  private frameBytes = -1;
  private partial: MemoryReference | undefined;
  private partialFilled = 0;
  private error: FrameError | undefined;

  /** `limitBytes` is the largest length that a frame may declare. */
  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** Changes the limit for frames that have not begun. */
  setLimit(limitBytes: number): void {
    this.limitBytes = limitBytes;
  }

  /** Bytes of frames received and not given out. */
  get bufferedBytes(): number {
    return this.available;
  }

  /** Whether any byte of a frame has arrived, even just one of its length prefix. */
  get hasBegun(): boolean {
    return this.available > 0 || this.frameBytes >= 0;
  }

  /** Whether {@link next} would return a frame or throw. */
  get hasNext(): boolean {
    return this.head < this.frames.length || this.error !== undefined;
  }

  /** The bytes that the frame which has begun still lacks; 0 between frames. */
  get missingBytes(): number {
    return this.frameBytes < 0 ? 0 : this.frameBytes - this.partialFilled;
  }

  /** The declared length of the frame that has begun; 0 between frames. */
  get partialFrameBytes(): number {
    return Math.max(0, this.frameBytes);
  }

  /** The unused bytes in the buffer of the frame that has begun. */
  get spareBytes(): number {
    return this.partial === undefined ? 0 : this.partial.bytes.length - this.partialFilled;
  }

  /** The API key of the request that has begun; `undefined` until it has arrived. */
  get partialApiKey(): number | undefined {
    return this.partialFilled < 2 ? undefined : this.partial!.bytes.readInt16BE(0);
  }

  /** Copies the next bytes of the stream. The caller may reuse `chunk` afterwards. */
  push(chunk: Buffer): void {
    this.available += chunk.length;
    let at = 0;
    while (at < chunk.length && this.error === undefined) {
      if (this.frameBytes < 0) at = this.pushLength(chunk, at);
      if (this.frameBytes >= 0) at = this.pushBody(chunk, at);
    }
  }

  /**
   * The next whole frame without its length, or `undefined` until more bytes come. Throws {@link FrameError} for a
   * length that is not allowed; the decoder is of no use after that.
   */
  next(): Buffer | undefined {
    return this.nextReference()?.bytes;
  }

  /** The frame that {@link next} would return. */
  peek(): Buffer | undefined {
    return this.frames[this.head]?.bytes;
  }

  /** As {@link next}, for a caller that releases the frame, so that its memory serves later frames. */
  nextReference(): MemoryReference | undefined {
    const frame = this.frames[this.head];
    if (frame === undefined) {
      if (this.error !== undefined) throw this.error;
      return undefined;
    }
    this.head++;
    if (this.head === this.frames.length) {
      this.frames = [];
      this.head = 0;
    }
    this.available -= frame.bytes.length;
    return frame;
  }

  /** Drops all received bytes that were not given out. The decoder is of no use after that. */
  discard(): void {
    this.frames = [];
    this.head = 0;
    this.partial = undefined;
    this.partialFilled = 0;
  }

  private pushLength(chunk: Buffer, at: number): number {
    if (this.lengthFilled === 0 && chunk.length - at >= LENGTH_BYTES) {
      this.begin(readInt32BE(chunk, at));
      return at + LENGTH_BYTES;
    }
    const size = Math.min(LENGTH_BYTES - this.lengthFilled, chunk.length - at);
    // Four shifts push out the bytes of the previous prefix.
    for (let index = at; index < at + size; index++)
      this.lengthSoFar = (this.lengthSoFar << 8) | chunk[index]!;
    this.lengthFilled += size;
    if (this.lengthFilled === LENGTH_BYTES) {
      this.lengthFilled = 0;
      this.begin(this.lengthSoFar);
    }
    return at + size;
  }

  private begin(declared: number): void {
    if (declared < 0 || declared > this.limitBytes) this.error = new FrameError(declared, this.limitBytes);
    else this.frameBytes = declared;
    this.available -= LENGTH_BYTES;
  }

  private pushBody(chunk: Buffer, at: number): number {
    const wanted = this.frameBytes - this.partialFilled;
    const size = Math.min(wanted, chunk.length - at);
    const target = this.room(this.partialFilled + size);
    chunk.copy(target.bytes, this.partialFilled, at, at + size);
    if (size === wanted) {
      this.frames.push(target);
      this.partial = undefined;
      this.partialFilled = 0;
      this.frameBytes = -1;
    } else {
      this.partialFilled += size;
    }
    return at + size;
  }

  /** Memory that holds the received bytes of the present frame, with room for `size` and at most the whole frame. */
  private room(size: number): MemoryReference {
    const { partial, frameBytes } = this;
    if (partial !== undefined && partial.bytes.length >= size) return partial;
    if (size === frameBytes && partial === undefined) {
      return size < POOLED_MAX_BYTES ? memoryPool.takeShared(size) : memoryPool.take(size);
    }
    const larger = memoryPool.take(Math.min(frameBytes, Math.max(PARTIAL_MIN_BYTES, size * 2)));
    if (partial !== undefined) {
      partial.bytes.copy(larger.bytes, 0, 0, this.partialFilled);
      partial.release();
    }
    this.partial = larger;
    return larger;
  }
}

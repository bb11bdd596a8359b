import { MalformedError } from '../base/bytes/byte-reader.ts';

/** One implementation of a codec. Both functions are synchronous and leave `input` as it is. */
export interface CodecImplementation {
  /** `level` as the codec counts it; its own default if absent. */
  compress(input: Buffer, level?: number): Buffer;
  /**
   * Throws `MalformedError` if `input` is corrupt or would take more than `maxOutputBytes`. The codec may write into
   * `scratch` and return a view of it. The earlier content of `scratch` never affects the result.
   */
  decompress(input: Buffer, maxOutputBytes: number, scratch?: Buffer): Buffer;
}

/** An implementation that the validator can use. */
export interface CheckingCodec extends CodecImplementation {
  /**
   * Like `decompress`, but only for input in the common form: the form that clients write, and that the Java client and
   * librdkafka both read. Returns `undefined` for other input, which `decompress` may still read.
   *
   *     gzip     one member and nothing after it
   *     snappy   one raw block, or one stream of a known version without empty blocks
   *     lz4      one frame and nothing after it, without empty blocks; each block ends as the format asks
   *     zstd     one frame with a window of at most 128 MiB, which no block and no match exceeds
   */
  decompressCommon(input: Buffer, maxOutputBytes: number, scratch?: Buffer): Buffer | undefined;
}

/** The input may be valid, but it holds more than the caller's limit. */
export class TooLargeError extends MalformedError {}

export function tooLarge(codec: string, maxOutputBytes: number): TooLargeError {
  return new TooLargeError(`${codec}: the decompressed bytes would pass the limit of ${maxOutputBytes}`);
}

export function corrupt(codec: string, what: unknown): MalformedError {
  return new MalformedError(`${codec}: ${what instanceof Error ? what.message : String(what)}`);
}

/** Returns a function that calls `load` once, at its first call, and then returns the same value. */
export function lazy<T>(load: () => T): () => T {
  let loaded: { readonly value: T } | undefined;
  return () => (loaded ??= { value: load() }).value;
}

/**
 * Clamps a limit to the range that node:zlib accepts: from 1 to the largest buffer size. With a limit of 0, the caller
 * rejects the one byte that may come out.
 */
export function zlibLimit(maxOutputBytes: number): number {
  return Math.max(1, Math.min(maxOutputBytes, 0x7fff_ffff));
}

/**
 * Collects output of unknown size. The buffer grows by doubling up to `maxBytes`, so the allocation follows the real
 * output, not the size that the input declares. The output starts in `scratch` if the expected size fits there.
 */
export class OutputBuffer {
  buffer: Buffer;
  size = 0;
  private readonly codec: string;
  private readonly maxBytes: number;

  constructor(codec: string, sizeHint: number, maxBytes: number, scratch?: Buffer) {
    this.codec = codec;
    this.maxBytes = maxBytes;
    const bytes = Math.min(sizeHint, maxBytes);
    if (scratch === undefined || bytes > scratch.length) this.buffer = Buffer.allocUnsafeSlow(bytes);
    else this.buffer = scratch.length > maxBytes ? scratch.subarray(0, maxBytes) : scratch;
  }

  /** Makes room for `bytes` more, or for as many as the limit leaves where `upTo` is set. */
  reserve(bytes: number, upTo = false): void {
    const wanted = this.size + bytes;
    if (wanted <= this.buffer.length) return;
    if (wanted > this.maxBytes && !upTo) throw tooLarge(this.codec, this.maxBytes);
    const capacity = Math.min(this.maxBytes, Math.max(wanted, this.buffer.length * 2));
    if (capacity <= this.buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(capacity);
    this.buffer.copy(larger, 0, 0, this.size);
    this.buffer = larger;
  }

  /** Throws `MalformedError` where `bytes` more would pass the limit. */
  check(bytes: number): void {
    if (this.size + bytes > this.maxBytes) throw tooLarge(this.codec, this.maxBytes);
  }

  append(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.buffer.set(bytes, this.size);
    this.size += bytes.length;
  }

  /** The bytes collected, a view. */
  result(): Buffer {
    return this.buffer.subarray(0, this.size);
  }
}

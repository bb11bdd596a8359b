import { constants, createInflateRaw, gzipSync, type InflateRaw } from 'node:zlib';
import { crc32 } from '../base/bytes/crc32c.ts';

/** The magic of gzip, the method deflate, and no flags: a header without optional fields, as clients write it. */
const PLAIN_HEADER_START = 0x1f8b_0800;
const HEADER_BYTES = 10;
/** The CRC-32 and the size of the content. */
const TRAILER_BYTES = 8;

/** The parts of a zlib stream that `gunzipSync` uses. Node does not document them. */
interface StreamInternals extends InflateRaw {
  readonly _handle: {
    onerror(): void;
    reset(): void;
    writeSync(
      flush: number,
      input: Buffer,
      inputStart: number,
      inputBytes: number,
      output: Buffer,
      outputStart: number,
      outputBytes: number,
    ): void;
  };
  /** After a write: the unused bytes of the output, and the unread bytes of the input. */
  readonly _writeState: Uint32Array;
}

/**
 * Decompresses gzip with one zlib context, into the caller's memory. `gunzipSync` creates a stream, a context and
 * output buffers for each call, which takes as long as inflating a batch of 16 KiB. Its CRC-32 is also slow, so this
 * class checks the header and the trailer itself.
 *
 * It accepts only one valid member with a plain header. The caller passes all other input to `gunzipSync`.
 */
export class ReusedInflater {
  private stream: StreamInternals | undefined;
  private hasFailed = false;

  /** Returns `undefined` if the zlib streams of this version of Node do not work as this class expects. */
  static create(): ReusedInflater | undefined {
    const inflater = new ReusedInflater();
    const sample = gzipSync('sample');
    // Without the last byte of the deflate stream, the content is whole but the stream does not end.
    const cut = Buffer.concat([sample.subarray(0, -TRAILER_BYTES - 1), sample.subarray(-TRAILER_BYTES)]);
    try {
      const outputs = [cut, sample, sample].map(input => inflater.inflate(input, Buffer.alloc(16), 16));
      return outputs.join() === ',sample,sample' ? inflater : undefined;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns the decompressed bytes as a view of `output`. Returns `undefined` for input that this class does not
   * accept, or that holds `outputBytes` or more. `outputBytes` must not exceed the length of `output`.
   */
  inflate(input: Buffer, output: Buffer, outputBytes: number): Buffer | undefined {
    const trailer = input.length - TRAILER_BYTES;
    if (trailer <= HEADER_BYTES || input.readUInt32BE(0) !== PLAIN_HEADER_START) return undefined;
    this.stream ??= this.newStream();
    const { _handle: handle, _writeState: state } = this.stream;
    handle.reset();
    // With Z_FINISH, zlib reports an error unless the stream has ended or the output is full.
    handle.writeSync(constants.Z_FINISH, input, HEADER_BYTES, trailer - HEADER_BYTES, output, 0, outputBytes);
    if (this.hasFailed) {
      this.stream.close();
      this.stream = undefined;
      return undefined;
    }
    const unusedBytes = state[0]!;
    const unreadBytes = state[1]!;
    if (unusedBytes === 0 || unreadBytes > 0) return undefined;
    const content = output.subarray(0, outputBytes - unusedBytes);
    const isWhole = input.readUInt32LE(trailer + 4) === content.length;
    return isWhole && input.readUInt32LE(trailer) === crc32(content) ? content : undefined;
  }

  private newStream(): StreamInternals {
    const stream = createInflateRaw({ chunkSize: constants.Z_MIN_CHUNK }) as StreamInternals;
    this.hasFailed = false;
    stream._handle.onerror = () => {
      this.hasFailed = true;
    };
    return stream;
  }
}

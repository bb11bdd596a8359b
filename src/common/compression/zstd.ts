import * as zlib from 'node:zlib';
import { type Addon, addon } from '../base/addon.ts';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { type CheckingCodec, corrupt, lazy, OutputBuffer, tooLarge, zlibLimit } from './codec.ts';
import {
  BLOCK_BYTES_MAX,
  LIBRARY_WINDOW_LOG_MAX,
  type ZstdFrame,
  withWindow,
  zstdFrames,
} from './zstd-frames.ts';
import { checkLiterals } from './zstd-literals.ts';
import { keepsWindow } from './zstd-sequences.ts';

/** The level of the Java client and of the library. */
const DEFAULT_LEVEL = 3;

/** Writes the content of a frame to `output`, and returns its size. Throws `MalformedError` if it is corrupt or too large. */
type Decode = (input: Buffer, frame: ZstdFrame, output: Buffer) => number;

/** The part that differs between the native and the portable codec. */
interface FrameCodec {
  compress(input: Buffer, level: number): Buffer;
  readonly decode: Decode;
  /** For input of one frame. Returns -1 if a block or a match exceeds the window, and may do so instead of throwing. */
  readonly decodeCommon: Decode;
}

/** Returns false if `decode` has returned -1. */
function appendFrame(
  decode: Decode,
  input: Buffer,
  frame: ZstdFrame,
  output: OutputBuffer,
  limit: number,
): boolean {
  output.check(frame.contentSize ?? 0);
  const bound = frame.contentSize ?? frame.outputBytesMax;
  output.reserve(bound, true);
  const room = output.buffer.subarray(output.size, output.size + bound);
  try {
    const size = decode(input, frame, room);
    output.size += Math.max(0, size);
    return size >= 0;
  } catch (error) {
    throw error instanceof MalformedError && room.length < bound ? tooLarge('zstd', limit) : error;
  }
}

/** The common form is one frame that a streaming decoder reads: the Java client and newer librdkafka use one. */
function zstdWith({ compress, decode, decodeCommon }: FrameCodec): CheckingCodec {
  return {
    compress: (input, level) => compress(input, level ?? DEFAULT_LEVEL),
    decompress(input, maxOutputBytes, scratch) {
      const output = new OutputBuffer('zstd', 0, maxOutputBytes, scratch);
      for (const frame of zstdFrames(input)) appendFrame(decode, input, frame, output, maxOutputBytes);
      return output.result();
    },
    decompressCommon(input, maxOutputBytes, scratch) {
      const [frame] = zstdFrames(input);
      if (frame?.start !== 0 || frame.end !== input.length || !frame.hasCommonHeaders) return undefined;
      const output = new OutputBuffer('zstd', 0, maxOutputBytes, scratch);
      return appendFrame(decodeCommon, input, frame, output, maxOutputBytes) ? output.result() : undefined;
    },
  };
}

const REUSED_OUTPUT_BYTES = 2 * 1024 * 1024;

function nativeFrames(native: Addon): FrameCodec {
  const reusedOutput = lazy(() => Buffer.allocUnsafeSlow(REUSED_OUTPUT_BYTES));
  const decode: Decode = (input, { start, end }, output) => {
    try {
      return native.zstdDecompress(input.subarray(start, end), output);
    } catch (error) {
      throw corrupt('zstd', error);
    }
  };
  return {
    compress(input, level) {
      // At least ZSTD_COMPRESSBOUND.
      const bound = input.length + (input.length >>> 8) + 64;
      const output = bound <= REUSED_OUTPUT_BYTES ? reusedOutput() : Buffer.allocUnsafeSlow(bound);
      return Buffer.from(output.subarray(0, native.zstdCompress(input, output, level)));
    },
    decode,
    decodeCommon(input, frame, output) {
      // The size of `output` limits a single compressed block, but not one among several.
      const size =
        frame.compressedBlocks > 1 ? native.zstdStream(input, output) : decode(input, frame, output);
      if (size !== (frame.contentSize ?? size)) return -1;
      return size <= frame.windowBytes || keepsWindow(input, frame) ? size : -1;
    },
  };
}

/** `undefined` without the addon. */
export const nativeZstd: CheckingCodec | undefined = addon && zstdWith(nativeFrames(addon));

/** Node's decoder reads one block at a time, unless the declared content fits into a chunk. */
function inflate(frame: Buffer, maxBytes: number): Buffer {
  const { Z_DEFAULT_CHUNK, Z_MIN_CHUNK, ZSTD_d_windowLogMax } = zlib.constants;
  return zlib.zstdDecompressSync(frame, {
    chunkSize: Math.max(Z_MIN_CHUNK, Math.min(Z_DEFAULT_CHUNK, maxBytes - 1)),
    maxOutputLength: zlibLimit(maxBytes),
    params: { [ZSTD_d_windowLogMax]: LIBRARY_WINDOW_LOG_MAX },
  });
}

const decodePortable: Decode = (input, frame, output) => {
  try {
    // With the frame's own window, a match that reaches beyond it would give wrong bytes.
    const content = inflate(
      withWindow(input, frame, Math.max(output.length, BLOCK_BYTES_MAX)),
      output.length,
    );
    checkLiterals(input, frame);
    output.set(content);
    if (content.length !== (frame.contentSize ?? content.length))
      throw new Error('a frame holds less than it declares');
    return content.length;
  } catch (error) {
    throw error instanceof MalformedError ? error : corrupt('zstd', error);
  }
};

export const portableZstd: CheckingCodec = zstdWith({
  compress: (input, level) =>
    zlib.zstdCompressSync(input, { params: { [zlib.constants.ZSTD_c_compressionLevel]: level } }),
  decode: decodePortable,
  decodeCommon(input, frame, output) {
    const size = decodePortable(input, frame, output);
    if (size <= frame.windowBytes) return size;
    try {
      // This refuses a block that exceeds the window.
      return keepsWindow(input, frame) ? inflate(input, size).length : -1;
    } catch {
      return -1;
    }
  },
});

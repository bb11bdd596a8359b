import * as zlib from 'node:zlib';
import { type Addon, addon } from '../base/addon.ts';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { type CheckingCodec, corrupt, lazy, OutputBuffer, tooLarge } from './codec.ts';
import { ZstdDecoder } from './zstd-decoder.ts';
import { type ZstdFrame, zstdFrames } from './zstd-frames.ts';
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

const portable: { decoder?: ZstdDecoder | undefined } = {};

/** A decoder that has grown larger is left to the garbage collector. */
const KEPT_DECODER_BYTES = 16 * 1024 * 1024;

const decodePortable: ZstdDecoder['decode'] = (input, frame, output) => {
  portable.decoder ??= new ZstdDecoder();
  try {
    return portable.decoder.decode(input, frame, output);
  } finally {
    if (portable.decoder.memoryBytes > KEPT_DECODER_BYTES) portable.decoder = undefined;
  }
};

export const portableZstd: CheckingCodec = zstdWith({
  compress: (input, level) =>
    zlib.zstdCompressSync(input, { params: { [zlib.constants.ZSTD_c_compressionLevel]: level } }),
  decode: (input, frame, output) => decodePortable(input, frame, output).size,
  decodeCommon(input, frame, output) {
    const { size, keepsLimits } = decodePortable(input, frame, output);
    return keepsLimits ? size : -1;
  },
});

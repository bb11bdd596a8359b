import * as zlib from 'node:zlib';
import { compiledCodec, requiredModule } from '../base/optional-module.ts';
import { type CheckingCodec, corrupt, lazy, OutputBuffer, tooLarge, zlibLimit } from './codec.ts';
import { type ZstdFrame, zstdFrames } from './zstd-frames.ts';
import { checkLiterals, frameOfLiterals } from './zstd-literals.ts';
import { keepsLimits } from './zstd-sequences.ts';

/** The level of the Java client and of the library. */
const DEFAULT_LEVEL = 3;
const PROBE_BYTES = 4096;

interface ZstdOptions {
  readonly params?: Record<number, number>;
  readonly maxOutputLength?: number;
  readonly chunkSize?: number;
}

/** The zstd functions of node:zlib since Node 22.15. */
interface ZlibWithZstd {
  zstdCompressSync(input: Buffer, options: ZstdOptions): Buffer;
  zstdDecompressSync(input: Buffer, options: ZstdOptions): Buffer;
  readonly constants: { readonly ZSTD_c_compressionLevel: number; readonly ZSTD_d_windowLogMax: number };
}

/** The low-level functions of `zstd-napi`. They return the size of the output, and throw if it does not fit. */
interface ZstdBinding {
  readonly CCtx: new () => Pick<ZstdBinding, 'compress'>;
  readonly DCtx: new () => {
    decompress(output: Buffer, input: Buffer): number;
    /** Returns 0 at the end of a frame, the bytes written, and the bytes read. */
    decompressStream(output: Buffer, input: Buffer): [number, number, number];
    setParameter(parameter: number, value: number): void;
    reset(directive: number): void;
  };
  compress(output: Buffer, input: Buffer, level: number): number;
  compressBound(inputBytes: number): number;
}

interface ZstdWasm {
  init(): Promise<void>;
  /** A second `init` breaks the package. Several copies of this module may share it, so the mark is on the package. */
  initializedByOdradek?: Promise<void>;
  compress(input: Uint8Array, level: number): Uint8Array;
  /** `defaultHeapSize` is the output limit for a frame that declares no size. */
  decompress(input: Uint8Array, options: { defaultHeapSize: number }): Uint8Array;
}

/** The part of an implementation that differs between the packages. */
interface FrameCodec extends Pick<CheckingCodec, 'compress'> {
  decompress(input: Buffer, frames: readonly ZstdFrame[], maxOutputBytes: number, scratch?: Buffer): Buffer;
  /**
   * Decompresses the one frame of `input` block by block, which checks the size of each. Returns `undefined` after any
   * fault. Absent if the package cannot do that.
   */
  stream?(input: Buffer, frame: ZstdFrame, maxOutputBytes: number, scratch?: Buffer): Buffer | undefined;
}

/** The common form is one frame that a streaming decoder reads: the Java client and newer librdkafka use one. */
function zstdWith({ compress, decompress, stream }: FrameCodec): CheckingCodec {
  const accepts = (input: Buffer): boolean => {
    try {
      return decompress(input, zstdFrames(input), PROBE_BYTES).length > 0;
    } catch {
      return false;
    }
  };
  // True for the build that `npm run codecs` makes.
  const checksLiterals = lazy(() => accepts(frameOfLiterals(1024)) && !accepts(frameOfLiterals(1020)));
  return {
    compress,
    decompress: (input, maxOutputBytes, scratch) =>
      decompress(input, zstdFrames(input), maxOutputBytes, scratch),
    decompressCommon(input, maxOutputBytes, scratch) {
      const frames = zstdFrames(input);
      const [frame] = frames;
      if (frame?.start !== 0 || frame.end !== input.length || !frame.hasCommonHeaders) return undefined;
      // The bound of the frame's output limits a single compressed block, but not one among several.
      const hasSeveral = frame.compressedBlocks.length > 1;
      const isStreamed = hasSeveral && stream !== undefined;
      const output = isStreamed
        ? stream(input, frame, maxOutputBytes, scratch)
        : decompress(input, frames, maxOutputBytes, scratch);
      if (output === undefined || output.length > frame.outputBytesMax) return undefined;
      if (!checksLiterals()) checkLiterals(input, frame);
      const checksBlockSizes = hasSeveral && !isStreamed;
      if (!checksBlockSizes && output.length <= frame.windowBytes) return output;
      return keepsLimits(input, frame, checksBlockSizes) ? output : undefined;
    },
    checkUncommon(input) {
      if (!checksLiterals()) for (const frame of zstdFrames(input)) checkLiterals(input, frame);
    },
  };
}

/** node:zlib creates a stream and a context for each frame, so very many frames would block the event loop. */
const ZLIB_FRAMES_MAX = 1024;
const ZLIB_WINDOW_LOG_MAX = 30;
const WINDOW_POSITION = 5;
const SINGLE_SEGMENT = 0x20;

/** The frame with a window of at least `bytes`, so that node:zlib follows every match, as the other packages do. */
function withWindow(frame: Buffer, windowBytes: number, bytes: number): Buffer {
  if (windowBytes >= bytes || (frame[WINDOW_POSITION - 1]! & SINGLE_SEGMENT) !== 0) return frame;
  const copy = Buffer.from(frame);
  copy[WINDOW_POSITION] = (Math.min(ZLIB_WINDOW_LOG_MAX, Math.ceil(Math.log2(bytes))) - 10) << 3;
  return copy;
}

function zlibZstd(zstd: ZlibWithZstd): CheckingCodec {
  const params = { [zstd.constants.ZSTD_d_windowLogMax]: ZLIB_WINDOW_LOG_MAX };
  // node:zlib stops at the end of the first frame.
  const decompressFrame = (frame: Buffer, maxBytes: number, chunkBytes: number): Buffer =>
    zstd.zstdDecompressSync(frame, {
      params,
      maxOutputLength: zlibLimit(maxBytes),
      chunkSize: Math.max(64, Math.min(chunkBytes, maxBytes, 1 << 18)),
    });
  return zstdWith({
    compress(input, level) {
      return zstd.zstdCompressSync(input, {
        params: { [zstd.constants.ZSTD_c_compressionLevel]: level ?? DEFAULT_LEVEL },
      });
    },

    decompress(input, frames, maxOutputBytes) {
      if (frames.length > ZLIB_FRAMES_MAX)
        throw corrupt('zstd', `there are more than ${ZLIB_FRAMES_MAX} frames`);
      return joinFrames(frames, maxOutputBytes, (frame, left) => {
        const bound = Math.min(frame.contentSize ?? frame.outputBytesMax, left);
        const bytes = withWindow(input.subarray(frame.start, frame.end), frame.windowBytes, bound);
        return decompressFrame(bytes, left, bound);
      });
    },

    stream(input, { contentSize, outputBytesMax }, maxOutputBytes) {
      if ((contentSize ?? 0) > maxOutputBytes) return undefined;
      try {
        // With room for the whole declared size, zstd would not go block by block.
        const output = decompressFrame(input, maxOutputBytes, (contentSize ?? outputBytesMax) - 1);
        return output.length > maxOutputBytes ? undefined : output;
      } catch {
        return undefined;
      }
    },
  });
}

/** Joins the output of `decompress` for each frame. `left` is the number of bytes that the limit still allows. */
function joinFrames(
  frames: readonly ZstdFrame[],
  maxOutputBytes: number,
  decompress: (frame: ZstdFrame, left: number) => Buffer,
): Buffer {
  const parts: Buffer[] = [];
  let left = maxOutputBytes;
  for (const frame of frames) {
    // An implementation allocates the declared size.
    if ((frame.contentSize ?? 0) > left) throw tooLarge('zstd', maxOutputBytes);
    try {
      parts.push(decompress(frame, left));
    } catch (error) {
      throw left < frame.outputBytesMax ? tooLarge('zstd', maxOutputBytes) : corrupt('zstd', error);
    }
    left -= parts.at(-1)!.length;
    if (left < 0) throw tooLarge('zstd', maxOutputBytes);
  }
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts, maxOutputBytes - left);
}

/** Higher levels get a new context for each call: their tables take tens to hundreds of megabytes. */
const REUSED_CONTEXT_LEVEL_MAX = 6;
const REUSED_OUTPUT_BYTES = 2 * 1024 * 1024;
/** `ZSTD_d_stableOutBuffer`: a stream writes straight into the caller's memory, and keeps no window of its own. */
const STABLE_OUTPUT = 1001;
const RESET_SESSION = 1;
const HEADER_BYTES_MIN = 6;

function compiledZstd(binding: ZstdBinding): CheckingCodec {
  const compressor = lazy(() => new binding.CCtx());
  const decompressor = lazy(() => new binding.DCtx());
  const streamer = lazy(() => {
    const context = new binding.DCtx();
    context.setParameter(STABLE_OUTPUT, 1);
    return context;
  });
  const reusedOutput = lazy(() => Buffer.allocUnsafeSlow(REUSED_OUTPUT_BYTES));
  return zstdWith({
    compress(input, level = DEFAULT_LEVEL) {
      const bound = binding.compressBound(input.length);
      const output = bound <= REUSED_OUTPUT_BYTES ? reusedOutput() : Buffer.allocUnsafeSlow(bound);
      const context = level <= REUSED_CONTEXT_LEVEL_MAX ? compressor() : binding;
      return Buffer.from(output.subarray(0, context.compress(output, input, level)));
    },

    decompress(input, frames, maxOutputBytes, scratch) {
      const output = new OutputBuffer('zstd', 0, maxOutputBytes, scratch);
      for (const { start, end, contentSize, outputBytesMax } of frames) {
        output.check(contentSize ?? 0);
        const bound = contentSize ?? outputBytesMax;
        output.reserve(bound, true);
        const room = output.buffer.subarray(output.size, output.size + bound);
        try {
          output.size += decompressor().decompress(room, input.subarray(start, end));
        } catch (error) {
          throw room.length < bound ? tooLarge('zstd', maxOutputBytes) : corrupt('zstd', error);
        }
      }
      return output.result();
    },

    stream(input, { contentSize, outputBytesMax }, maxOutputBytes, scratch) {
      if ((contentSize ?? 0) > maxOutputBytes) return undefined;
      const { buffer } = new OutputBuffer('zstd', contentSize ?? outputBytesMax, maxOutputBytes, scratch);
      const context = streamer();
      try {
        context.reset(RESET_SESSION);
        // Given the whole frame at once, zstd would not go block by block.
        const [, , read] = context.decompressStream(buffer, input.subarray(0, HEADER_BYTES_MIN));
        const [missing, size] = context.decompressStream(buffer, input.subarray(read));
        return missing === 0 && size === (contentSize ?? size) ? buffer.subarray(0, size) : undefined;
      } catch {
        return undefined;
      }
    },
  });
}

/**
 * Through `zstd-napi`, which `npm run codecs` compiles; `undefined` if it is not installed.
 * It is twice as fast as WebAssembly, and unlike node:zlib it reuses its contexts and the caller's memory.
 */
export function loadCompiledZstd(): CheckingCodec | undefined {
  const binding = compiledCodec<ZstdBinding>('zstd-napi/binding');
  return binding === undefined ? undefined : compiledZstd(binding);
}

function viewOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function wasmZstd(wasm: ZstdWasm): CheckingCodec {
  return zstdWith({
    compress(input, level) {
      return viewOf(wasm.compress(input, level ?? DEFAULT_LEVEL));
    },

    decompress: (input, frames, maxOutputBytes) =>
      joinFrames(frames, maxOutputBytes, ({ start, end, outputBytesMax }, left) =>
        viewOf(
          wasm.decompress(input.subarray(start, end), { defaultHeapSize: Math.min(left, outputBytesMax) }),
        ),
      ),
  });
}

/** `undefined` in a Node whose zlib has no zstd. */
export const nativeZstd: CheckingCodec | undefined =
  'zstdDecompressSync' in zlib ? zlibZstd(zlib as unknown as ZlibWithZstd) : undefined;

/** Compiles the WebAssembly module once, which takes some milliseconds and cannot be done synchronously. */
export async function loadPortableZstd(): Promise<CheckingCodec> {
  const wasm = requiredModule<ZstdWasm>('@bokuweb/zstd-wasm');
  wasm.initializedByOdradek ??= wasm.init();
  await wasm.initializedByOdradek;
  return wasmZstd(wasm);
}

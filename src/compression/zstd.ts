import * as zlib from 'node:zlib';
import { optionalModule, requiredModule } from '../base/optional-module.ts';
import { type CodecImplementation, corrupt, lazy, OutputBuffer, tooLarge, zlibLimit } from './codec.ts';
import { zstdFrames } from './zstd-frames.ts';

/** The level of the Java client and of the library. */
const DEFAULT_LEVEL = 3;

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
  readonly DCtx: new () => { decompress(output: Buffer, input: Buffer): number };
  compress(output: Buffer, input: Buffer, level: number): number;
  compressBound(inputBytes: number): number;
}

interface ZstdWasm {
  init(): Promise<void>;
  compress(input: Uint8Array, level: number): Uint8Array;
  /** `defaultHeapSize` is the output limit for a frame that declares no size. */
  decompress(input: Uint8Array, options: { defaultHeapSize: number }): Uint8Array;
}

/**
 * An upper bound on the decompressed size of `input`. Throws if the declared sizes already exceed the limit, because an
 * implementation allocates a frame's declared size.
 */
function outputBound(input: Buffer, maxOutputBytes: number): number {
  let bound = 0;
  let declared = 0;
  for (const { contentSize, outputBytesMax } of zstdFrames(input)) {
    bound += contentSize ?? outputBytesMax;
    declared += contentSize ?? 0;
  }
  if (declared > maxOutputBytes) throw tooLarge('zstd', maxOutputBytes);
  return bound;
}

function zlibZstd(zstd: ZlibWithZstd): CodecImplementation {
  return {
    compress(input, level) {
      return zstd.zstdCompressSync(input, {
        params: { [zstd.constants.ZSTD_c_compressionLevel]: level ?? DEFAULT_LEVEL },
      });
    },

    decompress(input, maxOutputBytes) {
      const bound = outputBound(input, maxOutputBytes);
      if (bound === 0) return Buffer.alloc(0);
      const chunkSize = Math.max(64, Math.min(bound, maxOutputBytes, 1 << 18));
      let output: Buffer;
      try {
        output = zstd.zstdDecompressSync(input, { maxOutputLength: zlibLimit(maxOutputBytes), chunkSize });
      } catch (error) {
        throw error instanceof RangeError ? tooLarge('zstd', maxOutputBytes) : corrupt('zstd', error);
      }
      if (output.length > maxOutputBytes) throw tooLarge('zstd', maxOutputBytes);
      return output;
    },
  };
}

/** Higher levels get a new context for each call: their tables take tens to hundreds of megabytes. */
const REUSED_CONTEXT_LEVEL_MAX = 6;
const REUSED_OUTPUT_BYTES = 2 * 1024 * 1024;

function compiledZstd(binding: ZstdBinding): CodecImplementation {
  const compressor = lazy(() => new binding.CCtx());
  const decompressor = lazy(() => new binding.DCtx());
  const reusedOutput = lazy(() => Buffer.allocUnsafeSlow(REUSED_OUTPUT_BYTES));
  return {
    compress(input, level = DEFAULT_LEVEL) {
      const bound = binding.compressBound(input.length);
      const output = bound <= REUSED_OUTPUT_BYTES ? reusedOutput() : Buffer.allocUnsafeSlow(bound);
      const context = level <= REUSED_CONTEXT_LEVEL_MAX ? compressor() : binding;
      return Buffer.from(output.subarray(0, context.compress(output, input, level)));
    },

    decompress(input, maxOutputBytes, scratch) {
      const output = new OutputBuffer('zstd', 0, maxOutputBytes, scratch);
      for (const { start, end, contentSize, outputBytesMax } of zstdFrames(input)) {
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
  };
}

/**
 * Through `zstd-napi`, which downloads or compiles its binary when it is installed; `undefined` if it could do neither.
 * It is twice as fast as WebAssembly, and unlike node:zlib it reuses its contexts and the caller's memory.
 */
export function loadCompiledZstd(): CodecImplementation | undefined {
  const binding = optionalModule<ZstdBinding>('zstd-napi/binding');
  return binding === undefined ? undefined : compiledZstd(binding);
}

function viewOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function wasmZstd(wasm: ZstdWasm): CodecImplementation {
  return {
    compress(input, level) {
      return viewOf(wasm.compress(input, level ?? DEFAULT_LEVEL));
    },

    decompress(input, maxOutputBytes) {
      const parts: Buffer[] = [];
      let left = maxOutputBytes;
      for (const { start, end, contentSize, outputBytesMax } of zstdFrames(input)) {
        if (contentSize !== undefined && contentSize > left) throw tooLarge('zstd', maxOutputBytes);
        const defaultHeapSize = Math.min(left, outputBytesMax);
        try {
          const part = viewOf(wasm.decompress(input.subarray(start, end), { defaultHeapSize }));
          left -= part.length;
          parts.push(part);
        } catch (error) {
          throw left < outputBytesMax ? tooLarge('zstd', maxOutputBytes) : corrupt('zstd', error);
        }
      }
      return parts.length === 1 ? parts[0]! : Buffer.concat(parts, maxOutputBytes - left);
    },
  };
}

/** `undefined` in a Node whose zlib has no zstd. */
export const nativeZstd: CodecImplementation | undefined =
  'zstdDecompressSync' in zlib ? zlibZstd(zlib as unknown as ZlibWithZstd) : undefined;

/** The package has one instance for the thread, and a second `init` breaks it. */
const portable: { loaded?: Promise<CodecImplementation> } = {};

/** Compiles the WebAssembly module once, which takes some milliseconds and cannot be done synchronously. */
export async function loadPortableZstd(): Promise<CodecImplementation> {
  const wasm = requiredModule<ZstdWasm>('@bokuweb/zstd-wasm');
  portable.loaded ??= wasm.init().then(() => wasmZstd(wasm));
  return await portable.loaded;
}

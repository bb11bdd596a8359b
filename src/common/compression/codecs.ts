import { MalformedError } from '../base/bytes/byte-reader.ts';
import { type CheckingCodec, lazy } from './codec.ts';
import { CompressionType } from './compression-type.ts';
import { nativeGzip } from './gzip.ts';
import { DEFAULT_LEVEL as LZ4_DEFAULT_LEVEL, loadCompiledLz4Blocks } from './lz4-block.ts';
import { loadNativeLz4, portableLz4 } from './lz4-frame.ts';
import { withScratch } from './scratch.ts';
import { loadNativeSnappy, portableSnappy } from './snappy.ts';
import { loadCompiledZstd, loadPortableZstd, nativeZstd } from './zstd.ts';

/** Messages of the format v0 compute the LZ4 frame header checksum differently. */
const MAGIC_V0 = 0;

const NO_COMPRESSION: CheckingCodec = {
  compress: input => input,
  decompress: input => input,
  decompressCommon: input => input,
};

// Native codecs are loaded with the first batch that needs them. Most brokers see one codec or none, and loading all
// costs 7 MB of memory and 5 % of the startup time.
const snappy = lazy(() => loadNativeSnappy() ?? portableSnappy);
const lz4 = lazy(() => loadNativeLz4() ?? portableLz4);
const zstd = lazy(() => loadCompiledZstd() ?? nativeZstd);

/** Set by {@link prepareCodecs} if there is no native zstd: WebAssembly does not load synchronously. */
const portableZstd: { codec?: CheckingCodec } = {};

/**
 * Loads what cannot be loaded synchronously (zstd before Node 22.15, without `zstd-napi`). Await it once at start-up:
 * until then zstd fails in such a Node.
 */
export async function prepareCodecs(): Promise<void> {
  if (nativeZstd === undefined && zstd() === undefined) portableZstd.codec ??= await loadPortableZstd();
}

/** A package that `npm run codecs` installs. */
export type CompiledCodec = 'lz4' | 'zstd-napi';

const missed: { listener?: (name: CompiledCodec) => void } = {};

/**
 * Calls `listener` when this thread first has a use for a compiled codec that is missing: an lz4 level has no effect, or
 * zstd runs in WebAssembly. Call it before any codec is used.
 */
export function onMissedCodec(listener: (name: CompiledCodec) => void): void {
  missed.listener = listener;
}

const noteLz4Level = lazy(() => {
  if (loadCompiledLz4Blocks() === undefined) missed.listener?.('lz4');
});
const notePortableZstd = lazy(() => missed.listener?.('zstd-napi'));

function codec(type: CompressionType): CheckingCodec {
  switch (type) {
    case CompressionType.NONE:
      return NO_COMPRESSION;
    case CompressionType.GZIP:
      return nativeGzip;
    case CompressionType.SNAPPY:
      return snappy();
    case CompressionType.LZ4:
      return lz4();
    case CompressionType.ZSTD: {
      const loaded = zstd() ?? portableZstd.codec;
      if (loaded === undefined) throw new Error('zstd is not loaded: prepareCodecs() was not awaited');
      if (loaded === portableZstd.codec) notePortableZstd();
      return loaded;
    }
    default:
      // The three codec bits of a batch's attributes can hold ids that no codec has.
      throw new MalformedError(`there is no codec with id ${String(type satisfies never)}`);
  }
}

/**
 * Compresses `input`, as the message format `magic` does. `level` as the codec counts it, its own default if absent;
 * an implementation with fewer levels takes the nearest it has. The result may be `input` itself (for NONE).
 */
export function compress(type: CompressionType, input: Buffer, level?: number, magic = 2): Buffer {
  if (type === CompressionType.LZ4 && level !== undefined && level !== LZ4_DEFAULT_LEVEL) noteLz4Level();
  if (type === CompressionType.LZ4 && magic === MAGIC_V0) return lz4().compress(input, level, 'with-magic');
  return codec(type).compress(input, level);
}

/**
 * Decompresses `input`. Throws `MalformedError` if there is no such codec, if the input is corrupt, or if it would take
 * more than `maxOutputBytes`; not more than that is ever allocated for the output. The result may be `input` itself
 * (for NONE).
 */
export function decompress(type: CompressionType, input: Buffer, maxOutputBytes: number, magic = 2): Buffer {
  if (type === CompressionType.LZ4 && magic === MAGIC_V0)
    return lz4().decompress(input, maxOutputBytes, undefined, 'with-magic');
  return codec(type).decompress(input, maxOutputBytes);
}

/**
 * Like {@link decompress} for the message format v2, but into memory that the next call reuses. The bytes are valid
 * only until `use` returns: `use` must copy what it keeps, and must not call this function again. `isCommon` is false if
 * some clients may be unable to read `input`: see {@link CheckingCodec}.
 */
export function withDecompressed<T>(
  type: CompressionType,
  input: Buffer,
  maxOutputBytes: number,
  use: (output: Buffer, isCommon: boolean) => T,
): T {
  if (type === CompressionType.NONE) return use(input, true);
  let isCommon = true;
  return withScratch(
    scratch => {
      const output = codec(type).decompressCommon(input, maxOutputBytes, scratch);
      if (output !== undefined) return output;
      isCommon = false;
      const uncommon = codec(type).decompress(input, maxOutputBytes, scratch);
      codec(type).checkUncommon?.(input);
      return uncommon;
    },
    output => use(output, isCommon),
  );
}

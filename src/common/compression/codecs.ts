import { addon } from '../base/addon.ts';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { type CheckingCodec, lazy } from './codec.ts';
import { CompressionType } from './compression-type.ts';
import { nativeGzip } from './gzip.ts';
import { nativeLz4, portableLz4 } from './lz4-frame.ts';
import { withScratch } from './scratch.ts';
import { loadNativeSnappy, portableSnappy } from './snappy.ts';
import { nativeZstd, portableZstd } from './zstd.ts';

/** Messages of the format v0 compute the LZ4 frame header checksum differently. */
const MAGIC_V0 = 0;

const NO_COMPRESSION: CheckingCodec = {
  compress: input => input,
  decompress: input => input,
  decompressCommon: input => input,
};

// The package is loaded with the first batch that needs it, which saves memory and time at startup.
const snappy = lazy(() => (addon === undefined ? portableSnappy : loadNativeSnappy()));
const lz4 = nativeLz4 ?? portableLz4;
const zstd = nativeZstd ?? portableZstd;

function codec(type: CompressionType): CheckingCodec {
  switch (type) {
    case CompressionType.NONE:
      return NO_COMPRESSION;
    case CompressionType.GZIP:
      return nativeGzip;
    case CompressionType.SNAPPY:
      return snappy();
    case CompressionType.LZ4:
      return lz4;
    case CompressionType.ZSTD:
      return zstd;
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
  if (type === CompressionType.LZ4 && magic === MAGIC_V0) return lz4.compress(input, level, 'with-magic');
  return codec(type).compress(input, level);
}

/**
 * Decompresses `input`. Throws `MalformedError` if there is no such codec, if the input is corrupt, or if it would take
 * more than `maxOutputBytes`; not more than that is ever allocated for the output. The result may be `input` itself
 * (for NONE).
 */
export function decompress(type: CompressionType, input: Buffer, maxOutputBytes: number, magic = 2): Buffer {
  if (type === CompressionType.LZ4 && magic === MAGIC_V0)
    return lz4.decompress(input, maxOutputBytes, undefined, 'with-magic');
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
      return codec(type).decompress(input, maxOutputBytes, scratch);
    },
    output => use(output, isCommon),
  );
}

import { gunzipSync, gzipSync, inflateRawSync, type Zlib } from 'node:zlib';
import { crc32 } from '../base/bytes/crc32c.ts';
import { type CheckingCodec, corrupt, lazy, tooLarge, zlibLimit } from './codec.ts';
import { ReusedInflater } from './reused-inflater.ts';

const MAGIC_AND_METHOD = 0x1f8b08;
const IS_TEXT = 0x01;
const HAS_EXTRA = 0x04;
const HAS_NAME = 0x08;
const HAS_COMMENT = 0x10;
/** Without the optional fields. */
const HEADER_BYTES = 10;
const TRAILER_BYTES = 8;
/** The shortest header and trailer with an empty block between them. */
const SMALLEST_GZIP_BYTES = 20;
/** Two bits of deflate stand for at most 258 bytes. */
const RATIO_MAX = 1032;

function outputChunkBytes(input: Buffer, maxOutputBytes: number): number {
  return Math.max(64, Math.min(input.length * 4, maxOutputBytes, 1 << 18));
}

const inflater = lazy(() => ReusedInflater.create());

/** The size that the last four bytes declare for the last member. zlib's own limit catches a false value. */
function declaredBytes(input: Buffer, maxOutputBytes: number): number {
  const declared = input.length >= SMALLEST_GZIP_BYTES ? input.readUInt32LE(input.length - 4) : 0;
  if (declared <= maxOutputBytes) return declared;
  if (declared <= input.length * RATIO_MAX) throw tooLarge('gzip', maxOutputBytes);
  throw corrupt('gzip', `${input.length} bytes declare ${declared}`);
}

function inflateInto(scratch: Buffer | undefined, input: Buffer, maxOutputBytes: number): Buffer | undefined {
  const declared = declaredBytes(input, maxOutputBytes);
  if (scratch === undefined || declared === 0 || declared >= scratch.length) return undefined;
  return inflater()?.inflate(input, scratch, Math.min(scratch.length, maxOutputBytes + 1));
}

/** The position after the header of the first member; `undefined` if the header has a checksum or is malformed. */
function headerEnd(input: Buffer): number | undefined {
  if (input.length < SMALLEST_GZIP_BYTES || input.readUIntBE(0, 3) !== MAGIC_AND_METHOD) return undefined;
  const flags = input[3]!;
  if ((flags & ~(IS_TEXT | HAS_EXTRA | HAS_NAME | HAS_COMMENT)) !== 0) return undefined;
  let position = HEADER_BYTES + ((flags & HAS_EXTRA) === 0 ? 0 : 2 + input.readUInt16LE(HEADER_BYTES));
  for (const text of [HAS_NAME, HAS_COMMENT]) {
    if ((flags & text) !== 0) position = input.indexOf(0, position) + 1 || input.length;
  }
  return position;
}

/** The content of `input` if it is one valid member and nothing else. */
function inflateOnlyMember(input: Buffer, maxOutputBytes: number): Buffer | undefined {
  const start = headerEnd(input);
  if (start === undefined) return undefined;
  const trailer = input.length - TRAILER_BYTES;
  const declared = declaredBytes(input, maxOutputBytes);
  try {
    const { buffer, engine } = inflateRawSync(input.subarray(start, trailer), {
      maxOutputLength: zlibLimit(declared),
      chunkSize: outputChunkBytes(input, maxOutputBytes),
      info: true,
    }) as unknown as { buffer: Buffer; engine: Zlib };
    const isWhole = start + engine.bytesWritten === trailer && buffer.length === declared;
    return isWhole && input.readUInt32LE(trailer) === crc32(buffer) ? buffer : undefined;
  } catch {
    return undefined;
  }
}

/**
 * RFC 1952, through zlib. Several members one after the other count as one input, as the Java client reads them.
 * librdkafka reads only the first, so the common form is one member.
 */
export const nativeGzip: CheckingCodec = {
  compress(input, level) {
    return gzipSync(input, { level: level ?? -1 });
  },

  decompress(input, maxOutputBytes, scratch) {
    const inflated = inflateInto(scratch, input, maxOutputBytes);
    if (inflated !== undefined) return inflated;
    const chunkSize = outputChunkBytes(input, maxOutputBytes);
    try {
      const output = gunzipSync(input, { maxOutputLength: zlibLimit(maxOutputBytes), chunkSize });
      if (output.length > maxOutputBytes) throw tooLarge('gzip', maxOutputBytes);
      return output;
    } catch (error) {
      if (error instanceof RangeError) throw tooLarge('gzip', maxOutputBytes);
      throw corrupt('gzip', error);
    }
  },

  decompressCommon: (input, maxOutputBytes, scratch) =>
    inflateInto(scratch, input, maxOutputBytes) ?? inflateOnlyMember(input, maxOutputBytes),
};

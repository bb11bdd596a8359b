import { MalformedError } from '../base/bytes/byte-reader.ts';
import { CompressionType } from './compression-type.ts';
import { zstdFrames } from './zstd-frames.ts';

const LZ4_FRAME_MAGIC = 0x184d2204;
const LZ4_SMALLEST_BLOCK_LOG = 16;
/** `\x82SNAPPY\0` and two version numbers, as the Java client begins its blocks. */
const XERIAL_MAGIC = Buffer.from('82534e4150505900', 'hex');
const XERIAL_HEADER_BYTES = 16;

/**
 * An upper bound on the decompressed size of `input`, read from its headers without decompressing. 0 if the bytes are
 * not in the codec's format. A gzip member may declare a false size, so decompression still needs a limit.
 */
export function outputBound(type: CompressionType, input: Buffer): number {
  switch (type) {
    case CompressionType.GZIP:
      return input.length < 18 ? 0 : input.readUInt32LE(input.length - 4);
    case CompressionType.SNAPPY:
      return snappyBound(input);
    case CompressionType.LZ4:
      return lz4Bound(input);
    case CompressionType.ZSTD:
      return zstdBound(input);
    default:
      return input.length;
  }
}

/** The tables of even the smallest block can take as long as this many bytes of output. */
const ZSTD_PART_BYTES = 4096;
const ZSTD_FEW_PARTS = 64;

function zstdBound(input: Buffer): number {
  try {
    let bytes = 0;
    let parts = 0;
    for (const { contentSize, outputBytesMax, compressedBlocks } of zstdFrames(input)) {
      bytes += contentSize ?? outputBytesMax;
      parts += Math.max(1, compressedBlocks);
    }
    return Math.max(bytes, (parts - ZSTD_FEW_PARTS) * ZSTD_PART_BYTES);
  } catch (error) {
    if (error instanceof MalformedError) return 0;
    throw error;
  }
}

function lz4Bound(input: Buffer): number {
  if (input.length < 7 || input.readUInt32LE(0) !== LZ4_FRAME_MAGIC) return 0;
  const flags = input[4]!;
  const blockBytesMax = 2 ** (LZ4_SMALLEST_BLOCK_LOG + 2 * (((input[5]! >>> 4) & 7) - 4));
  const hasContentSize = (flags & 8) !== 0;
  const hasDictionary = (flags & 1) !== 0;
  const checksumBytes = (flags & 16) === 0 ? 0 : 4;
  let position = 7 + (hasContentSize ? 8 : 0) + (hasDictionary ? 4 : 0);
  let bytes = 0;
  while (position + 4 <= input.length) {
    const size = input.readUInt32LE(position) & 0x7fff_ffff;
    if (size === 0) break;
    bytes += blockBytesMax;
    position += 4 + size + checksumBytes;
  }
  return bytes;
}

function snappyBound(input: Buffer): number {
  if (!input.subarray(0, XERIAL_MAGIC.length).equals(XERIAL_MAGIC)) return snappyBlockBytes(input, 0);
  let bytes = 0;
  let position = XERIAL_HEADER_BYTES;
  while (position + 4 < input.length) {
    bytes += snappyBlockBytes(input, position + 4);
    position += 4 + input.readUInt32BE(position);
  }
  return bytes;
}

/** A snappy block begins with its decompressed size, a varint. */
function snappyBlockBytes(input: Buffer, start: number): number {
  let size = 0;
  for (let index = 0; index < 5 && start + index < input.length; index++) {
    const byte = input[start + index]!;
    size += (byte & 0x7f) * 2 ** (7 * index);
    if (byte < 0x80) return size;
  }
  return 0;
}

import { type Addon, addon } from '../base/addon.ts';
import { lazy } from './codec.ts';
import { xxhash32 } from './xxhash32.ts';

/** LZ4 blocks: the format without frame, size or checksum. */
export interface Lz4BlockCodec {
  /** Writes the compressed block to `output` from `at` on and returns its size; 0 if it would not be smaller. */
  compress(block: Buffer, output: Buffer, at: number, level: number | undefined): number;
  /**
   * Decompresses the block into `output` from `at` up to `end` (exclusive), and returns its size, or a negative
   * number if the block is corrupt or too large, or if a match starts in the last 12 bytes before `end`. `output` may
   * be overwritten up to `end` in any case.
   */
  decompress(block: Buffer, output: Buffer, at: number, end: number): number;
  /** XXH32 of `bytes`, unsigned: the checksum that a frame uses for blocks and for its content. */
  checksum(bytes: Buffer): number;
}

/** Kafka's `compression.lz4.level` that stands for the fast compressor; other levels ask for the thorough one. */
const DEFAULT_LEVEL = 9;

const HASH_BITS = 13;
export const MIN_MATCH = 4;
/** The format ends every block with 5 literals at least, and starts no match in the last 12 bytes. */
export const LAST_LITERALS = 5;
const MATCH_START_LIMIT = 12;
const MAX_DISTANCE = 0xffff;

function hash(word: number): number {
  return Math.imul(word, 0x9e3779b1) >>> (32 - HASH_BITS);
}

/** Writes the part of a length that does not fit into its four bits in the token. */
function writeLength(output: Buffer, at: number, rest: number): number {
  let left = rest;
  while (left >= 255) {
    output[at++] = 255;
    left -= 255;
  }
  output[at++] = left;
  return at;
}

function writeLiterals(
  block: Buffer,
  from: number,
  to: number,
  output: Buffer,
  at: number,
  matchBits: number,
): number {
  const length = to - from;
  let next = at + 1;
  output[at] = (Math.min(length, 15) << 4) | matchBits;
  if (length >= 15) next = writeLength(output, next, length - 15);
  if (length > 32) block.copy(output, next, from, to);
  else for (let index = 0; index < length; index++) output[next + index] = block[from + index]!;
  return next + length;
}

const positions = lazy(() => new Int32Array(1 << HASH_BITS));

/** Greedy, with one hash table of positions; the search takes longer steps the longer it finds no match. */
function compressPortable(block: Buffer, output: Buffer, at: number): number {
  const matchStartEnd = block.length - MATCH_START_LIMIT;
  const matchEnd = block.length - LAST_LITERALS;
  const table = positions().fill(-1);
  const words = new DataView(block.buffer, block.byteOffset, block.length);
  let literals = 0;
  let position = 0;
  let next = at;
  let misses = 1 << 6;
  while (position < matchStartEnd) {
    const word = words.getInt32(position, true);
    const slot = hash(word);
    const candidate = table[slot]!;
    table[slot] = position;
    if (candidate < 0 || position - candidate > MAX_DISTANCE || words.getInt32(candidate, true) !== word) {
      position += misses++ >> 6;
      continue;
    }
    misses = 1 << 6;
    let length = MIN_MATCH;
    while (position + length < matchEnd && block[position + length] === block[candidate + length]) length++;
    const matchBits = Math.min(length - MIN_MATCH, 15);
    next = writeLiterals(block, literals, position, output, next, matchBits);
    output[next++] = position - candidate;
    output[next++] = (position - candidate) >> 8;
    if (matchBits === 15) next = writeLength(output, next, length - MIN_MATCH - 15);
    position += length;
    literals = position;
  }
  return writeLiterals(block, literals, block.length, output, next, 0) - at;
}

/** Accepts the same blocks as `lz4-decoder.h`. The decoder of the package `lz4` checks no lengths. */
function decompressPortable(block: Buffer, output: Buffer, start: number, end: number): number {
  let at = 0;
  let out = start;
  /** Four bits of the token; if they are all set, bytes are added up to the first that is not 255. */
  const readLength = (bits: number): number => {
    let length = bits;
    for (let byte = bits === 15 ? 255 : 0; byte === 255; length += byte) byte = block[at++] ?? Infinity;
    return length;
  };
  while (at < block.length) {
    const token = block[at++]!;
    const literals = readLength(token >>> 4);
    if (literals > block.length - at || literals > end - out) return -1;
    for (const stop = out + literals; out < stop;) output[out++] = block[at++]!;
    if (at === block.length) return out - start;
    if (block.length - at < 2 || end - out < MATCH_START_LIMIT) return -1;
    const distance = block[at++]! | (block[at++]! << 8);
    const length = MIN_MATCH + readLength(token & 15);
    if (distance === 0 || distance > out - start || length > end - out) return -1;
    for (const stop = out + length; out < stop; out++) output[out] = output[out - distance]!;
  }
  return -1;
}

export const portableLz4Blocks: Lz4BlockCodec = {
  compress: compressPortable,
  decompress: decompressPortable,
  checksum: xxhash32,
};

/** The library's default level for its thorough compressor. */
const THOROUGH_LEVEL = 9;

const blocksOf = (native: Addon): Lz4BlockCodec => ({
  compress: (block, output, at, level = DEFAULT_LEVEL) =>
    native.lz4Compress(block, output.subarray(at), level === DEFAULT_LEVEL ? 0 : THOROUGH_LEVEL),
  decompress: native.lz4Decompress,
  checksum: native.xxhash32,
});

/** `undefined` without the addon. */
export const nativeLz4Blocks: Lz4BlockCodec | undefined = addon && blocksOf(addon);

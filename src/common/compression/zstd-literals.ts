import { corrupt } from './codec.ts';
import type { ZstdFrame } from './zstd-frames.ts';
import { bitsAt, readDistribution, statesOf } from './zstd-tables.ts';

/*
 * Reads the literals of a frame's compressed blocks without producing output (RFC 8878, section 3.1.1.3.1). The
 * usual builds of the library do not check that a Huffman stream ends with its last literal. For such a stream their
 * versions return different bytes, and stricter decoders fail.
 *
 *     literals = header | weights, unless those of the block before hold | one stream, or 3 sizes and 4 streams
 */

interface Literals {
  readonly type: number;
  readonly hasFourStreams: boolean;
  readonly count: number;
  /** The position behind the header. */
  readonly start: number;
  readonly end: number;
}

const STORED = 0;
const WITH_WEIGHTS = 2;
const CODE_BITS_MAX = 12;
const WEIGHTS_MAX = 255;
/** From this value on, the first byte of the weights is their number plus 127, and each takes 4 bits. */
const PLAIN_WEIGHTS = 128;
const SIZES_BYTES = 6;

/** The length of the code with which each value of {@link CODE_BITS_MAX} bits begins. */
const codeBits = new Uint8Array(1 << CODE_BITS_MAX);
/** The number of literals of each weight. */
const withWeight = new Int32Array(CODE_BITS_MAX + 1);

/** The header of the literals of the block at `start`. */
export function literalsAt(input: Buffer, start: number): Literals {
  const type = input[start]! & 3;
  const format = (input[start]! >>> 2) & 3;
  if (type < WITH_WEIGHTS) {
    // The literals are stored, or are one repeated byte.
    const headerBytes = format === 3 ? 3 : 1 + (format & 1);
    const count = input.readUIntLE(start, headerBytes) >>> (headerBytes === 1 ? 3 : 4);
    const first = start + headerBytes;
    return { type, hasFourStreams: false, count, start: first, end: first + (type === STORED ? count : 1) };
  }
  const headerBytes = Math.max(3, format + 2);
  const sizeBits = headerBytes * 4 - 2;
  const first = start + headerBytes;
  const end = first + bitsAt(input, start, 4 + sizeBits, sizeBits);
  return { type, hasFourStreams: format > 0, count: bitsAt(input, start, 4, sizeBits), start: first, end };
}

/** Throws `MalformedError` if a stream of literals has too few or too many bits. A decoder must have accepted `frame`. */
export function checkLiterals(input: Buffer, frame: ZstdFrame): void {
  for (const block of frame.compressedBlocks) {
    const { type, hasFourStreams, count, start, end } = literalsAt(input, block.start);
    if (type < WITH_WEIGHTS) continue;
    if (type === WITH_WEIGHTS) readWeights(input, start);
    const streamsStart = type === WITH_WEIGHTS ? endOfWeights(input, start) : start;
    // A stream is read in words of four bytes, which may begin before it.
    const from = hasFourStreams ? streamsStart : streamsStart - SIZES_BYTES;
    const streams = new DataView(input.buffer, input.byteOffset + from, end - from);
    const isExact = hasFourStreams
      ? areExact(streams, count)
      : holds(streams, SIZES_BYTES * 8, endMark(streams, streams.byteLength * 8), count);
    if (!isExact) throw corrupt('zstd', 'a stream of literals does not end with its last literal');
  }
}

/**
 * A frame of `count` literals in four streams of 256 codes each, so only 1024 is right. With 1020, each of the library's
 * Huffman decoders accepts it, except the one that checks all ends.
 */
export function frameOfLiterals(count: number): Buffer {
  const stream = Buffer.alloc(33).fill(1, 32);
  const oneBitCodes = [PLAIN_WEIGHTS, 0x10];
  const sizes = Buffer.alloc(SIZES_BYTES, Buffer.of(stream.length, 0));
  const body = Buffer.concat([Buffer.from(oneBitCodes), sizes, stream, stream, stream, stream]);
  // The frame's header, that of its only block, and that of the literals. A zero stands for no sequences.
  const headers = Buffer.from('28b52ffd0038' + '000000' + '00000000', 'hex');
  headers.writeUIntLE(((body.length + 5) << 3) | 0b101, 6, 3);
  headers.writeUInt32LE((body.length << 18) | (count << 4) | 0b1000 | WITH_WEIGHTS, 9);
  return Buffer.concat([headers, body, Buffer.of(0)]);
}

function endOfWeights(input: Buffer, start: number): number {
  const first = input[start]!;
  return start + 1 + (first < PLAIN_WEIGHTS ? first : (first - PLAIN_WEIGHTS + 2) >> 1);
}

/** Fills {@link codeBits} from the weights at `start` (RFC 8878, section 4.2.1). */
function readWeights(input: Buffer, start: number): void {
  withWeight.fill(0);
  const first = input[start]!;
  if (first < PLAIN_WEIGHTS) countCompressedWeights(input, start + 1, start + 1 + first);
  for (let index = 0; index <= first - PLAIN_WEIGHTS; index++)
    withWeight[(input[start + 1 + (index >> 1)]! >> (index & 1 ? 0 : 4)) & 15]!++;
  let sum = 0;
  for (let weight = 1; weight <= CODE_BITS_MAX; weight++) sum += withWeight[weight]! << (weight - 1);
  // The last weight is not stored: it fills the sum up to the next power of two.
  const bitsMax = 32 - Math.clz32(sum);
  withWeight[32 - Math.clz32((1 << bitsMax) - sum)]!++;
  for (let weight = 1, at = 0; weight <= bitsMax; weight++) {
    const bits = bitsMax + 1 - weight;
    const values = withWeight[weight]! << (CODE_BITS_MAX - bits);
    codeBits.fill(bits, at, at + values);
    at += values;
  }
}

/** Two states take turns. When the bits are used up, the other state has the last weight. */
function countCompressedWeights(input: Buffer, tableStart: number, end: number): void {
  const [table, start] = readDistribution(input, tableStart);
  const states = statesOf(table);
  let bit = (end - 1 - start) * 8 + 31 - Math.clz32(input[end - 1]!) - 2 * table.log;
  let state = states[bitsAt(input, start, bit + table.log, table.log)]!;
  let other = states[bitsAt(input, start, bit, table.log)]!;
  for (let count = 0; count < WEIGHTS_MAX; count++) {
    withWeight[state & 0xff]!++;
    const bits = (state >> 8) & 0xff;
    bit -= bits;
    if (bit < 0) break;
    const next = states[(state >> 16) + bitsAt(input, start, bit, bits)]!;
    state = other;
    other = next;
  }
  withWeight[other & 0xff]!++;
}

/** Whether the four streams behind their sizes hold exactly `count` codes. All positions are in bits. */
function areExact(streams: DataView, count: number): boolean {
  const start1 = SIZES_BYTES * 8;
  const start2 = start1 + streams.getUint16(0, true) * 8;
  const start3 = start2 + streams.getUint16(2, true) * 8;
  const start4 = start3 + streams.getUint16(4, true) * 8;
  let bit1 = endMark(streams, start2);
  let bit2 = endMark(streams, start3);
  let bit3 = endMark(streams, start4);
  let bit4 = endMark(streams, streams.byteLength * 8);
  const quarter = (count + 3) >> 2;
  const last = count - 3 * quarter;
  let done = 0;
  // The processor follows four streams as fast as one.
  for (; done + 2 <= last && bit1 > start1 && bit2 > start2 && bit3 > start3 && bit4 > start4; done += 2) {
    bit1 -= twoCodesBelow(streams, bit1);
    bit2 -= twoCodesBelow(streams, bit2);
    bit3 -= twoCodesBelow(streams, bit3);
    bit4 -= twoCodesBelow(streams, bit4);
  }
  return (
    holds(streams, start1, bit1, quarter - done) &&
    holds(streams, start2, bit2, quarter - done) &&
    holds(streams, start3, bit3, quarter - done) &&
    holds(streams, start4, bit4, last - done)
  );
}

/** The highest set bit of a stream's last byte marks its end. -1 if it has none. */
function endMark(streams: DataView, end: number): number {
  const last = streams.getUint8((end >> 3) - 1);
  return last === 0 ? -1 : end + 23 - Math.clz32(last);
}

/** At least 25 bits below `bit`, moved to the top. */
function wordBelow(streams: DataView, bit: number): number {
  return streams.getInt32(((bit + 7) >> 3) - 4, true) << (-bit & 7);
}

function twoCodesBelow(streams: DataView, bit: number): number {
  const word = wordBelow(streams, bit);
  const first = codeBits[word >>> (32 - CODE_BITS_MAX)]!;
  return first + codeBits[(word << first) >>> (32 - CODE_BITS_MAX)]!;
}

function holds(streams: DataView, start: number, end: number, count: number): boolean {
  let bit = end;
  let left = count;
  for (; left > 0 && bit > start; left--) bit -= codeBits[wordBelow(streams, bit) >>> (32 - CODE_BITS_MAX)]!;
  return left === 0 && bit === start;
}

import { bitsAt, demand, endMark, readDistribution, statesOf } from './zstd-tables.ts';

/*
 * The header and the Huffman table of a compressed block's literals (RFC 8878, section 3.1.1.3.1).
 *
 *     literals = header | weights, unless those of the block before hold | one stream, or 3 sizes and 4 streams
 */

export interface Literals {
  readonly type: number;
  readonly hasFourStreams: boolean;
  readonly count: number;
  /** The position behind the header. */
  readonly start: number;
  readonly end: number;
}

export const STORED = 0;
export const REPEATED = 1;
export const WITH_WEIGHTS = 2;
const CODE_BITS_MAX = 12;
const WEIGHTS_MAX = 255;
/** From this value on, the first byte of the weights is their number plus 127, and each takes 4 bits. */
const PLAIN_WEIGHTS = 128;
const WEIGHT_LIMITS = { codes: 12, log: 6 };
const weightStates = new Int32Array(1 << WEIGHT_LIMITS.log);

/** The header of the literals of the block at `start`. */
export function literalsAt(input: Buffer, start: number): Literals {
  const type = input[start]! & 3;
  const format = (input[start]! >>> 2) & 3;
  if (type < WITH_WEIGHTS) {
    // The literals are stored, or are one repeated byte.
    const headerBytes = format === 3 ? 3 : 1 + (format & 1);
    const count = bitsAt(input, start, 0, headerBytes * 8) >>> (headerBytes === 1 ? 3 : 4);
    const first = start + headerBytes;
    return { type, hasFourStreams: false, count, start: first, end: first + (type === STORED ? count : 1) };
  }
  const headerBytes = Math.max(3, format + 2);
  const sizeBits = headerBytes * 4 - 2;
  const first = start + headerBytes;
  const end = first + bitsAt(input, start, 4 + sizeBits, sizeBits);
  return { type, hasFourStreams: format > 0, count: bitsAt(input, start, 4, sizeBits), start: first, end };
}

/**
 * Fills `table` from the weights at `start` (RFC 8878, section 4.2.1). Returns the length of the longest code, and the
 * position after the weights.
 */
export function readHuffmanTable(input: Buffer, start: number, table: Uint16Array): [number, number] {
  const first = input[start]!;
  const end = start + 1 + (first < PLAIN_WEIGHTS ? first : (first - PLAIN_WEIGHTS + 2) >> 1);
  const weights = first < PLAIN_WEIGHTS ? readCompressedWeights(input, start + 1, end) : [];
  for (let index = 0; index <= first - PLAIN_WEIGHTS; index++)
    weights.push(bitsAt(input, start + 1, (index ^ 1) * 4, 4));
  const sum = weights.reduce((total, weight) => total + ((1 << weight) >> 1), 0);
  // The last weight is not stored: it fills the sum up to the next power of two.
  const log = 32 - Math.clz32(sum);
  const rest = (1 << log) - sum;
  weights.push(32 - Math.clz32(rest));
  const isComplete = sum > 0 && (rest & (rest - 1)) === 0 && weights.includes(1);
  demand(isComplete && log <= CODE_BITS_MAX, 'the weights of the literals give no code');
  for (let weight = 1, at = 0; weight <= log; weight++) {
    for (let literal = 0; literal < weights.length; literal++) {
      if (weights[literal] !== weight) continue;
      for (let left = 1 << (weight - 1); left > 0; left--) table[at++] = (literal << 8) | (log + 1 - weight);
    }
  }
  return [log, end];
}

/** Two states take turns. When the bits are used up, the other state has the last weight. */
function readCompressedWeights(input: Buffer, tableStart: number, end: number): number[] {
  const [table, start] = readDistribution(input, tableStart, WEIGHT_LIMITS);
  const states = statesOf(table, weightStates);
  let bit = endMark(input, start, end) - start * 8 - 2 * table.log;
  demand(bit >= 0, 'the weights of the literals are cut off');
  let state = states[bitsAt(input, start, bit + table.log, table.log)]!;
  let other = states[bitsAt(input, start, bit, table.log)]!;
  const weights: number[] = [];
  for (;;) {
    demand(weights.push(state & 0xff) < WEIGHTS_MAX, 'the literals have too many weights');
    const bits = (state >> 8) & 0xff;
    bit -= bits;
    if (bit < 0) return [...weights, other & 0xff];
    const next = states[(state >> 16) + bitsAt(input, start, bit, bits)]!;
    state = other;
    other = next;
  }
}

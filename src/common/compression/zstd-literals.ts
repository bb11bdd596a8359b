import { blocksOf, type ZstdFrame } from './zstd-frames.ts';
import { bitsAt, demand, endMark, readDistribution, statesOf } from './zstd-tables.ts';

/*
 * The header and the Huffman table of a compressed block's literals (RFC 8878, section 3.1.1.3.1).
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
const WEIGHT_LIMITS = { codes: 12, log: 6 };
/** The length of the code with which the next bits of a stream begin. */
const codeLengths = new Uint8Array(1 << CODE_BITS_MAX);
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
 * Throws `MalformedError` unless each stream of literals ends with its last literal. Node's decoder must have accepted
 * the frame. It does not check this, but the decoders of some clients do.
 */
export function checkLiterals(input: Buffer, frame: ZstdFrame): void {
  let log = 0;
  for (const block of blocksOf(input, frame)) {
    if (block.type !== 'compressed') continue;
    const { type, hasFourStreams, count, start, end } = literalsAt(input, block.start);
    demand(Math.max(block.size, count) <= frame.blockBytesMax, 'a block holds more than its frame allows');
    if (type < WITH_WEIGHTS) continue;
    let sizes = start;
    if (type === WITH_WEIGHTS) [log, sizes] = readCodeLengths(input, start);
    const streams = hasFourStreams ? 4 : 1;
    const share = Math.ceil(count / streams);
    for (let stream = 0, from = sizes + 2 * (streams - 1); stream < streams; stream++) {
      const to = stream === streams - 1 ? end : from + input.readUInt16LE(sizes + 2 * stream);
      let bit = endMark(input, from, to) - from * 8;
      for (let left = Math.min(share, count - stream * share); left > 0; left--)
        bit -= codeLengths[bitsAt(input, from, bit - log, log)]!;
      demand(bit === 0, 'a stream of literals does not end with its last literal');
      from = to;
    }
  }
}

/**
 * Fills {@link codeLengths} from the weights at `start` (RFC 8878, section 4.2.1). Returns the length of the longest code,
 * and the position after the weights.
 */
function readCodeLengths(input: Buffer, start: number): [number, number] {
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
  let at = 0;
  for (const weight of weights.filter(each => each > 0).sort((a, b) => a - b)) {
    codeLengths.fill(log + 1 - weight, at, at + (1 << (weight - 1)));
    at += 1 << (weight - 1);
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

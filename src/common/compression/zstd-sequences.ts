import { blocksOf, type ZstdFrame } from './zstd-frames.ts';
import { literalsAt } from './zstd-literals.ts';
import { bitsAt, type Distribution, demand, endMark, readDistribution, statesOf } from './zstd-tables.ts';

/*
 * Reads the sequences of a frame's compressed blocks without producing output (RFC 8878, section 3.1.1.3.2). A decoder
 * that writes the whole frame into one buffer does not check how far back a match reaches, but a streaming decoder
 * depends on that limit.
 *
 *     block = literals header | literals | number of sequences | modes | up to three tables | bits, read backwards
 */

interface Sequences {
  readonly count: number;
  /** The position of the bits. */
  readonly start: number;
}

const ones = (length: number): number[] => new Array<number>(length).fill(1);
const rare = (length: number): number[] => new Array<number>(length).fill(-1);
const zeros = (length: number): number[] => new Array<number>(length).fill(0);

/** For literal lengths, offsets and match lengths, the order in which a block lists its tables. */
const PREDEFINED: readonly Distribution[] = [
  {
    log: 6,
    counts: [4, 3, ...ones(11).fill(2), ...ones(3), ...ones(9).fill(2), 3, 2, ...ones(5), ...rare(4)],
  },
  { log: 5, counts: [...ones(6), 2, 2, 2, ...ones(15), ...rare(5)] },
  { log: 6, counts: [1, 4, 3, ...ones(6).fill(2), ...ones(37), ...rare(7)] },
];
const LIMITS = [
  { codes: 36, log: 9 },
  { codes: 32, log: 8 },
  { codes: 53, log: 9 },
];
const OFFSETS = 1;
/** The extra bits that follow each code. */
const LITERAL_BITS = [...zeros(16), 1, 1, 1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];
const MATCH_BITS = [...zeros(32), 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];
/** The offset values 1 to 3 repeat an earlier distance; the others are the distance plus 3. */
const REPEAT_VALUES = 3;

/**
 * Whether all matches of `frame` stay within its window. A decoder must have accepted the frame. The tables alone usually
 * show that no match is too far.
 */
export function keepsWindow(input: Buffer, frame: ZstdFrame): boolean {
  const tables: Distribution[] = [];
  for (const { type, start, end } of blocksOf(input, frame)) {
    if (type !== 'compressed') continue;
    const sequences = readSequencesHeader(input, literalsAt(input, start).end, tables);
    if (sequences.count === 0) continue;
    const distanceMax = 2 ** tables[OFFSETS]!.counts.length - 1 - REPEAT_VALUES;
    if (distanceMax > frame.windowBytes && !areNear(input, sequences, end, tables, frame.windowBytes))
      return false;
  }
  return true;
}

/** Reads the header at `start`, behind the literals, and puts the block's own tables into `tables`. */
function readSequencesHeader(input: Buffer, start: number, tables: Distribution[]): Sequences {
  let position = start;
  let count = input[position++]!;
  if (count === 255) {
    count = bitsAt(input, position, 0, 16) + 0x7f00;
    position += 2;
  } else if (count >= 128) count = ((count - 128) << 8) | input[position++]!;
  if (count === 0) return { count, start: position };

  const modes = input[position++]!;
  demand((modes & 3) === 0, 'a block sets reserved bits');
  for (const [index, limits] of LIMITS.entries()) {
    // Mode 3 keeps the table of the block before.
    const mode = (modes >>> (6 - 2 * index)) & 3;
    if (mode === 0) tables[index] = PREDEFINED[index]!;
    else if (mode === 1) tables[index] = { log: 0, counts: [...zeros(input[position++] ?? 0), 1] };
    else if (mode === 2) [tables[index], position] = readDistribution(input, position, limits);
    demand(
      (tables[index]?.counts.length ?? Infinity) <= limits.codes,
      'a table is missing or has too many codes',
    );
  }
  return { count, start: position };
}

/** False if a match of the block is too far, or if bits are missing or left over. */
function areNear(
  input: Buffer,
  { count, start }: Sequences,
  end: number,
  tables: readonly Distribution[],
  windowBytes: number,
): boolean {
  const [literals, offsets, matches] = tables.map(table => statesOf(table)) as [
    Int32Array,
    Int32Array,
    Int32Array,
  ];
  // The number of bits that are left.
  let bit = endMark(input, start, end) - start * 8;
  bit -= tables[0]!.log;
  let literal = literals[bitsAt(input, start, bit, tables[0]!.log)]!;
  bit -= tables[1]!.log;
  let offset = offsets[bitsAt(input, start, bit, tables[1]!.log)]!;
  bit -= tables[2]!.log;
  let match = matches[bitsAt(input, start, bit, tables[2]!.log)]!;
  // Only a frame whose window is its whole content has a window below 1 KiB.
  const nearCodes = Math.max(10, 31 - Math.clz32(windowBytes));
  for (let left = count; ;) {
    const code = offset & 0xff;
    bit -= code;
    if (code >= nearCodes) {
      const value = 2 ** code + bitsAt(input, start, bit + 8, code - 8) * 256 + bitsAt(input, start, bit, 8);
      if (value - REPEAT_VALUES > windowBytes) return false;
    }
    bit -= MATCH_BITS[match & 0xff]! + LITERAL_BITS[literal & 0xff]!;
    if (--left === 0) return bit === 0;

    // The bits of the three next states, at most 9, 9 and 8.
    const literalBits = (literal >> 8) & 0xff;
    const matchBits = (match >> 8) & 0xff;
    const offsetBits = (offset >> 8) & 0xff;
    bit -= literalBits;
    literal = literals[(literal >> 16) + bitsAt(input, start, bit, literalBits)]!;
    bit -= matchBits + offsetBits;
    const both = bitsAt(input, start, bit, matchBits + offsetBits);
    match = matches[(match >> 16) + (both >> offsetBits)]!;
    offset = offsets[(offset >> 16) + (both & ((1 << offsetBits) - 1))]!;
  }
}

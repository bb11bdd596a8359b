import { corrupt } from './codec.ts';

/* The tables of zstd's entropy coder FSE, with which a block stores its sequences and the weights of its literals. */

/** Throws `MalformedError` with the text `fault` unless `holds`. */
export function demand(holds: boolean, fault: string): void {
  if (!holds) throw corrupt('zstd', fault);
}

/** The position, in bits, of the highest set bit of a stream's last byte. The stream is read backwards from there. */
export function endMark(input: Buffer, start: number, end: number): number {
  demand(start < end && end <= input.length && input[end - 1] !== 0, 'a stream has no end mark');
  return end * 8 + 23 - Math.clz32(input[end - 1]!);
}

export interface TableLimits {
  readonly codes: number;
  readonly log: number;
}

/** How often each code occurs among the 2^`log` states of a table; -1 for less than once. */
export interface Distribution {
  readonly log: number;
  readonly counts: readonly number[];
}

/** Up to 25 bits from the bit `bit` on, counted from the byte at `start`. Bytes outside the input count as zeros. */
export function bitsAt(input: Buffer, start: number, bit: number, bits: number): number {
  const at = start + (bit >> 3);
  const word = input[at]! | (input[at + 1]! << 8) | (input[at + 2]! << 16) | (input[at + 3]! << 24);
  return (word >>> (bit & 7)) & ((1 << bits) - 1);
}

/** Returns the table description at `start`, and the position after it (RFC 8878, section 4.1.1). */
export function readDistribution(input: Buffer, start: number, limits: TableLimits): [Distribution, number] {
  const log = (input[start]! & 15) + 5;
  demand(log <= limits.log, 'a table has too many states');
  const counts: number[] = [];
  let bit = 4;
  for (let left = 1 << log; left > 0;) {
    demand(counts.length < limits.codes, 'a table has too many codes');
    // The value is from 0 to left + 1. The smallest values take one bit less.
    const bits = 32 - Math.clz32(left + 1);
    const shortValues = (1 << bits) - 2 - left;
    let value = bitsAt(input, start, bit, bits - 1);
    if (value < shortValues) bit += bits - 1;
    else {
      value = bitsAt(input, start, bit, bits);
      if (value >= 1 << (bits - 1)) value -= shortValues;
      bit += bits;
    }
    counts.push(value - 1);
    left -= Math.abs(value - 1);
    for (let run = 3; value === 1 && run === 3 && counts.length < limits.codes; bit += 2) {
      run = bitsAt(input, start, bit, 2);
      for (let index = 0; index < run; index++) counts.push(0);
    }
  }
  return [{ log, counts }, start + ((bit + 7) >> 3)];
}

/** For each state: its code in the lowest byte, then the number of bits to read, then the base of the next state. */
export function statesOf(
  { log, counts }: Distribution,
  states: Int32Array = new Int32Array(1 << log),
): Int32Array {
  const size = 1 << log;
  let last = size - 1;
  for (let code = 0; code < counts.length; code++) if (counts[code]! < 0) states[last--] = code;
  const step = (size >> 1) + (size >> 3) + 3;
  let state = 0;
  for (let code = 0; code < counts.length; code++) {
    for (let left = counts[code]!; left > 0; left--) {
      states[state] = code;
      do state = (state + step) & (size - 1);
      while (state > last);
    }
  }
  const next = counts.map(Math.abs);
  for (state = 0; state < size; state++) {
    const rank = next[states[state]!]!++;
    const bits = log - (31 - Math.clz32(rank));
    states[state]! |= (bits << 8) | (((rank << bits) - size) << 16);
  }
  return states;
}

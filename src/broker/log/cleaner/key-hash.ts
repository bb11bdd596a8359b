import type { Random } from '../../../common/runtime/runtime.ts';

/** A random 64-bit key for the hash, as two 32-bit integers. */
export type HashSecret = readonly [number, number];

export function drawSecret(random: Random): HashSecret {
  const bytes = random.bytes(8);
  return [bytes.readInt32LE(0), bytes.readInt32LE(4)];
}

/** Mixed into the state before each of the three results, to make them different. HalfSipHash defines the first two. */
const FINAL_MARKS = [0xee, 0xdd, 0xbb] as const;
const WORD_ROUNDS = 2;
const FINAL_ROUNDS = 4;

/**
 * HalfSipHash-2-4, extended by a third result: 96 bits in three 32-bit integers. The secret prevents clients from
 * choosing record keys with the same hash. It needs only 32-bit arithmetic, which is fast in JavaScript: about 100 ns
 * for a key of 20 bytes, a tenth of a digest of `node:crypto`.
 */
export class KeyHash {
  /** The results of the last call of {@link hash}, as unsigned integers. */
  first = 0;
  second = 0;
  third = 0;
  private readonly secret: HashSecret;

  constructor(secret: HashSecret) {
    this.secret = secret;
  }

  hash(bytes: Uint8Array, start: number, length: number): void {
    const [k0, k1] = this.secret;
    let v0 = k0 | 0;
    let v1 = k1 ^ FINAL_MARKS[0];
    let v2 = 0x6c796765 ^ k0;
    let v3 = 0x74656462 ^ k1;
    const words = length >>> 2;
    let at = start;
    // Process the words of the key, then a word with the remaining bytes and the length, then the three results.
    for (let turn = 0; turn < words + 4; turn++) {
      let word = 0;
      if (turn < words) {
        word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
        at += 4;
      } else if (turn === words) {
        const left = length & 3;
        word = (length & 0xff) << 24;
        if (left > 0) word |= bytes[at]!;
        if (left > 1) word |= bytes[at + 1]! << 8;
        if (left > 2) word |= bytes[at + 2]! << 16;
      } else if (turn === words + 1) {
        v2 ^= FINAL_MARKS[0];
      } else {
        v1 ^= turn === words + 2 ? FINAL_MARKS[1] : FINAL_MARKS[2];
      }
      v3 ^= word;
      for (let round = turn <= words ? WORD_ROUNDS : FINAL_ROUNDS; round > 0; round--) {
        v0 = (v0 + v1) | 0;
        v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
        v0 = (v0 << 16) | (v0 >>> 16);
        v2 = (v2 + v3) | 0;
        v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
        v0 = (v0 + v3) | 0;
        v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
        v2 = (v2 + v1) | 0;
        v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
        v2 = (v2 << 16) | (v2 >>> 16);
      }
      v0 ^= word;
      if (turn === words + 1) this.first = (v1 ^ v3) >>> 0;
      else if (turn === words + 2) this.second = (v1 ^ v3) >>> 0;
    }
    this.third = (v1 ^ v3) >>> 0;
  }
}

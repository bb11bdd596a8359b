import { add64, diff64, type Offset } from '../../../common/base/int64.ts';
import { type HashSecret, KeyHash } from './key-hash.ts';

/** The size of one entry: two parts of the key's hash and the offset, 4 bytes each. */
export const OFFSET_MAP_ENTRY_BYTES = 12;
const ENTRY_WORDS = OFFSET_MAP_ENTRY_BYTES / 4;
/** Offsets are stored relative to `firstOffset`, plus 1, in 32 bits. 0 marks a free slot. */
const RELATIVE_OFFSET_MAX = 0xffff_fffe;

/** The state of an {@link OffsetMap} in a form that can be sent to a worker. The memory is shared, not copied. */
export interface OffsetMapState {
  readonly memory: SharedArrayBuffer;
  readonly slots: number;
  readonly secret: HashSecret;
  /** The lowest offset that a key can have. */
  readonly firstOffset: Offset;
  /** The number of keys in the map. */
  entries: number;
  /** The highest number of keys. */
  readonly entriesMax: number;
  /** All keys up to this offset are in the map. */
  latestOffset: Offset;
}

/**
 * Maps each key in a part of a log to its last offset, in memory of a fixed size. It stores a hash instead of the key:
 *
 *     0 hash, second part   uint32
 *     4 hash, third part    uint32
 *     8 offset - firstOffset + 1, 0 in a free slot
 *
 * The first part of the hash selects the slot where the search for a key starts (linear probing). Two keys are confused
 * only if the other 64 bits are equal and their searches overlap. With ten million keys the probability is 1 in 10^10.
 */
export class OffsetMap {
  readonly state: OffsetMapState;
  private readonly words: Uint32Array;
  private readonly keyHash: KeyHash;

  constructor(state: OffsetMapState) {
    this.state = state;
    this.words = new Uint32Array(state.memory, 0, state.slots * ENTRY_WORDS);
    this.keyHash = new KeyHash(state.secret);
  }

  /** Removes all keys. */
  clear(): void {
    this.words.fill(0);
    this.state.entries = 0;
  }

  /**
   * Stores `offset` for the key at `start`. Offsets must not decrease. Returns `false` and changes nothing if the map
   * is full, even if it has the key already.
   */
  put(bytes: Uint8Array, start: number, length: number, offset: Offset): boolean {
    const { state, words } = this;
    const relative = diff64(offset, state.firstOffset);
    if (state.entries >= state.entriesMax || relative > RELATIVE_OFFSET_MAX) return false;
    const at = this.find(bytes, start, length);
    if (words[at + 2] === 0) {
      words[at] = this.keyHash.second;
      words[at + 1] = this.keyHash.third;
      state.entries++;
    }
    words[at + 2] = relative + 1;
    return true;
  }

  /** Returns the last offset of the key at `start`; `undefined` if the map does not have it. */
  get(bytes: Uint8Array, start: number, length: number): Offset | undefined {
    const word = this.words[this.find(bytes, start, length) + 2]!;
    return word === 0 ? undefined : add64(this.state.firstOffset, word - 1);
  }

  /** Whether the map has an offset above `offset` for the key at `start`. */
  hasLater(bytes: Uint8Array, start: number, length: number, offset: Offset): boolean {
    const word = this.words[this.find(bytes, start, length) + 2]!;
    return word !== 0 && word - 1 > diff64(offset, this.state.firstOffset);
  }

  /**
   * Returns the index in {@link words} of the key's slot, or of the free slot for it. At least one slot is always free.
   */
  private find(bytes: Uint8Array, start: number, length: number): number {
    const { words, keyHash } = this;
    keyHash.hash(bytes, start, length);
    const { first, second, third } = keyHash;
    const end = words.length;
    let at = (first % this.state.slots) * ENTRY_WORDS;
    while (words[at + 2] !== 0 && (words[at] !== second || words[at + 1] !== third)) {
      at += ENTRY_WORDS;
      if (at === end) at = 0;
    }
    return at;
  }
}

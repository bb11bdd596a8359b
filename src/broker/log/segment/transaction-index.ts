import { type Offset, type ProducerId, readInt64, writeInt64 } from '../../../common/base/int64.ts';
import type { LogFile } from './log-file.ts';
import { CorruptIndexError, IndexFile } from './index-file.ts';
import type { ReadSteps } from './read-steps.ts';

export const ABORTED_TXN_BYTES = 34;

export interface AbortedTxn {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  /** The offset of the marker. */
  readonly lastOffset: Offset;
  /** The last stable offset after this transaction was completed. Later entries have only higher offsets. */
  readonly lastStableOffset: Offset;
}

/**
 * The aborted transactions whose marker lies in a segment, in the order of the markers:
 *
 *     0 version int16 = 0
 *     2 producerId int64
 *     10 firstOffset int64
 *     18 lastOffset int64
 *     26 lastStableOffset int64
 *
 * Most segments have none, and then there is no file.
 */
export class TransactionIndex {
  readonly index: IndexFile;

  constructor(file: LogFile) {
    this.index = new IndexFile(file, ABORTED_TXN_BYTES);
  }

  /**
   * Loads the file if necessary. Throws {@link CorruptIndexError} if the version is unknown, an end is before its
   * start, or the markers are out of order.
   */
  *load(): ReadSteps<void> {
    if (!(yield* this.index.load((_bytes, slots) => slots))) return;
    let before: AbortedTxn | undefined;
    for (let slot = 0; slot < this.index.entries; slot++) {
      const entry = this.entry(slot);
      const bad =
        entry.lastOffset < entry.firstOffset ||
        (before !== undefined && entry.lastOffset <= before.lastOffset);
      if (bad || this.index.buffer.readInt16BE(slot * ABORTED_TXN_BYTES) !== 0) {
        this.index.reset();
        throw new CorruptIndexError(this.index.file.path, `entry ${slot} is no aborted transaction`);
      }
      before = entry;
    }
  }

  /** Whether the index is loaded and has no entries. */
  get isEmpty(): boolean {
    return this.index.isLoaded && this.index.entries === 0;
  }

  get entries(): number {
    return this.index.entries;
  }

  entry(slot: number): AbortedTxn {
    return abortedTxnAt(this.index.buffer, slot * ABORTED_TXN_BYTES);
  }

  append(txn: AbortedTxn): void {
    const at = this.index.reserve();
    const { buffer } = this.index;
    buffer.writeInt16BE(0, at);
    writeInt64(buffer, at + 2, txn.producerId);
    writeInt64(buffer, at + 10, txn.firstOffset);
    writeInt64(buffer, at + 18, txn.lastOffset);
    writeInt64(buffer, at + 26, txn.lastStableOffset);
  }

  /**
   * Adds the transactions that overlap [`fetchOffset`, `upperBound`) to `into`. Returns whether the search is complete,
   * because later segments cannot have any.
   */
  collect(fetchOffset: Offset, upperBound: Offset, into: AbortedTxn[]): boolean {
    for (let slot = this.firstEndingAtOrAfter(fetchOffset); slot < this.entries; slot++) {
      const txn = this.entry(slot);
      if (txn.firstOffset < upperBound) into.push(txn);
      if (txn.lastStableOffset >= upperBound) return true;
    }
    return false;
  }

  /** Returns the first slot whose marker is at or above `offset`; `entries` if there is none. */
  private firstEndingAtOrAfter(offset: Offset): number {
    let low = 0;
    let high = this.entries;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.entry(middle).lastOffset < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Removes the entries whose marker is at or above `offset`. */
  truncateTo(offset: Offset): void {
    this.index.truncateToEntries(this.firstEndingAtOrAfter(offset));
  }
}

/** The entry at position `at` of a transaction index. */
export function abortedTxnAt(buffer: Buffer, at: number): AbortedTxn {
  return {
    producerId: readInt64(buffer, at + 2),
    firstOffset: readInt64(buffer, at + 10),
    lastOffset: readInt64(buffer, at + 18),
    lastStableOffset: readInt64(buffer, at + 26),
  };
}

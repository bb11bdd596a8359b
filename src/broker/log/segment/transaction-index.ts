import { readInt16BE } from '../../../common/base/bytes/big-endian.ts';
import { continueCrc32c } from '../../../common/base/bytes/crc32c.ts';
import { type Offset, type ProducerId, readInt64, sub64, writeInt64 } from '../../../common/base/int64.ts';
import type { LogFile } from './log-file.ts';
import { CorruptIndexError, IndexFile } from './index-file.ts';
import type { IndexMemory } from './index-memory.ts';
import type { ReadSteps } from './read-steps.ts';

export const ABORTED_TXN_BYTES = 34;
/** The entries under one checksum. */
const BLOCK_ENTRIES = 256;

/** The number of entries of a transaction index, or -1 if the index is lost, and the CRC-32C of each block. */
export interface AbortFacts {
  readonly entries: number;
  readonly checksums: readonly number[];
}

export const LOST_ABORTS: AbortFacts = { entries: -1, checksums: [] };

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
export class TransactionIndex extends IndexFile<AbortedTxn> {
  /**
   * The file is corrupt. Until {@link replace}, the index has only the entries that were appended since it was found.
   */
  isLost = false;
  /** The file is replaced as a whole: a crash in a write could leave one that is incomplete and looks sound. */
  private isFileWrong = false;
  /** The length of a file that was given up, while its last entries may still look sound. */
  private unmarkedBytes: number | undefined;
  /** `undefined` if the file is taken on trust, as one from another program is. */
  private checksums: number[] | undefined;
  /** The number of entries that the file must have when it is opened. */
  private recordedEntries: number | undefined;

  constructor(file: LogFile, memory: IndexMemory) {
    super(file, memory, ABORTED_TXN_BYTES);
    if (!file.exists) this.checksums = [];
  }

  get facts(): AbortFacts | undefined {
    const { checksums } = this;
    return this.isLost
      ? LOST_ABORTS
      : checksums && { entries: this.recordedEntries ?? this.entries, checksums };
  }

  /** To be called at startup. The index is lost if its file turns out to differ from `facts`. */
  expect({ entries, checksums }: AbortFacts): void {
    if (this.isLost) return;
    this.checksums = [...checksums];
    if (!this.isOpen) this.recordedEntries = entries;
    else if (entries !== this.entries) this.lose();
  }

  protected entryAt(bytes: Buffer, at: number): AbortedTxn {
    return abortedTxnAt(bytes, at);
  }

  protected isSound(bytes: Buffer, at: number): boolean {
    const marker = markerAt(bytes, at);
    const isInOrder = at === 0 || marker > markerAt(bytes, at - ABORTED_TXN_BYTES);
    return isInOrder && readInt16BE(bytes, at) === 0 && marker >= readInt64(bytes, at + 10);
  }

  protected isPadding(): boolean {
    return false;
  }

  /** Whether the segment is known to have no aborted transaction. */
  get isEmpty(): boolean {
    return this.isOpen && !this.isLost && this.entries === 0;
  }

  /** Opens the index and runs `steps`. Returns `undefined` if it has changed meanwhile, or is found to be lost. */
  *use<T>(steps?: () => ReadSteps<T>): ReadSteps<T | undefined> {
    const { version } = this;
    try {
      if (!this.isOpen) yield* this.open();
      if ((this.recordedEntries ?? this.entries) !== this.entries)
        throw this.corrupt('it has another length');
      this.recordedEntries = undefined;
      const result = steps && (yield* steps());
      if (this.version === version) return result;
    } catch (error) {
      if (!(error instanceof CorruptIndexError)) throw error;
      if (this.version !== version) return undefined;
      this.lose();
    }
    return undefined;
  }

  private lose(): void {
    this.giveUpFile();
    this.isLost = true;
  }

  /** Checks the block with `slot`, and returns the slot behind it. */
  private *verify(slot: number): ReadSteps<number> {
    const block = Math.floor(slot / BLOCK_ENTRIES);
    const end = Math.min(this.entries, (block + 1) * BLOCK_ENTRIES);
    const expected = this.checksums?.[block];
    if (expected !== undefined && !this.isOwn(slot) && expected !== (yield* this.checksumUpTo(end)))
      throw this.corrupt(`the entries around ${slot} have a wrong checksum`);
    return end;
  }

  /** The checksum of a block that ends at `end`. */
  private *checksumUpTo(end: number): ReadSteps<number> {
    let checksum = 0;
    for (let slot = end - 1 - ((end - 1) % BLOCK_ENTRIES); slot < end;) {
      const page = yield* this.page(slot);
      const bytes = page.bytes.subarray(0, (Math.min(end, page.end) - page.first) * ABORTED_TXN_BYTES);
      checksum = continueCrc32c(checksum, bytes.subarray((slot - page.first) * ABORTED_TXN_BYTES));
      slot = page.end;
    }
    return checksum;
  }

  override *truncateTo(offset: Offset): ReadSteps<void> {
    const count = yield* this.countBelow(offset);
    if (count >= this.entries) return;
    // The new checksum must not vouch for older entries of its block that were never checked.
    yield* this.verify(count - (count % BLOCK_ENTRIES));
    const checksums = this.checksums?.slice(0, Math.ceil(count / BLOCK_ENTRIES));
    if (checksums?.pop() !== undefined) checksums.push(yield* this.checksumUpTo(count));
    yield* super.truncateTo(offset);
    this.checksums = checksums;
  }

  append(txn: AbortedTxn): void {
    const at = this.reserve();
    const { bytes } = this.tail;
    bytes.writeInt16BE(0, at);
    writeInt64(bytes, at + 2, txn.producerId);
    writeInt64(bytes, at + 10, txn.firstOffset);
    writeInt64(bytes, at + 18, txn.lastOffset);
    writeInt64(bytes, at + 26, txn.lastStableOffset);
    const { checksums } = this;
    const block = Math.floor((this.entries - 1) / BLOCK_ENTRIES);
    if (checksums !== undefined)
      checksums[block] = continueCrc32c(checksums[block] ?? 0, bytes.subarray(at, at + ABORTED_TXN_BYTES));
  }

  /**
   * Adds the transactions that overlap [`fetchOffset`, `upperBound`) to `into`. Returns whether the search is complete,
   * because later segments cannot have any.
   */
  *collect(fetchOffset: Offset, upperBound: Offset, into: AbortedTxn[]): ReadSteps<boolean> {
    let slot = yield* this.countUpTo(markerAt, sub64(fetchOffset, 1));
    // The entry before `slot` has ended the search, so it must be right too.
    for (let end = slot > 0 ? yield* this.verify(slot - 1) : 0; slot < this.entries;) {
      if (slot >= end) end = yield* this.verify(slot);
      for (const page = yield* this.page(slot); slot < Math.min(end, page.end); slot++) {
        const txn = this.entryIn(page, slot);
        if (txn.firstOffset < upperBound) into.push(txn);
        if (txn.lastStableOffset >= upperBound) return true;
      }
    }
    return false;
  }

  override *content(): ReadSteps<Buffer> {
    for (let slot = 0; slot < this.entries;) slot = yield* this.verify(slot);
    return yield* super.content();
  }

  /** Passes the entries of the slots [`from`, `to`) to `visit`. */
  *visit(from: number, to: number, visit: (txn: AbortedTxn) => void): ReadSteps<void> {
    for (let slot = from; slot < to;)
      for (const page = yield* this.page(slot); slot < Math.min(to, page.end); slot++)
        visit(this.entryIn(page, slot));
  }

  /** The number of entries whose marker is below `offset`. */
  *countBelow(offset: Offset): ReadSteps<number> {
    const count = yield* this.countUpTo(markerAt, sub64(offset, 1));
    if (count > 0) yield* this.verify(count - 1);
    return count;
  }

  /** Compares only what is in memory, so the answer is `false` for a long index. */
  isKnownToEqual(other: TransactionIndex): boolean {
    const isWhole = this.isOpen && !this.isLost && !this.isFileWrong && this.tail.first === 0;
    return isWhole && this.tailFrom().equals(other.tailFrom());
  }

  private giveUpFile(other?: TransactionIndex): void {
    if (this.isOpen && !this.isLost && !this.isFileWrong)
      this.unmarkedBytes = this.entries * ABORTED_TXN_BYTES;
    this.reset(other);
  }

  override reset(other?: TransactionIndex): void {
    super.reset(other);
    this.isLost = false;
    this.checksums = other?.checksums ?? [];
    this.recordedEntries = undefined;
  }

  /**
   * Takes the entries of `other`, and replaces the file atomically. Returns `false` if the file is in use: the next
   * {@link persist} then replaces it.
   */
  replace(other: TransactionIndex): boolean {
    this.giveUpFile(other);
    this.isFileWrong = this.file.exists || !this.isEmpty;
    this.persist();
    return !this.isFileWrong;
  }

  /** A lost index keeps its file, because an incomplete one would be accepted. An empty index needs no file. */
  override persist(): void {
    if (this.isEmpty && !this.file.exists) return;
    if (!this.isLost && !this.isFileWrong) super.persist();
    else if (this.isLost || !this.file.replace(this.tailFrom(0))) this.markFile();
    else {
      this.isFileWrong = false;
      this.onStored();
    }
  }

  /** Ends the file with two entries of zeros. It lacks the latest entries, and the next start reads only its end. */
  private markFile(): void {
    const bytes = this.unmarkedBytes;
    if (bytes === undefined) return;
    const file = this.openToWrite();
    file.truncateSync(bytes);
    file.truncateSync(bytes + 2 * ABORTED_TXN_BYTES);
    this.unmarkedBytes = undefined;
    this.unsynced = true;
  }
}

function markerAt(bytes: Buffer, at: number): Offset {
  return readInt64(bytes, at + 18);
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

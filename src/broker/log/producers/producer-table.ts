import { min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { ProducerStateEntry } from './producer-state-entry.ts';
import type { MemoryAccount } from '../../../common/base/heap-bytes.ts';

/** {@link ProducerTable.thin} spares a producer until at least this many new ones have followed its last batch. */
const NEWEST_PRODUCERS = 100;
/** The growth of a table between two calls of {@link ProducerTable.thin}. It keeps their cost per producer constant. */
const GROWTH = 1.25;

/** The sum of the memory of several tables. */
export interface ProducerAccount extends MemoryAccount {
  readonly tables: Set<ProducerTable>;
}

/** The entries of one log's producers, and the memory that they take. */
export class ProducerTable {
  private readonly map = new Map<ProducerId, ProducerStateEntry>();
  private account: ProducerAccount | undefined;
  private bytes = 0;
  private newProducers = 0;
  /** The offsets of the last two new producers whose number was a multiple of {@link NEWEST_PRODUCERS}. */
  private marks: readonly [Offset, Offset] = [0, 0];
  private sizeAfterThinning = 0;

  get entries(): ReadonlyMap<ProducerId, ProducerStateEntry> {
    return this.map;
  }

  get(producerId: ProducerId): ProducerStateEntry | undefined {
    return this.map.get(producerId);
  }

  /** Replaces the entry of a producer, or removes it. */
  set(producerId: ProducerId, entry: ProducerStateEntry | undefined): void {
    this.grow((entry?.heapBytes ?? 0) - (this.map.get(producerId)?.heapBytes ?? 0));
    if (entry !== undefined) this.map.set(producerId, entry);
    else if (this.map.delete(producerId))
      this.sizeAfterThinning = Math.min(this.sizeAfterThinning, this.map.size);
  }

  /** Stores the entry after the batch at `offset`, and returns the entry before it. */
  put(entry: ProducerStateEntry, offset: Offset): ProducerStateEntry | undefined {
    const before = this.map.get(entry.producerId);
    this.map.set(entry.producerId, entry);
    this.grow(entry.heapBytes - (before?.heapBytes ?? 0));
    if (before === undefined && ++this.newProducers % NEWEST_PRODUCERS === 0)
      this.marks = [this.marks[1], offset];
    return before;
  }

  /** See {@link ProducerStateEntry.recall}. */
  recall(before: ReadonlyMap<ProducerId, ProducerStateEntry>, endOffset: Offset): void {
    for (const known of before.values()) {
      const entry = known.hasEarlierBatches ? this.map.get(known.producerId) : undefined;
      if (entry === undefined) continue;
      const { heapBytes } = entry;
      entry.recall(known, endOffset);
      this.grow(entry.heapBytes - heapBytes);
    }
  }

  private grow(bytes: number): void {
    this.bytes += bytes;
    if (this.account !== undefined) this.account.usedBytes += bytes;
  }

  /** Lets the memory of this table count for `account`, and no longer for an earlier one. */
  chargeTo(account: ProducerAccount | undefined): void {
    if (this.account !== undefined) this.account.usedBytes -= this.bytes;
    if (account !== undefined) account.usedBytes += this.bytes;
    this.account?.tables.delete(this);
    account?.tables.add(this);
    this.account = account;
  }

  get isDueForThinning(): boolean {
    return this.map.size > this.sizeAfterThinning * GROWTH + NEWEST_PRODUCERS;
  }

  /**
   * Removes expired producers while old batches are replayed or copied. A record that was just written can have an old
   * timestamp, so the latest writers stay, and all with a batch at or above `recentOffset`.
   */
  thin(recentOffset: Offset, isExpired: (entry: ProducerStateEntry) => boolean): void {
    const sparedOffset = min64(recentOffset, this.marks[0]);
    if (sparedOffset > 0) {
      for (const entry of this.map.values())
        if (isExpired(entry) && (entry.lastBatch?.lastOffset ?? -1) < sparedOffset)
          this.set(entry.producerId, undefined);
    }
    this.sizeAfterThinning = this.map.size;
  }
}

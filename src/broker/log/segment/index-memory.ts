/** The indexes of one segment, which can be unloaded because they can be read from disk again. */
export interface UnloadableIndexes {
  readonly memoryBytes: number;
  unload(): void;
}

/** Loaded indexes, in a list that is ordered by their last use. */
interface Entry {
  readonly indexes: UnloadableIndexes;
  bytes: number;
  older: Entry | undefined;
  newer: Entry | undefined;
}

/**
 * Limits the memory that the indexes of all segments use together. Above the limit it unloads the least recently used
 * indexes first. Every append touches its indexes, so a touch only relinks an entry and allocates nothing.
 */
export class IndexMemory {
  private readonly maxBytes: number;
  private readonly entries = new Map<UnloadableIndexes, Entry>();
  private oldest: Entry | undefined;
  private newest: Entry | undefined;
  private totalBytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.totalBytes;
  }

  touch(indexes: UnloadableIndexes): void {
    // Appends touch the indexes of the same segment again and again.
    if (indexes === this.newest?.indexes) return;
    const bytes = indexes.memoryBytes;
    if (bytes === 0) {
      this.forget(indexes);
      return;
    }
    let entry = this.entries.get(indexes);
    if (entry === undefined) {
      entry = { indexes, bytes: 0, older: undefined, newer: undefined };
      this.entries.set(indexes, entry);
    } else {
      this.unlink(entry);
    }
    this.totalBytes += bytes - entry.bytes;
    entry.bytes = bytes;
    this.linkAsNewest(entry);
    while (this.totalBytes > this.maxBytes && this.oldest !== entry) {
      const { indexes: evicted } = this.oldest!;
      evicted.unload();
      this.forget(evicted);
    }
  }

  forget(indexes: UnloadableIndexes): void {
    const entry = this.entries.get(indexes);
    if (entry === undefined) return;
    this.entries.delete(indexes);
    this.unlink(entry);
    this.totalBytes -= entry.bytes;
  }

  private unlink({ older, newer }: Entry): void {
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
  }

  private linkAsNewest(entry: Entry): void {
    entry.older = this.newest;
    entry.newer = undefined;
    if (this.newest === undefined) this.oldest = entry;
    else this.newest.newer = entry;
    this.newest = entry;
  }
}

/** The indexes of one segment, which can be unloaded because they can be read from disk again. */
export interface UnloadableIndexes {
  readonly memoryBytes: number;
  unload(): void;
}

/**
 * Limits the memory that the indexes of all segments use together. Above the limit it unloads the least recently used
 * indexes first.
 */
export class IndexMemory {
  private readonly maxBytes: number;
  /** The loaded indexes with their size in bytes, the least recently used first. */
  private readonly loaded = new Map<UnloadableIndexes, number>();
  private totalBytes = 0;
  private latest: UnloadableIndexes | undefined;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.totalBytes;
  }

  touch(indexes: UnloadableIndexes): void {
    // Appends touch the indexes of the same segment again and again.
    if (indexes === this.latest) return;
    this.forget(indexes);
    const bytes = indexes.memoryBytes;
    if (bytes === 0) return;
    this.latest = indexes;
    this.loaded.set(indexes, bytes);
    this.totalBytes += bytes;
    if (this.totalBytes > this.maxBytes) this.evict(indexes);
  }

  forget(indexes: UnloadableIndexes): void {
    const bytes = this.loaded.get(indexes);
    if (bytes === undefined) return;
    this.loaded.delete(indexes);
    this.totalBytes -= bytes;
    if (this.latest === indexes) this.latest = undefined;
  }

  private evict(keep: UnloadableIndexes): void {
    for (const indexes of this.loaded.keys()) {
      if (this.totalBytes <= this.maxBytes) return;
      if (indexes === keep) continue;
      indexes.unload();
      this.forget(indexes);
    }
  }
}

/** The objects around the bytes of one page. */
const PAGE_OVERHEAD_BYTES = 400;

/** A page of an index file, which can be read again. */
export interface CachedPage {
  readonly bytes: Buffer;
  usedLately: boolean;
  /** Makes the index forget the page. */
  evict(): void;
}

/**
 * Limits the memory of the cached pages of all indexes. Pages that were not used lately go first (second-chance
 * algorithm). A miss costs one small read, so the limit does not depend on the size of the logs.
 */
export class IndexMemory {
  private readonly maxBytes: number;
  private readonly pages = new Set<CachedPage>();
  private totalBytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.totalBytes;
  }

  add(page: CachedPage): void {
    const { pages, maxBytes } = this;
    pages.add(page);
    this.totalBytes += page.bytes.length + PAGE_OVERHEAD_BYTES;
    if (this.totalBytes <= maxBytes) return;
    // Evict several pages at a time, because each walk first passes over the slots of the evicted ones.
    for (const oldest of pages) {
      if (this.totalBytes <= maxBytes * 0.99) break;
      if (oldest.usedLately) {
        oldest.usedLately = false;
        pages.delete(oldest);
        pages.add(oldest);
      } else this.remove(oldest);
    }
  }

  remove(page: CachedPage): void {
    if (!this.pages.delete(page)) return;
    this.totalBytes -= page.bytes.length + PAGE_OVERHEAD_BYTES;
    page.evict();
  }
}

import { ALLOCATION_BYTES, VIEW_BYTES } from '../../../common/base/bytes/buffer-overhead.ts';

/** The objects around the bytes of one page. */
const PAGE_OVERHEAD_BYTES = ALLOCATION_BYTES + VIEW_BYTES + 250;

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
  /** 256, unless the limit is below 1 MiB. The short logs of the simulator thus have many pages too. */
  readonly pageEntries: number;
  /** The last entries of an index, which stay in memory after they were written. */
  readonly keptEntries: number;
  private readonly maxBytes: number;
  private readonly pages = new Set<CachedPage>();
  private totalBytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
    this.pageEntries = Math.min(256, Math.max(4, Math.floor(maxBytes / 4096)));
    this.keptEntries = Math.max(2, this.pageEntries >> 4);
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

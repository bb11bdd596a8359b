import type { SearchHit } from '../../search/search-events.ts';
import { memoryOf } from '../../search/tally.ts';

export const LIVE_HITS_MAX = 200;
/** The limit on the memory of the kept hits. One hit is always kept. */
const BYTES_MAX = 16 * 1024 * 1024;

/** The hits of a live view that wait to be sent. If too many come, the newest are kept and the others are counted. */
export class NewestHits {
  private hits: SearchHit[] = [];
  private bytes = 0;
  private skipped = 0;

  add(hit: SearchHit): void {
    this.hits.push(hit);
    this.bytes += memoryOf(hit.record);
    if (this.hits.length >= 2 * LIVE_HITS_MAX || this.bytes >= 2 * BYTES_MAX) this.dropOldest();
  }

  /** Hands out the hits, and the number of those that were dropped since the last call. */
  take(): { hits: SearchHit[]; skipped: number } {
    if (this.hits.length > LIVE_HITS_MAX) this.dropOldest();
    const { hits, skipped } = this;
    this.hits = [];
    this.bytes = 0;
    this.skipped = 0;
    return { hits, skipped };
  }

  private dropOldest(): void {
    const { hits } = this;
    // The partitions deliver in turns, so the last hits to arrive need not be the newest.
    hits.sort((a, b) => Number(a.record.timestamp) - Number(b.record.timestamp));
    while (hits.length > LIVE_HITS_MAX || (this.bytes > BYTES_MAX && hits.length > 1)) {
      this.bytes -= memoryOf(hits.shift()!.record);
      this.skipped++;
    }
  }
}

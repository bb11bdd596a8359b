/** A rate covers one or two windows. Apache Kafka's cover 30 to 60 s too. */
const WINDOW_MS = 30_000;

/** Computes the rate of a counter that starts at `total`. It samples the counter only when a page asks for the rate. */
export class RecentRate {
  private older: { readonly total: number; readonly atMs: number };
  private newer: { readonly total: number; readonly atMs: number };

  constructor(nowMs: number, total = 0) {
    this.older = { total, atMs: nowMs };
    this.newer = this.older;
  }

  /** The increase of the counter per second. `nowMs`: the monotonic clock. */
  of(total: number, nowMs: number): number {
    if (nowMs - this.newer.atMs >= WINDOW_MS) {
      this.older = this.newer;
      this.newer = { total, atMs: nowMs };
    }
    return ((total - this.older.total) * 1_000) / Math.max(1_000, nowMs - this.older.atMs);
  }
}

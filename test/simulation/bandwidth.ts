/** A line that carries a limited number of bytes per ms. Its users queue in the order in which they send. */
export class Bandwidth {
  private readonly bytesPerMs: number;
  private freeAtMs = 0;

  constructor(bytesPerMs: number) {
    this.bytesPerMs = bytesPerMs;
  }

  /** Queues `bytes`, and returns the time from `nowMs` until the last of them has left. */
  delayMs(bytes: number, nowMs: number): number {
    this.freeAtMs = Math.max(this.freeAtMs, nowMs) + bytes / this.bytesPerMs;
    return this.freeAtMs - nowMs;
  }
}

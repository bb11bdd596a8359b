import type { RateWindow } from './sampled-rate.ts';

/**
 * Kafka's `TokenBucket` (KIP-599). Tokens refill at a steady rate and accumulate for up to one window, which allows
 * bursts. The balance may go negative; later requests then wait until it is back at 0. Times are monotonic, in ms.
 */
export class TokenBucket {
  private readonly window: RateWindow;
  /** Below 0 is a debt. A new bucket is full. */
  private tokens = Number.POSITIVE_INFINITY;
  private updatedMs = Number.NEGATIVE_INFINITY;

  constructor(window: RateWindow) {
    this.window = window;
  }

  /** Takes `value` tokens. `bound` is the refill rate per second. */
  record(value: number, nowMs: number, bound: number): void {
    this.refill(nowMs, bound);
    this.tokens = Math.min(this.capacity(bound), this.tokens - value);
  }

  /** The time until the balance is back at 0, in rounded ms. */
  throttleMs(bound: number, nowMs: number): number {
    this.refill(nowMs, bound);
    return this.tokens < 0 ? Math.round((-this.tokens / bound) * 1_000) : 0;
  }

  private refill(nowMs: number, bound: number): void {
    const passedMs = nowMs - this.updatedMs;
    this.updatedMs = nowMs;
    this.tokens = Math.min(this.capacity(bound), this.tokens + (bound * passedMs) / 1_000);
  }

  private capacity(bound: number): number {
    const { samples, sampleMs } = this.window;
    return (samples * sampleMs * bound) / 1_000;
  }
}

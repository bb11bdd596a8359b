/** Delays between attempts, in ms, that grow by a factor with each failure, up to a limit. */
export class Backoff {
  private readonly firstMs: number;
  readonly maxMs: number;
  private readonly factor: number;

  constructor(firstMs: number, maxMs: number, factor = 2) {
    this.firstMs = firstMs;
    this.maxMs = maxMs;
    this.factor = factor;
  }

  /** The delay after this many earlier delays in a row: `firstMs` for 0. */
  delayMs(retries: number): number {
    // The exponent is limited because 0 times Infinity is NaN.
    return Math.min(this.firstMs * this.factor ** Math.min(retries, 64), this.maxMs);
  }
}

const BYTES_MIN = 64 * 1024;
const BYTES_FIRST = 1024 * 1024;
/** The size moves towards what the link carries in a time between these. */
const QUICK_MS = 1_500;
const SLOW_MS = 4_000;

/** Fits the size of fetches to their link: they fill a distant one, and are answered soon on a slow one. */
export class FetchSize {
  private readonly limitBytes: () => number;
  private bytes = BYTES_FIRST;

  constructor(limitBytes: () => number) {
    this.limitBytes = limitBytes;
  }

  get maxBytes(): number {
    return Math.max(BYTES_MIN, Math.floor(Math.min(this.bytes, this.limitBytes())));
  }

  onAnswer(bytes: number, elapsedMs: number): void {
    if (elapsedMs > SLOW_MS) this.bytes = this.maxBytes / 2;
    else if (elapsedMs < QUICK_MS) this.bytes = Math.max(this.bytes, 2 * bytes);
  }
}

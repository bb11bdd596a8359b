import { monotonicMs, setImmediate } from '../real-time.ts';

/** The bytes that all transfers together move in a turn of an idle event loop. They take about 0.2 ms. */
export const TURN_BYTES = 128 * 1024;
/** The further bytes for each ms that a turn has taken: uploads must keep up with a busy broker. */
const BYTES_PER_MS = 256 * 1024;
const TURN_MAX_BYTES = 4 * 1024 * 1024;

/** Spreads large uploads and downloads over turns of the event loop, so that they delay no other socket for long. */
export class TransferTurns {
  private readonly waiting: ((bytes: number) => void)[] = [];
  private isScheduled = false;

  /** Calls `proceed` in a later turn, with the number of bytes that it may move then. */
  wait(proceed: (bytes: number) => void): void {
    this.waiting.push(proceed);
    this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled || this.waiting.length === 0) return;
    this.isScheduled = true;
    const sinceMs = monotonicMs();
    setImmediate(() => {
      this.isScheduled = false;
      const bytes = Math.min(TURN_MAX_BYTES, TURN_BYTES + (monotonicMs() - sinceMs) * BYTES_PER_MS);
      const chosen = this.waiting.splice(0, Math.floor(bytes / TURN_BYTES));
      for (const proceed of chosen) proceed(Math.floor(bytes / chosen.length));
      this.schedule();
    });
  }
}

import {
  clearImmediate,
  clearTimeout,
  type Immediate,
  setImmediate,
  setTimeout,
  type Timeout,
} from '../real-time.ts';

/** Calls `onStall` when a transfer has made no progress for some time. */
export class StallTimer {
  private readonly onStall: (limitMs: number) => void;
  private limitMs = Infinity;
  private timer: Timeout | undefined;
  private verdict: Immediate | undefined;
  private isStopped = false;

  constructor(limitMs: number, onStall: (limitMs: number) => void) {
    this.onStall = onStall;
    this.restart(limitMs);
  }

  /** Notes progress. `limitMs` holds from now on. */
  restart(limitMs = this.limitMs): void {
    if (this.isStopped || limitMs === Infinity) return;
    clearImmediate(this.verdict);
    if (limitMs === this.limitMs) {
      this.timer?.refresh();
      return;
    }
    this.limitMs = limitMs;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      // The process itself may have stood still. The sockets are read once more before the verdict.
      this.verdict = setImmediate(() => this.onStall(limitMs));
    }, limitMs);
  }

  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
    clearImmediate(this.verdict);
  }
}

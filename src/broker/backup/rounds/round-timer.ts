import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';

/** After this time a new leader usually knows its high watermark, and the other elections of the event have arrived. */
const ELECTION_WAIT_MS = 1_000;
/** Elections start at most so many rounds in one interval. */
const EARLY_ROUNDS_MAX = 6;

/**
 * Starts the rounds of a broker: one in each interval, and an early one when it has become a leader. Rolling restarts
 * with drains can end leaderships sooner than an interval, so that regular rounds miss a partition again and again.
 */
export class RoundTimer {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly intervalMs: number;
  private readonly run: () => void;
  /** `undefined` before the start, and from a call of `run` until its end. */
  private timer: Timer | undefined;
  private isClosed = false;
  /** These times are on the monotonic clock. */
  private dueMs = Infinity;
  private lastRunMs = -Infinity;
  private electedMs = -Infinity;

  /** `run` must lead to a call of `runAfter` or `onRoundEnd`. */
  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>, intervalMs: number, run: () => void) {
    this.runtime = runtime;
    this.intervalMs = intervalMs;
    this.run = run;
  }

  runAfter(delayMs: number): void {
    this.runBy(this.runtime.clock.monotonicMs() + delayMs);
  }

  /** An incomplete round is repeated early for one interval after an election, which is its usual cause. */
  onRoundEnd(sinceMs: number, isComplete: boolean): void {
    const isEarly = !isComplete && sinceMs < this.electedMs + this.intervalMs;
    this.runBy(sinceMs + this.intervalMs / (isEarly ? EARLY_ROUNDS_MAX : 1));
  }

  onElection(): void {
    this.electedMs = this.runtime.clock.monotonicMs();
    const allowedMs = this.lastRunMs + this.intervalMs / EARLY_ROUNDS_MAX;
    this.dueMs = Math.min(this.dueMs, Math.max(this.electedMs + ELECTION_WAIT_MS, allowedMs));
    if (this.timer !== undefined) this.runBy(this.dueMs);
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private runBy(latestMs: number): void {
    if (this.isClosed) return;
    const { clock, timers } = this.runtime;
    this.dueMs = Math.min(this.dueMs, latestMs);
    this.timer?.cancel();
    this.timer = timers.after(Math.max(0, Math.ceil(this.dueMs - clock.monotonicMs())), () => {
      this.timer = undefined;
      this.dueMs = Infinity;
      this.lastRunMs = clock.monotonicMs();
      this.run();
    });
  }
}

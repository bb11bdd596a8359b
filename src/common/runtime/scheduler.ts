import type { Timer, Timers } from './runtime.ts';

/** Longer periods mean never. Kafka's default for some intervals is the largest possible number. */
const PERIOD_MAX_MS = 0x7fff_ffff;

/** Runs delayed and periodic work until {@link shutdown}. */
export class Scheduler {
  private readonly timers: Timers;
  private readonly waiting = new Set<Timer>();
  isStopped = false;

  constructor(timers: Timers) {
    this.timers = timers;
  }

  after(delayMs: number, work: () => void): void {
    if (this.isStopped) return;
    const timer = this.timers.after(delayMs, () => {
      this.waiting.delete(timer);
      work();
    });
    this.waiting.add(timer);
  }

  /** Runs `work` after each period. `undefined`: never. */
  every(periodMs: number | undefined, work: () => void): void {
    if (periodMs === undefined || periodMs > PERIOD_MAX_MS) return;
    this.after(periodMs, () => {
      work();
      this.every(periodMs, work);
    });
  }

  /** Runs `work` after `delayMs`, and again after each delay with which it resolves. It must not reject. */
  repeat(delayMs: number, work: () => Promise<number>): void {
    this.after(delayMs, () => void work().then(nextMs => this.repeat(nextMs, work)));
  }

  shutdown(): void {
    this.isStopped = true;
    for (const timer of this.waiting) timer.cancel();
    this.waiting.clear();
  }
}

import type { Clock, Timers } from '../../runtime/runtime.ts';

const SLEEP_MAX_MS = 0x7fff_ffff;

/** A set of pauses that can all be ended at once. */
export class Sleepers {
  private readonly timers: Timers;
  private readonly sleeping = new Set<() => void>();

  constructor(timers: Timers) {
    this.timers = timers;
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise(resolve => {
      const wake = (): void => {
        timer.cancel();
        this.sleeping.delete(wake);
        resolve();
      };
      const timer = this.timers.after(delayMs, wake);
      this.sleeping.add(wake);
    });
  }

  wakeAll(): void {
    for (const wake of [...this.sleeping]) wake();
  }
}

/** Delays the steps of all cleanings, so that together they do not exceed the configured rate. */
export class CleanerThrottle {
  private readonly clock: Clock;
  private readonly sleepers: Sleepers;
  private readonly bytesPerSecond: () => number;
  /** When all bytes so far would have been processed at the configured rate. Monotonic clock, ms. */
  private dueMs = 0;

  constructor(clock: Clock, sleepers: Sleepers, bytesPerSecond: () => number) {
    this.clock = clock;
    this.sleepers = sleepers;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Forgets the bytes so far. Call it when the rate changes. */
  forget(): void {
    this.dueMs = 0;
  }

  /** Counts `bytes` that a step has processed since `startMs`, and waits if that was faster than the rate. */
  async pass(bytes: number, startMs: number): Promise<void> {
    const nowMs = this.clock.monotonicMs();
    this.dueMs = Math.max(this.dueMs, startMs) + (bytes / this.bytesPerSecond()) * 1000;
    // With a rate of 0 this waits until the rate changes.
    if (this.dueMs > nowMs) await this.sleepers.sleep(Math.min(this.dueMs - nowMs, SLEEP_MAX_MS));
  }
}

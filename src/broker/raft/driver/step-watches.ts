import type { Timers } from '../../../common/runtime/runtime.ts';

/** Conditions that the driver checks after each step of the core, until they hold or their time is over. */
export class StepWatches {
  private readonly timers: Timers;
  private readonly watches = new Set<() => boolean>();
  private checking = false;

  constructor(timers: Timers) {
    this.timers = timers;
  }

  /**
   * Calls `isDone` now and after each step until it returns true. If it has not after `timeoutMs`, calls `onTimeout`
   * instead.
   */
  add(isDone: () => boolean, timeoutMs: number, onTimeout: () => void): void {
    const watch = (): boolean => {
      if (!isDone()) return false;
      timer.cancel();
      return true;
    };
    const timer = this.timers.after(timeoutMs, () => {
      if (this.watches.delete(watch)) onTimeout();
    });
    if (!watch()) this.watches.add(watch);
  }

  /** Checks all conditions. A step that is taken while they are checked does not check them again. */
  check(): void {
    if (this.checking || this.watches.size === 0) return;
    this.checking = true;
    for (const watch of this.watches) if (watch()) this.watches.delete(watch);
    this.checking = false;
  }
}

import type { Runtime, Timer } from '../../common/runtime/runtime.ts';

/** Runs a search for idle state once in each interval, and at once when a memory budget is nearly full. */
export class IdleSweep {
  private readonly runtime: Runtime;
  private readonly intervalMs: () => number;
  private readonly sweep: () => Promise<void>;
  /** `undefined` during a sweep. */
  private timer: Timer | undefined;
  private isClosed = false;
  private readonly hurry = (): void => {
    if (this.timer !== undefined) this.schedule(0);
  };

  constructor(runtime: Runtime, intervalMs: () => number, sweep: () => Promise<void>) {
    this.runtime = runtime;
    this.intervalMs = intervalMs;
    this.sweep = sweep;
    runtime.memory.reliefs.add(this.hurry);
    this.schedule(intervalMs());
  }

  close(): void {
    this.isClosed = true;
    this.runtime.memory.reliefs.delete(this.hurry);
    this.timer?.cancel();
  }

  private schedule(delayMs: number): void {
    if (this.isClosed) return;
    this.timer?.cancel();
    this.timer = this.runtime.timers.after(delayMs, () => {
      this.timer = undefined;
      void this.sweep().finally(() => this.schedule(this.intervalMs()));
    });
  }
}

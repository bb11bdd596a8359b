import type { Runtime } from '../../runtime/runtime.ts';
import { sleep } from '../../runtime/waits.ts';

const PAUSE_MS = 100;

/** Paces the attempts at one operation, and limits their total time. The time counts from the construction. */
export class RetryTimer {
  private readonly runtime: Runtime;
  private readonly deadlineMs: number;
  private readonly pauseMs: number;

  constructor(runtime: Runtime, timeoutMs: number, pauseMs = PAUSE_MS) {
    this.runtime = runtime;
    this.deadlineMs = runtime.clock.monotonicMs() + timeoutMs;
    this.pauseMs = pauseMs;
  }

  get isExpired(): boolean {
    return this.runtime.clock.monotonicMs() >= this.deadlineMs;
  }

  /** Waits until the next attempt is due. */
  pause(): Promise<void> {
    return sleep(this.runtime.timers, this.pauseMs);
  }
}

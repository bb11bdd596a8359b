import type { Clock } from '../../../common/runtime/runtime.ts';
import type { Sleepers } from '../../../common/runtime/waits.ts';

const SLEEP_MAX_MS = 0x7fff_ffff;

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

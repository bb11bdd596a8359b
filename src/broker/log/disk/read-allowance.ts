import type { Clock, Timers } from '../../../common/runtime/runtime.ts';

export const READ_ALLOWANCE_BYTES = 2 * 1024 * 1024;
const READ_ALLOWANCE_MS = 5;

/**
 * Limits the reads on the event loop from one log directory in each turn, by bytes and by time. A small read from the
 * page cache is cheapest there, but one request can need thousands, and any of them may have to wait for the disk.
 */
export class ReadAllowance {
  private readonly clock: Clock;
  private readonly timers: Timers;
  private bytes = 0;
  private spentMs = 0;
  private isRenewing = false;

  constructor(clock: Clock, timers: Timers) {
    this.clock = clock;
    this.timers = timers;
  }

  covers(bytes: number): boolean {
    return this.bytes + bytes <= READ_ALLOWANCE_BYTES && this.spentMs < READ_ALLOWANCE_MS;
  }

  /** Runs `read`, which returns the number of bytes read. */
  spend(read: () => number): number {
    if (!this.isRenewing) this.timers.soon(this.renew);
    this.isRenewing = true;
    const startMs = this.clock.monotonicMs();
    const count = read();
    this.bytes += count;
    this.spentMs += this.clock.monotonicMs() - startMs;
    return count;
  }

  private readonly renew = (): void => {
    this.bytes = 0;
    this.spentMs = 0;
    this.isRenewing = false;
  };
}

import type { Clock, Timer, Timers } from '../runtime.ts';
import { coreWaits } from './core-waits.ts';
import { clearTimeout, monotonicMs, setImmediate, setTimeout, type Timeout, wallMs } from './real-time.ts';

/** `setTimeout` treats a longer delay as 1 ms. */
const TIMEOUT_MAX_MS = 0x7fff_ffff;
/** A delay of at least this many ms gets one more, so that its timer does not fire early and wake the process twice. */
const PADDED_MIN_MS = 100;

export class NodeClock implements Clock {
  wallMs(): number {
    return wallMs();
  }

  monotonicMs(): number {
    return monotonicMs();
  }

  coreWaitMs(): number {
    return coreWaits.totalMs();
  }
}

class NodeTimer implements Timer {
  private readonly dueMs: number;
  private readonly callback: () => void;
  private handle: Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.dueMs = monotonicMs() + delayMs;
    this.callback = callback;
    this.handle = this.arm(delayMs);
  }

  private arm(delayMs: number): Timeout {
    const wholeMs = Math.ceil(delayMs) + (delayMs >= PADDED_MIN_MS ? 1 : 0);
    return setTimeout(this.fire, Math.min(Math.max(0, wholeMs), TIMEOUT_MAX_MS));
  }

  // Node's timers count whole milliseconds and may fire a little early. In that case, wait for the remainder.
  private readonly fire = (): void => {
    const leftMs = this.dueMs - monotonicMs();
    if (leftMs > 0) this.handle = this.arm(leftMs);
    else this.callback();
  };

  cancel(): void {
    clearTimeout(this.handle);
  }
}

export class NodeTimers implements Timers {
  after(delayMs: number, callback: () => void): Timer {
    return new NodeTimer(delayMs, callback);
  }

  soon(callback: () => void): void {
    setImmediate(callback);
  }
}

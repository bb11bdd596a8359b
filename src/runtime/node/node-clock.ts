import { openSync, readSync } from 'node:fs';
import type { Clock, Timer, Timers } from '../runtime.ts';

/** `setTimeout` treats a longer delay as 1 ms. */
const TIMEOUT_MAX_MS = 0x7fff_ffff;

/** Linux's account of the calling thread: ns on a core, ns of waiting for one, and the number of turns. */
const SCHEDULER_STATISTICS = '/proc/thread-self/schedstat';
const NS_PER_MS = 1e6;
const statistics = Buffer.alloc(64);
/** Stays open for the life of the thread. `undefined` before its first use; `null` if the system has no such file. */
let statisticsFile: number | null | undefined;

export class NodeClock implements Clock {
  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  coreWaitMs(): number {
    if (statisticsFile === null) return 0;
    try {
      statisticsFile ??= openSync(SCHEDULER_STATISTICS, 'r');
      const length = readSync(statisticsFile, statistics, 0, statistics.length, 0);
      return Number(statistics.toString('latin1', 0, length).split(' ')[1]) / NS_PER_MS || 0;
    } catch {
      statisticsFile = null;
      return 0;
    }
  }
}

class NodeTimer implements Timer {
  private readonly dueMs: number;
  private readonly callback: () => void;
  private handle: NodeJS.Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.dueMs = performance.now() + delayMs;
    this.callback = callback;
    this.handle = this.arm(delayMs);
  }

  private arm(delayMs: number): NodeJS.Timeout {
    return setTimeout(this.fire, Math.min(Math.max(0, Math.ceil(delayMs)), TIMEOUT_MAX_MS));
  }

  // Node's timers count whole milliseconds and may fire a little early. In that case, wait for the remainder.
  private readonly fire = (): void => {
    const leftMs = this.dueMs - performance.now();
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

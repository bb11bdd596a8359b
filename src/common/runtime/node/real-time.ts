import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';

/*
 * Clocks and timers that keep real time in a test with fake timers, where `createCluster` shares the process. Test
 * runners replace the globals and the exports of node:timers, before or after this module is loaded. So the functions
 * are taken once, and one that is already a fake is replaced by a route that the fakes leave alone.
 */

/** A pending call of {@link setTimeout}. */
export interface Timeout {
  /** Starts the delay again, also if the callback has been called. */
  refresh(): unknown;
  /** Lets the process end while the call is pending. It is absent where a test has faked Node's timers. */
  unref?(): unknown;
}

/** A pending call of {@link setImmediate}. */
export type Immediate = object;

interface TimerFunctions {
  setTimeout(callback: () => void, delayMs: number): Timeout;
  clearTimeout(timeout: Timeout | undefined): void;
  setImmediate(callback: () => void): Immediate;
  clearImmediate(immediate: Immediate | undefined): void;
}

/** A fake has another name than the original (node:test, Jest's spies), or refers to its clock (vitest, Jest, Sinon). */
function isOriginal<Name extends string>(owner: Record<Name, object>, name: Name): boolean {
  return (owner[name] as { name: string }).name === name && !('clock' in owner[name]);
}

/** node:test fakes `scheduler.wait` on the object, and leaves its prototype alone. */
const realScheduler = Object.getPrototypeOf(scheduler) as {
  wait(delayMs: number, options: { signal: AbortSignal }): Promise<void>;
  yield(): Promise<void>;
};

class ScheduledTimeout implements Timeout {
  private readonly callback: () => void;
  private readonly delayMs: number;
  private waiting = new AbortController();
  private isCleared = false;

  constructor(callback: () => void, delayMs: number) {
    this.callback = callback;
    this.delayMs = delayMs;
    this.refresh();
  }

  refresh(): void {
    if (this.isCleared) return;
    this.waiting.abort();
    this.waiting = new AbortController();
    const { signal } = this.waiting;
    realScheduler.wait.call(scheduler, this.delayMs, { signal }).then(
      () => signal.aborted || this.callback(),
      () => {},
    );
  }

  clear(): void {
    this.isCleared = true;
    this.waiting.abort();
  }
}

/** The timers on top of `scheduler`. They cost a promise each, so they serve only where the others are fakes. */
function scheduledTimers(): TimerFunctions {
  const cleared = new WeakSet<Immediate>();
  return {
    setTimeout: (callback, delayMs) => new ScheduledTimeout(callback, delayMs),
    clearTimeout: timeout => (timeout as ScheduledTimeout | undefined)?.clear(),
    setImmediate(callback) {
      const immediate: Immediate = realScheduler.yield
        .call(scheduler)
        .then(() => cleared.has(immediate) || callback());
      return immediate;
    },
    clearImmediate: immediate => void (immediate && cleared.add(immediate)),
  };
}

const TIMER_NAMES = ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate'] as const;

export const { setTimeout, clearTimeout, setImmediate, clearImmediate } = TIMER_NAMES.every(name =>
  isOriginal(timers, name),
)
  ? (timers as TimerFunctions)
  : scheduledTimers();

/** The real `Date.now`. A new context has a `Date` of its own. */
export const wallMs: () => number = /^function now\(\) \{\s*\[native code\]/.test(String(Date.now))
  ? Date.now
  : runInNewContext('Date.now');

/** The real `performance.now`. Fakes replace the global, and spies shadow the method of the prototype. */
export const monotonicMs: () => number = (
  (Object.getPrototypeOf(performance) as Partial<typeof performance>).now ?? performance.now
).bind(performance);

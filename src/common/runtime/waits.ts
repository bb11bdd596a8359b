import type { Timers } from './runtime.ts';

/** Resolves when the event loop has handled its I/O. */
export function nextTurn(timers: Pick<Timers, 'soon'>): Promise<void> {
  return new Promise(resolve => timers.soon(resolve));
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. Never rejects. */
export function sleep(timers: Pick<Timers, 'after'>, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = timers.after(delayMs, end);
    signal?.addEventListener('abort', end);
  });
}

/** Settles like `work`, but resolves to `undefined` after `limitMs`. The work goes on; a later failure is ignored. */
export function within<T>(timers: Timers, limitMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(limitMs, () => resolve(undefined));
    void work.then(resolve, reject).finally(() => timer.cancel());
  });
}

/** A set of sleeps that can all be ended at once. Unlike an abort, that does not affect later sleeps. */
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

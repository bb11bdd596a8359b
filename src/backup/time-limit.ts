import type { Timers } from '../runtime/runtime.ts';

/** Waits for `work`, but at most `limitMs`. Resolves with whether it has ended. A later failure is ignored. */
export function endsWithin(timers: Timers, limitMs: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(limitMs, () => resolve(false));
    work.then(() => resolve(true), reject).finally(() => timer.cancel());
  });
}

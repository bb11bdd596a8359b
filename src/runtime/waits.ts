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

import type { Runtime } from '../runtime/runtime.ts';

const TURN_MS = 2;

/** Returns a function for long loops to await. It lets the event loop run once the loop has worked for 2 ms. */
export function pacer({ clock, timers }: Pick<Runtime, 'clock' | 'timers'>): () => Promise<void> {
  let untilMs = 0;
  return async () => {
    if (clock.monotonicMs() < untilMs) return;
    await new Promise<void>(resolve => timers.soon(resolve));
    untilMs = clock.monotonicMs() + TURN_MS;
  };
}

import { runInThisContext } from 'node:vm';
import type { Timer, Timers } from '../runtime.ts';

/** How often {@link runFakeTicks} looks for a fake, and how often it runs the callbacks of one. */
const LOOK_MS = 50;
const RUN_MS = 1;

/** The fake `process.nextTick` of vitest, Jest and Sinon. */
interface FakeNextTick {
  readonly clock?: { runMicrotasks?(): void };
}

/**
 * Runs the callbacks that wait in a fake `process.nextTick`, until the result is cancelled. Node's own sockets and
 * streams call that function, so with a fake no byte would move. The fake time does not advance.
 */
export function runFakeTicks(timers: Timers): Timer {
  // Jest gives each test a copy of `process`. A fake in that copy does not reach Node.
  const realProcess = runInThisContext('process') as NodeJS.Process;
  let timer: Timer;
  const look = (): void => {
    const { clock } = realProcess.nextTick as FakeNextTick;
    timer = timers.after(clock === undefined ? LOOK_MS : RUN_MS, look);
    clock?.runMicrotasks?.();
  };
  look();
  return { cancel: () => timer.cancel() };
}

import { setTimeout as sleep } from 'node:timers/promises';

/** Returns true as soon as `condition` holds, or false after `limitMs`. */
export async function holdsWithin(
  limitMs: number,
  condition: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const deadline = performance.now() + limitMs;
  while (!(await condition())) {
    if (performance.now() > deadline) return false;
    await sleep(50);
  }
  return true;
}

/** Waits for something that takes seconds at most. Throws an error that names `what` after 90 s. */
export async function waitUntil(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await holdsWithin(90_000, condition))) throw new Error(`waited in vain for: ${what}`);
}

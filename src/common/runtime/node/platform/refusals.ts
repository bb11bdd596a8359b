import type { DiskError } from '../../runtime.ts';
import { setTimeout } from '../real-time.ts';

/*
 * Windows refuses to rename or remove a file while a virus scanner, an indexer or a backup has it open. The refusal
 * also reaches containers and other systems through shared folders, so the retries do not depend on the system.
 */

const REFUSALS = ['EPERM', 'EACCES', 'EBUSY'];
/** The pauses between the attempts: 1.5 s in all. */
const PAUSES_MS = [0, 10, 40, 150, 300, 500, 500];

/** Calls `change` until it is not refused. The pauses block the thread. Throws the last refusal. */
export function outlastRefusalsSync(change: (isRetry: boolean) => void): void {
  for (let attempt = 0; ; attempt++) {
    try {
      change(attempt > 0);
      return;
    } catch (error) {
      blockFor(pauseAfter(error, attempt));
    }
  }
}

/** As {@link outlastRefusalsSync}, but the event loop runs during the pauses. */
export async function outlastRefusals(change: (isRetry: boolean) => Promise<void> | void): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await change(attempt > 0);
    } catch (error) {
      const pauseMs = pauseAfter(error, attempt);
      await new Promise<void>(resolve => setTimeout(resolve, pauseMs));
    }
  }
}

export function isRefusal(error: unknown): boolean {
  return REFUSALS.includes((error as DiskError).code ?? '');
}

export function blockFor(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Throws `error` if no further attempt is made. */
function pauseAfter(error: unknown, attempt: number): number {
  const pauseMs = PAUSES_MS[attempt];
  if (pauseMs === undefined || !isRefusal(error)) throw error;
  return pauseMs;
}

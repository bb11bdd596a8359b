import { coreWaits } from '../../../src/common/runtime/node/core-waits.ts';

/** The bound of X9: no input holds the event loop for this long. */
export const TURN_MAX_MS = 250;

/** A clock that stands still while this thread waits for a core, so that other processes do not lengthen a turn. */
export function ownTimeMs(): number {
  return performance.now() - coreWaits.totalMs();
}

import type { Int64 } from '../../../../common/base/int64.ts';

/**
 * The time since a timestamp in the records of a group, ms; infinite for 0, which means never.
 *
 * A timestamp in the future is infinitely old too. It comes from a coordinator whose clock was ahead, or this clock was
 * set back. Waiting for it would leave the group without an assignment until the clock catches up.
 */
export function elapsedMs(timestampMs: Int64, nowMs: number): number {
  return timestampMs === 0 || timestampMs > nowMs ? Infinity : nowMs - Number(timestampMs);
}

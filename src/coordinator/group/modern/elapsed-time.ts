import type { Int64 } from '../../../base/int64.ts';

/**
 * The time since a timestamp in the records of a group, ms; infinite for 0, which stands for never.
 *
 * A timestamp in the future is infinitely old too. It comes from a coordinator whose clock was ahead, or this clock was
 * set back: a group that waited for it would get no assignment for as long as the clocks differ.
 */
export function elapsedMs(timestampMs: Int64, nowMs: number): number {
  return timestampMs === 0 || timestampMs > nowMs ? Infinity : nowMs - Number(timestampMs);
}

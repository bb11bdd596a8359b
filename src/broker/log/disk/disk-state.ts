/** How far the event loop must stay away from the disk at some path. */
export interface DiskState {
  /** The disk was not slow lately, and has carried out all changes. Otherwise a write could block the loop. */
  readonly isFast: boolean;
  /** Changes are deferred, and reads must run off the loop. A slow disk defers none while it is loaded or full. */
  readonly defers: boolean;
  /** Deferred changes are pending, so a synchronous read could miss bytes that were written. */
  readonly isBehind: boolean;
}

export const FAST: DiskState = { isFast: true, defers: false, isBehind: false };
export const SLOW: DiskState = { isFast: false, defers: false, isBehind: false };
export const DEFERRING: DiskState = { isFast: false, defers: true, isBehind: false };
export const BEHIND: DiskState = { isFast: false, defers: true, isBehind: true };

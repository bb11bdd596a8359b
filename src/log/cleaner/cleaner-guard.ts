import type { Offset } from '../../base/int64.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** Lets another part of the broker keep records from the cleaner. */
export interface CleanerGuard {
  /** Only records below this offset may replace older ones now; `undefined` if there is no limit. */
  limitOf(log: UnifiedLog): Offset | undefined;
  /** Whether a cleaning that begins now must keep all tombstones and markers, also the expired ones. */
  keepsTombstones(log: UnifiedLog): boolean;
  /** A cleaning begins in which the records below `upTo` replace older ones. */
  onCleaning(log: UnifiedLog, upTo: Offset): void;
}

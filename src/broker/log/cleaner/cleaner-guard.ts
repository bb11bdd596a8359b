import type { Offset } from '../../../common/base/int64.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** Lets another part of the broker keep records from the cleaner, and from the removal of deleted segments. */
export interface CleanerGuard {
  /** Only records below this offset may replace older ones now; `undefined` if there is no limit. */
  limitOf(log: UnifiedLog): Offset | undefined;
  /** Whether a cleaning that begins now must keep all tombstones and markers, also the expired ones. */
  keepsTombstones(log: UnifiedLog): boolean;
  /** The offset from which segments below the log start must stay; `undefined` if all may go. */
  firstKeptDeleted(log: UnifiedLog): Offset | undefined;
  /** A cleaning begins in which the records below `upTo` replace older ones. */
  onCleaning(log: UnifiedLog, upTo: Offset): void;
}

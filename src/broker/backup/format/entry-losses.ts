import { add64 } from '../../../common/base/int64.ts';
import { epochAt } from '../../tiered/lineage.ts';
import type { PartitionEntry } from './backup-format.ts';

/*
 * A leader that is cut off from its cluster can write an entry after its successor's first one. The later leader epoch
 * hides that entry from every restore. If the successor lacks its records, the entry stays in its manifest, and its
 * objects stay in the store, until a leader has pinned it and says so in `pinnedLosses`.
 */

/** Whether the log of the entry `later` is known to lack records of `earlier`, the entry of a leader before it. */
export function lacksRecords(later: PartitionEntry, earlier: PartitionEntry): boolean {
  if (!hasRecords(earlier) || later.leaderEpoch <= earlier.leaderEpoch) return false;
  const [ours, theirs] = [epochAt(later.epochs, add64(earlier.endOffset, -1)), lastEpochOf(earlier)];
  return beginsWithin(later, earlier) || (ours !== undefined && theirs !== undefined && ours !== theirs);
}

/** Whether `later` lacks records of `earlier` that no pin has kept yet. */
export function isUnpinnedLoss(later: PartitionEntry, earlier: PartitionEntry): boolean {
  const isPinned = later.pinnedLosses.some(
    ({ leaderEpoch, endOffset }) => leaderEpoch === earlier.leaderEpoch && endOffset >= earlier.endOffset,
  );
  return !isPinned && lacksRecords(later, earlier);
}

export function hasRecords({ logStartOffset, endOffset, isLeftOut }: PartitionEntry): boolean {
  return endOffset > logStartOffset && !isLeftOut;
}

/**
 * Whether a later leader has begun below the end of `earlier`. Its log forgets that when it deletes those offsets. The
 * last entry of a stopping broker of an older release can end with records of its successors.
 */
export function beginsWithin(
  { leaderEpoch, epochStartOffset }: Pick<PartitionEntry, 'leaderEpoch' | 'epochStartOffset'>,
  earlier: PartitionEntry,
): boolean {
  const isLater = leaderEpoch > Math.max(earlier.leaderEpoch, lastEpochOf(earlier) ?? -1);
  return isLater && epochStartOffset >= 0 && epochStartOffset < earlier.endOffset;
}

/** The leader epoch of the last record of an entry. */
function lastEpochOf({ epochs, endOffset }: PartitionEntry): number | undefined {
  return epochAt(epochs, add64(endOffset, -1));
}

import { add64, max64, type Offset } from '../../../common/base/int64.ts';
import type { Lineage } from '../../tiered/lineage.ts';
import type { PartitionEntry } from './backup-format.ts';

/*
 * An entry names its remote segments, because leader epochs cannot tell them from those of other clusters in the store.
 * Clusters that were restored from one backup use the same epochs for different records, and a restore turns commit
 * markers into aborts without changing their epoch.
 */

/** A restore skips so many: the original may have had more elections, whose epochs clients remember. */
export const SKIPPED_LEADER_EPOCHS = 1_000;

export type NamedSegments = Pick<PartitionEntry, 'segmentIds' | 'tieredEndOffset'>;

export const UNKNOWN_SEGMENTS: NamedSegments = { segmentIds: null, tieredEndOffset: -1 };

/** The remote segments of a log for its next entry. `lineage` is `undefined` if the log is not tiered. */
export function namedSegments(
  lineage: Pick<Lineage, 'segments' | 'firstMissingFrom'> | 'not-loaded' | undefined,
  { logStartOffset, baseOffset }: { readonly logStartOffset: Offset; readonly baseOffset: Offset },
  previous?: PartitionEntry,
): NamedSegments {
  if (lineage === 'not-loaded') {
    if (previous === undefined || baseOffset > max64(previous.tieredEndOffset, logStartOffset))
      return UNKNOWN_SEGMENTS;
    return { segmentIds: previous.segmentIds, tieredEndOffset: previous.tieredEndOffset };
  }
  const segments = lineage?.segments.filter(({ endOffset }) => endOffset >= logStartOffset) ?? [];
  // The catalog may have lost segments that the store still has. The earlier names stay as long as there is a gap.
  const hasGap = lineage !== undefined && lineage.firstMissingFrom(logStartOffset) < baseOffset;
  const earlier = hasGap && previous !== undefined ? previous.segmentIds : [];
  if (earlier === null) return UNKNOWN_SEGMENTS;
  return {
    segmentIds: [...new Set([...earlier, ...segments.map(({ id }) => id)])],
    tieredEndOffset: segments.reduce<Offset>((end, { endOffset }) => max64(end, add64(endOffset, 1)), -1),
  };
}

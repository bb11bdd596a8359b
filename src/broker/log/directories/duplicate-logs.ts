import type { Uuid } from '../../../common/base/uuid.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** Whether to keep `one` rather than `other`, two copies of the same partition. */
export function isBetterCopy(one: UnifiedLog, other: UnifiedLog, topicId: Uuid | undefined): boolean {
  const isOfTopic = one.topicId === topicId;
  if (isOfTopic !== (other.topicId === topicId)) return isOfTopic;
  const epochs = (one.latestEpoch ?? -1) - (other.latestEpoch ?? -1);
  if (epochs !== 0) return epochs > 0;
  if (one.logEndOffset !== other.logEndOffset) return one.logEndOffset > other.logEndOffset;
  // Two equal copies remain when a move between log directories was interrupted at its end. Keep the higher log start
  // offset, so that deleted records stay deleted.
  return one.logStartOffset > other.logStartOffset;
}

/** Whether `kept` has all offsets of `other` in the same leader epoch, and no known corruption. */
export function covers(kept: UnifiedLog, other: UnifiedLog): boolean {
  const { topicId, localLogStartOffset, logEndOffset, latestEpoch } = other;
  if (topicId === undefined || topicId !== kept.topicId || kept.corruption.all.length > 0) return false;
  const end = latestEpoch === undefined ? undefined : kept.endOffsetForEpoch(latestEpoch);
  const hasEnd = end !== undefined && end.leaderEpoch === latestEpoch && end.offset >= logEndOffset;
  return other.sizeInBytes === 0 || (hasEnd && kept.localLogStartOffset <= localLogStartOffset);
}

export function endsOf(kept: UnifiedLog, other: UnifiedLog) {
  return {
    usedEpoch: kept.latestEpoch,
    usedEnd: kept.logEndOffset,
    setAsideEpoch: other.latestEpoch,
    setAsideEnd: other.logEndOffset,
  };
}

import { add64, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { epochAt, type Lineage } from '../../tiered/lineage.ts';
import type { RemoteSegment } from '../../tiered/remote-segment.ts';
import { type PartitionEntry, type Piece, SEALED, sizeOfPieces } from '../format/backup-format.ts';

/**
 * A restore may have to turn the commits of this last period into aborts, and cannot change a remote segment. So the
 * backup of a transactional partition keeps the records of this period, even if they are in the tier too.
 */
export const RECENT_MS = 150_000;

/** The level of a round that merges all small pieces. */
export const TOP_LEVEL = 4;
/** So many pieces of one level become one piece of the next level. */
const MERGE_WIDTH = 8;
/** A compacted log is copied anew if more small pieces cannot be merged, or one of them is older. */
const UNMERGED_MAX = 64;
const UNMERGED_MAX_MS = 86_400_000;

/** Every 8th round has level 1, every 64th level 2, and so on. A round merges the small pieces of lower levels. */
export function levelOfRound(round: number): number {
  let level = 0;
  while (level < TOP_LEVEL && round % MERGE_WIDTH ** (level + 1) === 0) level++;
  return level;
}

export type PlannedLog = Pick<
  UnifiedLog,
  'logStartOffset' | 'localLogStartOffset' | 'logEndOffset' | 'epochEntries' | 'sizeInBytes'
> & { readonly config: Pick<LogConfig, 'cleanupPolicy'> };

/** The cleaner's progress at the start of a round. The records that the round reads are at least as clean. */
export type CleanerProgress = Pick<PartitionEntry, 'cleanOffset' | 'removedOffset'>;

/** How far a log is compacted. Each offset is exclusive, and bounds the records that have replaced older ones. */
export interface Compaction extends CleanerProgress {
  /** The cleanings that this replica knows of. */
  readonly knownTo: Offset;
  /** All cleanings that there may have been, on any replica. */
  readonly upperBound: Offset;
  /** Whether a restore is not expected to lack or undo a record below `upperBound`. */
  readonly isSettled: boolean;
  /** Whether a cleaning has passed its limit during this round. */
  readonly isOverrun: boolean;
}

/** The range of an untiered log, with the recently deleted records that its backup keeps. */
export interface DeletedRecords {
  /** The log start when the round began, unless retention has passed it since. */
  readonly baseOffset: Offset;
  /** The backup should have the records from here on. */
  readonly keptFrom: Offset;
  /** The disk has them from here on. */
  readonly readableFrom: Offset;
}

export interface UploadRequest {
  readonly log: PlannedLog;
  readonly compaction: Pick<Compaction, 'knownTo' | 'isSettled'> & CleanerProgress;
  /** The finished remote segments; `undefined` if the topic is not tiered. */
  readonly lineage: Pick<Lineage, 'chain' | 'firstMissingFrom'> | 'not-loaded' | undefined;
  /** `undefined` if the topic is tiered. `isSameEpoch`: whether this leader has written `previous`. */
  readonly deleted?: (DeletedRecords & { readonly isSameEpoch: boolean }) | undefined;
  readonly highWatermark: Offset;
  readonly isTransactional: boolean;
  /** The last entry for the partition, from any leader. */
  readonly previous: PartitionEntry | undefined;
  /** The objects that the store has lost. */
  readonly missing: ReadonlySet<string>;
  readonly level: number;
  readonly nowMs: number;
}

/** The next entry of a partition has the pieces `kept`, and new ones with the records in [`from`, `endOffset`). */
export interface UploadPlan {
  readonly baseOffset: Offset;
  readonly kept: readonly Piece[];
  readonly from: Offset;
  readonly endOffset: Offset;
}

/** Decides what a round uploads from a log. Pieces are merged by copying their records from the log again. */
export function planUpload(request: UploadRequest): UploadPlan {
  const { log, compaction, deleted, previous, missing, level } = request;
  const old = previous?.pieces ?? [];
  const agreeing = leading(old, piece => isInLog(piece.endOffset, previous!, log));
  const usable = leading(agreeing, ({ object }) => !missing.has(object));
  // The high watermark of a new leader can be below records that the leader before it has committed.
  const committed = max64(request.highWatermark, usable.at(-1)?.endOffset ?? 0);
  const baseOffset = deleted?.baseOffset ?? baseOf(request, usable, committed);
  const { keptFrom, readableFrom } = deleted ?? { keptFrom: baseOffset, readableFrom: baseOffset };
  const needed = usable.filter(({ endOffset }) => endOffset > keptFrom);
  const neededTo = needed.at(-1)?.endOffset ?? -1;
  // Below the log start, no leader epoch shows that the pieces of an earlier leader are from this log.
  const isJoined = neededTo > log.logStartOffset || deleted?.isSameEpoch !== false;
  let kept = isJoined && neededTo >= readableFrom && needed[0]!.startOffset <= readableFrom ? needed : [];

  const isMerged = (piece: Piece): boolean =>
    piece.level !== SEALED &&
    (piece.level < level || level === TOP_LEVEL) &&
    max64(piece.startOffset, keptFrom) >= (deleted?.readableFrom ?? log.localLogStartOffset);
  // Until the compaction is settled, the records in the store are safer than those in the log.
  const isSettled = compaction.isSettled && !isCleanerBehind(request);
  if (isSettled || kept.filter(({ level }) => level !== SEALED).length > 2 * UNMERGED_MAX) {
    // A cleaned part of the log may have lost a tombstone or a marker that the pieces before it need.
    const stays = (piece: Piece): boolean => !isMerged(piece) || piece.startOffset < compaction.knownTo;
    kept = kept.every(isMerged) ? [] : kept.slice(0, kept.findLastIndex(stays) + 1);
    if (hasRemovedRecords(request, kept) || isWasteful(request, kept)) kept = [];
  }
  return {
    baseOffset,
    kept,
    from: kept.at(-1)?.endOffset ?? readableFrom,
    endOffset: max64(committed, baseOffset),
  };
}

function leading(pieces: readonly Piece[], holds: (piece: Piece) => boolean): readonly Piece[] {
  const end = pieces.findIndex(piece => !holds(piece));
  return end < 0 ? pieces : pieces.slice(0, end);
}

/** Two logs that have the same leader epoch at one offset are equal up to that offset. */
export function isInLog(endOffset: Offset, entry: PartitionEntry, log: PlannedLog): boolean {
  if (endOffset <= log.logStartOffset) return true;
  const last = add64(endOffset, -1);
  return endOffset <= log.logEndOffset && epochAt(entry.epochs, last) === epochAt(log.epochEntries, last);
}

/** The offset from which the backup must hold the records: the log start, or the end of a remote segment. */
function baseOf(request: UploadRequest, pieces: readonly Piece[], committed: Offset): Offset {
  const { log, lineage, previous, nowMs } = request;
  const { logStartOffset, localLogStartOffset } = log;
  if (lineage === 'not-loaded') {
    // After a start, the last entry tells how far the tier goes. Without it all local records would be copied again.
    const isValid = previous?.isLeftOut === false && isInLog(previous.baseOffset, previous, log);
    const isJoined = isValid && (pieces.at(-1)?.endOffset ?? previous.baseOffset) >= localLogStartOffset;
    return isJoined ? max64(previous.baseOffset, logStartOffset) : localLogStartOffset;
  }
  const copiedTo = lineage?.firstMissingFrom(localLogStartOffset) ?? localLogStartOffset;
  const boundaryUpTo = (limit: Offset): Offset => {
    const last = lineage?.chain.findLast(({ endOffset }) => endOffset < min64(limit, copiedTo));
    return last === undefined ? logStartOffset : max64(add64(last.endOffset, 1), logStartOffset);
  };
  const isRecent = ({ capturedMs }: { readonly capturedMs: number }): boolean =>
    nowMs - capturedMs < RECENT_MS;
  const afterTier = max64(boundaryUpTo(committed), localLogStartOffset);
  if (!request.isTransactional) return afterTier;
  if (previous === undefined || previous.isLeftOut || !isRecent(previous)) {
    const recent = lineage?.chain.find(segment => nowMs - lastMarkerMs(segment) < RECENT_MS);
    return recent === undefined ? afterTier : min64(afterTier, boundaryUpTo(recent.startOffset));
  }
  const settled = pieces.findLast(piece => !isRecent(piece))?.endOffset ?? 0;
  return max64(boundaryUpTo(settled), min64(previous.baseOffset, copiedTo));
}

/**
 * No marker of the segment is newer. The time of its upload bounds timestamps that producers have set in the
 * future.
 */
function lastMarkerMs({ maxTimestamp, changedMs }: RemoteSegment): number {
  return Number(changedMs < 0 ? maxTimestamp : min64(maxTimestamp, changedMs));
}

/** Whether a new leader's log still has records that its predecessor has removed from the backup. */
export function isCleanerBehind({ log, compaction, previous }: UploadRequest): boolean {
  const cleanOffset = previous?.cleanOffset ?? 0;
  return (
    log.config.cleanupPolicy.has('compact') &&
    cleanOffset > max64(compaction.cleanOffset, log.logStartOffset) &&
    isInLog(cleanOffset, previous!, log)
  );
}

/** Whether the log was compacted since the pieces were read. */
function hasRemovedRecords({ compaction, previous }: UploadRequest, kept: readonly Piece[]): boolean {
  const hasPassed = (field: keyof CleanerProgress): boolean =>
    compaction[field] > max64(previous![field], kept[0]!.startOffset);
  return kept.length > 0 && (hasPassed('cleanOffset') || hasPassed('removedOffset'));
}

/** Whether the pieces of a compacted log take so much room that it is copied from its start. */
function isWasteful({ log, compaction, nowMs }: UploadRequest, kept: readonly Piece[]): boolean {
  if (!log.config.cleanupPolicy.has('compact')) return false;
  // Small pieces keep their shared objects alive.
  const unmerged = kept.filter(
    ({ level, startOffset }) => level !== SEALED && startOffset < compaction.knownTo,
  );
  if (unmerged.length > UNMERGED_MAX || nowMs - (unmerged[0]?.capturedMs ?? nowMs) > UNMERGED_MAX_MS)
    return true;
  return sizeOfPieces(kept) > 2 * log.sizeInBytes;
}

export function hasTransactions(log: UnifiedLog): boolean {
  for (const { coordinatorEpoch, currentTxnFirstOffset } of log.producerState.activeProducers.values()) {
    if (coordinatorEpoch >= 0 || currentTxnFirstOffset !== undefined) return true;
  }
  return false;
}

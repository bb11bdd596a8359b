import { add64, max64, min64, type Offset } from '../base/int64.ts';
import type { LogConfig } from '../config/log-config.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { epochAt, type Lineage } from '../tiered/lineage.ts';
import type { RemoteSegment } from '../tiered/remote-segment.ts';
import { type PartitionEntry, type Piece, SEALED, sizeOfPieces } from './backup-format.ts';

/**
 * A restore may have to turn the commits of this last period into aborts, and cannot change a remote segment. So the
 * backup of a transactional partition keeps the records of this period, even if they are in the tier too.
 */
export const RECENT_MS = 150_000;

/** The level of a round that merges all small pieces. */
export const TOP_LEVEL = 4;
/** So many pieces of one level become one piece of the next level. */
const MERGE_WIDTH = 8;

/** Every 8th round has level 1, every 64th level 2, and so on. A round merges the small pieces of lower levels. */
export function levelOfRound(round: number): number {
  let level = 0;
  while (level < TOP_LEVEL && round % MERGE_WIDTH ** (level + 1) === 0) level++;
  return level;
}

export type PlannedLog = Pick<
  UnifiedLog,
  | 'logStartOffset'
  | 'localLogStartOffset'
  | 'logEndOffset'
  | 'epochEntries'
  | 'sizeInBytes'
  | 'cleanerCheckpoint'
> & { readonly config: Pick<LogConfig, 'cleanupPolicy' | 'deleteRetentionMs'> };

export interface CopyRequest {
  readonly log: PlannedLog;
  /** The finished remote segments; `undefined` if the topic is not tiered. */
  readonly lineage: Pick<Lineage, 'chain' | 'firstMissingFrom'> | 'not-loaded' | undefined;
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
export interface CopyPlan {
  readonly baseOffset: Offset;
  readonly kept: readonly Piece[];
  readonly from: Offset;
  readonly endOffset: Offset;
  /** Whether the previous entry has records that the log has lost, as after an unclean election. */
  readonly hasDiverged: boolean;
}

/** Decides what a round copies from a log. Pieces are merged by copying their records from the log again. */
export function planCopy(request: CopyRequest): CopyPlan {
  const { log, previous, missing, level } = request;
  const old = previous?.pieces ?? [];
  const agreeing = leading(old, piece => isInLog(piece.endOffset, previous!, log));
  const usable = leading(agreeing, ({ object }) => !missing.has(object));
  // The high watermark of a new leader can be below records that the leader before it has committed.
  const committed = max64(request.highWatermark, usable.at(-1)?.endOffset ?? 0);
  const baseOffset = baseOf(request, usable, committed);
  const needed = usable.filter(({ endOffset }) => endOffset > baseOffset);
  let kept = needed[0] !== undefined && needed[0].startOffset <= baseOffset ? needed : [];

  const isMerged = (piece: Piece): boolean =>
    piece.level !== SEALED &&
    (piece.level < level || level === TOP_LEVEL) &&
    max64(piece.startOffset, baseOffset) >= log.localLogStartOffset;
  kept = kept.slice(0, kept.findLastIndex(piece => !isMerged(piece)) + 1);
  if (needsFullCopy(request, kept)) kept = [];
  return {
    baseOffset,
    kept,
    from: kept.at(-1)?.endOffset ?? baseOffset,
    endOffset: max64(committed, baseOffset),
    hasDiverged: agreeing.length < old.length,
  };
}

function leading(pieces: readonly Piece[], holds: (piece: Piece) => boolean): readonly Piece[] {
  const end = pieces.findIndex(piece => !holds(piece));
  return end < 0 ? pieces : pieces.slice(0, end);
}

/** Two logs that have the same leader epoch at one offset are equal up to that offset. */
function isInLog(endOffset: Offset, entry: PartitionEntry, log: PlannedLog): boolean {
  if (endOffset <= log.logStartOffset) return true;
  const last = add64(endOffset, -1);
  return endOffset <= log.logEndOffset && epochAt(entry.epochs, last) === epochAt(log.epochEntries, last);
}

/** The offset from which the backup must hold the records: the log start, or the end of a remote segment. */
function baseOf(request: CopyRequest, pieces: readonly Piece[], committed: Offset): Offset {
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

/** No marker of the segment is newer. The time of its copy bounds timestamps that producers have set in the future. */
function lastMarkerMs({ maxTimestamp, changedMs }: RemoteSegment): number {
  return Number(changedMs < 0 ? maxTimestamp : min64(maxTimestamp, changedMs));
}

/** Whether a compacted log must be copied from its start. */
function needsFullCopy({ log, nowMs }: CopyRequest, kept: readonly Piece[]): boolean {
  const last = kept.at(-1);
  if (last === undefined || !log.config.cleanupPolicy.has('compact')) return false;
  // The cleaner may have removed a tombstone or a marker that the kept records need. It keeps both for a while.
  const isCleaned = (log.cleanerCheckpoint ?? 0) > last.endOffset;
  if (isCleaned && nowMs - last.capturedMs >= log.config.deleteRetentionMs / 2) return true;
  return sizeOfPieces(kept) > 2 * log.sizeInBytes;
}

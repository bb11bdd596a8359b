import type { Offset } from '../../common/base/int64.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import type { LocalLog } from './local-log.ts';
import type { LogCutter } from './log-cutter.ts';
import { deletableSegments, hasExpiredTimestamps, type RetentionLimit } from './log-retention.ts';
import type { LogRoller } from './log-roller.ts';
import { warnOfNewRecords } from './new-records-warning.ts';
import { type DeletionCause, reportDeletion } from './segment/deletion-report.ts';
import type { LogSegment } from './segment/log-segment.ts';
import type { LogHolds } from './state/holds.ts';

/** The most segments of one deletion, which has one line in the broker's log and one fsync of the directory. */
export const DELETION_SEGMENTS_MAX = 64;

/** See `UnifiedLog.deleteOldSegments`. Throws `DiskError`. */
export function applyRetention(log: LocalLog, holds: LogHolds, cutter: LogCutter, roller: LogRoller): number {
  const { logger } = log.environment;
  const limits = allowedSegments(log, holds);
  const allowedEnd = endOf(log, limits);
  const filesEnd = holds.allowedUpTo('files', allowedEnd);
  if (filesEnd < allowedEnd) cutter.maybeIncrementLogStartOffset(allowedEnd, 'segment deletion');
  const deletable = [...limits.keys()]
    .filter(({ baseOffset }) => baseOffset < filesEnd)
    .slice(0, DELETION_SEGMENTS_MAX);
  const undecided = deletable.find(segment => log.corruption.mayHideMarker(segment));
  if (undecided !== undefined) {
    logger.warn(
      'retention deletes corruption that may hide the end of a transaction: if read_committed consumers wait, find ' +
        'the transaction with odradek txn hanging, and end it with odradek txn abort',
      { log: log.directory, undecidedOffset: undecided.undecidedOffset },
    );
  }
  for (const limit of new Set(limits.values())) {
    const beyond = deletable.filter(segment => limits.get(segment) === limit);
    reportDeletion(logger, log.directory, beyond, causeOf(limit, log, cutter));
    const produced =
      limit === 'retention.ms' ? beyond.findLast(each => each.stagedBytes > 0 && !each.isCopied) : undefined;
    if (produced !== undefined)
      warnOfNewRecords(log, produced.lastWrittenMs, produced.indexes.maxTimestampSoFar().timestamp);
  }
  // The last segment can be deleted only after a new one was created. Delete the others first, to make room on a full
  // disk.
  const last = deletable.length === log.segments.size ? deletable.pop() : undefined;
  cutter.deleteSegments(deletable);
  if (last === undefined) return deletable.length;
  roller.roll(log.stagedEndOffset, { withSnapshot: false });
  cutter.deleteSegments([last]);
  try {
    log.dir.onDiskWithRoom(() => log.producerState.takeSnapshot());
  } catch (error) {
    // On a full disk the state stays in memory, and the next segment or a clean shutdown writes a snapshot.
    if (!(error instanceof KafkaError)) throw error;
  }
  return deletable.length + 1;
}

/** The segments that are due, up to the first one that a hold keeps. */
function allowedSegments(log: LocalLog, holds: LogHolds): Map<LogSegment, RetentionLimit> {
  const { logger, runtime } = log.environment;
  const nowMs = runtime.clock.wallMs();
  const { due, undated, recent } = deletableSegments(log, nowMs, log.stagedEndOffset);
  const dueEnd = endOf(log, due);
  const allowed = holds.allowedUpTo('retention', dueEnd);
  if (allowed === dueEnd && undated !== undefined) {
    const { segment, isOfTheFuture } = undated;
    const reason = isOfTheFuture
      ? 'Records have timestamps in the future. Set retention.bytes, or remove them with kafka-delete-records.sh.'
      : 'A segment is corrupt or incomplete, so its age is unknown. It expires with the next one. See odradek why healing.';
    let upTo = log.segments.endOf(segment, log.stagedEndOffset);
    // Such a segment keeps all later ones too, from the time when it would have expired by its last write.
    if (isOfTheFuture)
      upTo =
        nowMs - segment.lastWrittenMs > log.config.retentionMs ? log.stagedEndOffset : segment.baseOffset;
    holds.note({ deletion: 'retention', reason, from: segment.baseOffset, upTo });
    if (isOfTheFuture && log.futureWarnedAt !== segment.baseOffset) {
      log.futureWarnedAt = segment.baseOffset;
      logger.warn(
        'records have timestamps in the future: retention.ms cannot delete them before their time has come',
        { log: log.directory, segment: segment.baseOffset, nowMs, ...segment.indexes.maxTimestampSoFar() },
      );
    }
  }
  if (allowed === dueEnd && recent !== undefined) noteRecent(log, holds, recent, nowMs);
  const dueBelow = (upTo: Offset) => (upTo === dueEnd ? due : deletableSegments(log, nowMs, upTo).due);
  const free = dueBelow(allowed);
  const freeEnd = endOf(log, free);
  // Segments below the log start are not kept once retention reaches beyond them.
  const deletedEnd = freeEnd > log.logStartOffset ? 0 : freeEnd;
  const kept = holds.allowedUpTo('deletedSegments', deletedEnd);
  return kept < deletedEnd ? dueBelow(kept) : free;
}

/** Tells `why disk` of the segments from `first` on that have expired by their timestamps. */
function noteRecent(log: LocalLog, holds: LogHolds, first: LogSegment, nowMs: number): void {
  const { segments, config, stagedEndOffset } = log;
  const later = segments.overlapping(first.baseOffset, stagedEndOffset);
  const young = later.find(segment => !hasExpiredTimestamps(segment, config.retentionMs, nowMs));
  const reason =
    'The records have old timestamps, and stay for 7 days after their last write. Set retention.ms to go by timestamps alone.';
  holds.note({
    deletion: 'retention',
    reason,
    from: first.baseOffset,
    upTo: young?.baseOffset ?? stagedEndOffset,
  });
}

function endOf(log: LocalLog, segments: ReadonlyMap<LogSegment, unknown>): Offset {
  const last = [...segments.keys()].at(-1);
  return last === undefined ? 0 : log.segments.endOf(last, log.stagedEndOffset);
}

function causeOf(
  limit: RetentionLimit,
  { config, logStartOffset }: LocalLog,
  { startMove }: LogCutter,
): DeletionCause {
  switch (limit) {
    case 'retention.ms':
      return { reason: 'their newest record is too old', setting: `${limit}=${config.retentionMs}` };
    case 'retention.bytes':
      return { reason: 'the log is too large', setting: `${limit}=${config.retentionBytes}` };
    case 'logStartOffset':
      return {
        reason: `they are below the log start offset ${logStartOffset} (moved by: ${startMove?.reason ?? 'an earlier process'})`,
      };
  }
}

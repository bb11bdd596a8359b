import { max64, min64, type Offset } from '../../../common/base/int64.ts';
import { allowsCompaction } from '../../../common/config/topic/log-config.ts';
import type { Hold } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { type CleanerProgress, type Compaction, hasTransactions, RECENT_MS } from './upload-plan.ts';
import type { CapturedStart } from './earlier-starts.ts';

/** As a rule, a restore turns a log back by less than one interval and this time. */
export const SETTLE_MARGIN_MS = 20_000;
const SAMPLES_PER_DELAY = 16;

interface Watched {
  readonly life: number;
  /** The last stable offset at times of the monotonic clock, oldest first. */
  readonly samples: { readonly atMs: number; readonly offset: Offset }[];
  /** No cleaning from before this process has used a record from this offset on. */
  readonly inheritedTo: Offset;
  /** No cleaning of this process has used a record from this offset on. */
  cleanedTo: Offset;
  /** The last cleaning has begun during a round. */
  keepsTombstones?: boolean;
}

/** A led log at the start of a round. */
interface Capture {
  readonly life: number;
  readonly highWatermark: Offset;
  /** The limit of the cleaner during the round. */
  readonly limit: Offset;
  readonly isSettled: boolean;
  readonly progress: CleanerProgress;
  readonly start: CapturedStart;
  /** The log start in the backup when the round began. */
  readonly backedUpStart: Offset;
  isOverrun: boolean;
}

/**
 * Keeps the cleaner from removing a record for the sake of a later one that a restore would lack or undo.
 *
 * - A restore aborts the newest transactions and takes back the newest commits of offsets. Every replica of such a log
 *   is cleaned only up to an earlier last stable offset. Its age is measured here, not by the records' timestamps.
 * - During a round the limit of each led log stands still, and no tombstone or marker is removed: the round may have
 *   read the older records already.
 * - While rounds succeed, the cleaner does not pass the end of the backup, so that the next round can go on from there.
 *   Likewise, the segments that DeleteRecords has given up stay until a round has seen the new log start.
 *
 * A failed round ends the last two rules, and a log directory that is short of space ends all. Each entry
 * says how far its log was cleaned, so a restore does not depend on these rules for the truth of its report.
 */
export class CleanerHolds {
  readonly holds: readonly Hold<UnifiedLog>[] = [
    {
      stops: ['compaction'],
      reason: 'A restore may still need the older records. They stay until the backup has passed them.',
      from: log => this.limitOf(log),
      onCleaning: (log, upTo) => this.onCleaning(log, upTo),
    },
    {
      stops: ['tombstones'],
      reason: 'The last compaction began during a round of the backup. A later one removes them.',
      from: log => (this.watch(log).keepsTombstones ? 0 : undefined),
    },
    {
      stops: ['deletedSegments'],
      reason:
        'The records are deleted, and their segments stay until the next round of the backup has ended.',
      from: log => this.firstKeptDeleted(log),
    },
  ];
  private readonly clock: Clock;
  private readonly delayMs: number;
  private readonly watched = new WeakMap<UnifiedLog, Watched>();
  /** The captures of the running round, or else of the last one if it has succeeded. */
  private captures = new WeakMap<UnifiedLog, Capture>();
  /** `undefined` while a round runs. */
  private endedMs: number | undefined = -Infinity;

  constructor(clock: Clock, intervalMs: number) {
    this.clock = clock;
    this.delayMs = intervalMs + SETTLE_MARGIN_MS;
  }

  limitOf(log: UnifiedLog): Offset | undefined {
    const settled = this.settledOffset(log);
    if (log.isShortOfSpace) return undefined;
    const capture = this.captureOf(log);
    if (capture === undefined) return settled;
    return min64(settled, this.endedMs === undefined ? capture.limit : capture.highWatermark);
  }

  onCleaning(log: UnifiedLog, upTo: Offset): void {
    const watched = this.watch(log);
    watched.cleanedTo = max64(watched.cleanedTo, upTo);
    const capture = this.captureOf(log);
    watched.keepsTombstones = this.endedMs === undefined && capture !== undefined;
    if (capture !== undefined && upTo > capture.limit) capture.isOverrun = true;
  }

  firstKeptDeleted(log: UnifiedLog): Offset | undefined {
    const capture = log.isTiered || log.isShortOfSpace ? undefined : this.captureOf(log);
    return this.endedMs === undefined ? capture?.backedUpStart : capture?.start.offset;
  }

  /** Call it in the turn in which the round reads the high watermarks of `logs`. */
  beginRound(logs: Iterable<UnifiedLog>): void {
    const captures = new WeakMap<UnifiedLog, Capture>();
    for (const log of logs) {
      const { life, highWatermark, logStartOffset: offset } = log;
      const { startMove } = log.start;
      const last = this.captureOf(log);
      const isCompacted = allowsCompaction(log.config);
      // A log that becomes compacted during the round is not cleaned before its end.
      const settled = isCompacted ? this.settledOffset(log) : 0;
      const limit = min64(settled, last?.highWatermark ?? settled);
      const isSettled = this.upperBound(log) <= settled || !isCompacted;
      const firstOffset = log.segments.first!.baseOffset;
      const isNew = firstOffset === 0 && last === undefined && !this.hasLapsed;
      const start = {
        offset,
        movedMs: startMove?.atMs,
        requestedOffset: startMove?.requestedOffset ?? 0,
        epochs: [...log.epochEntries],
        isDeleted: offset > 0 && mayBeDeleted(log),
        isNew,
      };
      const backedUpStart = last?.start.offset ?? (isNew ? 0 : offset);
      const progress = { cleanOffset: log.cleanerCheckpoint ?? 0, removedOffset: log.removals.endOffset };
      const capture = { life, highWatermark, limit, isSettled, progress, start, backedUpStart };
      captures.set(log, { ...capture, isOverrun: false });
    }
    this.captures = captures;
    this.endedMs = undefined;
  }

  /** `isWritten`: whether the round has written its manifest. */
  endRound(isWritten: boolean): void {
    this.endedMs = isWritten ? this.clock.monotonicMs() : -Infinity;
  }

  /** For a log of the running round. */
  compactionOf(log: UnifiedLog): Compaction {
    const capture = this.captureOf(log);
    return {
      ...(capture?.progress ?? { cleanOffset: 0, removedOffset: 0 }),
      knownTo: max64(this.watch(log).cleanedTo, log.cleanerCheckpoint ?? 0),
      upperBound: this.upperBound(log),
      isSettled: capture?.isSettled ?? false,
      isOverrun: capture?.isOverrun ?? true,
    };
  }

  /** For a log of the running round; `undefined` if it was truncated since. */
  startOf(log: UnifiedLog): CapturedStart | undefined {
    return this.captureOf(log)?.start;
  }

  /** A follower can get records that an earlier leader has cleaned, by rules that are not known here. */
  private upperBound(log: UnifiedLog): Offset {
    const { inheritedTo, cleanedTo } = this.watch(log);
    return max64(max64(inheritedTo, cleanedTo), log.epochEntries.at(-1)?.startOffset ?? 0);
  }

  private captureOf(log: UnifiedLog): Capture | undefined {
    const capture = this.captures.get(log);
    return this.hasLapsed || capture?.life !== log.life ? undefined : capture;
  }

  /** The rounds can also stop without a failure, as when the store becomes read-only. */
  private get hasLapsed(): boolean {
    return this.endedMs !== undefined && this.clock.monotonicMs() - this.endedMs > RECENT_MS;
  }

  /** A restore is not expected to undo a record below this offset. */
  private settledOffset(log: UnifiedLog): Offset {
    const { samples } = this.watch(log);
    const nowMs = this.clock.monotonicMs();
    if (nowMs - (samples.at(-1)?.atMs ?? -Infinity) >= this.delayMs / SAMPLES_PER_DELAY)
      samples.push({ atMs: nowMs, offset: log.lastStableOffset });
    const settled = samples.findLastIndex(({ atMs }) => nowMs - atMs >= this.delayMs);
    if (settled > 0) samples.splice(0, settled);
    if (!mayBeTurnedBack(log)) return log.lastStableOffset;
    return settled < 0 ? 0 : samples[0]!.offset;
  }

  private watch(log: UnifiedLog): Watched {
    const known = this.watched.get(log);
    if (known?.life === log.life) return known;
    // The checkpoint lacks a cleaning that a crash has broken off. No cleaning uses the active segment.
    const inheritedTo = max64(log.segments.active.baseOffset, log.cleanerCheckpoint ?? 0);
    const watched = { life: log.life, samples: [], inheritedTo, cleanedTo: 0 };
    this.watched.set(log, watched);
    return watched;
  }
}

function mayBeTurnedBack(log: UnifiedLog): boolean {
  const { topic } = log.topicPartition;
  const isOfCoordinator =
    topic === InternalTopic.CONSUMER_OFFSETS || topic === InternalTopic.TRANSACTION_STATE;
  return isOfCoordinator || hasTransactions(log);
}

/** Whether a DeleteRecords request may have set the start of the log, even if this process has not served one. */
function mayBeDeleted({ isTiered, start, logStartOffset, segments }: UnifiedLog): boolean {
  if (isTiered) return start.startMove?.cause !== 'tier-retention';
  return logStartOffset > segments.first!.baseOffset;
}

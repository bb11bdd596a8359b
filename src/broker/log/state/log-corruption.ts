import { type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LeaderEpochFileCache } from './leader-epoch-file-cache.ts';
import type { LogEnvironment } from './log-environment.ts';
import { hasOddEpoch } from '../segment/batch-check.ts';
import type { CorruptionFinder } from '../segment/corrupt-range.ts';
import type { Corruption, LogSegment } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { TopicPartition } from '../format/topic-partition.ts';

/** Reads suspected segments from the disk, and keeps a {@link LogCorruption} up to date. */
export interface CorruptionChecker {
  onSuspect(foundBy: CorruptionFinder): void;
  /** Compares the corruption of the segments with the announced one, and announces the difference. */
  refresh(): void;
  /** Starts to write the corruption to the manifest. */
  persist(): void;
  /** Returns the error for a reader whose read of `segment` has failed. */
  onReadError(error: unknown, segment: LogSegment, position: number): Promise<unknown>;
  /**
   * Takes the partition's current leader epoch. A start cannot judge the epoch of the log's last batch. If only that
   * batch has a higher epoch, it is corrupt, and its entry is removed.
   */
  onLeaderEpoch(leaderEpoch: LeaderEpoch): void;
  /**
   * For a reader that has failed at `offset`, and must go on without the records if nobody has them. Waits a moment,
   * and resolves with the offset to read next: the same one, until a repair or another leader has had `patienceMs`.
   * `undefined` if no corruption is known or suspected there.
   */
  outwait(offset: Offset, patienceMs: number): Promise<Offset | undefined>;
}

interface CorruptLog {
  readonly environment: LogEnvironment;
  readonly topicPartition: TopicPartition;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly logStartOffset: Offset;
  readonly stagedEndOffset: Offset;
  readonly life: number;
  readonly isOffline: boolean;
}

/**
 * The ranges of one log that cannot be read. A reader that meets a bad batch only *suspects* its segment, and the
 * checker decides. Without a checker, as in the metadata log, nothing is registered.
 */
export class LogCorruption {
  checker: CorruptionChecker | undefined;
  /** The corruption that the checker has announced. */
  announced: readonly Corruption[] = [];
  suspects: Map<LogSegment, { position: number; foundBy: CorruptionFinder }> | undefined;
  private readonly log: CorruptLog;

  constructor(log: CorruptLog) {
    this.log = log;
  }

  /** By offset. */
  get all(): readonly Corruption[] {
    if (this.announced.length === 0) return this.announced;
    const segments = new Set(this.announced.map(({ segment }) => segment));
    return [...segments].flatMap(segment => (this.isInLog(segment) ? segment.corruption : []));
  }

  /**
   * The first offset of the first unknown range that a recovery has found in unsynced bytes. Possibly no replica has
   * those records, so nothing may be appended until the range is filled, or the log is truncated there.
   */
  get unsyncedFrom(): Offset | undefined {
    return this.all.find(each => each.isUnsynced && each.endOffset > this.log.logStartOffset)?.firstOffset;
  }

  /** The corruption that has offsets in [`from`, `to`). */
  overlapping(from: Offset, to: Offset): Corruption[] {
    return this.all.filter(
      ({ firstOffset, endOffset }) => firstOffset < endOffset && firstOffset < to && endOffset > from,
    );
  }

  /**
   * The end of a read with `read_committed` from `offset` up to `end`. It stops before a transaction whose marker may
   * be corrupt: see `LogSegment.undecidedOffset`. From there up to the end of the corruption it throws CORRUPT_MESSAGE, and
   * KAFKA_STORAGE_ERROR while the corruption is only suspected.
   */
  decidedEnd(offset: Offset, end: Offset): Offset {
    if (this.announced.length === 0 && (this.suspects?.size ?? 0) === 0) return end;
    const { segments, stagedEndOffset } = this.log;
    const suspected = this.suspected
      .filter(({ segment, foundBy }) => isFoundByLoading(foundBy) && this.isInLog(segment))
      .map(({ segment }) => ({ segment, endOffset: segments.endOf(segment, stagedEndOffset) }));
    const known = this.all.filter(({ foundBy }) => isFoundByLoading(foundBy));
    let decided = end;
    for (const [slot, { segment, endOffset }] of [...known, ...suspected].entries()) {
      const { undecidedOffset } = segment;
      if (undecidedOffset === undefined || offset >= endOffset) continue;
      if (offset >= undecidedOffset) {
        const code = slot < known.length ? Errors.CORRUPT_MESSAGE : Errors.KAFKA_STORAGE_ERROR;
        const message = `corruption below offset ${endOffset} may hide the end of the transaction at ${undecidedOffset}`;
        throw new KafkaError(code, message);
      }
      decided = min64(decided, undecidedOffset);
    }
    return decided;
  }

  /** Whether a transaction may stay open until `segment` is repaired. Its deletion would leave it open. */
  mayHideMarker(segment: LogSegment): boolean {
    return segment.undecidedOffset !== undefined && this.hasMisledTransactions(segment);
  }

  /** Whether a replay has skipped bytes of `segment`. The later transaction indexes and snapshots may lack them. */
  hasMisledTransactions(segment: LogSegment): boolean {
    return [...segment.corruption, this.suspects?.get(segment)].some(each => each?.foundBy === 'start');
  }

  /** The finder of the last corruption or the suspicion in `segment`; `start` if that is one of them. */
  finderOf(segment: LogSegment): CorruptionFinder | undefined {
    if (this.hasMisledTransactions(segment)) return 'start';
    return (segment.corruption.at(-1) ?? this.suspects?.get(segment))?.foundBy;
  }

  /** The segments that wait for a check, with their finders. */
  get suspected(): { segment: LogSegment; foundBy: CorruptionFinder }[] {
    return [...(this.suspects ?? [])].map(([segment, { foundBy }]) => ({ segment, foundBy }));
  }

  /** Has `segment` checked in the background, unless `position` is known to be corrupt. Never throws. */
  suspect(segment: LogSegment, position: number, foundBy: CorruptionFinder): void {
    // The loading of the log may have found the corruption again, without knowing what an earlier start has skipped.
    if (foundBy === 'start')
      segment.corruption = segment.corruption.map(each =>
        each.foundBy === foundBy ? each : { ...each, foundBy },
      );
    if (segment.corruption.some(each => each.position <= position && position < each.endPosition)) return;
    if (this.checker === undefined) return;
    this.suspects ??= new Map();
    if (foundBy === 'start' || !this.suspects.has(segment)) this.suspects.set(segment, { position, foundBy });
    this.checker.onSuspect(foundBy);
  }

  /** As {@link suspect}, for the segment with `offset`. */
  suspectAt(offset: Offset): void {
    const segment = this.log.segments.floor(offset);
    if (segment !== undefined) this.suspect(segment, segment.writtenBytes, 'load');
  }

  /** Has the segments checked in which a replay of the producers has met bad bytes. */
  suspectReplayed(): void {
    for (const segment of this.log.segments.all)
      if (segment.hasMisledReplay) this.suspect(segment, segment.writtenBytes, 'start');
    // Known corruption may now hide a marker, and the manifest must say so before a crash.
    if (this.all.length > 0) this.checker?.persist();
  }

  /** Whether `batch` contradicts the recorded leader epochs, and no check has found those to be at fault. */
  doubtsEpochOf(batch: RecordBatch, segment: LogSegment): boolean {
    return hasOddEpoch(batch, this) && this.trustsEpochsIn(segment);
  }

  /** Whether a batch of `segment` that contradicts the recorded leader epochs must not be used. */
  trustsEpochsIn(segment: LogSegment): boolean {
    return (
      !segment.hasOddEpochs && this.log.environment.corruption?.hasCopies(this.log.topicPartition) === true
    );
  }

  /** The leader epoch that the log has recorded for `offset`. */
  epochAt(offset: Offset): LeaderEpoch | undefined {
    return this.log.leaderEpochCache.epochForOffset(offset);
  }

  isInLog(segment: LogSegment): boolean {
    const { log } = this;
    return log.life >= 0 && !log.isOffline && log.segments.floor(segment.baseOffset) === segment;
  }
}

/** Only such corruption leaves transactions undecided. Any other has its aborts in the transaction index. */
export function isFoundByLoading(foundBy: CorruptionFinder): boolean {
  return foundBy === 'start' || foundBy === 'load';
}

/** Whether a power loss explains the range. Deleted records may not have been synced, but never hold a replica. */
export function mayBeTorn(
  { logStartOffset }: Pick<CorruptLog, 'logStartOffset'>,
  corruption: Corruption,
): boolean {
  return (
    corruption.isUnsynced === true ||
    (isFoundByLoading(corruption.foundBy) && corruption.endOffset <= logStartOffset)
  );
}

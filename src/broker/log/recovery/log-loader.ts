import { invariant } from '../../../common/base/assert.ts';
import { type LoadedFacts, parseFacts } from '../state/log-manifest.ts';
import type { LoadOptions } from './load-options.ts';
import { LogRecovery } from './log-recovery.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { add64, compare64, INT64_MAX, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { CorruptCheckpointError } from '../disk/checkpoint-file.ts';
import { requireJournal } from './missing-journal.ts';
import { keepProtected, protectedStart } from './earlier-protection.ts';
import { isIntactFrom } from './intact-end.ts';
import { isSetAside } from './set-aside-tail.ts';
import { type EpochEntry, LeaderEpochFileCache } from '../state/leader-epoch-file-cache.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  parseJournalTokenName,
  parseLastBatchesName,
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  MANIFEST,
  OFFSET_INDEX_SUFFIX,
  offsetFromFileName,
  PARTITION_METADATA,
  parseRollMarkName,
  REMOVAL_CHECKPOINT,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from '../format/log-file-names.ts';
import { replaySteps } from '../producers/log-replay.ts';
import type { CorruptionFinder } from '../segment/corrupt-range.ts';
import { reportDeletion } from '../segment/deletion-report.ts';
import { LogFile } from '../segment/log-file.ts';
import { LogSegment, NEW_SEGMENT_FILES, type SegmentFiles, type SegmentEnd } from '../segment/log-segment.ts';
import { LogSegments, openSegment } from '../segment/log-segments.ts';
import { PartitionMetadataFile } from '../format/partition-metadata-file.ts';
import { ProducerSnapshots } from '../producers/producer-snapshots.ts';
import { ProducerStateManager } from '../producers/producer-state-manager.ts';
import { type ReadSteps, runInTurns, runNow, type WaitStep } from '../segment/read-steps.ts';
import type { LoadedState } from '../state/log-state.ts';

/** The state of a log, as loaded from disk or newly created. */
export interface LoadedLog extends LoadedState {
  readonly hasRemovalCheckpoint: boolean;
  readonly facts: LoadedFacts;
  /** Set if the journal shows that the log has all records that it has confirmed. They end here, and are durable. */
  readonly replayedOffset: Offset | undefined;
  /** The cleaner checkpoint that fits the files. */
  readonly cleanedUpTo: Offset | undefined;
  /** The segments that show signs of corruption, and must be checked. */
  readonly suspects: ReadonlyMap<LogSegment, CorruptionFinder>;
}

/**
 * Opens the log in a partition's directory.
 *
 * 1. Files of interrupted operations are removed (`.deleted`, `.cleaned`) or completed (`.swap`).
 * 2. After an unclean shutdown, the segments from the recovery point on are recovered: all batches are checked,
 *    and indexes, leader epochs and producer snapshots are rebuilt (S4, S5). RECOVERY.md has the rules of recovery.
 * 3. The log end offset is read from the last segment, and the leader epochs are truncated to it. The producer state is
 *    loaded from the latest snapshot and the batches after it (S7, S11).
 */
export function loadLog(environment: LogEnvironment, options: LoadOptions): LoadedLog {
  return runNow(new LogLoader(environment, options).load());
}

/** As {@link loadLog}. Long reads run off the event loop, and then a promise is returned. */
export function loadLogInTurns(
  environment: LogEnvironment,
  options: LoadOptions,
): LoadedLog | Promise<LoadedLog> {
  return runInTurns(new LogLoader(environment, options).load());
}

class LogLoader {
  private readonly environment: LogEnvironment;
  private readonly options: LoadOptions;
  /** Yielded for each segment and each leftover file, since a log can have tens of thousands. */
  private readonly pause: WaitStep;
  private names: Set<string>;
  private readonly segments = new LogSegments();
  private readonly epochs: LeaderEpochFileCache;
  private hasSwapped = false;
  private epochsAreSuspect = false;
  /** The entries of the file. */
  private storedEpochs: readonly EpochEntry[] = [];
  private readonly manifest: Buffer | undefined;
  private readonly recovery: LogRecovery;
  private readonly protectedStart: Offset | undefined;
  /** The files of the journal's tokens. They go last, so that a start after a crash in the recovery has them too. */
  private readonly tokenNames: readonly string[];
  /** The recovery point, if a recovery has run. */
  private recoveredFrom: Offset | undefined;
  /** The end of the log, if its last segment has corruption. A scan could not find the end then. */
  private endBehindCorruption: Offset | undefined;

  constructor(environment: LogEnvironment, options: LoadOptions) {
    this.environment = environment;
    const { loads } = environment.runtime.turns;
    const isOver = loads.begin();
    this.pause = () => (isOver() ? loads.next() : undefined);
    this.names = new Set(
      options.isNew === true
        ? []
        : environment.disk.readDirectorySync(options.directory).map(entry => entry.name),
    );
    if (this.names.delete(MANIFEST))
      this.manifest = environment.disk.readFileSync(`${options.directory}/${MANIFEST}`);
    const facts = this.manifest && parseFacts(this.manifest);
    this.protectedStart = protectedStart(options, facts);
    const logStartOffset = this.protectedStart ?? (options.logStartOffset || (facts?.startOffset ?? 0));
    this.options = { ...options, logStartOffset };
    this.tokenNames = [...this.names].filter(name => parseJournalTokenName(name) !== undefined);
    for (const name of this.tokenNames) this.names.delete(name);
    const confirmed = this.tokenNames
      .flatMap(name => options.confirmedEnds?.get(parseJournalTokenName(name)!.token) ?? [])
      .sort((a, b) => compare64(a.offset, b.offset))
      .at(-1);
    if (confirmed === undefined) requireJournal(environment, options, this.tokenNames);
    this.recovery = new LogRecovery(environment, this.options, this.segments, facts, confirmed);
    const hasEpochs = this.names.has(LEADER_EPOCH_CHECKPOINT);
    this.epochs = new LeaderEpochFileCache(environment.disk, this.pathOf(LEADER_EPOCH_CHECKPOINT), hasEpochs);
  }

  *load(): ReadSteps<LoadedLog> {
    const { options, epochs, recovery, manifest } = this;
    const deleted = [...this.names].filter(name => name.endsWith(LOG_SUFFIX + DELETED_SUFFIX));
    if (manifest !== undefined && recovery.facts === undefined)
      this.warn(
        'the manifest is corrupt, so segments that were lost before this startup cannot be detected',
        {},
      );
    yield* this.removeLeftovers();
    yield* this.findSegments();
    const isProtected = yield* keepProtected(this.environment, options, this.segments, recovery.facts);
    yield* recovery.setAsideCovered(this.pause, this.hasSwapped);
    yield* recovery.applyFacts(deleted.map(offsetFromFileName));
    this.findRollMarks();
    try {
      epochs.load();
      this.storedEpochs = [...epochs.entries];
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError)) throw error;
      this.epochsAreSuspect = true;
      this.warn('the leader epoch checkpoint is corrupt; rebuilding it from the batches', {
        reason: error.message,
      });
    }
    const producers = this.openProducerState();
    const { coveredOffset = 0 } = options;
    const isIntact = coveredOffset > 0 && (yield* isIntactFrom(this.segments, epochs, coveredOffset));
    const from = isIntact ? undefined : yield* recovery.startSteps();
    if (from !== undefined) yield* this.recover(producers, from);
    if (isIntact) this.adoptUnsynced();
    let end = yield* this.readEnd(producers);
    if (end.nextOffset < options.logStartOffset) {
      // All remaining records are below the log start offset: they were deleted before.
      reportDeletion(this.environment.logger, options.directory, this.segments.all, {
        reason: `they are below the log start offset ${options.logStartOffset} (from log-start-offset-checkpoint)`,
      });
      for (const segment of [...this.segments.all]) recovery.drop(segment);
      end = { nextOffset: options.logStartOffset, lastEpoch: undefined };
    }
    const { nextOffset } = end;
    recovery.reportLostEnd(nextOffset);
    for (const segment of this.segments.all)
      if (!segment.needsSync && !segment.hasLostEnd) segment.removeRollMark();
    if (this.segments.size === 0) this.addSegment(max64(options.logStartOffset, 0));
    const logStartOffset = this.logStart();
    yield* this.fitEpochs(logStartOffset, nextOffset, end.lastEpoch);
    if (options.inheritsProducers === true) producers.settleAt(nextOffset);
    // The metadata log has no producers, so neither its start nor a truncation has to replay it.
    if (isIntact) producers.updateMapEndOffset(nextOffset);
    yield* producers.loadSteps(logStartOffset, nextOffset);
    yield* replaySteps(producers, this.segments, nextOffset);
    producers.finishLoading();
    yield* recovery.noteUndecided(producers, logStartOffset);
    invariant(producers.mapEndOffset >= nextOffset, 'S7', 'the producer state ends before the loaded log');
    invariant(epochs.isOrdered, 'S11', 'the leader epochs of a loaded log are out of order');
    const topicId = options.topicId ?? this.readTopicId();
    const isUnsynced = !options.hadCleanShutdown && options.recoveryPoint === 0 && nextOffset > 0;
    for (const name of this.tokenNames) this.removeFile(name);
    return {
      replayedOffset: recovery.replayedOffset(nextOffset),
      topicPartition: options.topicPartition,
      topicId,
      hasLostTopicId: topicId === undefined && isUnsynced && this.names.has(PARTITION_METADATA),
      hasRemovalCheckpoint: this.names.has(REMOVAL_CHECKPOINT),
      directory: options.directory,
      isFuture: options.isFuture,
      config: options.config,
      segments: this.segments,
      leaderEpochCache: epochs,
      producerState: producers,
      logStartOffset,
      nextOffset,
      recoveryPoint: min64(this.recoveredFrom ?? nextOffset, nextOffset),
      cleanedUpTo: recovery.cleanedUpTo,
      facts: {
        ...recovery.facts,
        keptStart: this.protectedStart,
        hasGaps: recovery.facts?.hasGaps === true || options.cleanerCheckpoint !== undefined,
        syncedOffset: max64(
          recovery.facts?.syncedOffset ?? 0,
          options.hadCleanShutdown ? nextOffset : min64(recovery.syncedOffset, nextOffset),
        ),
        learnedUpTo:
          recovery.suspects.size > 0 || this.segments.all.some(each => each.corruption.length > 0)
            ? max64(this.learnedUpTo(nextOffset), recovery.facts?.learnedUpTo ?? 0)
            : undefined,
        stored: manifest && crc32c(manifest),
        isOwed: isProtected || (recovery.facts === undefined && this.segments.size > 1),
      },
      suspects: recovery.suspects,
    };
  }

  /** The highest start of a leader epoch that this startup has read from the batches; 0 if there is none. */
  private learnedUpTo(nextOffset: Offset): Offset {
    if (this.epochsAreSuspect) return nextOffset;
    const stored = new Set(this.storedEpochs.map(each => each.startOffset));
    return this.epochs.entries.findLast(each => !stored.has(each.startOffset))?.startOffset ?? 0;
  }

  /** The start of a log with at least one segment. Where it is in doubt, it is too low: nothing is deleted for that. */
  private logStart(): Offset {
    const { logStartOffset, remoteStart } = this.options;
    const { baseOffset } = this.segments.first!;
    if (remoteStart === undefined) return max64(logStartOffset, baseOffset);
    return remoteStart === 'given'
      ? logStartOffset
      : min64(this.storedEpochs[0]?.startOffset ?? 0, baseOffset);
  }

  private warn(message: string, fields: Record<string, unknown>): void {
    this.environment.logger.warn(message, { directory: this.options.directory, ...fields });
  }

  private pathOf(name: string): string {
    return `${this.options.directory}/${name}`;
  }

  private removeFile(name: string): void {
    this.environment.disk.removeFileSync(this.pathOf(name));
    this.names.delete(name);
  }

  /** Removes or completes files that an interrupted rename, compaction or deletion left behind. */
  private *removeLeftovers(): ReadSteps<void> {
    let firstCleaned: Offset | undefined;
    const cleaned: string[] = [];
    const swaps: string[] = [];
    for (const name of [...this.names]) {
      if (name.endsWith(CLEANED_SUFFIX)) {
        const offset = offsetFromFileName(name);
        if (offset !== undefined) firstCleaned = min64(firstCleaned ?? offset, offset);
        cleaned.push(name);
      } else if (name.endsWith(DELETED_SUFFIX) || name.endsWith('.tmp')) {
        yield this.pause;
        if (parseRollMarkName(name) === undefined && parseLastBatchesName(name) === undefined)
          this.removeFile(name);
      } else if (name.endsWith(SWAP_SUFFIX)) {
        swaps.push(name);
      } else if (isSetAside(name)) this.environment.onSetAside?.(this.pathOf(name));
    }
    const valid: string[] = [];
    for (const name of swaps) {
      const offset = offsetFromFileName(name);
      // Not all `.cleaned` files had been renamed to `.swap` yet, so the old segments are still complete.
      if (offset === undefined || (firstCleaned !== undefined && offset >= firstCleaned))
        this.removeFile(name);
      else valid.push(name);
    }
    // Remove these last: without them, a start after an interruption would take the `.swap` files for complete.
    for (const name of cleaned) this.removeFile(name);
    yield* this.finishSwap(valid);
  }

  private *finishSwap(swaps: readonly string[]): ReadSteps<void> {
    let from: Offset | undefined;
    let to: Offset = 0;
    for (const name of swaps) {
      if (!name.endsWith(LOG_SUFFIX + SWAP_SUFFIX)) continue;
      const baseOffset = offsetFromFileName(name)!;
      from = from === undefined ? baseOffset : min64(from, baseOffset);
      to = max64(to, yield* this.endOfSwap(name, baseOffset));
    }
    if (from !== undefined) {
      this.hasSwapped = true;
      for (const name of [...this.names]) {
        const offset = offsetFromFileName(name);
        const isSegmentFile = /\.(log|index|timeindex|txnindex)$/.test(name);
        if (isSegmentFile && offset !== undefined && offset >= from && offset < to) this.removeFile(name);
      }
    }
    for (const name of swaps) {
      const target = name.slice(0, -SWAP_SUFFIX.length);
      this.environment.disk.renameSync(this.pathOf(name), this.pathOf(target));
      this.names.delete(name);
      this.names.add(target);
    }
  }

  /** The lowest possible end: nothing confirms the offset of the last batch. Rule 4 judges any further overlap. */
  private *endOfSwap(name: string, baseOffset: Offset): ReadSteps<Offset> {
    const { environment, options } = this;
    const logBytes = environment.disk.statSync(this.pathOf(name))?.size ?? 0;
    const files = { ...NEW_SEGMENT_FILES, hasLog: true, logBytes };
    const segment = new LogSegment(environment, options.directory, baseOffset, files, 0, 0);
    segment.log.relocate(this.pathOf(name));
    let end = add64(baseOffset, 1);
    yield* segment.readSteps({
      take(batch, _, expected) {
        end = add64(expected, batch.lastOffsetDelta + 1);
        return true;
      },
    });
    segment.closeFiles();
    return end;
  }

  private *findSegments(): ReadSteps<void> {
    const { disk, runtime } = this.environment;
    const { segments = [], replacing = [] } = this.recovery.facts ?? {};
    const listed = new Map(segments.map(each => [each.baseOffset, each]));
    for (const name of [...this.names]) {
      const offset = offsetFromFileName(name);
      if (offset === undefined) continue;
      const prefix = name.slice(0, 20);
      if (name === prefix + LOG_SUFFIX) {
        yield this.pause;
        const stat = disk.statSync(this.pathOf(name));
        const files = {
          hasLog: true,
          logBytes: stat?.size ?? 0,
          hasOffsetIndex: this.names.has(prefix + OFFSET_INDEX_SUFFIX),
          hasTimeIndex: this.names.has(prefix + TIME_INDEX_SUFFIX),
          hasTransactionIndex: this.names.has(prefix + TRANSACTION_INDEX_SUFFIX),
          offsetSum: replacing.includes(offset) ? undefined : listed.get(offset)?.offsetSum,
        };
        this.addSegment(offset, files, Math.min(stat?.modifiedMs ?? Infinity, runtime.clock.wallMs()));
      } else if (/\.(index|timeindex|txnindex)$/.test(name) && !this.names.has(prefix + LOG_SUFFIX)) {
        this.warn('an index without a log file is removed', { name });
        this.removeFile(name);
      }
    }
    for (const segment of this.segments.all) {
      const recorded = listed.get(segment.baseOffset);
      const facts = recorded?.bytes === segment.writtenBytes ? recorded : undefined;
      segment.indexes.expect(facts);
      segment.recordsWrittenMs = facts?.writtenMs;
    }
  }

  private findRollMarks(): void {
    for (const name of [...this.names]) {
      const bytes = parseRollMarkName(name);
      if (bytes === undefined) continue;
      const baseOffset = offsetFromFileName(name);
      const segment = this.segments.all.find(each => each.baseOffset === baseOffset);
      if (segment === undefined || segment.rollMark !== undefined) this.removeFile(name);
      else segment.rollMark = { bytes, file: new LogFile(this.environment.disk, this.pathOf(name), true) };
    }
  }

  private addSegment(baseOffset: Offset, files?: SegmentFiles, createdMs?: number): void {
    const { directory, config } = this.options;
    this.segments.add(openSegment(this.environment, directory, config, baseOffset, files, createdMs));
  }

  private openProducerState(): ProducerStateManager {
    const { environment, options, segments } = this;
    const snapshots = new ProducerSnapshots(environment, options.directory, [...this.names]);
    const bases = new Set(segments.all.map(segment => segment.baseOffset));
    // Only the snapshot of a clean stop lies inside a segment.
    const newest = snapshots.offsets.at(-1);
    if (segments.size > 0)
      snapshots.keepOnly(
        offset => bases.has(offset) || (offset === newest && offset > segments.active.baseOffset),
      );
    const producers = new ProducerStateManager(environment, snapshots, segments);
    producers.onHighWatermarkUpdated(options.highWatermark ?? 0);
    return producers;
  }

  /** Recovers the segments that contain `recoveryPoint` or follow it. */
  private *recover(producers: ProducerStateManager, recoveryPoint: Offset): ReadSteps<void> {
    const { segments, recovery } = this;
    const unflushed = segments.overlapping(max64(recoveryPoint, this.options.logStartOffset), INT64_MAX);
    const first = unflushed[0];
    this.recoveredFrom = min64(recoveryPoint, this.recoveredFrom ?? recoveryPoint);
    if (first === undefined) return;
    yield* producers.loadSteps(this.logStart(), first.baseOffset);
    yield* replaySteps(producers, segments, first.baseOffset);
    const learner = recovery.epochLearner(this.epochs, this.storedEpochs);
    const end = yield* recovery.recover(unflushed, producers, learner);
    this.endBehindCorruption = segments.active.corruption.length > 0 ? end : undefined;
  }

  /** Takes the segments as they are, in place of a recovery. Some of their bytes may be in the page cache only. */
  private adoptUnsynced(): void {
    this.recoveredFrom = this.options.recoveryPoint;
    for (const segment of this.segments.all) segment.syncedBytes = 0;
  }

  private *readEnd(producers: ProducerStateManager): ReadSteps<Pick<SegmentEnd, 'nextOffset' | 'lastEpoch'>> {
    if (this.segments.size === 0)
      return { nextOffset: max64(this.options.logStartOffset, 0), lastEpoch: undefined };
    const { hadCleanShutdown, recoveryPoint } = this.options;
    // A clean stop leaves the recovery point at the log end offset.
    const knownEnd =
      hadCleanShutdown && this.recoveredFrom === undefined
        ? (this.recovery.recordedEnd ?? recoveryPoint)
        : undefined;
    for (let retry = false; ; retry = true) {
      if (this.endBehindCorruption !== undefined)
        return { nextOffset: this.endBehindCorruption, lastEpoch: undefined };
      const { active } = this.segments;
      const { nextOffset, end, lastEpoch, isOutOfOrder } = yield* active.nextOffsetSteps(undefined, knownEnd);
      if ((end.outcome === 'end' && !isOutOfOrder) || retry)
        return { nextOffset, lastEpoch: lastEpoch ?? (yield* this.lastEpochBefore(active)) };
      if (knownEnd !== undefined && (yield* this.recovery.keepsCorruptionBefore(knownEnd)))
        return { nextOffset: knownEnd, lastEpoch: undefined };
      this.warn(
        'the last segment ends with an incomplete batch, although the shutdown was clean; recovering it',
        {
          position: end.position,
        },
      );
      yield* this.recover(producers, this.segments.active.baseOffset);
    }
  }

  /** Reads the leader epoch of the last batch before a segment. */
  private *lastEpochBefore({ baseOffset }: LogSegment): ReadSteps<number | undefined> {
    const last = this.segments.all.findLast(each => each.baseOffset < baseOffset && each.writtenBytes > 0);
    return last && (yield* last.nextOffsetSteps()).lastEpoch;
  }

  /**
   * Truncates the leader epochs to the range of the log. Rebuilds them from the batches if they lack the epoch of the
   * last one. The epochs of the remote part stay if the first batch confirms them.
   */
  private *fitEpochs(logStartOffset: Offset, nextOffset: Offset, lastEpoch = -1): ReadSteps<void> {
    const { epochs } = this;
    epochs.truncateFromEnd(nextOffset);
    const { all, first } = this.segments;
    const firstBase = first!.baseOffset;
    const { earliest, latestEpoch = -1 } = epochs;
    // Lost batches at the end may have had later epochs.
    const isEndLost = all.at(-2)?.hasLostEnd && all.at(-1)!.writtenBytes === 0;
    const isEndWrong = lastEpoch !== -1 && (isEndLost ? latestEpoch < lastEpoch : latestEpoch !== lastEpoch);
    // Without the file, a recovery learns only the epochs of its segments, and a corrupt end shows none.
    const isPartial =
      earliest === undefined
        ? all.some(each => each.corruption.length > 0)
        : earliest.startOffset > firstBase;
    this.epochsAreSuspect ||=
      isEndWrong || (this.storedEpochs.length === 0 && (isPartial || isEndLost === true));
    if (this.epochsAreSuspect) {
      const remote =
        logStartOffset < firstBase ? epochs.entries.filter(each => each.startOffset < firstBase) : [];
      const storedEpoch = this.storedEpochs.findLast(each => each.startOffset <= firstBase)?.epoch;
      epochs.clear();
      yield* this.recovery.learnEpochs(this.recovery.epochLearner(epochs, this.storedEpochs), nextOffset);
      if (epochs.earliest?.epoch === storedEpoch) epochs.prepend(remote);
    }
    epochs.truncateFromStart(logStartOffset);
  }

  private readTopicId(): Uuid | undefined {
    if (!this.names.has(PARTITION_METADATA)) return undefined;
    return PartitionMetadataFile.parse(this.environment.disk.readFileSync(this.pathOf(PARTITION_METADATA)));
  }
}

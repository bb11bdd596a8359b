import { logHealing } from '../../common/base/healing.ts';
import { add64, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import {
  damageBeforeEnd,
  endBeforeMove,
  hasTornEpoch,
  judgeInRecovery,
  type Recovery,
} from './damage/damage-in-recovery.ts';
import { EpochLearner } from './damage/epoch-learner.ts';
import { CorruptCheckpointError } from './directories/checkpoint-file.ts';
import { type EpochEntry, LeaderEpochFileCache } from './leader-epoch-file-cache.ts';
import type { LogEnvironment } from './log-environment.ts';
import {
  bytesFromRollMarkName,
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetFromFileName,
  offsetPrefix,
  PARTITION_METADATA,
  PRODUCER_SNAPSHOT_SUFFIX,
  REMOVAL_CHECKPOINT,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from './log-file-names.ts';
import { replaySteps, updateProducerState } from './log-replay.ts';
import { reportDeletion } from './segment/deletion-report.ts';
import { LogFile } from './segment/log-file.ts';
import { LogSegment, NEW_SEGMENT_FILES, type ScanPlace, type SegmentFiles } from './segment/log-segment.ts';
import { LogSegments, openSegment } from './segment/log-segments.ts';
import { PartitionMetadataFile } from './directories/partition-metadata-file.ts';
import { ProducerStateManager } from './producers/producer-state-manager.ts';
import { type ReadSteps, runInTurns, runNow, type WaitStep } from './segment/read-steps.ts';
import type { TopicPartition } from './topic-partition.ts';

/** What a start needs to know of a log in order to miss its segments. */
export interface LogShape {
  /** The base offset of the first segment. */
  readonly firstOffset: Offset;
  /** See `SegmentGaps.end`. */
  readonly gapsEnd: Offset;
}

export interface LoadOptions {
  readonly directory: string;
  readonly topicPartition: TopicPartition;
  readonly isFuture: boolean;
  readonly config: LogConfig;
  /** The broker was shut down cleanly, so that the segments need no recovery. */
  readonly hadCleanShutdown: boolean;
  /** From the checkpoints of the log directory; 0 if they have no entry for the partition. */
  readonly recoveryPoint: Offset;
  readonly logStartOffset: Offset;
  readonly highWatermark?: Offset;
  /**
   * Set on a broker with a tier, where a log may start below its first segment. `config` cannot tell, since it may be
   * out of date. `given`: the log starts at `logStartOffset`. `epochs`: the checkpoint does not list the log yet, and it
   * starts with its leader epochs.
   */
  readonly remoteStart?: 'given' | 'epochs' | undefined;
  /** The partition is or may have been in the cleaner checkpoint, so that offsets may be missing anywhere. */
  readonly isCompacted?: boolean;
  /** From the checkpoint of the recovery points; `undefined` if another program has written it, or it lacks the log. */
  readonly shape?: LogShape | undefined;
  /** The caller has the producer state in memory and passes it to `takeOver`, so none is read. */
  readonly inheritsProducers?: boolean;
  /** Called before each segment that is recovered. */
  readonly onRecovery?: (segment: LogSegment) => void;
  /** The directory was just created and is empty. */
  readonly isNew?: boolean;
  readonly topicId?: Uuid | undefined;
}

/** The state of a log, as loaded from disk or newly created. */
export interface LoadedLog {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid | undefined;
  /** A power failure has destroyed `partition.metadata` before any record was fsynced, and some records are left. */
  readonly hasLostTopicId: boolean;
  readonly hasRemovalCheckpoint: boolean;
  readonly directory: string;
  readonly isFuture: boolean;
  readonly config: LogConfig;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly logStartOffset: Offset;
  readonly nextOffset: Offset;
  readonly recoveryPoint: Offset;
  /** See `SegmentGaps.end`. */
  readonly gapsEnd: Offset;
  /** An offset in each segment that shows signs of damage, and must be checked. */
  readonly suspects: readonly Offset[];
}

/**
 * Opens the log in a partition's directory.
 *
 * 1. Files of interrupted operations are removed (`.deleted`, `.cleaned`) or completed (`.swap`).
 * 2. After an unclean shutdown, the segments from the recovery point on are recovered: all batches are checked,
 *    indexes, leader epochs and producer snapshots are rebuilt, and the log is truncated after the last valid batch
 *    (S4, S5). Committed records that are damaged, and not torn, stay as damage: see {@link judgeInRecovery}.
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

/** Whether the cleanup policy is or may be `compact`. */
export function allowsGaps({ cleanupPolicy, unreadableKeys }: LogConfig): boolean {
  return cleanupPolicy.has('compact') || unreadableKeys.includes('cleanup.policy');
}

class LogLoader {
  private readonly environment: LogEnvironment;
  private readonly options: LoadOptions;
  /** Yielded for each segment and each leftover file, since a log can have tens of thousands. */
  private readonly pause: WaitStep;
  private names: Set<string>;
  private readonly segments = new LogSegments();
  private readonly epochs: LeaderEpochFileCache;
  private producers: ProducerStateManager | undefined;
  private epochsAreSuspect = false;
  /** The entries of the file. */
  private storedEpochs: readonly EpochEntry[] = [];
  private readonly suspects = new Set<Offset>();
  /** The base offset of the first recovered segment; the recovery point if none was recovered. */
  private recoveredFrom: Offset;
  /** The end of the log, if recovery has kept damage in its last segment. A scan could not find the end then. */
  private endBehindDamage: Offset | undefined;
  /** The base offset of the last recovered segment that follows a gap. */
  private recoveredGapsEnd: Offset = 0;

  constructor(environment: LogEnvironment, options: LoadOptions) {
    this.environment = environment;
    this.options = options;
    const { loads } = environment.runtime.turns;
    const isOver = loads.begin();
    this.pause = () => (isOver() ? loads.next() : undefined);
    this.recoveredFrom = options.recoveryPoint;
    this.names = new Set(
      options.isNew === true
        ? []
        : environment.disk.readDirectorySync(options.directory).map(entry => entry.name),
    );
    const hasEpochs = this.names.has(LEADER_EPOCH_CHECKPOINT);
    this.epochs = new LeaderEpochFileCache(
      environment.disk,
      `${options.directory}/${LEADER_EPOCH_CHECKPOINT}`,
      hasEpochs,
    );
  }

  *load(): ReadSteps<LoadedLog> {
    const { options, epochs } = this;
    const deleted = new Set(
      [...this.names].filter(name => name.endsWith(DELETED_SUFFIX)).map(offsetFromFileName),
    );
    yield* this.removeLeftovers();
    const orphans = yield* this.findSegments();
    const lostStart = this.markLostStart(orphans.filter(name => !deleted.has(offsetFromFileName(name))));
    for (const name of orphans) {
      if (lostStart !== undefined && name === offsetPrefix(lostStart) + OFFSET_INDEX_SUFFIX) continue;
      this.warn('an index without a log file is removed', { name });
      this.removeFile(name);
    }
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
    if (!options.hadCleanShutdown) yield* this.recover(yield* this.recoveryStart());
    let end = yield* this.readEnd();
    if (end.nextOffset < options.logStartOffset) {
      // All remaining records are below the log start offset: they were deleted before.
      reportDeletion(this.environment.logger, options.directory, this.segments.all, {
        reason: `they are below the log start offset ${options.logStartOffset} (from log-start-offset-checkpoint)`,
      });
      for (const segment of [...this.segments.all]) this.drop(segment);
      end = { nextOffset: options.logStartOffset, lastEpoch: undefined };
    }
    const { nextOffset } = end;
    for (const segment of this.segments.all) if (!segment.needsSync) segment.removeRollMark();
    if (this.segments.size === 0) this.addSegment(max64(options.logStartOffset, 0));
    else if (lostStart !== undefined) this.addLostSegment(lostStart);
    const logStartOffset = this.logStart();
    yield* this.fitEpochs(logStartOffset, nextOffset, end.lastEpoch);
    if (options.inheritsProducers === true) producers.settleAt(nextOffset);
    yield* producers.loadSteps(logStartOffset, nextOffset);
    yield* replaySteps(producers, this.segments, nextOffset);
    producers.finishLoading();
    const topicId = options.topicId ?? this.readTopicId();
    const isUnsynced = !options.hadCleanShutdown && options.recoveryPoint === 0 && nextOffset > 0;
    return {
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
      recoveryPoint: options.hadCleanShutdown ? nextOffset : min64(this.recoveredFrom, nextOffset),
      gapsEnd:
        options.shape === undefined || options.isCompacted === true
          ? nextOffset
          : min64(nextOffset, max64(options.shape.gapsEnd, this.recoveredGapsEnd)),
      suspects: [...this.suspects],
    };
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

  private epochLearner(): EpochLearner {
    const { recoveryPoint } = this.options;
    const evidence = {
      stored: this.storedEpochs,
      recoveryPoint,
      isPartition: this.environment.damage !== undefined,
    };
    return new EpochLearner(this.epochs, evidence, offset => {
      this.suspects.add(this.segments.floor(offset)?.baseOffset ?? offset);
    });
  }

  private nowMs(): number {
    return this.environment.runtime.clock.wallMs();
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
        if (offset !== undefined)
          firstCleaned = firstCleaned === undefined ? offset : min64(firstCleaned, offset);
        cleaned.push(name);
      } else if (name.endsWith(DELETED_SUFFIX) || name.endsWith('.tmp')) {
        yield this.pause;
        if (bytesFromRollMarkName(name) === undefined) this.removeFile(name);
      } else if (name.endsWith(SWAP_SUFFIX)) {
        swaps.push(name);
      }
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

  private *endOfSwap(name: string, baseOffset: Offset): ReadSteps<Offset> {
    const segment = new LogSegment(
      this.environment,
      this.options.directory,
      baseOffset,
      {
        ...NEW_SEGMENT_FILES,
        hasLog: true,
        logBytes: this.environment.disk.statSync(this.pathOf(name))?.size ?? 0,
      },
      this.nowMs(),
      0,
    );
    segment.log.relocate(this.pathOf(name));
    let end = add64(baseOffset, 1);
    yield* segment.scanSteps(0, segment.writtenBytes, batch => {
      end = batch.nextOffset;
      return true;
    });
    segment.closeFiles();
    return end;
  }

  /** Returns the names of the indexes without a .log. */
  private *findSegments(): ReadSteps<string[]> {
    const { disk } = this.environment;
    const orphans: string[] = [];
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
        };
        this.addSegment(offset, files, Math.min(stat?.modifiedMs ?? Infinity, this.nowMs()));
      } else if (/\.(index|timeindex|txnindex)$/.test(name) && !this.names.has(prefix + LOG_SUFFIX)) {
        orphans.push(name);
      }
    }
    for (const { indexes, writtenBytes } of this.segments.all) indexes.needsAudit = writtenBytes > 0;
    return orphans;
  }

  /**
   * Returns the base offset of the first segment if that is lost. After a crash retention may have deleted it, so only
   * `orphans`, its indexes, show a loss. An empty .index keeps that knowledge for the next start. An empty .log would
   * not do: a recovery of the whole log would cut it there.
   */
  private markLostStart(orphans: readonly string[]): Offset | undefined {
    const { shape, config, hadCleanShutdown, recoveryPoint, logStartOffset, isCompacted } = this.options;
    const end = this.segments.first?.baseOffset;
    if (shape === undefined || end === undefined || end > recoveryPoint) return undefined;
    if (isCompacted === true || allowsGaps(config) || config.remoteStorageEnable) return undefined;
    if (end <= max64(logStartOffset, shape.gapsEnd)) return undefined;
    const bases = hadCleanShutdown ? [shape.firstOffset] : orphans.map(name => offsetFromFileName(name)!);
    const start = bases.filter(base => base >= shape.firstOffset).reduce(min64, end);
    if (start === end) return undefined;
    const file = this.environment.disk.openSync(
      this.pathOf(offsetPrefix(start) + OFFSET_INDEX_SUFFIX),
      'write',
    );
    try {
      file.truncateSync(0);
    } finally {
      file.closeSync();
    }
    return start;
  }

  /** Keeps the log start where it was. A higher one would make the other replicas delete their copies. */
  private addLostSegment(baseOffset: Offset): void {
    const files = { ...NEW_SEGMENT_FILES, hasOffsetIndex: true };
    this.segments.add(
      new LogSegment(this.environment, this.options.directory, baseOffset, files, this.nowMs(), 0),
    );
    this.suspects.add(baseOffset);
  }

  private findRollMarks(): void {
    for (const name of [...this.names]) {
      const bytes = bytesFromRollMarkName(name);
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
    const { environment, options } = this;
    const snapshots: Offset[] = [];
    for (const name of this.names) {
      const offset = name.endsWith(PRODUCER_SNAPSHOT_SUFFIX) ? offsetFromFileName(name) : undefined;
      if (offset !== undefined) snapshots.push(offset);
    }
    this.producers = new ProducerStateManager(environment, options.directory, snapshots);
    this.producers.onHighWatermarkUpdated(options.highWatermark ?? 0);
    if (this.segments.size > 0) {
      const bases = new Set(this.segments.all.map(segment => segment.baseOffset));
      this.producers.removeStraySnapshots(bases, this.segments.active.baseOffset);
    }
    return this.producers;
  }

  /**
   * A segment can begin while a truncation has not cut the file before it yet. It stays empty until then. So the last
   * segment with records is recovered if it reaches into the next one, even below the recovery point.
   */
  private *recoveryStart(): ReadSteps<Offset> {
    const { recoveryPoint, logStartOffset } = this.options;
    const start = max64(recoveryPoint, logStartOffset);
    const last = this.segments.all.findLast(({ writtenBytes }) => writtenBytes > 0);
    const next = last && this.segments.higher(last.baseOffset);
    if (last === undefined || next === undefined || next.baseOffset > start) return start;
    const { nextOffset } = yield* last.nextOffsetSteps();
    return nextOffset > next.baseOffset ? last.baseOffset : start;
  }

  /** Recovers the segments that contain `from` or follow it, and truncates the log after the last valid batch. */
  private *recover(from: Offset): ReadSteps<void> {
    const { config } = this.options;
    const producers = this.producers!;
    const unflushed = this.segments.all.filter(
      (segment, slot, all) =>
        segment.baseOffset >= from || all[slot + 1] === undefined || all[slot + 1]!.baseOffset > from,
    );
    const first = unflushed[0];
    if (first === undefined) return;
    // The rebuilt indexes must be fsynced before a later start may trust them. A lower recovery point ensures that.
    this.recoveredFrom = min64(this.recoveredFrom, first.baseOffset);
    yield* producers.loadSteps(this.logStart(), first.baseOffset);
    yield* replaySteps(producers, this.segments, first.baseOffset);

    let expected: Offset = first.baseOffset;
    let gaps = this.options.isCompacted === true || allowsGaps(config);
    let cut = false;
    const learner = this.epochLearner();
    for (const segment of unflushed) {
      // Recently appended records have no gaps, unless they were copied from a compacted log. A gap between two
      // segments therefore means that a power failure has removed the end of the first one. Where gaps are possible,
      // only the roll mark shows that.
      if (cut || segment.baseOffset < expected || (!gaps && segment.baseOffset > expected)) {
        this.warn('removing a segment that follows a damaged one', {
          baseOffset: String(segment.baseOffset),
        });
        this.drop(segment);
        cut = true;
        continue;
      }
      this.options.onRecovery?.(segment);
      if (segment.baseOffset > expected) this.recoveredGapsEnd = segment.baseOffset;
      producers.updateMapEndOffset(segment.baseOffset);
      if (segment !== first) producers.takeSnapshot();
      expected = segment.baseOffset;
      const end = this.segments.higher(segment.baseOffset)?.baseOffset;
      let movedEnd: Offset | undefined;
      const take = (batch: RecordBatch, position?: number, successor?: Offset): boolean => {
        const isLast = end === undefined && (successor === undefined || successor < batch.nextOffset);
        movedEnd = isLast && position !== undefined ? this.endBeforeMove(batch, expected, gaps) : undefined;
        if (movedEnd !== undefined || !segment.canHold(batch.lastOffset)) return false;
        const isUnsynced = position !== undefined && batch.baseOffset >= this.options.recoveryPoint;
        if (isUnsynced && hasTornEpoch(batch, position, learner.lastSeen)) return false;
        if (batch.baseOffset !== expected) gaps = true;
        expected = batch.nextOffset;
        learner.take(batch);
        updateProducerState(producers, batch, segment);
        return true;
      };
      const ends = () => ({ nextSegmentOffset: end, endBeforeMove: movedEnd });
      const pass = this.damagePasser(segment, ends, take, offset => {
        expected = offset;
      });
      const bytesCut = yield* segment.recover(config.indexIntervalBytes, end, take, pass);
      if (bytesCut > 0) {
        cut = true;
        this.warn('a segment was truncated after its last valid batch', {
          path: segment.log.path,
          bytesCut,
          validBytes: segment.writtenBytes,
          nextOffset: String(expected),
        });
      }
      if (segment.rollMark !== undefined && segment.rollMark.bytes !== segment.writtenBytes) cut = true;
      producers.updateMapEndOffset(expected);
    }
    // The removed segments must not come back behind new records.
    if (unflushed.at(-1)!.deleted) this.environment.disk.syncDirectorySync(this.options.directory);
    learner.finish();
    if (this.segments.active.damage.length > 0) this.endBehindDamage = expected;
    if (cut) this.reportCut(expected);
  }

  private endBeforeMove(batch: RecordBatch, expected: Offset, hasGaps: boolean): Offset | undefined {
    const { recoveryPoint, highWatermark = 0, shape } = this.options;
    if (this.environment.damage === undefined) return undefined;
    const mayHaveGaps = hasGaps || shape === undefined || expected < shape.gapsEnd;
    return endBeforeMove(batch, expected, { recoveryPoint, highWatermark }, mayHaveGaps);
  }

  /** Returns the `pass` of {@link LogSegment.recover}. `skipTo` gets the offset behind damage that is kept. */
  private damagePasser(
    segment: LogSegment,
    ends: () => Pick<Recovery, 'nextSegmentOffset' | 'endBeforeMove'>,
    take: (batch: RecordBatch) => void,
    skipTo: (offset: Offset) => void,
  ): (bad: ScanPlace) => ReadSteps<ScanPlace | undefined> {
    const { environment, producers } = this;
    const { recoveryPoint, highWatermark = 0 } = this.options;
    const foundMs = this.nowMs();
    let rereadPosition: number | undefined;
    return function* (bad) {
      if (environment.damage === undefined) return undefined;
      const verdict = yield* judgeInRecovery(segment, bad, { recoveryPoint, highWatermark, ...ends() });
      if (verdict === 'cut' || (verdict === 'sound' && rereadPosition === bad.position)) return undefined;
      rereadPosition = bad.position;
      if (verdict === 'sound') return bad;
      const { range, batch, mayHideMarker } = verdict;
      if (mayHideMarker) segment.noteUndecided(producers!.firstUndecidedOffset);
      segment.damage = [...segment.damage, { ...range, segment, foundBy: 'start', foundMs }];
      if (batch !== undefined) take(batch);
      skipTo(range.endOffset);
      return { position: range.endPosition, offset: range.endOffset };
    };
  }

  private reportCut(endOffset: Offset): void {
    const { topicPartition, highWatermark = 0, isFuture } = this.options;
    if (endOffset >= highWatermark || isFuture) return;
    const { topic, partition } = topicPartition;
    logHealing(
      this.environment.logger,
      'damage',
      { type: 'topic', name: topic },
      'a recovery has cut committed records that were not whole: they are lost unless another replica has them',
      { topic, partition, firstOffset: String(endOffset), lastOffset: String(sub64(highWatermark, 1)) },
    );
  }

  private drop(segment: LogSegment): void {
    this.segments.remove(segment);
    segment.removeFiles();
    this.producers?.removeSnapshot(segment.baseOffset);
  }

  private *readEnd(): ReadSteps<{ nextOffset: Offset; lastEpoch: number | undefined }> {
    if (this.segments.size === 0)
      return { nextOffset: max64(this.options.logStartOffset, 0), lastEpoch: undefined };
    const { hadCleanShutdown, recoveryPoint } = this.options;
    // A clean stop leaves the recovery point at the log end offset.
    const knownEnd = hadCleanShutdown ? recoveryPoint : undefined;
    for (let retry = false; ; retry = true) {
      if (this.endBehindDamage !== undefined)
        return { nextOffset: this.endBehindDamage, lastEpoch: undefined };
      const { active } = this.segments;
      const { nextOffset, end, lastEpoch, isOutOfOrder } = yield* active.nextOffsetSteps(undefined, knownEnd);
      if ((end.outcome === 'end' && !isOutOfOrder) || retry)
        return { nextOffset, lastEpoch: lastEpoch ?? (yield* this.lastEpochBehindActive()) };
      if (end.outcome === 'end' && knownEnd !== undefined && knownEnd >= nextOffset) {
        this.warn('a base offset near the end of the log is damaged, and reads of it fail', {
          path: active.log.path,
        });
        yield* active.indexes.prepareCutSteps(knownEnd);
        active.indexes.truncateTo(knownEnd);
        return { nextOffset: knownEnd, lastEpoch };
      }
      if (knownEnd !== undefined && (yield* this.keepsDamageBefore(knownEnd)))
        return { nextOffset: knownEnd, lastEpoch: undefined };
      this.warn(
        'the last segment ends with an incomplete batch, although the shutdown was clean; recovering it',
        {
          position: end.position,
        },
      );
      yield* this.recover(this.segments.active.baseOffset);
    }
  }

  /** Registers the damage of the last segment, if the log needs no recovery for it: see {@link damageBeforeEnd}. */
  private *keepsDamageBefore(knownEnd: Offset): ReadSteps<boolean> {
    if (this.environment.damage === undefined || !this.producers!.snapshotOffsets.includes(knownEnd))
      return false;
    const segment = this.segments.active;
    const ranges = yield* damageBeforeEnd(segment, knownEnd);
    if (ranges === undefined) return false;
    const foundMs = this.nowMs();
    segment.damage = ranges.map(range => ({ ...range, segment, foundBy: 'load', foundMs }));
    return true;
  }

  /** Reads the leader epoch of the last batch from earlier segments, if the last segment is empty. */
  private *lastEpochBehindActive(): ReadSteps<number | undefined> {
    const { all } = this.segments;
    for (let slot = all.length - 2; slot >= 0; slot--) {
      if (all[slot]!.writtenBytes > 0) return (yield* all[slot]!.nextOffsetSteps()).lastEpoch;
    }
    return undefined;
  }

  /**
   * Truncates the leader epochs to the range of the log. Rebuilds them from the batches if they lack the epoch of the
   * last one. The epochs of the remote part stay if the first batch confirms them.
   */
  private *fitEpochs(
    logStartOffset: Offset,
    nextOffset: Offset,
    lastEpoch: number | undefined,
  ): ReadSteps<void> {
    const { epochs } = this;
    epochs.truncateFromEnd(nextOffset);
    const suspect =
      this.epochsAreSuspect ||
      (lastEpoch !== undefined && lastEpoch !== -1 && epochs.latestEpoch !== lastEpoch);
    if (suspect) {
      const firstBase = this.segments.first!.baseOffset;
      const remote =
        logStartOffset < firstBase ? epochs.entries.filter(each => each.startOffset < firstBase) : [];
      const storedEpoch = epochs.epochForOffset(firstBase);
      epochs.clear();
      const learner = this.epochLearner();
      for (const segment of this.segments.all) {
        yield* segment.scanSteps(0, segment.writtenBytes, batch => {
          learner.take(batch);
          return true;
        });
      }
      learner.finish();
      if (epochs.earliest?.epoch === storedEpoch) epochs.prepend(remote);
    }
    epochs.truncateFromStart(logStartOffset);
  }

  private readTopicId(): Uuid | undefined {
    if (!this.names.has(PARTITION_METADATA)) return undefined;
    return PartitionMetadataFile.parse(this.environment.disk.readFileSync(this.pathOf(PARTITION_METADATA)));
  }
}

import { crc32c } from '../../common/base/bytes/crc32c.ts';
import { logHealing } from '../../common/base/healing.ts';
import { add64, INT64_MAX, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { judgeSegment } from './damage/segment-check.ts';
import { setAsideFrom, setAsidePath } from './damage/set-aside-tail.ts';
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
  MANIFEST,
  OFFSET_INDEX_SUFFIX,
  offsetFromFileName,
  PARTITION_METADATA,
  PRODUCER_SNAPSHOT_SUFFIX,
  REMOVAL_CHECKPOINT,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from './log-file-names.ts';
import { replaySteps, updateProducerState } from './log-replay.ts';
import { type LogFacts, parseFacts, type SegmentFacts } from './log-manifest.ts';
import { confirmedEnd, walkSegment } from './segment-walk.ts';
import { type DamagedRange, type DamageFinder, lostEnd } from './segment/damaged-range.ts';
import { reportDeletion, reportRemovedStart } from './segment/deletion-report.ts';
import { LogFile } from './segment/log-file.ts';
import { LogSegment, NEW_SEGMENT_FILES, type SegmentFiles } from './segment/log-segment.ts';
import { LogSegments, openSegment } from './segment/log-segments.ts';
import { PartitionMetadataFile } from './directories/partition-metadata-file.ts';
import { ProducerStateManager } from './producers/producer-state-manager.ts';
import { type ReadSteps, runInTurns, runNow, type WaitStep } from './segment/read-steps.ts';
import type { TopicPartition } from './topic-partition.ts';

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
  /** The corrupt segments that an earlier release has listed in `scrub-checkpoint`. */
  readonly suspects?: readonly SegmentFacts[];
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
  /** `stored` is the CRC-32C of the manifest. */
  readonly facts: Omit<LogFacts, 'segments'> & { readonly stored: number | undefined };
  /** The segments that show signs of corruption, and must be checked. */
  readonly suspects: ReadonlyMap<LogSegment, DamageFinder>;
}

/**
 * Opens the log in a partition's directory.
 *
 * 1. Files of interrupted operations are removed (`.deleted`, `.cleaned`) or completed (`.swap`).
 * 2. After an unclean shutdown, the segments from the recovery point on are recovered: all batches are checked,
 *    and indexes, leader epochs and producer snapshots are rebuilt (S4, S5). STORAGE.md has the rules of recovery.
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
  private readonly suspects = new Map<LogSegment, DamageFinder>();
  /** The content of the manifest. */
  private facts: LogFacts | undefined;
  /** The recovery point, if a recovery has run. */
  private recoveredFrom: Offset | undefined;
  /** The end of the log, if its last segment has corruption. A scan could not find the end then. */
  private endBehindDamage: Offset | undefined;

  constructor(environment: LogEnvironment, options: LoadOptions) {
    this.environment = environment;
    this.options = options;
    const { loads } = environment.runtime.turns;
    const isOver = loads.begin();
    this.pause = () => (isOver() ? loads.next() : undefined);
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
    const deleted = [...this.names].filter(name => name.endsWith(LOG_SUFFIX + DELETED_SUFFIX));
    const manifest = this.names.delete(MANIFEST)
      ? this.environment.disk.readFileSync(this.pathOf(MANIFEST))
      : undefined;
    const facts = manifest && parseFacts(manifest);
    this.facts = facts;
    yield* this.removeLeftovers();
    yield* this.findSegments();
    yield* this.setAsideCovered();
    yield* this.applyFacts();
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
    if (facts?.unsyncedFrom !== undefined)
      yield* this.recover(min64(facts.unsyncedFrom, options.recoveryPoint));
    else if (!options.hadCleanShutdown) yield* this.recover(options.recoveryPoint);
    else if (facts !== undefined && !(yield* this.endsAsRecorded())) yield* this.recover(facts.syncedOffset);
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
      recoveryPoint: min64(this.recoveredFrom ?? nextOffset, nextOffset),
      facts: {
        syncedOffset: max64(this.syncedOffset, options.hadCleanShutdown ? nextOffset : 0),
        syncsAppends: facts?.syncsAppends,
        keptStart: facts?.keptStart ?? this.startBeforeRemoval(deleted),
        stored: manifest && crc32c(manifest),
      },
      suspects: this.suspects,
    };
  }

  private get mayBeCompacted(): boolean {
    return this.options.isCompacted === true || allowsGaps(this.options.config);
  }

  private get syncedOffset(): Offset {
    const { syncedOffset = 0, syncsAppends } = this.facts ?? {};
    return max64(syncedOffset, syncsAppends ? (this.options.highWatermark ?? 0) : 0);
  }

  private get hasCopies(): boolean {
    return this.environment.damage?.hasCopies(this.options.topicPartition) === true;
  }

  /** The end of the log, if the manifest has its last segment with the size that it has now. */
  private get recordedEnd(): Offset | undefined {
    const [listed, last] = [this.facts?.segments.at(-1), this.segments.all.at(-1)];
    const isSame = listed?.baseOffset === last?.baseOffset && listed?.bytes === last?.writtenBytes;
    return isSame ? this.facts?.syncedOffset : undefined;
  }

  /** The clean-shutdown marker does not cover a partition that was put there from a broker that had not stopped. */
  private *endsAsRecorded(): ReadSteps<boolean> {
    if (this.recordedEnd !== undefined || this.segments.size === 0) return true;
    return (yield* this.segments.active.nextOffsetSteps()).nextOffset === this.options.recoveryPoint;
  }

  /** See `LogManifest.keptStart`. If a crash has interrupted retention, the log was meant to start later. */
  private startBeforeRemoval(deleted: readonly string[]): Offset | undefined {
    const { environment, options, facts } = this;
    const { baseOffset } = this.segments.first!;
    const recorded = facts?.segments[0]?.baseOffset ?? this.storedEpochs[0]?.startOffset ?? baseOffset;
    const start = max64(recorded, options.logStartOffset);
    if (start >= baseOffset || options.config.remoteStorageEnable || environment.damage === undefined)
      return undefined;
    if (!options.hadCleanShutdown && deleted.some(name => offsetFromFileName(name) === recorded))
      return undefined;
    if (options.hadCleanShutdown || facts !== undefined)
      reportRemovedStart(environment.logger, options.topicPartition, start, baseOffset);
    return start;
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

  /** The first batch from `unsyncedOffset` on whose epoch is out of order may be torn, and is an unknown range. */
  private epochLearner(unsyncedOffset: Offset = INT64_MAX): EpochLearner {
    const recorded = (offset: Offset) =>
      offset < this.options.recoveryPoint && this.hasCopies
        ? this.storedEpochs.findLast(each => each.startOffset <= offset)?.epoch
        : undefined;
    return new EpochLearner(this.epochs, recorded, range => {
      const segment = this.segments.floor(range.firstOffset);
      if (segment === undefined || this.suspects.has(segment)) return;
      this.suspects.set(segment, 'load');
      if (range.firstOffset >= unsyncedOffset) this.register(segment, range, 'load', true);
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

  private *findSegments(): ReadSteps<void> {
    const { disk } = this.environment;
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
        this.warn('an index without a log file is removed', { name });
        this.removeFile(name);
      }
    }
    const listed = new Map(this.facts?.segments.map(each => [each.baseOffset, each]));
    for (const { baseOffset, indexes, writtenBytes } of this.segments.all) {
      const facts = listed.get(baseOffset);
      indexes.expect(facts?.bytes === writtenBytes ? facts : undefined);
    }
  }

  /**
   * Sets aside each segment whose offsets belong to the one before it. A copy of the directory over an older copy
   * leaves such files, and an interrupted truncation leaves an empty one. The end of a segment is read if it differs
   * from the manifest. Without a manifest it is read if it may be compacted, or may need recovery.
   */
  private *setAsideCovered(): ReadSteps<void> {
    const { segments, options, environment } = this;
    const listed = this.facts?.segments ?? [];
    const slots = new Map(listed.map(({ baseOffset }, slot) => [baseOffset, slot]));
    const last = segments.all.findLast(({ writtenBytes }) => writtenBytes > 0);
    const paths: string[] = [];
    for (const segment of [...segments.all]) {
      const next = segments.higher(segment.baseOffset);
      if (segment.deleted || next === undefined) continue;
      const slot = slots.get(segment.baseOffset) ?? listed.length;
      const { bytes, foundBy } = listed[slot] ?? {};
      const isListed = bytes === segment.writtenBytes && listed[slot + 1]?.baseOffset === next.baseOffset;
      const isRecovered =
        !options.hadCleanShutdown && (segment === last || next.baseOffset > options.recoveryPoint);
      const mayCover = this.mayBeCompacted || this.facts !== undefined || isRecovered;
      if (!mayCover || (isListed && foundBy === undefined)) continue;
      yield this.pause;
      const end = yield* confirmedEnd(segments, segment, next);
      const covered = segments.overlapping(next.baseOffset, end);
      const isOutdated = !slots.has(segment.baseOffset) && covered.some(each => slots.has(each.baseOffset));
      // Compaction never merges the last segment, so an end inside it needs a second source.
      if (end <= segments.active.baseOffset || segment === last || end === this.facts?.syncedOffset)
        paths.push(...this.setAside(isOutdated && this.recordedEnd !== undefined ? [segment] : covered));
    }
    if (paths.length === 0) return;
    const { topicPartition } = options;
    const message = 'outdated segments overlapped a newer one: they are set aside, and you may delete them';
    logHealing(environment.logger, 'repair', { type: 'topic', name: topicPartition.topic }, message, {
      ...topicPartition,
      setAside: paths,
    });
  }

  /** Takes segments out of the log for good, the last one first. Returns the new paths of their .log files. */
  private setAside(segments: readonly LogSegment[]): string[] {
    const { disk } = this.environment;
    const { directory } = this.options;
    const paths: string[] = [];
    for (const segment of segments.toReversed()) {
      if (segment.writtenBytes > 0) {
        paths.unshift(setAsidePath(disk, directory, segment.baseOffset));
        segment.log.close();
        disk.renameSync(segment.log.path, paths[0]!);
      }
      this.drop(segment);
    }
    if (segments.length > 0) disk.syncDirectorySync(directory);
    return paths;
  }

  /** Restores the known corruption, and finds the closed segments that are shorter than recorded, or gone. */
  private *applyFacts(): ReadSteps<void> {
    const { segments, mayBeCompacted } = this;
    const earlier = this.options.suspects?.map(each => ({ ...each, hasLostEnd: !mayBeCompacted }));
    const shortened = new Set<LogSegment>();
    for (const { baseOffset, bytes = 0, foundBy, undecidedOffset, hasLostEnd } of this.facts?.segments ??
      earlier ??
      []) {
      const segment = segments.floor(baseOffset);
      if (segment === undefined) continue;
      segment.noteUndecided(undecidedOffset);
      if (foundBy !== undefined && this.suspects.get(segment) !== 'start')
        this.suspects.set(segment, foundBy);
      // Compaction may have changed the files since the manifest was written.
      const isShorter =
        bytes > (segment.baseOffset === baseOffset ? segment.writtenBytes : 0) && !mayBeCompacted;
      if (isShorter || hasLostEnd) shortened.add(segment);
      // A repair continues a lost end in a new segment, which is empty until the manifest has it.
      const next = hasLostEnd ? segments.higher(baseOffset) : undefined;
      if (next?.writtenBytes === 0) shortened.add(next);
    }
    for (const segment of shortened) {
      const end = segments.higher(segment.baseOffset)?.baseOffset ?? 0;
      if (end <= this.options.logStartOffset) continue;
      const { ranges, next } = yield* judgeSegment(segment, end);
      for (const range of ranges) this.register(segment, range, 'load');
      if (next.offset >= end || ranges.at(-1)?.endPosition === next.position) continue;
      if (this.hasCopies) this.register(segment, lostEnd(next, end), 'load');
      else
        this.reportLoss(
          'segments have lost records that have no other copy: consumers skip them',
          next.offset,
          end,
        );
    }
  }

  private register(
    segment: LogSegment,
    range: DamagedRange,
    foundBy: DamageFinder,
    isUnsynced = false,
  ): void {
    const damage = { ...range, segment, foundBy, foundMs: this.nowMs(), isUnsynced };
    segment.damage = [...segment.damage, damage].sort((a, b) => a.position - b.position);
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

  /** Recovers the segments that contain `recoveryPoint` or follow it. */
  private *recover(recoveryPoint: Offset): ReadSteps<void> {
    const { options, segments, facts, recordedEnd } = this;
    const { damage: watch } = this.environment;
    const producers = this.producers!;
    const unflushed = segments.overlapping(max64(recoveryPoint, options.logStartOffset), INT64_MAX);
    const first = unflushed[0];
    this.recoveredFrom = min64(recoveryPoint, this.recoveredFrom ?? recoveryPoint);
    if (first === undefined) return;
    yield* producers.loadSteps(this.logStart(), first.baseOffset);
    yield* replaySteps(producers, segments, first.baseOffset);

    const recorded = facts?.unsyncedFrom ?? max64(options.recoveryPoint, this.syncedOffset);
    const syncedOffset = max64(recorded, options.logStartOffset);
    const isClean = options.hadCleanShutdown && facts?.unsyncedFrom === undefined;
    const hasCopies = !options.isFuture && watch?.mayRepair() === true && this.hasCopies;
    const checkpoint = max64(recorded, options.highWatermark ?? 0);
    const last = unflushed.findLast(({ writtenBytes }) => writtenBytes > 0) ?? first;
    const learner = this.epochLearner(hasCopies && !isClean ? syncedOffset : INT64_MAX);
    let lastEpoch = -1;
    for (const segment of unflushed) {
      options.onRecovery?.(segment);
      producers.updateMapEndOffset(segment.baseOffset);
      if (segment !== first) producers.takeSnapshot();
      const { hasLostEnd, rollMark, writtenBytes } = segment;
      const nextBase = segments.higher(segment.baseOffset)?.baseOffset;
      const isLast = segment.baseOffset >= last.baseOffset;
      let cut: DamagedRange | undefined;
      const take = (batch: RecordBatch, position: number): boolean => {
        if (watch === undefined && batch.partitionLeaderEpoch < lastEpoch) return false;
        lastEpoch = batch.partitionLeaderEpoch;
        learner.take(batch, position);
        segment.index(batch, position, batch.sizeInBytes, options.config.indexIntervalBytes);
        segment.indexes.persistIfDue();
        updateProducerState(producers, batch, segment);
        return true;
      };
      const keeps = (range: DamagedRange): boolean => {
        const isTail = isLast && range.endPosition === writtenBytes;
        const hasValidBatch = !isTail || range.kind === 'offset';
        const hasOffsets = range.firstOffset < range.endOffset;
        const isUnsynced = range.endOffset > syncedOffset && (isTail || (hasOffsets && !isClean));
        if (watch === undefined || (isUnsynced && !(hasCopies && hasValidBatch && hasOffsets))) {
          cut = range;
          return false;
        }
        if (hasOffsets) segment.noteUndecided(producers.firstUndecidedOffset);
        this.register(segment, range, 'start', isUnsynced);
        return true;
      };
      segment.beginRecovery();
      const end = yield* walkSegment(segment, {
        endOffset: nextBase ?? recordedEnd,
        checkpoint,
        take,
        keeps,
      });
      if (cut === undefined && nextBase !== undefined && end.offset < nextBase) {
        // The metadata log has no gaps. An empty segment behind a gap is left from a log that was being emptied.
        const isShort =
          (rollMark?.bytes ?? 0) > writtenBytes || watch === undefined || (isLast && !this.mayBeCompacted);
        if (hasLostEnd || (isShort && nextBase > syncedOffset)) keeps(lostEnd(end, nextBase));
      }
      if (cut !== undefined) yield* this.setAsideTail(segment, cut);
      segment.finishRecovery(end.position);
      producers.updateMapEndOffset(end.offset);
      this.endBehindDamage = segment.damage.length > 0 ? end.offset : undefined;
      if (cut !== undefined) break;
    }
    learner.finish();
  }

  /** The later segments go first: after a crash in between, nothing would show the hole before them. */
  private *setAsideTail(segment: LogSegment, cut: DamagedRange): ReadSteps<void> {
    const { environment, options, segments } = this;
    const renamed = this.setAside(segments.all.filter(each => each.baseOffset > segment.baseOffset));
    if (environment.damage !== undefined)
      yield* setAsideFrom(environment, { ...options, segments }, { ...cut, segment }, renamed);
    this.warn('a segment was truncated after its last valid batch', {
      path: segment.log.path,
      bytesCut: segment.writtenBytes - cut.position,
      validBytes: cut.position,
      nextOffset: String(cut.firstOffset),
    });
    const message =
      'a recovery has cut committed records that were not whole: they are lost unless another replica has them';
    this.reportLoss(message, cut.firstOffset, options.highWatermark ?? 0);
  }

  private reportLoss(message: string, from: Offset, to: Offset): void {
    const { topicPartition, isFuture } = this.options;
    if (from >= to || isFuture) return;
    const evidence = { ...topicPartition, firstOffset: String(from), lastOffset: String(sub64(to, 1)) };
    logHealing(
      this.environment.logger,
      'damage',
      { type: 'topic', name: topicPartition.topic },
      message,
      evidence,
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
    const knownEnd =
      hadCleanShutdown && this.recoveredFrom === undefined ? (this.recordedEnd ?? recoveryPoint) : undefined;
    for (let retry = false; ; retry = true) {
      if (this.endBehindDamage !== undefined)
        return { nextOffset: this.endBehindDamage, lastEpoch: undefined };
      const { active } = this.segments;
      const { nextOffset, end, lastEpoch, isOutOfOrder } = yield* active.nextOffsetSteps(undefined, knownEnd);
      if ((end.outcome === 'end' && !isOutOfOrder) || retry)
        return { nextOffset, lastEpoch: lastEpoch ?? (yield* this.lastEpochBehindActive()) };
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

  /**
   * Registers the corruption of the last segment, if that still ends where a clean stop has left it. The stored
   * transactions and producers are right then, and a recovery would rebuild them without the corrupt batches.
   */
  private *keepsDamageBefore(knownEnd: Offset): ReadSteps<boolean> {
    if (this.environment.damage === undefined) return false;
    const { active } = this.segments;
    const { ranges, next } = yield* judgeSegment(active, knownEnd);
    const last = ranges.at(-1);
    const reachesEnd =
      last?.endPosition === next.position
        ? last.kind === 'offset' && last.firstOffset < knownEnd
        : next.offset === knownEnd;
    if (!reachesEnd && this.recordedEnd === undefined) return false;
    for (const range of ranges) this.register(active, range, 'load');
    yield* active.indexes.prepareCutSteps(knownEnd);
    active.indexes.truncateTo(knownEnd);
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
        yield* segment.scanSteps(0, segment.writtenBytes, (batch, position) => {
          learner.take(batch, position);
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

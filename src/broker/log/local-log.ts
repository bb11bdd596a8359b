import { invariant } from '../../common/base/assert.ts';
import {
  diff64,
  type LeaderEpoch,
  max64,
  min64,
  type Offset,
  sub64,
  type Timestamp,
} from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { sleep } from '../../common/runtime/waits.ts';
import { AppendQueue, type AppendQueueOwner } from './append/append-queue.ts';
import { AppendSyncs, type WrittenRun } from './append/append-syncs.ts';
import type { WrittenCallback } from './append/log-append-info.ts';
import { DirectoryNames } from './disk/directory-names.ts';
import type { DiskState } from './disk/disk-state.ts';
import { isNoRoom } from './disk/log-dir-space.ts';
import type { LogDirectoryState } from './disk/log-directory-state.ts';
import type { LogEnvironment } from './state/log-environment.ts';
import type { LoadedLog } from './recovery/log-loader.ts';
import { LogManifest } from './state/log-manifest.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import { LogReader } from './read/log-reader.ts';
import { CLEANED_SUFFIX, REPLACED_SUFFIX, PARTITION_METADATA, SWAP_SUFFIX } from './format/log-file-names.ts';
import { RemovalHistory } from './state/removal-history.ts';
import {
  type LogSegment,
  NEW_SEGMENT_FILES,
  type SegmentCutPoint,
  type SegmentFiles,
  maxSegmentMs,
} from './segment/log-segment.ts';
import { openSegment } from './segment/log-segments.ts';
import type { ReadSteps } from './segment/read-steps.ts';
import { SegmentCut } from './segment/segment-cut.ts';
import type { PendingAppend } from './append/pending-append.ts';
import type { TailCacheOfLog } from './segment/tail-cache.ts';
import { LogState } from './state/log-state.ts';

const ROOM_RETRY_MS = 1_000;

/** The files of one log: writes appends, reads, rolls, truncates, deletes and fsyncs. */
export class LocalLog extends LogState implements AppendQueueOwner {
  readonly reader: LogReader;
  readonly manifest: LogManifest;
  readonly removals: RemovalHistory;
  private readonly queue: AppendQueue;
  private readonly syncs: AppendSyncs;
  /** The records below this offset were durable when the log was loaded, as the journal has shown. */
  private replayedOffset: Offset;
  private readonly tail: TailCacheOfLog;
  /** When all records were last known to be on disk. Monotonic clock, ms. */
  lastFlushTimeMs: number;
  /** The base offset of the last segment whose future timestamps were logged. Retention may run every few seconds. */
  futureWarnedAt: Offset | undefined;
  /** Tracks whether the names of the partition's files are on disk. */
  private readonly names = new DirectoryNames(() => this.currentDirectory);
  /** The segments whose `.deleted` files wait for `file.delete.delay.ms`. */
  private readonly deletedSegments = new Set<LogSegment>();
  private flushing: Promise<void> | undefined;
  /** `partition.metadata` may not be on disk yet. */
  owesTopicIdSync: boolean;
  /** The first append has asked for that sync. */
  private isSyncingTopicId = false;
  /** The number of {@link syncStart}s that are in progress or have failed. */
  private startSyncs = 0;
  /** The last cut of a file. Cuts run one after the other. */
  private cutting: Promise<void> | undefined;
  /** Set when a clean stop begins. A truncation that waits for room then fails. */
  isClosing = false;

  constructor(environment: LogEnvironment, dir: LogDirectoryState, loaded: LoadedLog) {
    super(environment, dir, loaded);
    for (const segment of this.segments.all) segment.reportNewFilesTo(this.names);
    this.owesTopicIdSync = loaded.topicId !== undefined && loaded.recoveryPoint === 0;
    this.lastFlushTimeMs = environment.runtime.clock.monotonicMs();
    this.tail = environment.tailCache.forLog();
    this.queue = new AppendQueue(this, environment.writer);
    this.syncs = new AppendSyncs(this, environment.journalOf?.(dir.path));
    this.replayedOffset = loaded.replayedOffset ?? 0;
    this.hasAllConfirmed = loaded.replayedOffset !== undefined;
    this.reader = new LogReader(this, this.tail);
    this.manifest = new LogManifest(this, loaded.facts);
    this.removals = new RemovalHistory(this);
    if (loaded.hasRemovalCheckpoint) this.removals.load();
  }

  /** Whether every append is refused because the disk is full. */
  get hasNoRoom(): boolean {
    return this.dir.space?.state === 'full';
  }

  /** Throws KAFKA_STORAGE_ERROR if the log directory has too little free space for records of producers and leaders. */
  checkSpace(): void {
    this.dir.space?.checkNotLow();
  }

  /** Whether the last step of a move into this log's directory would hold up the event loop. */
  get isDiskSlow(): boolean {
    return !this.dir.lane.stateAt().isFast;
  }

  /** Resolves when workers can find the files under their current paths; `undefined` if they can now. */
  changesDone(): Promise<void> | undefined {
    return this.dir.changesDone(this.directory)?.catch(error => {
      throw this.dir.storageError(error);
    });
  }

  // Appending.

  /** Whether a new segment must begin before an append of `bytes` that ends at `lastOffset`. */
  shouldRoll(bytes: number, lastOffset: Offset, maxTimestamp: Timestamp, nowMs: number): boolean {
    try {
      return this.segments.active.shouldRoll(this.config, bytes, lastOffset, maxTimestamp, nowMs);
    } catch (error) {
      throw this.dir.storageError(error);
    }
  }

  /**
   * Whether the active segment is older than {@link maxSegmentMs}, both by this broker's clock and by the timestamps of its
   * records. With only one of the two, a topic that is filled with old records would get a new segment at every check.
   */
  isRollDue(nowMs: number): boolean {
    const { active } = this.segments;
    if (active.writtenBytes === 0) return false;
    const limitMs = maxSegmentMs(this.config) - active.rollJitterMs;
    if (nowMs - active.createdMs <= limitMs) return false;
    // The timestamps of the records may lie in the future.
    if (this.config.cleanupPolicy.has('compact') && nowMs - active.knownWrittenMs > limitMs) return true;
    return this.dir.onDisk(
      () => active.prepareFirstTimestamp() && active.timeWaitedForRoll(nowMs, nowMs) > limitMs,
    );
  }

  /** Adds an append to the queue: one whose bytes the active segment has staged, or a duplicate of a pending one. */
  stage(append: PendingAppend): void {
    if (append.segment !== undefined) this.stagedEnd = append.endOffset;
    if (this.owesTopicIdSync && !this.isSyncingTopicId) this.syncTopicIdSoon();
    this.queue.stage(append);
  }

  /**
   * The page cache may write records at any time. If a power failure spared them and not the topic id, nothing could
   * tell which topic they belong to. No append waits for this sync: {@link syncNames} precedes every fsync of records.
   */
  private syncTopicIdSoon(): void {
    this.isSyncingTopicId = true;
    const sync = async (): Promise<void> => {
      if (this.owesTopicIdSync && !this.closed && !this.dir.isOffline) await this.syncTopicId();
    };
    // Ignore errors of a closed log: its directory may have been renamed or removed.
    this.dir.idleSyncs.run(sync).catch(error => this.closed || this.dir.roomError(error));
  }

  /** Starts to write the staged appends now, not at the end of the turn of the event loop. */
  writeStaged(): void {
    this.queue.write();
  }

  /**
   * Resolves when the written records have left the page cache for the volume, which does not make them durable. A copy
   * that waits for this takes only as much of the volume as the live traffic leaves. Never rejects.
   */
  writeBack(): Promise<void> | undefined {
    return this.segments.active.log.writeBack({ kind: 'copy', name: 'writes' });
  }

  /** Holds further appends back until the written ones are durable. The fsync would take them past the volume's queue. */
  pauseUntilDurable(): void {
    if (this.durableEndOffset < this.endOffset)
      this.queue.pause(new Promise(resolve => this.whenDurable(() => resolve())));
  }

  /** See {@link AppendQueue.pause}. */
  pauseAppends(work: Promise<void>): void {
    this.queue.pause(work);
  }

  /** Resolves when the appends so far are written and durable, or have failed; returns `undefined` if they are now. */
  settled(): Promise<void> | undefined {
    const durable = () =>
      this.durableEndOffset < this.endOffset
        ? new Promise<void>(resolve => this.whenDurable(() => resolve()))
        : undefined;
    return this.queue.settled()?.then(durable) ?? durable();
  }

  /** See {@link AppendSyncs.whenDurable}. */
  whenDurable(callback: WrittenCallback): void {
    this.syncs.whenDurable(callback);
  }

  /** See {@link AppendSyncs.enrol}. */
  enrol(): void {
    this.syncs.enrol();
  }

  /** See {@link AppendSyncs.removeToken}. */
  removeToken(): void {
    this.syncs.removeToken();
  }

  get isEnrolled(): boolean {
    return this.syncs.isEnrolled;
  }

  // Implementation of AppendQueueOwner and SyncedLog.

  isFlushDue(unsyncedRecords: number): boolean {
    return unsyncedRecords >= this.config.flushMessages;
  }

  private mustSync(unsyncedRecords: number): boolean {
    return this.config.durability === 'fsync' || this.isFlushDue(unsyncedRecords);
  }

  onNamesChanged(): void {
    this.names.onChanged();
  }

  get diskState(): DiskState {
    return this.dir.lane.stateAt(this.currentDirectory);
  }

  onLoop(work: () => void): void {
    this.dir.onLoop(this.currentDirectory, work);
  }

  syncNames(): Promise<void> | undefined {
    const { disk } = this.environment;
    const own = this.names.sync(disk);
    const ofDirectories = this.dir.names.sync(disk);
    const topicId = this.owesTopicIdSync && !this.closed ? this.syncTopicId() : undefined;
    if (own === undefined && ofDirectories === undefined && topicId === undefined) return undefined;
    return Promise.all([own, ofDirectories, topicId]).then(
      () => {},
      error => {
        // Ignore errors of a closed log: its directory may have been renamed or removed.
        if (!this.closed) throw error;
      },
    );
  }

  /** Records that outlive their topic id could be taken for those of a later topic with the same name. */
  private async syncTopicId(): Promise<void> {
    const file = this.environment.disk.openSync(`${this.currentDirectory}/${PARTITION_METADATA}`, 'write');
    try {
      await file.sync();
    } finally {
      file.closeSync();
    }
    this.owesTopicIdSync = false;
  }

  private syncNamesNow(): void {
    const { disk } = this.environment;
    if (this.owesTopicIdSync) {
      const file = disk.openSync(`${this.currentDirectory}/${PARTITION_METADATA}`, 'write');
      try {
        file.syncSync();
      } finally {
        file.closeSync();
      }
      this.owesTopicIdSync = false;
    }
    this.names.syncNow(disk);
    this.dir.names.syncNow(disk);
  }

  publish(appends: readonly PendingAppend[], runs: readonly WrittenRun[], isFlushDue: boolean): void {
    for (const { segment, records, firstOffset, endOffset, position } of appends) {
      if (segment === undefined || records === undefined) continue;
      this.tail.add(firstOffset, endOffset, segment, position, records);
      this.endOffset = endOffset;
    }
    this.syncs.onWritten(runs, isFlushDue || this.mustSync(0));
    if (this.durableEndOffset === this.endOffset) this.manifest.onAppended(this.mustSync(1));
    this.producerState.onLogEndOffsetAdvanced(this.endOffset);
    this.listener?.onLogEndOffsetAdvanced?.();
  }

  onDurable(): void {
    this.manifest.onAppended(this.mustSync(1), this.isEnrolled);
    this.listener?.onDurableEndOffsetAdvanced?.();
  }

  private failAppends(error: KafkaError): void {
    this.syncs.end(error);
    this.queue.failAll(error);
  }

  onError(error: Error): void {
    if (this.closed && (error instanceof KafkaError || isNoRoom(error))) {
      // The log was closed during the write. The disk has not failed.
      this.failAppends(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the log is closed'));
      return;
    }
    this.dir.fail(error);
    this.markOffline();
  }

  onBytesWritten(bytes: number): void {
    this.dir.space?.onWritten(bytes);
  }

  /**
   * If the disk was full, truncates the partly written bytes of the failed appends, and restores the state before them.
   */
  undoWrite(error: Error, failed: readonly PendingAppend[]): KafkaError | undefined {
    const { space } = this.dir;
    if (space === undefined || !isNoRoom(error) || this.closed) return undefined;
    try {
      this.rewindCount++;
      const first = failed.find(append => append.segment !== undefined);
      if (first !== undefined) {
        this.dropSegmentsAbove(first.segment!.baseOffset);
        first.segment!.dropStaged(first.firstOffset);
      }
      this.stagedEnd = this.endOffset;
      this.reader.forgetPlaces();
      this.forgetFrom(this.endOffset);
    } catch {
      // The end of the log is unknown now, so the log directory must go offline as after any other error.
      return undefined;
    }
    space.onNoRoom();
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the file system of ${this.dir.path} is full`);
  }

  /** Removes the state that came from appends at or above `offset`, because they were not written. */
  private forgetFrom(offset: Offset): void {
    const { leaderEpochCache } = this;
    // Without any epoch, a leader would refuse the consumers that wait at the end of its empty log. On a follower, the
    // next append replaces an epoch without records.
    const keepsFirst =
      leaderEpochCache.earliest?.startOffset === offset && leaderEpochCache.entries.length === 1;
    if (!keepsFirst) leaderEpochCache.truncateFromEnd(offset);
    this.rewindProducerState(offset);
  }

  /** Lets the producer state end at `endOffset`, by its journal or as the state `replayed`. */
  rewindProducerState(endOffset: Offset, replayed?: ProducerStateManager): void {
    const { producerState } = this;
    producerState.truncateTo(this.logStartOffset, endOffset, replayed);
    this.corruption.suspectReplayed();
    // Replayed transaction markers do not count as replicated yet. Without this the last stable offset would decrease
    // (T5).
    producerState.onHighWatermarkUpdated(this.highWatermark);
    this.updateFirstUnstableOffset();
  }

  /** Takes the state of a replay that has reached `stagedEndOffset`. */
  takeProducerState(state: ProducerStateManager): void {
    state.recall(this.producerState.activeProducers);
    this.producerState.takeOver(state);
    this.updateFirstUnstableOffset();
    this.listener?.onHighWatermarkUpdated?.();
  }

  /** Fails all pending appends, because the log directory is offline. */
  markOffline(): void {
    this.release();
    this.failAppends(new KafkaError(Errors.KAFKA_STORAGE_ERROR, `log directory ${this.dir.path} is offline`));
  }

  private release(): void {
    this.syncs.release();
    this.producerState.release();
    this.readLimit?.stop();
  }

  // Segments.

  /**
   * The first half of a roll: closes the active segment. Returns whether {@link addSegment} must follow; it must not if
   * the active segment already starts at `baseOffset` and is empty.
   */
  finishActiveSegment(baseOffset: Offset): boolean {
    const { active } = this.segments;
    if (active.baseOffset === baseOffset && active.stagedBytes === 0) return false;
    invariant(
      baseOffset > active.baseOffset,
      'S1',
      () => `segment ${baseOffset} in front of ${active.baseOffset}`,
    );
    // Create the .log now, although its first write may still be pending. If only the next segment existed after a
    // crash, the log would seem to start there.
    if (!active.log.exists) active.log.open();
    active.indexes.persist(true);
    active.markRoll(this.currentDirectory);
    // The closed segment needs an fsync of its indexes, even if all its records are synced. A lower recovery point
    // makes the next flush include it.
    this.lowerRecoveryPoint(sub64(baseOffset, 1));
    return true;
  }

  /** The second half of a roll: adds a new active segment. A repair adds one between two others. */
  addSegment(baseOffset: Offset): LogSegment {
    const segment = openSegment(this.environment, this.currentDirectory, this.config, baseOffset);
    this.adopt(segment);
    return segment;
  }

  /** Raises the end of a copy to the base offset of its empty active segment. No append may be pending. */
  skipToActiveSegment(): void {
    this.rewindTo(this.segments.active.baseOffset);
  }

  private adopt(segment: LogSegment): void {
    segment.reportNewFilesTo(this.names);
    this.segments.add(segment);
    this.names.onChanged();
  }

  /** Writes the staged appends before a truncation. With pooled writes wait for {@link settled} first. */
  prepareToTruncate(): void {
    this.checkOnline();
    this.queue.writeNow();
    this.checkOnline();
  }

  /** See {@link LogSegment.findCut}. `offset` must not be below the first segment. */
  *findCut(offset: Offset, laterEpoch: LeaderEpoch | undefined): ReadSteps<SegmentCutPoint> {
    const segment = this.segments.floor(offset)!;
    const cut = yield* segment.findCut(offset, this.segments.endOf(segment, this.stagedEnd), laterEpoch);
    yield* segment.indexes.prepareCutSteps(cut.offset);
    return cut;
  }

  /**
   * Removes the batches from a result of {@link findCut} on. Unless the write mode is `synchronous`, the .log of the last
   * segment keeps its length until {@link finishTruncation}.
   */
  truncateTo(cut: SegmentCutPoint): void {
    const { offset } = cut;
    this.beginRewind();
    this.dropSegmentsAbove(offset);
    // Removed segments must not come back behind the cut: in a compacted log nothing would show the hole.
    if (this.truncatesNow) this.syncNamesNow();
    this.segments.active.truncateTo(cut, this.truncatesNow);
    this.rewindTo(offset);
  }

  /** Whether {@link truncateTo} changes the disk before it returns. */
  get truncatesNow(): boolean {
    return this.environment.writer.mode === 'synchronous';
  }

  /**
   * The second half of a truncation. Waits for `before` and the names, cuts the .log of the last segment, then writes
   * the leader epochs. Appends are not written until all of it is on disk, because a crash in between can restore
   * the old content of the log.
   */
  finishTruncation(before: Promise<void>): void {
    // Appends that are staged meanwhile may begin a new segment.
    const { active } = this.segments;
    const finish = async (): Promise<void> => {
      await Promise.all([before, this.cutting, this.syncNames()]);
      if (this.closed || this.dir.isOffline) return;
      await this.cutFile(active);
      await this.persistEpochs();
    };
    this.cutting = finish();
    this.queue.pause(
      this.cutting.catch(error => {
        // Ignore errors of a closed log: its files may have been renamed or removed.
        if (!this.closed) throw error;
      }),
    );
  }

  /** Repeats a write while the disk is full, unless the log is closed. Rejects if a clean stop begins first. */
  async untilStored(write: () => Promise<boolean> | undefined): Promise<void> {
    while ((await write()) === false && !this.isClosed && !this.dir.isOffline) {
      if (this.isClosing)
        throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the file system of ${this.dir.path} is full`);
      await sleep(this.environment.runtime.timers, ROOM_RETRY_MS);
    }
  }

  private cutFile(segment: LogSegment): Promise<void> {
    const { runtime, disk, logger } = this.environment;
    const context = {
      runtime,
      disk,
      logger,
      logDirectory: this.dir.path,
      isOver: () => this.closed || this.dir.isOffline,
      isClosing: () => this.isClosing,
      isShortOfSpace: () => this.dir.space?.isLow === true,
      persistRename: () => {
        this.names.onChanged();
        return this.syncNames();
      },
    };
    return new SegmentCut(context, segment).run();
  }

  /** Removes all batches. The log continues at `offset`; on disk it does so when it has {@link settled}. */
  truncateFullyAndStartAt(offset: Offset): void {
    this.beginRewind();
    this.dropSegmentsAbove(-1);
    this.addSegment(offset);
    this.rewindTo(offset);
    const { rewindCount } = this;
    // With a higher recovery point, a start would not check the old segments if they came back.
    const onSynced = (): void => {
      if (this.rewindCount === rewindCount && !this.isSyncingStart)
        this.recoveryPointOffset = max64(this.recoveryPointOffset, offset);
    };
    if (this.truncatesNow) {
      this.syncNamesNow();
      onSynced();
    } else this.queue.pause(this.syncStart().then(onSynced));
  }

  /** Whether a power failure may still bring back an earlier first segment. */
  get isSyncingStart(): boolean {
    return this.startSyncs > 0;
  }

  /** Call it when the log has a new first segment. Resolves when that is on disk, or the log directory has failed. */
  async syncStart(): Promise<void> {
    this.names.onChanged();
    this.startSyncs++;
    try {
      await this.syncNames();
      this.startSyncs--;
      void this.manifest.write();
    } catch (error) {
      this.onError(error as Error);
    }
  }

  private beginRewind(): void {
    invariant(this.queue.isWritten, 'truncate', 'a write is in flight');
    this.rewindCount++;
    this.tail.clear();
    this.reader.forgetPlaces();
  }

  private rewindTo(offset: Offset): void {
    this.endOffset = offset;
    this.stagedEnd = offset;
    this.replayedOffset = min64(this.replayedOffset, offset);
    this.lowerRecoveryPoint(offset);
    const fenced = this.syncs.onRewound();
    if (fenced === undefined) return;
    this.queue.pause(fenced);
    this.cutting = Promise.all([this.cutting?.catch(() => {}), fenced]).then(() => {});
  }

  /** Removes the segments that begin above `offset`, the last one first. */
  private dropSegmentsAbove(offset: Offset): void {
    for (const segment of this.segments.all.filter(each => each.baseOffset > offset).reverse()) {
      this.segments.remove(segment);
      segment.removeFiles();
      this.names.onChanged();
    }
  }

  /**
   * Renames the files of `segments`, which are no longer in {@link segments}, to `.deleted`. Removes them after
   * `file.delete.delay.ms`, or sooner if the disk is short of space.
   */
  deleteSegmentFiles(segments: readonly LogSegment[], suffix?: string): void {
    for (const segment of segments) {
      segment.markDeleted(suffix);
      this.deletedSegments.add(segment);
    }
    this.reader.forgetPlaces();
    const remove = this.dir.waitingRemovals.add(() => {
      this.removeDeleted(segments).catch((error: Error) => this.dir.fail(error));
    });
    this.environment.runtime.timers.after(this.config.fileDeleteDelayMs, remove);
  }

  /** Deletes the oldest segments, whose records are read from the tier from now on. */
  deleteCopied(segments: readonly LogSegment[]): void {
    for (const segment of segments) {
      segment.replaced = true;
      this.segments.remove(segment);
    }
    this.tail.dropReplaced();
    this.deleteSegmentFiles(segments);
  }

  private async removeDeleted(segments: readonly LogSegment[]): Promise<void> {
    for (const segment of segments) {
      // The files of a closed log are removed with its directory, or by the next start.
      if (this.dir.isOffline || this.closed) return;
      this.deletedSegments.delete(segment);
      await segment.removeFilesAside();
    }
  }

  /**
   * Replaces the segments `old` by the compacted segment at `baseOffset`, whose `.cleaned` files are on disk. If the
   * process ends in the middle, the next start either removes the new files or completes the replacement:
   *
   *     step                                         next start if the process ends in this step
   *     1 rename .cleaned to .swap                   removes the new files, as long as one is still .cleaned
   *     2 rename the old files to .deleted           removes the remaining old files that the .swap files replace
   *     3 remove the suffix .swap                    does the same
   */
  replaceSegments(old: readonly LogSegment[], baseOffset: Offset, files: SegmentFiles): void {
    const { environment, currentDirectory, config } = this;
    const { disk } = environment;
    const last = old.at(-1)!;
    for (const segment of old) this.checkFenced(segment);
    const cleaned = openSegment(environment, currentDirectory, config, baseOffset, files, last.createdMs);
    cleaned.recordsWrittenMs = last.lastWrittenMs;
    const paths = cleaned.files.filter(file => file.exists).map(file => file.path);
    for (const path of paths) disk.renameSync(path + CLEANED_SUFFIX, path + SWAP_SUFFIX);
    this.deleteSegmentFiles(old, REPLACED_SUFFIX);
    for (const path of paths) disk.renameSync(path + SWAP_SUFFIX, path);
    for (const segment of old) {
      segment.replaced = true;
      this.segments.remove(segment);
    }
    this.adopt(cleaned);
    this.tail.dropReplaced();
  }

  /**
   * Renames the fsynced file at `path` over the .log of the closed segment `old`, and returns the segment that takes its
   * place. The indexes of positions and times are removed first, so that a crash leaves no index of the other file.
   */
  replaceLogFile(old: LogSegment, path: string, logBytes: number): LogSegment {
    this.checkOnline();
    invariant(old !== this.segments.active, 'repair', 'the active segment is not replaced');
    this.checkFenced(old);
    const { environment, currentDirectory, config } = this;
    const { offsets, times, transactions } = old.indexes;
    const hasTransactionIndex = transactions.file.exists;
    const files = {
      ...NEW_SEGMENT_FILES,
      logBytes,
      hasLog: true,
      hasTransactionIndex,
      offsetSum: old.offsetSum,
    };
    const segment = openSegment(environment, currentDirectory, config, old.baseOffset, files, old.createdMs);
    segment.recordsWrittenMs = old.lastWrittenMs;
    offsets.file.remove();
    times.file.remove();
    environment.disk.renameSync(path, old.log.path);
    // Work on the old bytes ends as after a truncation. Its readers plan their reads again.
    this.rewindCount++;
    old.truncations++;
    old.deleted = true;
    old.replaced = true;
    old.closeFiles();
    this.segments.add(segment);
    this.tail.clear();
    this.reader.forgetPlaces();
    this.names.onChanged();
    return segment;
  }

  private checkFenced(segment: LogSegment): void {
    invariant(
      !this.syncs.isJournaled(segment),
      'S16',
      'a segment is replaced while a replay could write into it',
    );
  }

  // Durability.

  get isDirty(): boolean {
    return this.recoveryPointOffset < this.endOffset;
  }

  /**
   * Whether a newly loaded log has records that must be fsynced before it is used. An earlier process may have been
   * killed between writing and syncing them; with `log.durability=fsync` they would count as durable.
   */
  get owesSync(): boolean {
    const unsynced = diff64(this.endOffset, max64(this.recoveryPointOffset, this.replayedOffset));
    return unsynced > 0 && this.mustSync(unsynced);
  }

  /**
   * Writes the staged appends, fsyncs the segments below `upTo` (exclusive; default: the end), and raises the recovery
   * point. The closed segments may be replaced afterwards.
   */
  flush(upTo?: Offset): Promise<void> {
    const before = this.flushing ?? Promise.resolve();
    const flushing = before
      .catch(() => {})
      .then(() => this.flushNow(upTo))
      .then(() => this.syncs.fenceClosedSegments());
    this.flushing = flushing;
    return flushing;
  }

  private async flushNow(upTo: Offset | undefined): Promise<void> {
    this.checkOnline();
    this.queue.write();
    if (!this.queue.isWritten || this.queue.isPaused) await this.queue.settled();
    this.checkOnline();
    const target = upTo === undefined ? this.stagedEnd : min64(upTo, this.stagedEnd);
    const { snapshots } = this.producerState;
    if (target <= this.recoveryPointOffset && snapshots.unsyncedOffsets.size === 0) return;
    const { rewindCount } = this;
    const isOver = (): boolean => this.closed || this.rewindCount !== rewindCount;
    const hasRolled = this.recoveryPointOffset < this.segments.active.baseOffset;
    // Below the recovery point, only the manifest shows a lost end, or that an unknown range was not synced.
    const needsManifest =
      this.corruption.unsyncedFrom !== undefined ||
      this.corruption.all.some(
        ({ segment, endOffset }) => segment.hasLostEnd && endOffset > this.recoveryPointOffset,
      );
    const mayRaise = !needsManifest || (await this.manifest.write());
    try {
      // Sync the names first: an fsync of a segment can make its own name durable, and after a power failure no segment
      // may exist without its predecessors.
      await this.syncNames();
      for (const segment of this.segments.overlapping(this.recoveryPointOffset, target)) {
        if (!segment.deleted) await segment.flush();
        if (isOver()) return;
        if (mayRaise && segment.syncedBytes >= segment.stagedBytes && segment.removeRollMark())
          this.names.onChanged();
      }
      // Once the older segments are deleted, only a snapshot has their producers.
      for (const offset of snapshots.unsyncedOffsets) {
        if (isOver()) return;
        this.names.onChanged();
        await snapshots.sync(offset);
      }
      if (isOver()) return;
      await this.persistBesideSegments();
      // Index files may have been created meanwhile.
      await this.syncNames();
      if (isOver()) return;
    } catch (error) {
      if (isOver()) return;
      throw this.dir.storageError(error);
    }
    if (mayRaise) this.recoveryPointOffset = max64(this.recoveryPointOffset, target);
    if (hasRolled && !this.isClosing) void this.manifest.write();
    this.lastFlushTimeMs = this.environment.runtime.clock.monotonicMs();
    if (this.recoveryPointOffset >= this.stagedEnd) this.queue.resetUnsyncedRecords();
  }

  /** Makes the leader epochs durable. Rejects with a `DiskError`. */
  persistEpochs(): Promise<void> {
    return this.leaderEpochCache.persistAside(() => !this.closed);
  }

  /** As {@link persistEpochs}, but a full disk stays online. Throws KAFKA_STORAGE_ERROR. */
  async persistBesideSegments(): Promise<void> {
    try {
      await this.persistEpochs();
    } catch (error) {
      throw this.closed ? error : this.dir.roomError(error);
    }
  }

  /** Writes all index files, before a clean shutdown. */
  private persistIndexes(): void {
    for (const segment of this.segments.all) segment.indexes.persist(segment.stagedBytes > 0);
  }

  /** Closes all files and frees the memory. I/O that has begun continues, but no file is opened afterwards. */
  closeFiles(): void {
    this.closed = true;
    this.release();
    this.tail.clear();
    for (const segment of this.segmentsWithFiles) segment.closeFiles();
  }

  private get segmentsWithFiles(): LogSegment[] {
    return [...this.segments.all, ...this.deletedSegments];
  }

  /** As {@link flush}, for a clean stop. Also syncs the indexes that have changed below the recovery point. */
  private async flushWithIndexes(): Promise<void> {
    this.dir.onDisk(() => this.persistIndexes());
    await this.flush();
    const changed = this.segments.all.filter(({ indexes }) => indexes.needsSync);
    try {
      for (const { indexes } of changed) await indexes.sync();
      if (changed.length > 0) await this.syncNames();
    } catch (error) {
      throw this.dir.storageError(error);
    }
  }

  /**
   * Closes the log so that the next start needs no recovery: writes and fsyncs everything, and takes a producer
   * snapshot.
   */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosing = true;
    if (!this.dir.isOffline) {
      await this.settled();
      await this.flushWithIndexes();
      if (this.logEndOffset > 0) await this.persistBesideSegments();
      await this.manifest.write();
      // The last facts replace their files on the event loop, which must not overtake a deferred change.
      for (let changes = this.changesDone(); changes !== undefined; changes = this.changesDone())
        await changes;
      this.dir.onDisk(() => {
        this.onLoop(() => this.persistEnd());
        this.producerState.takeSnapshot();
      });
    }
    this.closeFiles();
  }

  /** As {@link close}, synchronously, for a log without pending appends. Throws `DiskError`. */
  closeNow(): void {
    for (const segment of this.segments.all) segment.flushSync();
    this.syncNamesNow();
    this.persistEnd();
    this.producerState.takeSnapshot();
    this.closeFiles();
  }

  private persistEnd(): void {
    this.persistIndexes();
    if (this.logEndOffset > 0) this.leaderEpochCache.persist();
    this.manifest.writeAtClose();
  }

  /** Writes the staged appends on the event loop. On a slow disk it only starts the write, unless `evenIfSlow` is set. */
  finishAppends(evenIfSlow = false): void {
    if (evenIfSlow && !this.diskState.isBehind) this.onLoop(() => this.queue.writeNow());
    else this.queue.writeNow();
  }

  /**
   * Renames the directory and closes the log. Reads that have begun continue. A durable log with all its records must
   * have its place when this call stack ends, or the log directory must be offline.
   */
  moveAside(directory: string): void {
    void Promise.resolve().then(() => this.isOffline || this.syncs.end(undefined));
    this.queue.failAll(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the replica has moved'));
    this.closed = true;
    this.release();
    this.tail.clear();
    this.dir.onDisk(() => this.environment.disk.renameSync(this.currentDirectory, directory));
    for (const segment of this.segmentsWithFiles) segment.relocate(directory);
    this.currentDirectory = directory;
  }

  /** Renames the directory of a deleted or stray partition to `directory`, and closes the log and its files. */
  retireTo(directory: string): void {
    this.failAppends(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the partition was deleted'));
    this.closeFiles();
    this.dir.onDisk(() => this.environment.disk.renameSync(this.currentDirectory, directory));
    this.currentDirectory = directory;
  }
}

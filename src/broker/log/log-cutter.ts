import { invariant } from '../../common/base/assert.ts';
import { min64, type Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { LogDamage } from './damage/log-damage.ts';
import type { LocalLog } from './local-log.ts';
import type { LogEnvironment } from './log-environment.ts';
import type { LogManifest } from './log-manifest.ts';
import type { LogOffsets } from './log-offsets.ts';
import { replaySteps } from './log-replay.ts';
import type { EpochEntry, LeaderEpochFileCache } from './leader-epoch-file-cache.ts';
import { deletableSegments, type RetainedLog, type RetentionLimit } from './log-retention.ts';
import type { LogRoller } from './log-roller.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import { type DeletionCause, reportDeletion, reportRemovedStart } from './segment/deletion-report.ts';
import type { LogSegment, SegmentCutPoint, SegmentFiles } from './segment/log-segment.ts';
import type { LogSegments } from './segment/log-segments.ts';

/** The most segments of one deletion, which has one line in the broker's log and one fsync of the directory. */
export const DELETION_SEGMENTS_MAX = 64;
import { checkedSteps, type ReadSteps } from './segment/read-steps.ts';

/** The log that a {@link LogCutter} changes. */
export interface CutLog extends RetainedLog {
  readonly highWatermark: Offset;
  readonly directory: string;
  readonly logDirectory: string;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly damage: LogDamage;
  readonly manifest: LogManifest;
  readonly checkpointedRecoveryPoint: Offset;
  readonly isShortOfSpace: boolean;
  cleanerCheckpoint: Offset | undefined;
  updateHighWatermark(offset: Offset): Offset;
  retentionAllowedUpTo(due: Offset): Offset;
  persistBesideSegments(): Promise<void>;
  onLogStartOffsetIncremented(): void;
}

/** Why a log start offset moves. `'removal'`: the files are gone. `'other'` includes unknown causes, as on a follower. */
export type StartCause = 'request' | 'tier-retention' | 'removal' | 'other';

/** The latest rise of a log start offset in this process. */
export interface StartMove {
  /** On the wall clock. */
  readonly atMs: number;
  readonly cause: StartCause;
  /** The cause in words, for the log. */
  readonly reason: string;
  /** The highest start that a DeleteRecords request has set, in this move or an earlier one; 0 if none has. */
  readonly requestedOffset: Offset;
}

interface TruncationPlan {
  readonly cut: SegmentCutPoint;
  /** The producer state at the cut, unless the log's state can return there by itself. */
  readonly replayed?: ProducerStateManager;
}

/**
 * Truncates one log, moves its log start offset, deletes old segments, and replaces segments by compacted ones. Updates
 * producer state, leader epochs and checkpoints accordingly.
 */
export class LogCutter {
  startMove: StartMove | undefined;
  private readonly environment: LogEnvironment;
  private readonly log: CutLog;
  private readonly local: LocalLog;
  private readonly offsets: LogOffsets;
  private readonly roller: LogRoller;

  constructor(
    environment: LogEnvironment,
    log: CutLog,
    local: LocalLog,
    offsets: LogOffsets,
    roller: LogRoller,
  ) {
    this.environment = environment;
    this.log = log;
    this.local = local;
    this.offsets = offsets;
    this.roller = roller;
  }

  // Truncation.

  /** See `UnifiedLog.truncationSteps`. */
  *truncationSteps(target: Offset, isWanted: () => boolean): ReadSteps<boolean> {
    const { local, log } = this;
    const { leaderEpochCache } = log;
    local.prepareToTruncate();
    if (target >= local.stagedEndOffset) {
      // Also remove the epoch of a leader that has not written any record in it: its start offset is beyond the end.
      leaderEpochCache.truncateFromEnd(local.stagedEndOffset);
      return false;
    }
    if (target < local.segments.first!.baseOffset) {
      // The producer state inside the remote part is unknown, so a tiered log starts again at its log start.
      const start = min64(target, log.logStartOffset);
      this.truncateFullyAndStartAt(start, start);
      return true;
    }
    const { cut, replayed } = yield* this.planSteps(target, isWanted);
    local.dir.onDisk(() => {
      const { offset } = cut;
      const lowered = this.lowerCheckpoints(offset);
      const dropped = local.segments.all.filter(segment => segment.baseOffset > offset);
      this.report(dropped, { reason: `the log is truncated to offset ${offset}` });
      local.truncateTo(cut);
      this.offsets.lowerLogStartOffset(offset);
      if (log.highWatermark > offset) log.updateHighWatermark(offset);
      leaderEpochCache.truncateFromEnd(offset);
      this.finishTruncation(lowered);
      log.producerState.clearVerifications();
      this.rewindProducerState(offset, replayed);
    });
    return true;
  }

  /**
   * Does the reads of a truncation. The log stays whole and usable meanwhile. Throws NOT_LEADER_OR_FOLLOWER if it
   * changes in a way that the result depends on.
   */
  private *planSteps(target: Offset, isWanted: () => boolean): ReadSteps<TruncationPlan> {
    const { local, log } = this;
    const { rewinds, stagedEndOffset, segments } = local;
    let needed = [segments.floor(target)!];
    const check = (): void => {
      local.checkOnline();
      const isSame = local.rewinds === rewinds && local.stagedEndOffset === stagedEndOffset;
      if (isSame && !local.isClosing && isWanted() && !needed.some(segment => segment.deleted)) return;
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the replica has changed before its truncation');
    };
    function* plan(): ReadSteps<TruncationPlan> {
      // The first epoch may begin earlier than its entry says, because that follows the log start offset.
      const later = log.leaderEpochCache.entries.slice(1).find(({ startOffset }) => startOffset >= target);
      const cut = yield* local.findCut(target, later?.epoch);
      if (log.producerState.canUndoTo(cut.offset)) return { cut };
      const before = segments.overlapping(0, cut.offset);
      const replayed = yield* log.producerState.scratchSteps(
        min64(log.logStartOffset, cut.offset),
        cut.offset,
      );
      const first = before.findLastIndex(segment => segment.baseOffset <= replayed.mapEndOffset);
      needed = [...before.slice(Math.max(0, first)), ...needed];
      check();
      yield* replaySteps(replayed, segments, cut.offset, cut.position);
      return { cut, replayed };
    }
    try {
      return yield* checkedSteps(plan(), check);
    } catch (error) {
      throw local.dir.storageError(error);
    }
  }

  /** See `UnifiedLog.truncateFullyAndStartAt`. */
  truncateFullyAndStartAt(offset: Offset, logStartOffset: Offset): void {
    const { local, log, offsets } = this;
    const { leaderEpochCache } = log;
    local.prepareToTruncate();
    local.dir.onDisk(() => {
      const lowered = this.lowerCheckpoints(offset);
      this.report(local.segments.all, { reason: `the log is emptied and continues at offset ${offset}` });
      local.truncateFullyAndStartAt(offset);
      offsets.restartAt(logStartOffset);
      log.manifest.keptStart = undefined;
      if (log.highWatermark > offset) log.updateHighWatermark(offset);
      leaderEpochCache.clear();
      this.finishTruncation(lowered);
      log.producerState.truncateFullyAndStartAt(offset);
      offsets.updateFirstUnstableOffset();
    });
  }

  /**
   * Lets an empty log continue at `offset`, with the records below it in the tier. `epochs` and the producer snapshot
   * at `offset` must be on disk. `producers` is a scratch state from that snapshot.
   */
  skipTo(offset: Offset, epochs: readonly EpochEntry[], producers: ProducerStateManager): void {
    const { local, log, offsets } = this;
    const { leaderEpochCache, producerState } = log;
    local.truncateFullyAndStartAt(offset);
    leaderEpochCache.clear();
    for (const { epoch, startOffset } of epochs) leaderEpochCache.assign(epoch, startOffset);
    producerState.truncateTo(offsets.logStartOffset, offset, producers);
    offsets.updateFirstUnstableOffset();
    log.updateHighWatermark(offset);
  }

  /** Removes the state that came from appends at or above `offset`, because they were not written. */
  forgetFrom(offset: Offset): void {
    const { leaderEpochCache } = this.log;
    // Without any epoch, a leader would refuse the consumers that wait at the end of its empty log. On a follower, the
    // next append replaces an epoch without records.
    const keepsFirst =
      leaderEpochCache.earliest?.startOffset === offset && leaderEpochCache.entries.length === 1;
    if (!keepsFirst) leaderEpochCache.truncateFromEnd(offset);
    this.rewindProducerState(offset);
  }

  /**
   * Lowers the entries for this log in the checkpoints of the log directory to `offset`. Resolves when that is on disk,
   * which must be before new records are written there:
   *
   * - With a higher cleaner checkpoint the new records would count as compacted, and a tombstone among them could be
   *   removed before the records that it deletes.
   * - With a higher recovery point the next start would not check the new records. After a power failure, removed
   *   segments may be back, with a gap before them.
   */
  private async lowerCheckpoints(offset: Offset): Promise<void> {
    const { environment, local, log } = this;
    const writes = [log.manifest.truncateTo(offset)];
    if (log.cleanerCheckpoint !== undefined && log.cleanerCheckpoint > offset) {
      log.cleanerCheckpoint = offset;
      writes.push(environment.writeCleanerCheckpoint?.(log.logDirectory));
    }
    if (log.checkpointedRecoveryPoint > offset) {
      local.lowerRecoveryPoint(offset);
      writes.push(environment.writeRecoveryPoints?.(log.logDirectory));
    }
    await Promise.all(writes);
  }

  /**
   * Makes the truncated leader epochs durable before the next append, since the old ones would contradict its batches.
   */
  private finishTruncation(lowered: Promise<void>): void {
    const { local, log } = this;
    if (local.truncatesNow) log.leaderEpochCache.persist();
    else local.finishTruncation(lowered, () => log.persistBesideSegments());
  }

  private rewindProducerState(endOffset: Offset, replayed?: ProducerStateManager): void {
    const { offsets } = this;
    const { producerState, damage } = this.log;
    producerState.truncateTo(offsets.logStartOffset, endOffset, replayed);
    damage.suspectReplayed();
    // Replayed transaction markers do not count as replicated yet. Without this the last stable offset would decrease
    // (T5).
    producerState.onHighWatermarkUpdated(offsets.highWatermark);
    offsets.updateFirstUnstableOffset();
  }

  // Log start offset and retention.

  /** See `UnifiedLog.maybeIncrementLogStartOffset`. */
  maybeIncrementLogStartOffset(offset: Offset, reason: string, cause: StartCause = 'other'): boolean {
    const { log, offsets } = this;
    this.local.checkOnline();
    if (offset > offsets.highWatermark) {
      throw new KafkaError(
        Errors.OFFSET_OUT_OF_RANGE,
        `the log start offset cannot become ${offset}, which is above the high watermark ${offsets.highWatermark}`,
      );
    }
    const { manifest } = log;
    if (manifest.keptStart !== undefined && offset > manifest.keptStart && cause !== 'removal') {
      manifest.keptStart = offset < offsets.logStartOffset ? offset : undefined;
      void manifest.write();
      log.onLogStartOffsetIncremented();
    }
    if (offset <= offsets.logStartOffset) return false;
    log.leaderEpochCache.truncateFromStart(offset);
    offsets.incrementLogStartOffset(offset);
    const requestedOffset = cause === 'request' ? offset : (this.startMove?.requestedOffset ?? 0);
    this.startMove = { atMs: this.environment.runtime.clock.wallMs(), cause, reason, requestedOffset };
    this.environment.logger.debug('log start offset moved', { log: log.directory, offset, reason });
    log.onLogStartOffsetIncremented();
    return true;
  }

  /** See `UnifiedLog.forgetRemovedSegments`. */
  forgetRemovedSegments(): void {
    const { environment, local, log } = this;
    const { all } = local.segments;
    if (all.length < 2 || local.isClosed || local.dir.isOffline || local.diskState.defers) return;
    try {
      const count = all.findIndex(
        ({ log: file }) => !file.exists || environment.disk.statSync(file.path) !== undefined,
      );
      if (count < 1 || all[count]!.baseOffset > log.highWatermark) return;
      const [removed, start] = [all.slice(0, count), all[count]!.baseOffset];
      reportRemovedStart(environment.logger, local.topicPartition, all[0]!.baseOffset, start);
      if (!log.config.remoteStorageEnable && start > log.logStartOffset) {
        log.manifest.keptStart ??= log.logStartOffset;
        this.maybeIncrementLogStartOffset(start, 'segments were removed by hand', 'removal');
      }
      local.deleteCopied(removed);
      for (const segment of removed) {
        segment.log.close();
        log.producerState.removeSnapshot(segment.baseOffset);
      }
      void local.syncStart();
    } catch (error) {
      local.dir.storageError(error);
    }
  }

  /** See `UnifiedLog.deleteOldSegments`. */
  deleteOldSegments(): number {
    const { local, log } = this;
    const { segments } = local;
    local.checkOnline();
    const nowMs = this.environment.runtime.clock.wallMs();
    return local.dir.onDisk(() => {
      const limits = deletableSegments(log, nowMs, segment =>
        this.environment.logger.warn(
          'records have timestamps in the future: retention.ms cannot delete them before their time has come',
          { log: log.directory, segment: segment.baseOffset, nowMs, ...segment.indexes.maxTimestampSoFar() },
        ),
      );
      const allowed = this.withoutUndecided(this.withoutHeld([...limits.keys()]));
      const deletable = allowed.slice(0, DELETION_SEGMENTS_MAX);
      for (const limit of new Set(limits.values())) {
        const beyond = deletable.filter(segment => limits.get(segment) === limit);
        this.report(beyond, this.causeOf(limit));
      }
      if (deletable.length < segments.size) {
        this.deleteSegments(deletable);
        return deletable.length;
      }
      // The last segment can be deleted only after a new one was created. Delete the others first, to make room on a
      // full disk.
      const last = deletable.pop()!;
      this.deleteSegments(deletable);
      this.roller.rollWithoutSnapshot();
      this.deleteSegments([last]);
      this.takeSnapshotIfThereIsRoom();
      return deletable.length + 1;
    });
  }

  /** The first of the segments `due`, up to one with records that are still needed. */
  private withoutHeld(due: LogSegment[]): LogSegment[] {
    if (due.length === 0) return due;
    const { log } = this;
    const endOf = (segment: LogSegment): Offset => log.segments.endOf(segment, log.stagedEndOffset);
    const allowed = log.retentionAllowedUpTo(endOf(due.at(-1)!));
    return due.filter(segment => endOf(segment) <= allowed);
  }

  /**
   * The first of the segments `due`, up to one whose damage may hide a marker. Its records go now, and its file after
   * the repair, which then needs no copy. Only a repair ends the transaction. A full disk cannot wait for one.
   */
  private withoutUndecided(due: LogSegment[]): LogSegment[] {
    const { environment, log } = this;
    const slot = due.findIndex(segment => log.damage.mayHideMarker(segment));
    if (slot < 0) return due;
    if (log.isShortOfSpace || environment.damage?.mayRepair() !== true) {
      environment.logger.warn(
        'retention deletes damage that may hide the end of a transaction: if read_committed consumers wait, find ' +
          'the transaction with odradek txn hanging, and end it with odradek txn abort',
        { log: log.directory, undecidedOffset: due[slot]!.undecidedOffset },
      );
      return due;
    }
    const endOffset = log.segments.endOf(due.at(-1)!, log.stagedEndOffset);
    this.maybeIncrementLogStartOffset(endOffset, 'segment deletion');
    return due.slice(0, slot);
  }

  /** Deletes the segments below the base offset `upTo`, which are in the tier. Returns their number. */
  deleteLocalSegments(upTo: Offset, cause: DeletionCause): number {
    const { local, log } = this;
    const copied = local.segments.all.filter(segment => segment.baseOffset < upTo);
    this.report(copied, cause);
    local.dir.onDisk(() => {
      local.deleteCopied(copied);
      for (const segment of copied) log.producerState.removeSnapshot(segment.baseOffset);
    });
    return copied.length;
  }

  private causeOf(limit: RetentionLimit): DeletionCause {
    const { config, logStartOffset } = this.log;
    switch (limit) {
      case 'retention.ms':
        return { reason: 'their newest record is too old', setting: `${limit}=${config.retentionMs}` };
      case 'retention.bytes':
        return { reason: 'the log is too large', setting: `${limit}=${config.retentionBytes}` };
      case 'logStartOffset':
        return {
          reason: `they are below the log start offset ${logStartOffset} (moved by: ${this.startMove?.reason ?? 'an earlier process'})`,
        };
    }
  }

  private report(segments: readonly LogSegment[], cause: DeletionCause): void {
    reportDeletion(this.environment.logger, this.log.directory, segments, cause);
  }

  private deleteSegments(deletable: readonly LogSegment[]): void {
    if (deletable.length === 0) return;
    const { local, log } = this;
    const { segments } = local;
    for (const segment of deletable) segments.remove(segment);
    this.maybeIncrementLogStartOffset(segments.first!.baseOffset, 'segment deletion');
    local.deleteSegmentFiles(deletable);
    for (const segment of deletable) log.producerState.removeSnapshot(segment.baseOffset);
    void local.syncStart();
  }

  /**
   * Takes a producer snapshot, unless the disk is full. The state then stays in memory, and the next segment or a clean
   * shutdown writes a snapshot.
   */
  private takeSnapshotIfThereIsRoom(): void {
    try {
      this.local.dir.onDiskWithRoom(() => this.log.producerState.takeSnapshot());
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }

  // Compaction.

  /** See `UnifiedLog.replaceSegments`. */
  replaceSegments(old: readonly LogSegment[], baseOffset: Offset, files: SegmentFiles): boolean {
    const { local, log } = this;
    local.checkOnline();
    const { all, active } = local.segments;
    const slot = all.indexOf(old[0]!);
    if (slot < 0 || old.some((segment, at) => all[slot + at] !== segment)) return false;
    invariant(!old.includes(active), 'S10', 'the active segment is not compacted');
    const setting = `cleanup.policy=${[...log.config.cleanupPolicy].join(',')}`;
    this.report(old, { reason: 'a compacted copy replaces them', setting });
    local.dir.onDisk(() => {
      local.replaceSegments(old, baseOffset, files);
      for (const segment of old) {
        if (segment.baseOffset !== baseOffset) log.producerState.removeSnapshot(segment.baseOffset);
      }
    });
    void log.manifest.write();
    return true;
  }
}

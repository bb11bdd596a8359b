import { invariant } from '../../common/base/assert.ts';
import { max64, min64, type Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { unlessFull } from './disk/log-dir-space.ts';
import type { LocalLog } from './local-log.ts';
import { replaySteps } from './producers/log-replay.ts';
import type { EpochEntry } from './state/leader-epoch-file-cache.ts';
import type { ProducerStateEntry } from './producers/producer-state-entry.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import { type DeletionCause, reportDeletion, reportRemovedStart } from './segment/deletion-report.ts';
import type { LogSegment, SegmentCutPoint, SegmentFiles } from './segment/log-segment.ts';
import { setAsideFrom } from './recovery/set-aside-tail.ts';
import { decide, situationOf } from './recovery/startup-rules.ts';
import { checkedSteps, type ReadSteps } from './segment/read-steps.ts';

/** Why a log start offset moves. `'other'` includes unknown causes, as on a follower. */
export type StartCause = 'request' | 'tier-retention' | 'other';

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
 * Truncates one log, moves its log start offset, and deletes or replaces segments. Updates producer state,
 * leader epochs and checkpoints accordingly.
 */
export class LogCutter {
  startMove: StartMove | undefined;
  /** No crash brings back the records below this offset. {@link persistLogStartOffset} raises it. */
  savedStartOffset: Offset;
  /** A save that a truncation has overtaken does not count. */
  private truncations = 0;
  private readonly log: LocalLog;

  constructor(log: LocalLog) {
    this.log = log;
    this.savedStartOffset = log.logStartOffset;
  }

  // Truncation.

  /** See `UnifiedLog.truncationSteps`. */
  *truncationSteps(target: Offset, isWanted: () => boolean, keepsCommitted: boolean): ReadSteps<boolean> {
    const { log } = this;
    const { leaderEpochCache } = log;
    log.prepareToTruncate();
    if (target >= log.stagedEndOffset) {
      // Also remove the epoch of a leader that has not written any record in it: its start offset is beyond the end.
      leaderEpochCache.truncateFromEnd(log.stagedEndOffset);
      return false;
    }
    const plan = yield* this.planSteps(target, isWanted, keepsCommitted);
    if (plan === undefined) {
      // The producer state inside the remote part is unknown, so a tiered log starts again at its log start.
      const start = min64(target, log.logStartOffset);
      this.truncateFullyAndStartAt(start, start);
      return true;
    }
    const { cut, replayed } = plan;
    log.dir.onDisk(() => {
      const { offset } = cut;
      const lowered = this.lowerCheckpoints(offset);
      const dropped = log.segments.all.filter(segment => segment.baseOffset > offset);
      this.report(dropped, { reason: `the log is truncated to offset ${offset}` });
      log.truncateTo(cut);
      log.lowerLogStartOffset(offset);
      if (log.highWatermark > offset) log.updateHighWatermark(offset);
      leaderEpochCache.truncateFromEnd(offset);
      this.finishTruncation(lowered);
      log.producerState.clearVerifications();
      log.rewindProducerState(offset, replayed);
    });
    this.checkTruncated();
    return true;
  }

  /** No state of the log may reach beyond its new end. */
  private checkTruncated(): void {
    const { logEndOffset: end, highWatermark, recoveryPoint, producerState, leaderEpochCache } = this.log;
    invariant(highWatermark <= end, 'S6', 'a truncation leaves the high watermark above the log end');
    invariant(recoveryPoint <= end, 'S6', 'a truncation leaves the recovery point above the log end');
    invariant(producerState.mapEndOffset <= end, 'S7', 'a truncation leaves later producer state');
    const { latest } = leaderEpochCache;
    invariant(latest === undefined || latest.startOffset < end, 'S11', 'a truncation leaves a later epoch');
  }

  /**
   * Does the reads of a truncation, and sets records aside. Returns `undefined` if no segment stays. The log stays whole
   * and usable meanwhile. Throws NOT_LEADER_OR_FOLLOWER if it changes in a way that the result depends on.
   */
  private *planSteps(
    target: Offset,
    isWanted: () => boolean,
    keepsCommitted: boolean,
  ): ReadSteps<TruncationPlan | undefined> {
    const { log } = this;
    const { life, stagedEndOffset, segments } = log;
    const holder = segments.floor(target);
    let needed = holder === undefined ? [] : [holder];
    const check = (): void => {
      log.checkOnline();
      const isSame = log.life === life && log.stagedEndOffset === stagedEndOffset;
      if (isSame && !log.isClosing && isWanted() && !needed.some(segment => segment.deleted)) return;
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the replica has changed before its truncation');
    };
    function* plan(): ReadSteps<TruncationPlan> {
      // The first epoch may begin earlier than its entry says, because that follows the log start offset.
      const later = log.leaderEpochCache.entries.slice(1).find(({ startOffset }) => startOffset >= target);
      const cut = yield* log.findCut(target, later?.epoch);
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
    function* setAside(): ReadSteps<void> {
      const from = max64(target, log.localLogStartOffset);
      if (from >= log.highWatermark) return;
      const segment = segments.floor(from)!;
      needed = [...needed, ...segments.all.slice(segments.all.indexOf(segment))];
      const { offset, position } = yield* segment.findCut(from, segments.endOf(segment, stagedEndOffset));
      const evidence = `the leader lacks the committed records up to offset ${log.highWatermark}`;
      // A topic that allows unclean elections has given such records up, so they expire.
      const isLost = !log.config.uncleanLeaderElection;
      yield* setAsideFrom(log.environment, log, { segment, position, firstOffset: offset, evidence }, isLost);
    }
    try {
      const planned = holder === undefined ? undefined : yield* checkedSteps(plan(), check);
      if (keepsCommitted) yield* checkedSteps(setAside(), check);
      return planned;
    } catch (error) {
      throw log.dir.storageError(error);
    }
  }

  /** See `UnifiedLog.truncateFullyAndStartAt`. `known` are producers whose batches below `offset` are committed. */
  truncateFullyAndStartAt(
    offset: Offset,
    logStartOffset: Offset,
    known?: Iterable<ProducerStateEntry>,
  ): void {
    const { log } = this;
    const { leaderEpochCache } = log;
    log.prepareToTruncate();
    log.dir.onDisk(() => {
      const lowered = this.lowerCheckpoints(offset);
      this.report(log.segments.all, { reason: `the log is emptied and continues at offset ${offset}` });
      log.truncateFullyAndStartAt(offset);
      log.restartAt(logStartOffset);
      this.savedStartOffset = min64(this.savedStartOffset, logStartOffset);
      if (log.highWatermark > offset) log.updateHighWatermark(offset);
      leaderEpochCache.clear();
      this.finishTruncation(lowered);
      log.producerState.truncateFullyAndStartAt(offset, known);
      unlessFull(() => log.producerState.takeSnapshot());
      log.updateFirstUnstableOffset();
    });
  }

  /**
   * Lets an empty log continue at `offset`, with the records below it in the tier. `epochs` and the producer snapshot
   * at `offset` must be on disk. `producers` is a scratch state from that snapshot.
   */
  skipTo(offset: Offset, epochs: readonly EpochEntry[], producers: ProducerStateManager): void {
    const { log } = this;
    const { leaderEpochCache, producerState } = log;
    log.truncateFullyAndStartAt(offset);
    leaderEpochCache.clear();
    for (const { epoch, startOffset } of epochs) leaderEpochCache.assign(epoch, startOffset);
    producerState.truncateTo(log.logStartOffset, offset, producers);
    log.updateFirstUnstableOffset();
    log.updateHighWatermark(offset);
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
    const { log } = this;
    this.truncations++;
    this.savedStartOffset = min64(this.savedStartOffset, offset);
    const writes = [log.manifest.truncateTo(offset)];
    if (log.cleanerCheckpoint !== undefined && log.cleanerCheckpoint > offset) {
      log.cleanerCheckpoint = offset;
      writes.push(log.untilStored(() => log.environment.writeCleanerCheckpoint?.(log.dir.path)));
    }
    if (log.checkpointedRecoveryPoint > offset) {
      log.lowerRecoveryPoint(offset);
      writes.push(log.untilStored(() => log.environment.writeRecoveryPoints?.(log.dir.path)));
    }
    await Promise.all(writes);
  }

  /**
   * Makes the truncated leader epochs durable before the next append, since the old ones would contradict its batches.
   */
  private finishTruncation(lowered: Promise<void>): void {
    const { log } = this;
    if (log.truncatesNow) log.leaderEpochCache.persist();
    else log.finishTruncation(lowered);
  }

  // Log start offset and retention.

  /** See `UnifiedLog.maybeIncrementLogStartOffset`. */
  maybeIncrementLogStartOffset(offset: Offset, reason: string, cause: StartCause = 'other'): boolean {
    const { log } = this;
    log.checkOnline();
    if (offset > log.highWatermark) {
      throw new KafkaError(
        Errors.OFFSET_OUT_OF_RANGE,
        `the log start offset cannot become ${offset}, which is above the high watermark ${log.highWatermark}`,
      );
    }
    if (offset <= log.logStartOffset) return false;
    log.leaderEpochCache.truncateFromStart(offset);
    log.incrementLogStartOffset(offset);
    const requestedOffset = cause === 'request' ? offset : (this.startMove?.requestedOffset ?? 0);
    this.startMove = { atMs: log.environment.runtime.clock.wallMs(), cause, reason, requestedOffset };
    log.environment.logger.debug('log start offset moved', { log: log.directory, offset, reason });
    log.listener?.onLogStartOffsetIncremented?.();
    return true;
  }

  /** Lets the log start behind its oldest segments, if another program has removed their files. Never throws. */
  forgetRemovedSegments(): void {
    const { log } = this;
    const { all } = log.segments;
    if (log.environment.corruption === undefined) return;
    if (all.length < 2 || log.isClosed || log.dir.isOffline || log.diskState.defers) return;
    try {
      const count = all.findIndex(
        ({ log: file }) => !file.exists || log.environment.disk.statSync(file.path) !== undefined,
      );
      if (count < 1 || all[count]!.baseOffset > log.highWatermark) return;
      const situation = {
        ...situationOf(log.environment, log),
        finding: 'noOldest',
        isSynced: true,
      } as const;
      if (decide(situation) !== 'startLater') return;
      const [removed, start] = [all.slice(0, count), all[count]!.baseOffset];
      reportRemovedStart(log.environment, log.topicPartition, all[0]!.baseOffset, start);
      if (!log.config.remoteStorageEnable)
        this.maybeIncrementLogStartOffset(start, 'segments were removed by hand');
      log.deleteCopied(removed);
      for (const segment of removed) {
        segment.log.close();
        log.producerState.snapshots.remove(segment.baseOffset);
      }
      void log.syncStart();
    } catch (error) {
      log.dir.storageError(error);
    }
  }

  /**
   * Lets a log start at its first segment if its topic has given up the tier (KIP-950), or never had one. If only the
   * checkpoint says that it had one, the metadata may be from before that time, and the start stays.
   */
  dropRemotePartIfUntiered(): void {
    const { log } = this;
    const { config, localLogStartOffset } = log;
    if (localLogStartOffset === log.logStartOffset || log.life < 0 || log.isOffline) return;
    if (config.remoteStorageEnable || config.unreadableKeys.includes('remote.storage.enable')) return;
    if (!config.remoteDeleteOnDisable && log.checkpointedStartOffset !== undefined) return;
    this.maybeIncrementLogStartOffset(localLogStartOffset, 'remote.storage.enable=false');
  }

  /**
   * Resolves when the current log start offset is on disk. Rejects with KAFKA_STORAGE_ERROR. `inFolder` is for a replica
   * that cannot learn its start from another one: see `LogManifest.recordStart`.
   */
  async persistLogStartOffset(inFolder = false): Promise<void> {
    const { log } = this;
    if ((await Promise.all([this.writeStart(), !inFolder || log.manifest.recordStart()])).every(Boolean))
      return;
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `the log start offset of ${log.directory} cannot be written`,
    );
  }

  /**
   * As {@link persistLogStartOffset}, but waits for room on a full disk, which soon deletes the segments below the
   * start. It also resolves if `isWanted` turns false meanwhile.
   */
  async saveLogStartOffset(isWanted: () => boolean, inFolder = false): Promise<void> {
    const { log } = this;
    // One checkpoint serves all logs whose starts move in this call stack.
    await Promise.resolve();
    await log.untilStored(async () => {
      if (!isWanted()) return true;
      const isSaved = this.savedStartOffset >= log.logStartOffset || this.writeStart();
      return (await Promise.all([isSaved, !inFolder || log.manifest.recordStart()])).every(Boolean);
    });
    log.checkOnline();
  }

  /** Resolves with whether the start is on disk. It is not if the disk is full or has failed, or the log is closed. */
  private async writeStart(): Promise<boolean> {
    const { log, truncations } = this;
    const { environment, logStartOffset } = log;
    try {
      // Without a tier, no log starts below its first segment. That needs no room on the disk.
      if (!environment.hasTier && logStartOffset === log.segments.first?.baseOffset) await log.syncNames();
      else if (log.checkpointedStartOffset !== logStartOffset) {
        if (!(await environment.writeLogStartOffsets?.(log.dir.path))) return false;
        // The checkpoint omits an untiered log that starts with its first segment. Its epochs then show the start.
        if (environment.hasTier && log.checkpointedStartOffset === undefined) await log.persistEpochs();
      }
    } catch (error) {
      if (!log.isClosed) log.dir.roomError(error);
      return false;
    }
    if (log.isClosed || log.isOffline) return false;
    if (this.truncations === truncations)
      this.savedStartOffset = max64(this.savedStartOffset, logStartOffset);
    return true;
  }

  /** Deletes the segments below the base offset `upTo`, which are in the tier. Returns their number. */
  deleteLocalSegments(upTo: Offset, cause: DeletionCause): number {
    const { log } = this;
    const copied = log.segments.all.filter(segment => segment.baseOffset < upTo);
    this.checkDeletable(copied);
    this.report(copied, cause);
    log.dir.onDisk(() => {
      log.deleteCopied(copied);
      for (const segment of copied) log.producerState.snapshots.remove(segment.baseOffset);
    });
    if (copied.length > 0) void log.manifest.write();
    return copied.length;
  }

  /** Retention deletes only the oldest segments, never the active one, and only committed records. */
  private checkDeletable(deletable: readonly LogSegment[]): void {
    const { segments, highWatermark } = this.log;
    const isOldest = deletable.every((segment, slot) => segment === segments.all[slot]);
    const firstKept = segments.all[deletable.length];
    invariant(isOldest && firstKept !== undefined, 'S9', 'retention deletes other than the oldest segments');
    const isCommitted = deletable.length === 0 || firstKept.baseOffset <= highWatermark;
    invariant(isCommitted, 'S9', 'retention deletes records above the high watermark');
  }

  private report(segments: readonly LogSegment[], cause: DeletionCause): void {
    reportDeletion(this.log.environment.logger, this.log.directory, segments, cause);
  }

  /** Deletes the oldest segments, and moves the log start behind them. Throws `DiskError`. */
  deleteSegments(deletable: readonly LogSegment[]): void {
    if (deletable.length === 0) return;
    const { log } = this;
    const { segments } = log;
    this.checkDeletable(deletable);
    for (const segment of deletable) segments.remove(segment);
    this.maybeIncrementLogStartOffset(segments.first!.baseOffset, 'segment deletion');
    log.deleteSegmentFiles(deletable);
    for (const segment of deletable) log.producerState.snapshots.remove(segment.baseOffset);
    void log.syncStart();
  }

  // Compaction.

  /**
   * Replaces the segments `old` by the compacted segment at `baseOffset`, whose `.cleaned` files are on disk. Returns
   * `false` and changes nothing if some of `old` were deleted meanwhile.
   */
  replaceSegments(old: readonly LogSegment[], baseOffset: Offset, files: SegmentFiles): boolean {
    const { log } = this;
    log.checkOnline();
    const { all, active } = log.segments;
    const slot = all.indexOf(old[0]!);
    if (slot < 0 || old.some((segment, at) => all[slot + at] !== segment)) return false;
    invariant(!old.includes(active), 'S10', 'the active segment is not compacted');
    const setting = `cleanup.policy=${[...log.config.cleanupPolicy].join(',')}`;
    this.report(old, { reason: 'a compacted copy replaces them', setting });
    log.dir.onDisk(() => {
      log.replaceSegments(old, baseOffset, files);
      for (const segment of old) {
        if (segment.baseOffset !== baseOffset) log.producerState.snapshots.remove(segment.baseOffset);
      }
    });
    void log.manifest.write();
    return true;
  }
}

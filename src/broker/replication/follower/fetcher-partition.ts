import { invariant } from '../../../common/base/assert.ts';
import { diff64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { ReadSteps } from '../../log/segment/read-steps.ts';
import { isMirrored } from '../partition/mirrored-log.ts';
import { isRestoring } from '../partition/restoring-log.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type { Partition } from '../partition/partition.ts';

/** A partition's part of a leader's answer. */
export type FetchedPartition = FetchResponse['responses'][number]['partitions'][number];

/**
 * | status   | meaning                                                                                        |
 * |----------|------------------------------------------------------------------------------------------------|
 * | fetching | it is in the fetcher's session, or in its next request                                          |
 * | waiting  | an error, the throttle, a truncation or unwritten appends:   it is left out until that is over  |
 * | removed  | it has no fetcher, as after another leader or epoch: responses for it are dropped               |
 */
export type FetcherPartitionStatus = 'fetching' | 'waiting' | 'removed';

/** A replica that follows a leader in one leader epoch. A new epoch makes a new one; a change of sides does not. */
export class FetcherPartition {
  readonly partition: Partition;
  /** The log that gets the records. */
  readonly log: UnifiedLog;
  /** {@link log} is a new log that will replace the partition's log: see `ReplicaResyncs`. */
  readonly isReplacement: boolean;
  readonly leaderId: number;
  readonly leaderEpoch: LeaderEpoch;
  status: FetcherPartitionStatus = 'fetching';
  /** Whether the partition belongs with those that catch up, or with those that producers wait for. */
  catchesUp: boolean;
  /** A request has listed this partition, so a response may contain it. */
  isRequested = false;
  /** A truncation waits for its turn or for its reads. The partition must not be fetched meanwhile. */
  isTruncating = false;
  /** Failures in a row. */
  failures = 0;
  /** Records from this leader have been appended in this epoch. */
  hasAppended = false;
  /** The log was started after a remote segment in this epoch. */
  hasStartedFromTier = false;
  /** The log start offset in the latest request that has listed this partition. */
  toldStartOffset: Offset = -1;
  /** How often the leader has reported divergence for records that it sent itself in this epoch. */
  contradictions = 0;
  /** The committed records that this replica lacked when the leader last answered. */
  lag = 0;
  /** The log was truncated below the high watermark, so only the leader knows what is committed. */
  private isUnclean = false;
  /** This leader has answered a fetch without a divergence: see {@link confirm}. */
  private isConfirmed = false;
  /** The lowest {@link lag} on the present side; 0 if the replica has begun in step, or was in the ISR since. */
  private leastLag: number;

  constructor(partition: Partition, log: UnifiedLog, catchesUp: boolean) {
    this.catchesUp = catchesUp;
    this.partition = partition;
    this.log = log;
    this.isReplacement = log !== partition.log;
    this.leaderId = partition.leaderId;
    this.leaderEpoch = partition.leaderEpoch;
    this.leastLag = catchesUp ? Number.POSITIVE_INFINITY : 0;
  }

  /**
   * Sets {@link catchesUp} after an answer. A replica leaves the backlog with the answer that brings it to the high
   * watermark, and so before the leader lets producers wait for it. Records arrive while it changes sides, so it
   * returns only if its lag grows. A restore is a backlog on all replicas, and no producer waits for its topic.
   */
  chooseSide(isInSync: boolean): void {
    if (isRestoring(this.log)) this.catchesUp = true;
    else if (isInSync || this.lag === 0) this.catchesUp = this.isReplacement;
    else if (this.lag > this.leastLag) this.catchesUp = true;
    this.leastLag = isInSync ? 0 : Math.min(this.leastLag, this.lag);
  }

  /** Call it when the partition has left one side's fetcher for the other's. */
  onSideChanged(): void {
    this.leastLag = Number.POSITIVE_INFINITY;
  }

  get index(): number {
    return this.partition.topicPartition.partition;
  }

  get fetchOffset(): Offset {
    return this.log.logEndOffset;
  }

  /**
   * The log start offset that the leader may rely on. A replacement does not survive a crash, so its start does not
   * count.
   */
  get savedStartOffset(): Offset {
    const log = this.isReplacement ? this.partition.log : this.log;
    return log?.start.savedStartOffset ?? -1;
  }

  get isEmpty(): boolean {
    return this.log.logEndOffset === this.log.logStartOffset;
  }

  /** The epoch of the last record; -1 of an empty log. */
  get lastFetchedEpoch(): LeaderEpoch {
    return this.log.latestEpoch ?? -1;
  }

  /**
   * Whether the log must be truncated to its high watermark before a fetch, as Kafka did before leader epochs existed.
   * Without epochs nothing shows which later records the leader has.
   */
  get hasUnverifiableEnd(): boolean {
    const { log } = this;
    return log.latestEpoch === undefined && log.logEndOffset > log.highWatermark;
  }

  /**
   * Call it for each answer without a divergence. A leader cannot judge a log that ends at its log start offset,
   * because it has no epochs below that. If the records are of an earlier epoch and not yet deleted here, the log is
   * emptied (R1). Returns `false` then, and the answer must not be used.
   */
  confirm(leaderStart: Offset): boolean {
    this.checkFollows();
    const { log } = this;
    const isInDoubt =
      !this.isConfirmed &&
      log.logEndOffset <= leaderStart &&
      log.logStartOffset < leaderStart &&
      this.lastFetchedEpoch < this.leaderEpoch;
    if (isInDoubt) {
      // A new start creates files, and a failure there would take the log directory offline.
      if (log.disk.hasNoRoom) log.disk.checkSpace();
      log.truncateFullyAndStartAt(leaderStart);
    }
    this.isConfirmed = true;
    return !isInDoubt;
  }

  /** A change of role or of leader epoch removes this state from its fetcher, so nothing changes the log through it. */
  private checkFollows(): void {
    const { isLeader, leaderEpoch } = this.partition;
    invariant(!isLeader && leaderEpoch === this.leaderEpoch, 'R2', 'a replica follows an earlier leader');
  }

  /** Applies the leader's high watermark and log start offset, and follows its compaction. */
  onLeaderOffsets(leader: FetchedPartition): void {
    const { log } = this;
    const { highWatermark } = leader;
    this.lag = Math.max(0, diff64(highWatermark, log.logEndOffset));
    const committed = min64(highWatermark, log.durableEndOffset);
    if (this.isUnclean) log.updateHighWatermark(max64(committed, log.logStartOffset));
    else if (committed > log.highWatermark) log.maybeIncrementHighWatermark(committed);
    const start = min64(leader.logStartOffset, log.highWatermark);
    log.maybeIncrementLogStartOffset(start, 'the log start of the leader');
    if (leader.cleanOffset > 0) log.requestCompaction(leader.cleanOffset);
  }

  /**
   * Advances the log start offset towards the leader's; records below it are no longer needed. The log end offset
   * stays. Returns whether the log start offset moved.
   */
  followLogStart(leaderStart: Offset): boolean {
    const { log } = this;
    // Unconfirmed records must not count as committed, unless the log will be emptied in any case.
    const mayPassAll = this.isConfirmed || log.logEndOffset < leaderStart;
    const start = min64(leaderStart, mayPassAll ? log.durableEndOffset : log.highWatermark);
    if (start <= log.logStartOffset) return false;
    if (start > log.highWatermark) log.maybeIncrementHighWatermark(start);
    return log.maybeIncrementLogStartOffset(start, 'the log start of the leader');
  }

  /** Empties a log that ends below the leader's log start offset. */
  restartAt(leaderStart: Offset, logger: Logger): void {
    const { log } = this;
    this.checkFollows();
    invariant(log.logEndOffset < leaderStart, 'R8', "a log that reaches the leader's start is emptied");
    if (log.disk.hasNoRoom) {
      // Restarting the log creates files. Deleting the old records first may free space for them.
      this.followLogStart(leaderStart);
      log.disk.checkSpace();
    }
    const fields = { partition: this.partition.name, logEndOffset: log.logEndOffset, leaderStart };
    // Every new replica of a partition whose oldest records have expired begins this way.
    if (log.logEndOffset === 0) logger.debug('a new replica begins at the log start of its leader', fields);
    else logger.warn('a replica starts again: the leader has deleted all that it had, and more', fields);
    log.truncateFullyAndStartAt(leaderStart);
  }

  /**
   * Truncates to the end of the largest epoch that both logs share (KIP-101, KIP-279). `leaderEpoch` is the leader's
   * largest epoch not above our last one, and `leaderEnd` is its end offset. If we lack that epoch too, the next fetch
   * asks again from the end of our largest epoch below it.
   *
   * The leader has no epochs below its log start offset, so our records there cannot be verified. If only such records
   * remain, the log restarts at that offset. Otherwise a power failure before the new start is on disk could leave
   * the two replicas with different records (R1).
   */
  *truncateToDivergence(
    leaderEpoch: LeaderEpoch,
    leaderEnd: Offset,
    leaderStart: Offset,
    logger: Logger,
  ): ReadSteps<void> {
    const { log } = this;
    const ours = log.endOffsetForEpoch(leaderEpoch);
    let offset = log.logEndOffset;
    if (ours === undefined || ours.leaderEpoch === leaderEpoch) offset = min64(offset, leaderEnd);
    if (ours !== undefined) offset = min64(offset, ours.offset);
    yield* this.truncate(offset, logger);
    if (offset <= leaderStart && log.logStartOffset < leaderStart) log.truncateFullyAndStartAt(leaderStart);
  }

  /** Removes the records at and after `offset` (R8). Committed ones are set aside first. */
  *truncate(offset: Offset, logger: Logger): ReadSteps<void> {
    const { log } = this;
    this.checkFollows();
    const fields = {
      partition: this.partition.name,
      to: offset,
      from: log.logEndOffset,
      highWatermark: log.highWatermark,
      leaderId: this.leaderId,
      leaderEpoch: this.leaderEpoch,
    };
    const { lastFetchedEpoch } = this;
    // `installBatches` moves an empty log's start, and so its high watermark, before the next leader may have followed.
    const hasCommitted = !(isRestoring(log) || isMirrored(log)) || log.highWatermark > log.logStartOffset;
    yield* log.truncationSteps(offset, () => this.status !== 'removed', !this.isReplacement);
    if (offset < fields.highWatermark && hasCommitted) {
      this.isUnclean = true;
      // The election may be long past. Any epoch after those of this log has begun without the records.
      log.completeness.noteLoss(lastFetchedEpoch + 1);
      logger.warn(
        'a log is cut below its high watermark, as after an unclean election: committed records are lost',
        fields,
      );
    } else if (offset < fields.from) {
      logger.info('a log is cut to where it parts from that of the leader', fields);
    }
  }
}

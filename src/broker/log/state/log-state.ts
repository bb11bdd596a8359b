import { type InvariantError, invariant } from '../../../common/base/assert.ts';
import { type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LeaderEpochFileCache } from './leader-epoch-file-cache.ts';
import type { LogEnvironment } from './log-environment.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import { LogCorruption } from './log-corruption.ts';
import { type FetchIsolation, type ReadLimit, isLimited, isReadCommitted } from './read-limit.ts';
import { UnreadableBatches } from './unreadable-batches.ts';

/** Receives changes of a log's offsets. The methods are called synchronously and must not throw. */
export interface LogOffsetsListener {
  /** `logEndOffset` has increased. Called once per write, before the callbacks of `onWritten`. */
  onLogEndOffsetAdvanced?(): void;
  /** `durableEndOffset` has increased after a wait for the disk. Without a wait it rises with `logEndOffset`. */
  onDurableEndOffsetAdvanced?(): void;
  /** The high watermark or the last stable offset has changed. */
  onHighWatermarkUpdated?(): void;
  /** `logStartOffset` has increased. */
  onLogStartOffsetIncremented?(): void;
  /** A cleaning has ended. */
  onCompacted?(): void;
  /** The read limit has risen, or a read that returned `pending` may be repeated. */
  onReadable?(): void;
  /** See `UnifiedLog.stopIfBroken`. */
  onBroken?(error: InvariantError): void;
}

export interface LoadedState {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid | undefined;
  readonly hasLostTopicId: boolean;
  readonly directory: string;
  readonly isFuture: boolean;
  readonly config: LogConfig;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly logStartOffset: Offset;
  readonly nextOffset: Offset;
  readonly recoveryPoint: Offset;
}

const LOSS_EPOCHS_MAX = 16;

/**
 * The state in memory that all parts of one log share. `LocalLog` adds the work on its files.
 *
 *     logStartOffset <= localLogStartOffset <= highWatermark <= durableEndOffset <= logEndOffset <= stagedEndOffset
 *     lastStableOffset <= highWatermark,  recoveryPoint <= logEndOffset
 */
export class LogState {
  readonly environment: LogEnvironment;
  readonly dir: LogDirectoryState;
  readonly topicPartition: TopicPartition;
  /**
   * A power failure has destroyed `partition.metadata` before any record was fsynced, and some records are left. They
   * may be those of an earlier topic with the same name.
   */
  readonly hasLostTopicId: boolean;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly corruption: LogCorruption = new LogCorruption(this);
  readonly unreadable: UnreadableBatches = new UnreadableBatches(this);
  topicId: Uuid | undefined;
  config: LogConfig;
  listener: LogOffsetsListener | undefined;
  readLimit: ReadLimit | undefined;
  /** See `UnifiedLog.stopIfBroken`. */
  isBroken = false;
  /**
   * Whether no leader can have committed a record at or above the high watermark. True from when this replica, as the
   * leader, has committed all records of earlier epochs, until it follows another leader. Another leader cannot commit
   * without this replica, unless it makes the replica ineligible. It lasts over a clean shutdown.
   */
  isHighWatermarkExact = false;
  /** The latest leader epochs that may have begun without records that were committed before, ascending. */
  lossEpochs: readonly LeaderEpoch[] = [];
  /** The log was loaded shorter than its checkpointed high watermark, and has had no leader since. */
  lacksCommittedRecords = false;
  /** The journal has shown that a crash took no record that the log had confirmed. It has had no leader since. */
  hasAllConfirmed = false;
  /** See `UnifiedLog.durableEndOffset`. Only `AppendSyncs` changes it. */
  durableEndOffset: Offset;
  /** The offset up to which the log is compacted; `undefined` if it never was. */
  cleanerCheckpoint: Offset | undefined;
  /** The highest value that the checkpoint file of the log directory may have for {@link recoveryPoint}. */
  checkpointedRecoveryPoint: Offset;
  /** The entry for this log in `log-start-offset-checkpoint`; `undefined` if there is none. */
  checkpointedStartOffset: Offset | undefined;

  protected currentDirectory: string;
  protected endOffset: Offset;
  protected stagedEnd: Offset;
  protected recoveryPointOffset: Offset;
  protected rewindCount = 0;
  protected closed = false;
  private start: Offset;
  private committed: Offset;
  private firstUnstable: Offset | undefined;

  constructor(environment: LogEnvironment, dir: LogDirectoryState, loaded: LoadedState) {
    this.environment = environment;
    this.dir = dir;
    this.topicPartition = loaded.topicPartition;
    this.topicId = loaded.topicId;
    this.hasLostTopicId = loaded.hasLostTopicId;
    this.currentDirectory = loaded.directory;
    this.config = loaded.config;
    this.segments = loaded.segments;
    this.leaderEpochCache = loaded.leaderEpochCache;
    this.producerState = loaded.producerState;
    this.durableEndOffset = this.endOffset = this.stagedEnd = loaded.nextOffset;
    this.recoveryPointOffset = this.checkpointedRecoveryPoint = loaded.recoveryPoint;
    this.start = loaded.logStartOffset;
    this.committed = this.localLogStartOffset;
    this.updateFirstUnstableOffset();
  }

  get directory(): string {
    return this.currentDirectory;
  }

  get isClosed(): boolean {
    return this.closed;
  }

  get isOffline(): boolean {
    return this.dir.isOffline || this.isBroken;
  }

  /** See `UnifiedLog.life`. */
  get life(): number {
    return this.closed ? -1 : this.rewindCount;
  }

  /** Whether the log is closed or offline, or has another {@link life} than the given one. */
  hasChangedSince(life: number): boolean {
    return this.closed || this.rewindCount !== life || this.isOffline;
  }

  /** Returns a test for whether the bytes that `segment` has now may no longer be those of the log. */
  watchSegment(segment: LogSegment): () => boolean {
    const { life } = this;
    const { truncations } = segment;
    return () =>
      this.life !== life || segment.truncations !== truncations || !this.corruption.isInLog(segment);
  }

  /** Whether the log is or was compacted, as far as this broker knows. */
  get mayBeCompacted(): boolean {
    return allowsGaps(this.config) || this.cleanerCheckpoint !== undefined;
  }

  get sizeInBytes(): number {
    let size = 0;
    for (const segment of this.segments.all) size += segment.writtenBytes;
    return size;
  }

  /** Throws KAFKA_STORAGE_ERROR if the log directory is offline, NOT_LEADER_OR_FOLLOWER if the log is closed. */
  checkOnline(): void {
    if (this.dir.isOffline)
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `log directory ${this.dir.path} is offline`);
    if (this.closed) {
      throw new KafkaError(
        Errors.NOT_LEADER_OR_FOLLOWER,
        `the log of ${this.topicPartition.topic}-${this.topicPartition.partition} is closed`,
      );
    }
  }

  /** Records that `epoch` starts at `startOffset`. For a new leader that is its log end offset. */
  assignEpochStartOffset(epoch: LeaderEpoch, startOffset: Offset): void {
    if (epoch >= 0 && epoch !== this.leaderEpochCache.latestEpoch)
      this.leaderEpochCache.assign(epoch, startOffset);
  }

  /** Adds to {@link lossEpochs}. It reaches the disk with the next checkpoint of the high watermarks. */
  noteLoss(epoch: LeaderEpoch): void {
    if (this.lossEpochs.includes(epoch)) return;
    this.lossEpochs = [...this.lossEpochs, epoch].sort((a, b) => a - b).slice(-LOSS_EPOCHS_MAX);
  }

  // Offsets. `UnifiedLog` explains them.

  get logStartOffset(): Offset {
    return this.start;
  }

  get localLogStartOffset(): Offset {
    // A log whose disk has failed while it was emptied has no segment.
    const { first } = this.segments;
    return first !== undefined && first.baseOffset > this.start ? first.baseOffset : this.start;
  }

  get highWatermark(): Offset {
    return this.committed;
  }

  get lastStableOffset(): Offset {
    const { firstUnstable, committed } = this;
    return firstUnstable !== undefined && firstUnstable < committed ? firstUnstable : committed;
  }

  get logEndOffset(): Offset {
    return this.endOffset;
  }

  get stagedEndOffset(): Offset {
    return this.stagedEnd;
  }

  /** All records below this offset are known to be on disk. After a crash, recovery starts here. */
  get recoveryPoint(): Offset {
    return this.recoveryPointOffset;
  }

  lowerRecoveryPoint(offset: Offset): void {
    this.recoveryPointOffset = min64(this.recoveryPointOffset, offset);
  }

  upperBound(isolation: FetchIsolation): Offset {
    if (isolation === 'logEnd') return this.endOffset;
    const bound = isReadCommitted(isolation) ? this.lastStableOffset : this.committed;
    return this.readLimit !== undefined && isLimited(isolation) ? min64(bound, this.readLimit.offset) : bound;
  }

  /**
   * The offset at which a read from `offset` must stop. Every read asks here first. Throws OFFSET_OUT_OF_RANGE outside
   * of the log, and the errors of {@link checkOnline} and {@link LogCorruption.decidedEnd}.
   */
  endOfRead(offset: Offset, isolation: FetchIsolation): Offset {
    this.checkOnline();
    const { start, endOffset } = this;
    if (offset < start || offset > endOffset)
      throw new KafkaError(
        Errors.OFFSET_OUT_OF_RANGE,
        `offset ${offset} is not within ${start} to ${endOffset}`,
      );
    const bound = this.upperBound(isolation);
    const end = isReadCommitted(isolation) ? this.corruption.decidedEnd(offset, bound) : bound;
    invariant(isolation === 'logEnd' || end <= this.committed, 'R5', 'a read passes the high watermark');
    invariant(
      !isReadCommitted(isolation) || end <= this.lastStableOffset,
      'R5',
      'a read passes the last stable offset',
    );
    return end;
  }

  updateHighWatermark(offset: Offset): void {
    const start = this.localLogStartOffset;
    const clipped = offset < start ? start : min64(offset, this.durableEndOffset);
    if (clipped === this.committed) return;
    this.committed = clipped;
    this.producerState.onHighWatermarkUpdated(clipped);
    this.updateFirstUnstableOffset();
    this.readLimit?.onHighWatermarkUpdated();
    this.listener?.onHighWatermarkUpdated?.();
  }

  /** Raises the log start offset to `offset`, which must not be above the high watermark. */
  incrementLogStartOffset(offset: Offset): void {
    invariant(offset >= this.start, 'S6', 'the log start offset falls');
    invariant(offset <= this.committed, 'S9', 'the log start offset passes the high watermark');
    this.start = offset;
    this.producerState.onLogStartOffsetIncremented(offset);
    this.updateFirstUnstableOffset();
  }

  /**
   * Lowers the log start offset to `offset` if it is higher, after a truncation. The high watermark may be too high
   * until it is updated.
   */
  lowerLogStartOffset(offset: Offset): void {
    this.start = min64(this.start, offset);
  }

  /** Sets the start of a log that was emptied. The high watermark may be too high until it is updated. */
  restartAt(logStartOffset: Offset): void {
    this.start = logStartOffset;
    this.committed = max64(this.committed, logStartOffset);
  }

  /** Call it after any change of the producer state that is not an append. */
  updateFirstUnstableOffset(): void {
    const first = this.producerState.firstUnstableOffset;
    this.firstUnstable = first === undefined ? undefined : max64(first, this.start);
  }
}

/** Whether the cleanup policy is or may be `compact`. */
export function allowsGaps({ cleanupPolicy, unreadableKeys }: LogConfig): boolean {
  return cleanupPolicy.has('compact') || unreadableKeys.includes('cleanup.policy');
}

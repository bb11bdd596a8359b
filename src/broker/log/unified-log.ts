import { InvariantError, invariant } from '../../common/base/assert.ts';
import type { LeaderEpoch, Offset, ProducerId, Timestamp } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { LogDirectoryState } from './disk/log-directory-state.ts';
import type { FetchDataInfo } from './read/fetch-data-info.ts';
import type { EpochEntry, LeaderEpochFileCache, OffsetAndEpoch } from './state/leader-epoch-file-cache.ts';
import { LocalLog } from './local-log.ts';
import type { LogAppendInfo } from './append/log-append-info.ts';
import { type AppendOptions, type AppendVerdict, LogAppender } from './log-appender.ts';
import { LogCutter, type StartCause } from './log-cutter.ts';
import type { LogEnvironment } from './state/log-environment.ts';
import type { LoadedLog } from './recovery/log-loader.ts';
import { ListOffsetsTimestamp, type TimestampAndOffset } from './read/log-offset-lookup.ts';
import type {
  LocalStart,
  LogCheckpoints,
  LogCompaction,
  LogCompleteness,
  LogDirectoryErrors,
  LogDisk,
  LogDurability,
  LogLifeCycle,
  LogReaders,
  LogRepairs,
  LogStart,
  LogWrites,
  RecordedFacts,
} from './log-interfaces.ts';
import type { RemovalHistory } from './state/removal-history.ts';
import { LogQueries } from './log-queries.ts';
import { LogRoller } from './log-roller.ts';
import type { RemotePart } from './remote-part.ts';
import { applyRetention } from './retention-run.ts';
import type { LastWrite } from './segment/last-write.ts';
import type { LogSegments } from './segment/log-segments.ts';
import { type ReadSteps, runNow } from './segment/read-steps.ts';
import { writeTopicId } from './format/partition-metadata-file.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import { type Hold, LogHolds } from './state/holds.ts';
import type { LogCorruption } from './state/log-corruption.ts';
import type { FetchIsolation } from './state/read-limit.ts';
import type { TopicPartition } from './format/topic-partition.ts';
import type { VerificationGuard } from './producers/verification-guard.ts';
import type { UnreadableBatches } from './state/unreadable-batches.ts';

export type { OffsetAndEpoch } from './state/leader-epoch-file-cache.ts';
export type { TimestampAndOffset } from './read/log-offset-lookup.ts';
export type { AppendOptions } from './log-appender.ts';
export type { AppendOrigin } from './producers/append-origin.ts';

export interface UnifiedLogEnvironment extends LogEnvironment {
  /** All that can keep records from their deletion. */
  readonly holds: readonly Hold<UnifiedLog>[];
  /** Gives a log its read limit, remote part and checker. Called when it is opened, and when it is reconfigured. */
  readonly attach?: (log: UnifiedLog) => void;
}

/**
 * The log of one partition on this broker.
 *
 * An append has two halves. The first is synchronous: it validates the records, assigns offsets, updates producer
 * state, leader epochs and indexes, stages the bytes, and raises `stagedEndOffset`. At the end of the turn of the event
 * loop {@link LogWriter} writes the staged bytes of all logs. Then `logEndOffset` rises, readers see the records, and
 * the callbacks of {@link LogAppendInfo.onWritten} run. `durableEndOffset` follows when the disk has them.
 *
 *     logStartOffset <= highWatermark <= durableEndOffset <= logEndOffset <= stagedEndOffset
 *     lastStableOffset <= highWatermark
 *
 * Its methods serve Produce, Fetch and replication. Other work goes through the interfaces of `log-interfaces.ts`.
 *
 * Methods throw `KafkaError`, with KAFKA_STORAGE_ERROR if the log directory is offline (S8).
 */
export class UnifiedLog {
  readonly topicPartition: TopicPartition;
  readonly isFuture: boolean;
  readonly segments: LogSegments;
  readonly producerState: ProducerStateManager;
  readonly corruption: LogCorruption;
  readonly epochs: LeaderEpochFileCache;
  readonly removals: RemovalHistory;
  readonly queries: LogQueries;
  readonly holds: LogHolds<UnifiedLog>;
  readonly environment: UnifiedLogEnvironment;
  remotePart: RemotePart | undefined;

  readonly disk: LogDisk;
  readonly dir: LogDirectoryErrors;
  readonly writes: LogWrites;
  readonly readers: LogReaders;
  readonly completeness: LogCompleteness;
  readonly start: LogStart;
  readonly manifest: RecordedFacts;
  readonly repairs: LogRepairs;
  readonly durability: LogDurability;
  readonly localStart: LocalStart;

  // For the code in `log/`.
  readonly compaction: LogCompaction;
  readonly checkpoints: LogCheckpoints;
  readonly lifeCycle: LogLifeCycle;
  readonly roller: LogRoller;
  readonly cutter: LogCutter;

  private readonly local: LocalLog;
  private readonly appender: LogAppender;

  constructor(environment: UnifiedLogEnvironment, dir: LogDirectoryState, loaded: LoadedLog) {
    const local = new LocalLog(environment, dir, loaded);
    this.environment = environment;
    this.topicPartition = loaded.topicPartition;
    this.isFuture = loaded.isFuture;
    this.segments = loaded.segments;
    this.producerState = loaded.producerState;
    this.corruption = local.corruption;
    this.local = local;
    this.roller = new LogRoller(local);
    this.cutter = new LogCutter(local);
    this.epochs = local.leaderEpochCache;
    this.removals = local.removals;
    this.manifest = local.manifest;
    this.dir = dir;
    this.disk = this.writes = this.readers = this.completeness = this.repairs = this.durability = local;
    this.compaction = this.checkpoints = this.lifeCycle = local;
    this.start = this.localStart = this.cutter;
    this.appender = new LogAppender(local, this.roller, this.cutter);
    this.queries = new LogQueries(local);
    this.holds = new LogHolds<UnifiedLog>(this, environment.holds);
    environment.attach?.(this);
    for (const [segment, foundBy] of loaded.suspects)
      this.corruption.suspect(segment, segment.writtenBytes, foundBy);
    this.corruption.suspectReplayed();
    // The loader of the log directory holds the appends until this is on disk.
    local.manifest.truncateTo(loaded.nextOffset)?.catch(() => {});
  }

  // Properties.

  /** The absolute path of the partition's directory. */
  get directory(): string {
    return this.local.directory;
  }

  /** The path of the log directory that contains the partition. */
  get logDirectory(): string {
    return this.local.dir.path;
  }

  get isOffline(): boolean {
    return this.local.isOffline;
  }

  get topicId(): Uuid | undefined {
    return this.local.topicId;
  }

  get config(): LogConfig {
    return this.local.config;
  }

  get unreadable(): UnreadableBatches {
    return this.local.unreadable;
  }

  get logStartOffset(): Offset {
    return this.local.logStartOffset;
  }

  /** The first offset on this disk. It is above `logStartOffset` only in a tiered log. */
  get localLogStartOffset(): Offset {
    return this.local.localLogStartOffset;
  }

  /** The offset after the last written record. */
  get logEndOffset(): Offset {
    return this.local.logEndOffset;
  }

  /** The records below this offset are as durable as `log.durability` and `flush.messages` demand. */
  get durableEndOffset(): Offset {
    return this.local.durableEndOffset;
  }

  /** The offset that the next appended record will get. */
  get stagedEndOffset(): Offset {
    return this.local.stagedEndOffset;
  }

  get highWatermark(): Offset {
    return this.local.highWatermark;
  }

  /** The first offset of the oldest open transaction, if it is below the high watermark; else the high watermark. */
  get lastStableOffset(): Offset {
    return this.local.lastStableOffset;
  }

  /** The exclusive upper bound of the offsets that a reader with `isolation` may see. */
  upperBound(isolation: FetchIsolation): Offset {
    return this.local.upperBound(isolation);
  }

  /** The end of the log for consumers, or `undefined` while its read limit is not known. */
  get knownVisibleEnd(): Offset | undefined {
    return this.local.readLimit?.isKnown === false ? undefined : this.upperBound('highWatermark');
  }

  get sizeInBytes(): number {
    return this.local.sizeInBytes;
  }

  get latestEpoch(): LeaderEpoch | undefined {
    return this.local.leaderEpochCache.latestEpoch;
  }

  /** Whether the topic has `remote.storage.enable=true`, and the broker a tier. */
  get isTiered(): boolean {
    return this.remotePart !== undefined && this.config.remoteStorageEnable;
  }

  /** Changes whenever records are removed from the end of the log, a segment is repaired, or the log is closed. */
  get life(): number {
    return this.local.life;
  }

  /** Whether the log directory has too little free space for records of producers and leaders. */
  get isShortOfSpace(): boolean {
    return this.local.dir.space?.isLow === true;
  }

  /** The offset up to which the log is compacted; `undefined` if it never was. */
  get cleanerCheckpoint(): Offset | undefined {
    return this.local.cleanerCheckpoint;
  }

  /** Whether the log is or was compacted, as far as this broker knows. */
  get mayBeCompacted(): boolean {
    return this.local.mayBeCompacted;
  }

  // Appending.

  /**
   * Returns the guard that a transactional batch needs as `verificationGuard` to be appended. The caller must first ask
   * the transaction coordinator whether this partition belongs to the transaction. Returns `undefined` if no
   * verification is needed, because the transaction is already open here or verification is disabled.
   * `supportsEpochBump`: the producer uses transaction version 2, and the coordinator is asked to add the partition.
   * Throws INVALID_PRODUCER_EPOCH.
   */
  maybeStartTransactionVerification(
    producerId: ProducerId,
    sequence: number,
    producerEpoch: number,
    supportsEpochBump: boolean,
  ): VerificationGuard | undefined {
    // With transaction version 2 the request to the coordinator is always needed, because it also adds the partition.
    if (!supportsEpochBump && !this.environment.verifiesTransactions()) return undefined;
    const nowMs = this.environment.runtime.clock.wallMs();
    return this.producerState.maybeStartVerification(
      producerId,
      sequence,
      producerEpoch,
      supportsEpochBump,
      nowMs,
    );
  }

  /**
   * Appends records of a client or of this broker at `stagedEndOffset`. Writes base offset and leader epoch into
   * `records` and keeps the buffer: the caller must not use it afterwards. If it throws, nothing was appended: the
   * errors of {@link validateAndAssignOffsets} and {@link ProducerStateManager.validate}; INVALID_TXN_STATE if records
   * begin a transaction without the required guard; RECORD_LIST_TOO_LARGE if they do not fit into a segment.
   */
  appendAsLeader(records: Buffer, leaderEpoch: LeaderEpoch, options?: AppendOptions): LogAppendInfo {
    return this.checkAppend(records, leaderEpoch, options).append();
  }

  /** Like {@link appendAsLeader}, but the caller has the last word. */
  checkAppend(records: Buffer, leaderEpoch: LeaderEpoch, options?: AppendOptions): AppendVerdict {
    return this.appender.check(records, leaderEpoch, options);
  }

  /**
   * Appends batches that were fetched from the leader, with their offsets. They must start at `stagedEndOffset` or
   * above; only in an empty log may the first batch start below the log start offset and contain it. Ignores an
   * incomplete batch at the end. Returns the result of the last batch. If it throws CORRUPT_MESSAGE or INVALID_RECORD,
   * nothing was appended. `leaderHighWatermark` tells a read limit which batches the leader has only just appended.
   * Without `lastWrite` they count as written now.
   */
  appendAsFollower(records: Buffer, leaderHighWatermark?: Offset, lastWrite?: LastWrite): LogAppendInfo {
    return this.appender.appendAsFollower(records, leaderHighWatermark, lastWrite);
  }

  /**
   * Takes the log offline if `error` is a violated invariant, and returns whether it is one. The state in memory is not
   * trusted any more, so the files stay as a crash would leave them, and the next startup recovers them.
   */
  stopIfBroken(error: unknown): boolean {
    if (!(error instanceof InvariantError)) return false;
    if (this.local.isBroken) return true;
    this.local.isBroken = true;
    this.local.listener?.onBroken?.(error);
    this.local.markOffline();
    this.local.closeFiles();
    return true;
  }

  // Reading.

  /**
   * Plans a read of up to `maxBytes` from `startOffset` on, as far as `isolation` allows. No data is loaded yet. With
   * `minOneMessage` the first batch is returned even if it is larger than `maxBytes`. Throws OFFSET_OUT_OF_RANGE if
   * `startOffset` is below `logStartOffset` or above `logEndOffset`.
   *
   * Below `localLogStartOffset` the first call starts a download and returns {@link FetchDataInfo.pending}. A later call
   * returns the records in memory, or throws the error of the download. The reads of one `connectionId` share a limit.
   */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    connectionId?: string,
  ): FetchDataInfo {
    if (this.remotePart !== undefined && startOffset < this.localLogStartOffset)
      return this.remotePart.read(startOffset, maxBytes, isolation, minOneMessage, connectionId);
    return this.queries.read(startOffset, maxBytes, isolation, minOneMessage);
  }

  /**
   * Returns the first record whose timestamp is >= `target`, or the offset for a special target: -1 latest (limited by
   * `isolation`), -2 earliest, -3 the record with the highest timestamp, -4 earliest local, -5 latest tiered, -6
   * earliest not yet in the tier. Only records from the log start offset on that `isolation` shows count. `undefined` if
   * there is none. Returns a promise if much of the log has to be read, or the tier.
   */
  fetchOffsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation = 'highWatermark',
  ): TimestampAndOffset | undefined | Promise<TimestampAndOffset | undefined> {
    const { LATEST, EARLIEST, EARLIEST_LOCAL } = ListOffsetsTimestamp;
    // A search for a time finds out by its read that a segment was removed.
    if (target < LATEST) this.cutter.forgetRemovedSegments();
    const isLocal = !this.isTiered || target === LATEST || target === EARLIEST || target === EARLIEST_LOCAL;
    return (isLocal ? this.queries : this.remotePart!).fetchOffsetByTimestamp(target, isolation);
  }

  // High watermark.

  /** Sets the high watermark, up or down, within `logStartOffset` and `durableEndOffset` (S6). Returns the new value. */
  updateHighWatermark(offset: Offset): Offset {
    this.local.updateHighWatermark(offset);
    return this.highWatermark;
  }

  /** Raises the high watermark to `offset`, which must not be above `durableEndOffset`. Returns whether it changed. */
  maybeIncrementHighWatermark(offset: Offset): boolean {
    invariant(
      offset <= this.durableEndOffset,
      'S6',
      () => `high watermark ${offset} above the durable end offset ${this.durableEndOffset}`,
    );
    if (offset <= this.highWatermark) return false;
    this.updateHighWatermark(offset);
    return true;
  }

  // Leader epochs.

  get epochEntries(): readonly EpochEntry[] {
    return this.epochs.entries;
  }

  /** See {@link LocalLog.assignEpochStartOffset}. */
  assignEpochStartOffset(epoch: LeaderEpoch, startOffset: Offset): void {
    this.local.assignEpochStartOffset(epoch, startOffset);
  }

  /**
   * Returns the highest known epoch that is not above `epoch`, with its end offset (exclusive); `undefined` if it is
   * unknown.
   */
  endOffsetForEpoch(epoch: LeaderEpoch): OffsetAndEpoch | undefined {
    return this.local.leaderEpochCache.endOffsetFor(epoch, this.logEndOffset);
  }

  // Segments, truncation and retention.

  /** Closes the active segment and begins a new one. */
  roll(baseOffset?: Offset): void {
    this.roller.roll(baseOffset);
  }

  /** See {@link LocalLog.settled}. */
  settled(): Promise<void> | undefined {
    return this.local.settled();
  }

  /**
   * Removes the records at and above `offset`. Returns whether there were any. The log ends lower if a base offset
   * at the cut is corrupt. With pooled writes wait for {@link settled} first.
   *
   * All reads come first, and the log changes in the last step. Throws NOT_LEADER_OR_FOLLOWER, and removes nothing, if
   * the log changes or `isWanted` turns false during a read.
   *
   * With `keepsCommitted`, a cut below the high watermark first sets the removed records aside, and throws
   * KAFKA_STORAGE_ERROR if the disk has no room for them.
   */
  *truncationSteps(offset: Offset, isWanted: () => boolean, keepsCommitted = false): ReadSteps<boolean> {
    const isCut = yield* this.cutter.truncationSteps(offset, isWanted, keepsCommitted);
    if (isCut) this.local.removals.truncateTo(this.stagedEndOffset);
    return isCut;
  }

  /** {@link truncationSteps} on the event loop. For the metadata log, which has no producers to replay. */
  truncateTo(offset: Offset): boolean {
    return runNow(this.truncationSteps(offset, () => true));
  }

  /**
   * Removes all records. The log continues at `offset`; on disk it does so when it has {@link settled}. Records of
   * its `KeptRange` are set aside.
   */
  truncateFullyAndStartAt(offset: Offset, logStartOffset: Offset = offset): void {
    this.cutter.truncateFullyAndStartAt(offset, logStartOffset);
  }

  /**
   * Raises the log start offset to `offset`, for DeleteRecords or as told by the leader. Records below it are no longer
   * served; {@link deleteOldSegments} removes their segments. Returns whether it changed. Throws OFFSET_OUT_OF_RANGE
   * above the high watermark (S9).
   */
  maybeIncrementLogStartOffset(offset: Offset, reason: string, cause?: StartCause): boolean {
    return this.cutter.maybeIncrementLogStartOffset(offset, reason, cause);
  }

  /**
   * Deletes the segments that `retention.ms`, `retention.bytes` or the log start offset allow to delete, but none that
   * one of the {@link holds} keeps (S9). Their files are renamed to `.deleted` now and removed after
   * `file.delete.delay.ms`. Returns the number of segments. If that is `DELETION_SEGMENTS_MAX`, more may be due.
   */
  deleteOldSegments(): number {
    this.cutter.dropRemotePartIfUntiered();
    this.cutter.forgetRemovedSegments();
    this.local.checkOnline();
    return this.local.dir.onDisk(() => applyRetention(this.local, this.holds, this.cutter, this.roller));
  }

  /**
   * Has the records below `offset` compacted as soon as the holds and `min.compaction.lag.ms` allow it, however few they
   * are. A restart keeps the request.
   */
  requestCompaction(offset: Offset): void {
    const { manifest } = this.local;
    if (offset <= (this.cleanerCheckpoint ?? 0) || offset === manifest.dueOffset) return;
    // An earlier request beyond the end may be for records that this log will never get.
    if (offset < manifest.dueOffset && manifest.dueOffset <= this.logEndOffset) return;
    manifest.dueOffset = offset;
    void manifest.write();
  }

  // Durability.

  /**
   * Writes the staged appends, fsyncs the segments below `upTo` (exclusive; default: the end), and raises the recovery
   * point.
   */
  flush(upTo?: Offset): Promise<void> {
    return this.local.flush(upTo);
  }

  /** See {@link LocalLog.close}. */
  close(): Promise<void> {
    return this.local.close();
  }

  // Configuration and topic id.

  /** `config` must be current: without `remote.storage.enable` the log gives up its remote part. */
  updateConfig(config: LogConfig): void {
    this.local.config = config;
    this.cutter.dropRemotePartIfUntiered();
    this.environment.attach?.(this);
  }

  /** Writes `partition.metadata`. Throws INCONSISTENT_TOPIC_ID if the directory belongs to another topic id. */
  assignTopicId(topicId: Uuid): void {
    if (this.local.topicId === topicId) return;
    if (this.local.topicId !== undefined) {
      throw new KafkaError(
        Errors.INCONSISTENT_TOPIC_ID,
        `${this.directory} belongs to topic id ${this.local.topicId}, not to ${topicId}`,
      );
    }
    this.local.checkOnline();
    this.local.dir.onDisk(() => writeTopicId(this.environment.disk, this.directory, topicId));
    this.local.topicId = topicId;
    this.local.owesTopicIdSync = true;
  }
}

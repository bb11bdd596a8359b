import { InvariantError, invariant } from '../../common/base/assert.ts';
import {
  min64,
  type LeaderEpoch,
  type Offset,
  type ProducerId,
  type Timestamp,
} from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { LogDamage } from './damage/log-damage.ts';
import { LogDelay } from './delay/log-delay.ts';
import type { FetchDataInfo, FetchIsolation, LogReader } from './read/fetch-data-info.ts';
import type { EpochEntry, LeaderEpochFileCache, OffsetAndEpoch } from './leader-epoch-file-cache.ts';
import { LocalLog, type LocalLogOwner } from './local-log.ts';
import type { LogAppendInfo } from './append/log-append-info.ts';
import { type AppendOptions, LogAppender } from './append/log-appender.ts';
import { LogCutter, type StartCause, type StartMove } from './log-cutter.ts';
import type { LogDirectoryState, LogEnvironment } from './log-environment.ts';
import { allowsGaps } from './load-options.ts';
import type { LoadedLog } from './log-loader.ts';
import { ListOffsetsTimestamp, type TimestampAndOffset } from './read/log-offset-lookup.ts';
import { LogManifest } from './log-manifest.ts';
import { LogOffsets } from './log-offsets.ts';
import { LogQueries } from './read/log-queries.ts';
import { LogRoller } from './log-roller.ts';
import type { LogSegment, SegmentFiles } from './segment/log-segment.ts';
import type { LogSegments } from './segment/log-segments.ts';
import { type ReadSteps, runNow } from './segment/read-steps.ts';
import { writeTopicId } from './directories/partition-metadata-file.ts';
import type { ProducerStateEntry } from './producers/producer-state-entry.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import type { RemoteLog, RemoteState } from './remote-log.ts';
import { RemovalHistory } from './removal-history.ts';
import type { ClosedSegment, SegmentCopy } from './segment-copy.ts';
import { LogTier } from './tier/log-tier.ts';
import { closedSegments } from './tier/segment-copies.ts';
import type { TopicPartition } from './topic-partition.ts';
import type { AbortedTxn } from './segment/transaction-index.ts';
import type { VerificationGuard } from './producers/verification-guard.ts';

export type { OffsetAndEpoch } from './leader-epoch-file-cache.ts';
export type { TimestampAndOffset } from './read/log-offset-lookup.ts';
export type { AppendOptions } from './append/log-appender.ts';
export type { AppendOrigin } from './append-origin.ts';

/** Receives changes of a log's offsets. The methods are called synchronously and must not throw. */
export interface LogOffsetsListener {
  /** `logEndOffset` has increased. Called once per write, before the callbacks of `onWritten`. */
  onLogEndOffsetAdvanced?(log: UnifiedLog): void;
  /** The high watermark or the last stable offset has changed. */
  onHighWatermarkUpdated?(log: UnifiedLog): void;
  /** `logStartOffset` has increased. */
  onLogStartOffsetIncremented?(log: UnifiedLog): void;
  /** A read that returned `pending` may be repeated. */
  onRemoteReadEnded?(log: UnifiedLog): void;
  /** In a topic with a delay, consumers may read further. */
  onRecordsDue?(log: UnifiedLog): void;
  /** See {@link UnifiedLog.stopIfBroken}. */
  onBroken?(error: InvariantError): void;
  /** The offset from which the cleaner must keep all tombstones and markers; `undefined` if there is none. */
  removalLimit?(log: UnifiedLog): Offset | undefined;
}

const LOSS_EPOCHS_MAX = 16;

/**
 * The log of one partition on this broker.
 *
 * An append has two halves. The first is synchronous: it validates the records, assigns offsets, updates producer
 * state, leader epochs and indexes, stages the bytes, and raises `stagedEndOffset`. At the end of the turn of the event
 * loop {@link LogWriter} writes the staged bytes of all logs. Then `logEndOffset` rises, readers see the records, and
 * the callbacks of {@link LogAppendInfo.onWritten} run.
 *
 *     logStartOffset <= highWatermark <= logEndOffset <= stagedEndOffset,  lastStableOffset <= highWatermark
 *
 * The records of a tiered log from `logStartOffset` up to `localLogStartOffset` are only in the tier: see {@link LogTier}.
 *
 * Methods throw `KafkaError`, with KAFKA_STORAGE_ERROR if the log directory is offline (S8).
 */
export class UnifiedLog implements LocalLogOwner {
  readonly topicPartition: TopicPartition;
  readonly isFuture: boolean;
  /** See {@link LoadedLog.hasLostTopicId}. The records may be those of an earlier topic with the same name. */
  readonly hasLostTopicId: boolean;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly damage: LogDamage;
  readonly manifest: LogManifest;
  readonly removals: RemovalHistory;
  listener: LogOffsetsListener | undefined;
  /** Set while the topic has `delivery.delay.ms`. */
  delay: LogDelay | undefined;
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
  /** The offset up to which the log is compacted; `undefined` if it never was. */
  cleanerCheckpoint: Offset | undefined;
  /** The highest value that the checkpoint file of the log directory may have for {@link recoveryPoint}. */
  checkpointedRecoveryPoint: Offset;
  /** The entry for this log in `log-start-offset-checkpoint`; `undefined` if there is none. */
  checkpointedStartOffset: Offset | undefined;

  private readonly environment: LogEnvironment;
  private readonly dir: LogDirectoryState;
  private readonly local: LocalLog;
  private readonly appender: LogAppender;
  private readonly offsets: LogOffsets;
  private readonly roller: LogRoller;
  private readonly cutter: LogCutter;
  private readonly queries: LogQueries;
  private currentTopicId: Uuid | undefined;
  private isBroken = false;
  private tierIfUsed: LogTier | undefined;

  constructor(environment: LogEnvironment, dir: LogDirectoryState, loaded: LoadedLog) {
    this.environment = environment;
    this.dir = dir;
    this.topicPartition = loaded.topicPartition;
    this.currentTopicId = loaded.topicId;
    this.isFuture = loaded.isFuture;
    this.hasLostTopicId = loaded.hasLostTopicId;
    this.segments = loaded.segments;
    this.leaderEpochCache = loaded.leaderEpochCache;
    this.producerState = loaded.producerState;
    this.damage = new LogDamage(environment, this);
    this.local = new LocalLog(environment, dir, loaded, this);
    this.manifest = new LogManifest(environment, this.local, this.damage, loaded.facts);
    this.removals = new RemovalHistory(environment.disk, this.local);
    if (loaded.hasRemovalCheckpoint) this.removals.load(environment.logger);
    this.checkpointedRecoveryPoint = loaded.recoveryPoint;
    this.offsets = new LogOffsets(this.local, this.producerState, loaded.logStartOffset);
    this.roller = new LogRoller(environment, this.local, this.producerState);
    this.appender = new LogAppender(environment, this, this.local, this.roller);
    this.cutter = new LogCutter(environment, this, this.local, this.offsets, this.roller);
    this.queries = new LogQueries(environment, this, this.local, this.offsets);
    for (const [segment, foundBy] of loaded.suspects)
      this.damage.suspect(segment, segment.writtenBytes, foundBy);
    this.damage.suspectReplayed();
    const lowered = this.manifest.truncateTo(loaded.nextOffset);
    if (lowered !== undefined) this.holdAppends(lowered);
    this.updateDelay();
  }

  // Properties.

  /** The absolute path of the partition's directory. */
  get directory(): string {
    return this.local.directory;
  }

  /** The path of the log directory that contains the partition. */
  get logDirectory(): string {
    return this.dir.path;
  }

  get isOffline(): boolean {
    return this.dir.isOffline || this.isBroken;
  }

  get topicId(): Uuid | undefined {
    return this.currentTopicId;
  }

  get config(): LogConfig {
    return this.local.config;
  }

  get logStartOffset(): Offset {
    return this.offsets.logStartOffset;
  }

  /** The first offset on this disk. It is above `logStartOffset` only in a tiered log. */
  get localLogStartOffset(): Offset {
    return this.offsets.localLogStartOffset;
  }

  get startMove(): StartMove | undefined {
    return this.cutter.startMove;
  }

  /** The offset after the last written record; with `log.durability=fsync`, after the last synced one. */
  get logEndOffset(): Offset {
    return this.local.logEndOffset;
  }

  /** The offset that the next appended record will get. */
  get stagedEndOffset(): Offset {
    return this.local.stagedEndOffset;
  }

  get highWatermark(): Offset {
    return this.offsets.highWatermark;
  }

  /** The first offset of the oldest open transaction, if it is below the high watermark; else the high watermark. */
  get lastStableOffset(): Offset {
    return this.offsets.lastStableOffset;
  }

  /** The end of the log for consumers: the high watermark, or the first offset that the topic's delay holds back. */
  get dueOffset(): Offset {
    return this.offsets.upperBound('highWatermark');
  }

  /** {@link dueOffset}, or `undefined` while the delay has not found it. */
  get knownDueOffset(): Offset | undefined {
    return this.delay?.isKnown === false ? undefined : this.dueOffset;
  }

  /** The exclusive upper bound of the offsets that a reader with `isolation` may see. `logEnd` is never delayed. */
  upperBound(isolation: FetchIsolation, ignoresDelay = false): Offset {
    return this.offsets.upperBound(isolation, ignoresDelay);
  }

  /** All records below this offset are known to be on disk. After a crash, recovery starts here. */
  get recoveryPoint(): Offset {
    return this.local.recoveryPoint;
  }

  get sizeInBytes(): number {
    return this.local.sizeInBytes;
  }

  get latestEpoch(): LeaderEpoch | undefined {
    return this.leaderEpochCache.latestEpoch;
  }

  get activeProducers(): ReadonlyMap<ProducerId, ProducerStateEntry> {
    return this.producerState.activeProducers;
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
    return this.appender.appendAsLeader(records, leaderEpoch, options);
  }

  /**
   * Appends batches that were fetched from the leader, with their offsets. They must start at `stagedEndOffset` or
   * above; only in an empty log may the first batch start below the log start offset and contain it. Ignores an
   * incomplete batch at the end. Returns the result of the last batch. If it throws CORRUPT_MESSAGE or INVALID_RECORD,
   * nothing was appended. `leaderHighWatermark` tells a delayed log which batches the leader has only just appended.
   */
  appendAsFollower(records: Buffer, leaderHighWatermark?: Offset): LogAppendInfo {
    return this.appender.appendAsFollower(records, leaderHighWatermark);
  }

  /** Starts to write the staged appends now, not at the end of the turn of the event loop. */
  writeStaged(): void {
    this.local.writeStaged();
  }

  /** Delays the writing of staged appends until `work` is done. */
  holdAppends(work: Promise<void>): void {
    this.local.holdAppends(work);
  }

  /** For {@link LocalLog}. */
  forgetFrom(offset: Offset): void {
    this.cutter.forgetFrom(offset);
  }

  /** Whether {@link checkSpace} would throw. */
  get isShortOfSpace(): boolean {
    return this.dir.space?.isLow === true;
  }

  /** Whether every append is refused because the disk is full. */
  get hasNoRoom(): boolean {
    return this.dir.space?.state === 'full';
  }

  /** Throws KAFKA_STORAGE_ERROR if the log directory has too little free space for records of producers and leaders. */
  checkSpace(): void {
    this.dir.space?.checkNotLow();
  }

  /** For {@link LocalLog}. */
  onLogEndOffsetAdvanced(): void {
    this.manifest.onAppended(this.local.mustSync(1));
    this.producerState.onLogEndOffsetAdvanced(this.local.logEndOffset);
    this.listener?.onLogEndOffsetAdvanced?.(this);
  }

  /** For {@link LogCutter}. */
  onLogStartOffsetIncremented(): void {
    this.listener?.onLogStartOffsetIncremented?.(this);
  }

  /** For {@link LogDelay}. */
  onRecordsDue(): void {
    this.listener?.onRecordsDue?.(this);
  }

  /** For {@link LocalLog}. */
  onClosed(): void {
    this.producerState.release();
    this.delay?.stop();
  }

  /** Fails all pending appends, because the log directory is offline. */
  markOffline(): void {
    this.producerState.release();
    this.delay?.stop();
    this.local.markOffline();
  }

  /**
   * Takes the log offline if `error` is a violated invariant, and returns whether it is one. The state in memory is not
   * trusted any more, so the files stay as a crash would leave them, and the next startup recovers them.
   */
  stopIfBroken(error: unknown): boolean {
    if (!(error instanceof InvariantError)) return false;
    if (this.isBroken) return true;
    this.isBroken = true;
    this.listener?.onBroken?.(error);
    this.markOffline();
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
   * returns the records in memory, or throws the error of the download.
   */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    reader?: LogReader,
  ): FetchDataInfo {
    const { tier } = this.environment;
    if (tier !== undefined && startOffset < this.localLogStartOffset)
      return this.tier.read(tier.reads, startOffset, maxBytes, isolation, minOneMessage, reader);
    return this.queries.read(startOffset, maxBytes, isolation, minOneMessage, reader?.ignoresDelay);
  }

  /** Reads from below the log start, for the backup. Throws OFFSET_OUT_OF_RANGE if the segment is gone. */
  readDeleted(startOffset: Offset, maxBytes: number): Pick<FetchDataInfo, 'slices'> {
    return this.queries.readDeleted(startOffset, maxBytes);
  }

  /**
   * Returns the first record whose timestamp is >= `target`, or the offset for a special target: -1 latest (limited by
   * `isolation`), -2 earliest, -3 the record with the highest timestamp, -4 earliest local, -5 latest tiered, -6
   * earliest not yet in the tier. `undefined` if there is none. Returns a promise if much of the log has to be read, or
   * the tier.
   */
  fetchOffsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation = 'highWatermark',
  ): TimestampAndOffset | undefined | Promise<TimestampAndOffset | undefined> {
    const { LATEST, EARLIEST, EARLIEST_LOCAL } = ListOffsetsTimestamp;
    if (target !== LATEST) this.forgetRemovedSegments();
    const isLocal = !this.isTiered || target === LATEST || target === EARLIEST || target === EARLIEST_LOCAL;
    return (isLocal ? this.queries : this.tier).fetchOffsetByTimestamp(target, isolation);
  }

  /**
   * For ListOffsets v0: the base offsets of up to `maxOffsets` segments that are older than `timestamp`, newest first.
   */
  legacyFetchOffsetsBefore(timestamp: Timestamp, maxOffsets: number): Offset[] {
    return this.queries.legacyFetchOffsetsBefore(timestamp, maxOffsets);
  }

  // High watermark.

  /** Sets the high watermark, up or down, within `logStartOffset` and `logEndOffset` (S6). Returns the new value. */
  updateHighWatermark(offset: Offset): Offset {
    if (this.offsets.updateHighWatermark(offset)) {
      this.delay?.onHighWatermarkUpdated();
      this.listener?.onHighWatermarkUpdated?.(this);
    }
    return this.highWatermark;
  }

  /** Raises the high watermark to `offset`, which must not be above `logEndOffset`. Returns whether it changed. */
  maybeIncrementHighWatermark(offset: Offset): boolean {
    invariant(
      offset <= this.logEndOffset,
      'S6',
      () => `high watermark ${offset} above log end offset ${this.logEndOffset}`,
    );
    if (offset <= this.highWatermark) return false;
    this.updateHighWatermark(offset);
    return true;
  }

  // Leader epochs.

  /** Records that `epoch` starts at `startOffset`. For a new leader that is its log end offset. */
  assignEpochStartOffset(epoch: LeaderEpoch, startOffset: Offset): void {
    if (epoch < 0) return;
    const { latest } = this.leaderEpochCache;
    if (latest !== undefined && latest.epoch === epoch) return;
    this.leaderEpochCache.assign(epoch, startOffset);
  }

  get epochEntries(): readonly EpochEntry[] {
    return this.leaderEpochCache.entries;
  }

  /**
   * Returns the highest known epoch that is not above `epoch`, with its end offset (exclusive); `undefined` if it is
   * unknown.
   */
  endOffsetForEpoch(epoch: LeaderEpoch): OffsetAndEpoch | undefined {
    return this.leaderEpochCache.endOffsetFor(epoch, this.logEndOffset);
  }

  // Segments, truncation and retention.

  /** Closes the active segment and begins a new one. */
  roll(baseOffset?: Offset): void {
    this.roller.roll(baseOffset);
  }

  /**
   * Begins a new segment if `segment.ms` is over, even without an append, so that the old one can be compacted or
   * deleted.
   */
  rollIfDue(): void {
    this.roller.rollIfDue();
  }

  /** Resolves when no append is pending; returns `undefined` if none is pending now. */
  settled(): Promise<void> | undefined {
    return this.local.settled();
  }

  /**
   * Removes the records at and above `offset`. Returns whether there were any. The log ends lower if a base offset
   * at the cut is damaged. With pooled writes wait for {@link settled} first.
   *
   * All reads come first, and the log changes in the last step. Throws NOT_LEADER_OR_FOLLOWER, and removes nothing, if
   * the log changes or `isWanted` turns false during a read.
   */
  *truncationSteps(offset: Offset, isWanted: () => boolean): ReadSteps<boolean> {
    const isCut = yield* this.cutter.truncationSteps(offset, isWanted);
    if (isCut) this.removals.truncateTo(this.stagedEndOffset);
    return isCut;
  }

  /** {@link truncationSteps} on the event loop. For the metadata log, which has no producers to replay. */
  truncateTo(offset: Offset): boolean {
    return runNow(this.truncationSteps(offset, () => true));
  }

  /** Adds to {@link lossEpochs}. It reaches the disk with the next checkpoint of the high watermarks. */
  noteLoss(epoch: LeaderEpoch): void {
    if (this.lossEpochs.includes(epoch)) return;
    this.lossEpochs = [...this.lossEpochs, epoch].sort((a, b) => a - b).slice(-LOSS_EPOCHS_MAX);
  }

  /** Removes all records. The log continues at `offset`; on disk it does so when it has {@link settled}. */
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
   * reaches {@link dueOffset} (S9). Their files are renamed to `.deleted` now and removed after
   * `file.delete.delay.ms`. Returns the number of segments. If that is `DELETION_SEGMENTS_MAX`, more may be due.
   */
  deleteOldSegments(): number {
    this.dropRemotePartIfUntiered();
    this.forgetRemovedSegments();
    return this.cutter.deleteOldSegments();
  }

  /** Lets the log start behind its oldest segments, if another program has removed their files. Never throws. */
  forgetRemovedSegments(): void {
    if (this.environment.damage !== undefined) this.cutter.forgetRemovedSegments();
  }

  /** The offset below which retention may delete now, if the records below `due` are beyond it: see `RetentionHolds`. */
  retentionAllowedUpTo(due: Offset): Offset {
    const allowed = this.environment.retentionHolds?.allowedUpTo(this, due) ?? due;
    if (allowed > this.logStartOffset) return allowed;
    return min64(allowed, this.environment.firstKeptDeleted?.(this) ?? allowed);
  }

  // Tiered storage.

  /** Whether the topic has `remote.storage.enable=true`, and the broker a tier. */
  get isTiered(): boolean {
    return this.environment.tier !== undefined && this.config.remoteStorageEnable;
  }

  /** The part of this log in the tier; `undefined` until the broker has opened the tier. */
  get remote(): RemoteLog | undefined {
    return this.environment.tier?.remoteOf(this);
  }

  private get tier(): LogTier {
    if (this.tierIfUsed !== undefined) return this.tierIfUsed;
    const { local, offsets, cutter, queries } = this;
    this.tierIfUsed = new LogTier(this.environment, this, { local, offsets, cutter, queries });
    return this.tierIfUsed;
  }

  /** For {@link LogTier}. */
  onRemoteReadEnded(): void {
    this.listener?.onRemoteReadEnded?.(this);
  }

  /**
   * Whether the leader epochs cover the remote part. They do not after the loss of their file, or of the checkpoint of
   * the log start: the log then starts at 0. Until {@link restoreRemoteHistory} nothing remote may be deleted or read.
   */
  get hasAllEpochs(): boolean {
    const { logStartOffset, localLogStartOffset } = this;
    const { earliest } = this.leaderEpochCache;
    return (
      logStartOffset === localLogStartOffset ||
      (earliest !== undefined && earliest.startOffset <= logStartOffset)
    );
  }

  /**
   * The closed segments that end above `from`, oldest first. The list stops at a segment whose highest timestamp is not
   * known yet, and its indexes are read for a later call.
   */
  closedSegments(from: Offset): ClosedSegment[] {
    this.local.checkOnline();
    return this.dir.onDisk(() => closedSegments(this, from));
  }

  /**
   * Opens the closed segment at `baseOffset` for an upload, with verified indexes; `undefined` if the log does not have
   * it any more. A missing producer snapshot is replayed. Records without a leader epoch get epoch 0.
   */
  openCopy(baseOffset: Offset): Promise<SegmentCopy | undefined> {
    return this.tier.openCopy(baseOffset);
  }

  /**
   * Deletes the segments that are in the tier and beyond `local.retention.*` (S13), and rolls the active segment if it
   * is beyond that too. The log start offset stays. Resolves with the number of segments.
   */
  deleteCopiedSegments(): Promise<number> {
    return this.tier.deleteCopiedSegments();
  }

  /** Resolves when the current log start offset is on disk. Rejects with KAFKA_STORAGE_ERROR. */
  persistLogStartOffset(): Promise<void> {
    return this.tier.persistLogStartOffset();
  }

  /**
   * Puts the older ones of `epochs` in front of the known epochs, and raises the log start to `logStartOffset`, at most
   * to the local start. Resolves when both are on disk; with `false`, and without a change, if the epochs disagree.
   */
  restoreRemoteHistory(epochs: readonly EpochEntry[], logStartOffset: Offset): Promise<boolean> {
    return this.tier.restoreRemoteHistory(epochs, logStartOffset);
  }

  /** The state with which a copy of this log starts at `localLogStartOffset`. */
  stateAtLocalStart(): Promise<RemoteState> {
    return this.tier.stateAtLocalStart();
  }

  /**
   * Removes all records. The log then continues at `state.nextOffset`, with a remote part from `logStartOffset` on. No
   * append may be pending. Rejects, and leaves the log empty, if it gets an append or `isWanted` turns false meanwhile.
   */
  startAfter(state: RemoteState, logStartOffset: Offset, isWanted: () => boolean): Promise<void> {
    return this.tier.startAfter(state, logStartOffset, isWanted);
  }

  /**
   * Lets a log start at its first segment if its topic has given up the tier (KIP-950), or never had one. If only the
   * checkpoint says that it had one, the metadata may be from before that time, and the start stays.
   */
  private dropRemotePartIfUntiered(): void {
    const { config, localLogStartOffset } = this;
    if (localLogStartOffset === this.logStartOffset || this.life < 0 || this.isOffline) return;
    if (config.remoteStorageEnable || config.unreadableKeys.includes('remote.storage.enable')) return;
    if (!config.remoteDeleteOnDisable && this.checkpointedStartOffset !== undefined) return;
    this.cutter.maybeIncrementLogStartOffset(localLogStartOffset, 'remote.storage.enable=false', 'removal');
  }

  // Compaction.

  /** Whether the log is or was compacted, as far as this broker knows. */
  get mayBeCompacted(): boolean {
    return allowsGaps(this.config) || this.cleanerCheckpoint !== undefined;
  }

  /** Changes whenever records are removed from the end of the log, a segment is repaired, or the log is closed. */
  get life(): number {
    return this.local.isClosed ? -1 : this.local.rewinds;
  }

  /** Resolves when workers can find the files under their current paths; `undefined` if they can now. */
  changesDone(): Promise<void> | undefined {
    return this.dir.changesDone(this.directory)?.catch(error => {
      throw this.dir.storageError(error);
    });
  }

  /** The aborted transactions that overlap [`from`, `to`), in the order of their markers. */
  collectAbortedTxns(from: Offset, to: Offset): Promise<AbortedTxn[]> {
    return this.queries.collectAbortedTxns(from, to);
  }

  /**
   * Replaces the segments `old` by the compacted segment at `baseOffset`, whose `.cleaned` files are on disk. Returns
   * `false` and changes nothing if some of `old` were deleted meanwhile.
   */
  replaceSegments(old: readonly LogSegment[], baseOffset: Offset, files: SegmentFiles): boolean {
    return this.cutter.replaceSegments(old, baseOffset, files);
  }

  /** Handles a disk error of this log. See {@link LogDirectoryState.storageError}. */
  storageError(error: unknown): unknown {
    return this.dir.storageError(error);
  }

  // Repair.

  /** See {@link LocalLog.replaceLogFile}. Throws KAFKA_STORAGE_ERROR. */
  replaceLogFile(old: LogSegment, path: string, logBytes: number): LogSegment {
    this.local.checkOnline();
    invariant(old !== this.segments.active, 'repair', 'the active segment is not replaced');
    return this.dir.onDisk(() => this.local.replaceLogFile(old, path, logBytes));
  }

  /** Adds an empty segment between two others, for lost records. Throws `DiskError`. */
  insertSegment(baseOffset: Offset): LogSegment {
    this.local.addSegment(baseOffset);
    return this.segments.floor(baseOffset)!;
  }

  /** Takes the state of a replay that has reached `stagedEndOffset`. */
  takeProducerState(state: ProducerStateManager): void {
    state.recall(this.activeProducers, this.logStartOffset);
    this.producerState.takeOver(state);
    this.offsets.updateFirstUnstableOffset();
    this.listener?.onHighWatermarkUpdated?.(this);
  }

  // Durability.

  /** When all records were last known to be on disk. Monotonic clock, ms. */
  get lastFlushTimeMs(): number {
    return this.local.lastFlushTimeMs;
  }

  get isDirty(): boolean {
    return this.local.isDirty;
  }

  /** Whether a power failure may still bring back an earlier first segment. */
  get isSyncingStart(): boolean {
    return this.local.isSyncingStart;
  }

  /** See {@link LocalLog.syncStart}. */
  syncStart(): Promise<void> {
    return this.local.syncStart();
  }

  /** Whether a newly loaded log has records that must be fsynced before it is used. */
  get owesSync(): boolean {
    return this.local.owesSync;
  }

  /**
   * Writes the staged appends, fsyncs the segments below `upTo` (exclusive; default: the end), and raises the recovery
   * point.
   */
  flush(upTo?: Offset): Promise<void> {
    return this.local.flush(upTo);
  }

  /** For {@link LocalLog}. */
  persistBesideSegments(): Promise<void> {
    return this.leaderEpochCache.persistAside(() => !this.local.isClosed);
  }

  /**
   * Closes the log so that the next start needs no recovery: writes and fsyncs everything, and takes a producer
   * snapshot.
   */
  async close(): Promise<void> {
    const { local } = this;
    if (local.isClosed) return;
    local.isClosing = true;
    if (!this.dir.isOffline) {
      await local.settled();
      await local.flushWithIndexes();
      if (local.logEndOffset > 0) await local.persistBesideSegments();
      if (this.manifest.isNeeded) await this.manifest.write();
      this.dir.onDisk(() => this.persistEnd());
    }
    local.closeFiles();
  }

  /** As {@link close}, synchronously, for a log without pending appends. Throws `DiskError`. */
  closeNow(): void {
    this.local.syncNow();
    this.persistEnd();
    this.local.closeFiles();
  }

  private persistEnd(): void {
    this.local.persistIndexes();
    if (this.local.logEndOffset > 0) this.leaderEpochCache.persist();
    this.producerState.takeSnapshot();
    this.manifest.writeAtClose();
  }

  // Moving to another log directory.

  /** Whether the last step of a move into this log's directory would hold up the event loop. */
  get isDiskSlow(): boolean {
    return !this.dir.lane.stateAt().isFast;
  }

  /**
   * Writes all pending appends on the event loop, and fsyncs them if required. On a slow disk it only starts the write,
   * unless `evenIfSlow` is set.
   */
  finishAppends(evenIfSlow = false): void {
    this.local.finishAppends(evenIfSlow);
  }

  /** Calls `callback` when no fsync of appends is in progress, possibly at once. */
  whenNotSyncing(callback: () => void): void {
    this.local.whenNotSyncing(callback);
  }

  /** Renames the directory after another log has replaced this one. Reads that have begun continue. */
  moveAside(directory: string): void {
    this.local.moveAside(directory);
  }

  /** Closes the files after {@link moveAside}, when no read uses them any more. */
  releaseFiles(): void {
    this.local.closeFiles();
  }

  // Configuration, topic id and deletion.

  /** `config` must be current: without `remote.storage.enable` the log gives up its remote part. */
  updateConfig(config: LogConfig): void {
    this.local.config = config;
    this.dropRemotePartIfUntiered();
    this.updateDelay();
  }

  private updateDelay(): void {
    const { delay } = this;
    const isDelayed = this.config.deliveryDelayMs > 0 && !this.local.isClosed;
    this.delay = isDelayed ? (delay ?? new LogDelay(this.environment, this)) : undefined;
    this.offsets.delay = this.delay;
    this.delay?.reconsider();
    if (delay === undefined || isDelayed) return;
    delay.stop();
    this.onRecordsDue();
  }

  /** Writes `partition.metadata`. Throws INCONSISTENT_TOPIC_ID if the directory belongs to another topic id. */
  assignTopicId(topicId: Uuid): void {
    if (this.currentTopicId === topicId) return;
    if (this.currentTopicId !== undefined) {
      throw new KafkaError(
        Errors.INCONSISTENT_TOPIC_ID,
        `${this.directory} belongs to topic id ${this.currentTopicId}, not to ${topicId}`,
      );
    }
    this.local.checkOnline();
    this.dir.onDisk(() => writeTopicId(this.environment.disk, this.directory, topicId));
    this.currentTopicId = topicId;
    this.local.owesTopicIdSync = true;
  }

  /** Renames the directory of a deleted or stray partition to `directory`, and closes the log. */
  retireTo(directory: string): void {
    this.local.retireTo(directory);
  }
}

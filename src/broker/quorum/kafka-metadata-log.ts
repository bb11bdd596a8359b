import { invariant } from '../../common/base/assert.ts';
import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { diff64, INT64_MAX, type LeaderEpoch, max64, type Offset, sub64 } from '../../common/base/int64.ts';
import { type Logger, silentLogger } from '../../common/base/logger.ts';
import { METADATA_TOPIC_ID } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import { DirectoryLanes } from '../log/disk/directory-lanes.ts';
import { isNoRoom, LogDirSpace } from '../log/disk/log-dir-space.ts';
import { LogDirectoryState } from '../log/disk/log-directory-state.ts';
import { IndexMemory } from '../log/segment/index-memory.ts';
import { loadLog } from '../log/recovery/log-loader.ts';
import { LogWriter } from '../log/disk/log-writer.ts';
import { TailCache } from '../log/segment/tail-cache.ts';
import { OWN_HOLDS } from '../log/state/holds.ts';
import { UnifiedLog, type UnifiedLogEnvironment } from '../log/unified-log.ts';
import { Errors, errorCodeOf, KafkaError } from '../../common/protocol/errors.ts';
import type { OffsetAndEpoch } from '../raft/raft-client.ts';
import type {
  LogAppendRange,
  RawSnapshotReader,
  RawSnapshotWriter,
  ReplicatedLog,
} from '../raft/storage/replicated-log.ts';
import { batchesOf } from '../../common/record/record-batch.ts';
import { readSnapshotHeader } from '../raft/storage/snapshot-file.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { METADATA_DIRECTORY, METADATA_PARTITION } from './metadata-log-names.ts';
import { SnapshotFiles } from './snapshot-files.ts';
import type { HealingRecorder } from '../../common/base/healing.ts';

export interface KafkaMetadataLogOptions {
  /** `metadata.log.dir`, or the first of `log.dirs`, as an absolute path. */
  readonly metadataLogDir: string;
  /** The default configuration of topics. The settings of the metadata log override it. */
  readonly baseConfig: LogConfig;
  /** `metadata.log.segment.bytes`. */
  readonly segmentBytes: number;
  /** `metadata.log.segment.ms`. */
  readonly segmentMs: number;
  /** `metadata.max.retention.bytes`, for log and snapshots together; -1: no limit. */
  readonly retentionBytes: number;
  /** `metadata.max.retention.ms`; -1: no limit. */
  readonly retentionMs: number;
  /** Whether this node never votes. Its copy of the metadata can then be replaced by fetching it again. */
  readonly isObserver: boolean;
  readonly healing?: HealingRecorder | undefined;
}

/** The largest batch: 8 MiB of records plus the framing. */
const MAX_BATCH_BYTES = 9 * 1024 * 1024;
/** The lowest value that `metadata.log.segment.bytes` allows. Tests use lower ones. */
const SEGMENT_MIN_BYTES = 8 * 1024 * 1024;
const MAX_OPEN_FILES = 16;
const INDEX_MEMORY_BYTES = 1024 * 1024;
const TAIL_CACHE_BYTES = 4 * 1024 * 1024;
const NEVER = 2 ** 63;

/**
 * The log of `__cluster_metadata-0`: a {@link UnifiedLog} with synchronous writes, which {@link flush} makes durable, and
 * with snapshots in the same directory:
 *
 *     00000000000000000000.log .index .timeindex     segments, as in any topic
 *     00000000000000001234-0000000007.checkpoint     snapshot of all records below offset 1234; the last epoch is 7
 *     00000000000000000000-0000000000.checkpoint     written by formatting: the first feature levels and voters
 *     leader-epoch-checkpoint, partition.metadata    as in any topic
 *     quorum-state                                   election state, see quorum-state-store.ts
 */
export class KafkaMetadataLog implements ReplicatedLog {
  /** The path of the metadata log's directory. */
  readonly directory: string;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: KafkaMetadataLogOptions;
  private readonly disk: DirectoryLanes;
  private readonly log: UnifiedLog;
  private readonly snapshots: SnapshotFiles;
  private readonly space: LogDirSpace;
  private dirFailure: Error | undefined;

  /**
   * Opens or creates the log. Checks the batches after the latest snapshot. If one of them is invalid, it checks all,
   * and truncates the log before the first invalid one. Throws KAFKA_STORAGE_ERROR with instructions if a voter has
   * lost metadata.
   */
  static open(runtime: Runtime, logger: Logger, options: KafkaMetadataLogOptions): KafkaMetadataLog {
    return new KafkaMetadataLog(runtime, logger.child('metadata-log'), options);
  }

  private constructor(runtime: Runtime, logger: Logger, options: KafkaMetadataLogOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    const disk = new DirectoryLanes(runtime, [options.metadataLogDir], { maxOpenFiles: MAX_OPEN_FILES });
    const directory = `${options.metadataLogDir}/${METADATA_DIRECTORY}`;
    const exists = disk.statSync(directory) !== undefined;
    if (!exists) disk.makeDirectorySync(directory);
    const onFailure = (error: Error): void => {
      this.dirFailure = error;
    };
    // The metadata log may use the last byte. The driver logs a full disk.
    this.space = new LogDirSpace(runtime.disk, silentLogger, options.metadataLogDir, () => 0);
    const dir = new LogDirectoryState(options.metadataLogDir, onFailure, disk.laneOf(directory), this.space);
    const environment: UnifiedLogEnvironment = {
      holds: OWN_HOLDS,
      runtime,
      logger,
      disk,
      healing: options.healing,
      indexMemory: new IndexMemory(INDEX_MEMORY_BYTES),
      tailCache: new TailCache(TAIL_CACHE_BYTES, TAIL_CACHE_BYTES),
      writer: new LogWriter(runtime, 'synchronous'),
      verifiesTransactions: () => false,
      producerIdExpirationMs: () => Number.MAX_SAFE_INTEGER,
    };
    this.snapshots = new SnapshotFiles(runtime.disk, logger, directory);
    const { latest } = this.snapshots;
    const isLatestValid = latest !== undefined && this.snapshots.problemOf(latest) === undefined;
    const loaded = loadLog(environment, {
      directory,
      topicPartition: METADATA_PARTITION,
      isFuture: false,
      config: metadataLogConfig(options),
      hadCleanShutdown: false,
      recoveryPoint: 0,
      logStartOffset: 0,
      coveredOffset: isLatestValid ? latest.offset : undefined,
      isNew: !exists,
    });
    this.disk = disk;
    this.log = new UnifiedLog(environment, dir, loaded);
    this.log.assignTopicId(METADATA_TOPIC_ID);
    this.directory = this.log.directory;
    if (!isLatestValid) this.setCorruptSnapshotsAside();
    this.startAtSnapshot();
    this.checkCompleteness();
  }

  get startOffset(): Offset {
    return this.log.logStartOffset;
  }

  get endOffset(): Offset {
    return this.log.logEndOffset;
  }

  get lastFetchedEpoch(): LeaderEpoch {
    return this.log.latestEpoch ?? this.snapshots.ids.find(id => id.offset === this.startOffset)?.epoch ?? 0;
  }

  epochStarts(): readonly { epoch: LeaderEpoch; startOffset: Offset }[] {
    return this.log.epochEntries;
  }

  endOffsetForEpoch(epoch: LeaderEpoch): OffsetAndEpoch {
    const latest = this.log.latestEpoch;
    if (latest !== undefined && epoch >= latest) return { epoch: latest, offset: this.endOffset };
    const found = this.log.endOffsetForEpoch(epoch);
    // The log starts with a snapshot, whose epoch is no longer in the epoch cache.
    if (found === undefined)
      return { epoch: Math.min(epoch, this.lastFetchedEpoch), offset: this.startOffset };
    return { epoch: found.leaderEpoch, offset: found.offset };
  }

  initializeLeaderEpoch(epoch: LeaderEpoch): void {
    this.log.assignEpochStartOffset(epoch, this.endOffset);
  }

  /**
   * Appends the batches of a leader. One append must fit into a segment, so larger records are split between batches.
   */
  appendAsLeader(records: Buffer, epoch: LeaderEpoch): LogAppendRange {
    const { segmentBytes } = this.log.config;
    let start = 0;
    let end = 0;
    const appendRun = (): void => {
      this.log.appendAsLeader(records.subarray(start, end), epoch, { origin: 'raftLeader' });
      start = end;
    };
    return this.write(() => {
      for (const batch of batchesOf(records)) {
        if (batch.end - start > segmentBytes && end > start) appendRun();
        end = batch.end;
      }
      appendRun();
    });
  }

  appendAsFollower(records: Buffer): LogAppendRange {
    return this.write(() => this.log.appendAsFollower(records));
  }

  /** Writes the appends that `stage` makes, also those before a failure. Returns the range of written offsets. */
  private write(stage: () => void): LogAppendRange {
    const firstOffset = this.endOffset;
    let stagedEnd: Offset;
    try {
      stage();
    } finally {
      stagedEnd = this.log.stagedEndOffset;
      this.log.writes.writeStaged();
    }
    this.throwIfFailed();
    if (this.endOffset < stagedEnd) this.space.checkNotFull();
    invariant(this.endOffset === stagedEnd, 'S1', 'an append to the metadata log was not written');
    return { firstOffset, lastOffset: sub64(this.endOffset, 1) };
  }

  isOutOfRoom(error: unknown): boolean {
    if (this.dirFailure !== undefined) return false;
    return isNoRoom(error) || (this.space.isLow && errorCodeOf(error) === Errors.KAFKA_STORAGE_ERROR);
  }

  checkRoom(): boolean {
    // The write that failed may have been one of another file.
    this.space.onNoRoom();
    this.space.check();
    return !this.space.isLow;
  }

  private throwIfFailed(): void {
    if (this.dirFailure !== undefined) throw this.dirFailure;
  }

  async flush(): Promise<void> {
    await this.log.flush();
    this.throwIfFailed();
  }

  read(startOffset: Offset, maxBytes: number): Buffer | Promise<Buffer> {
    const { slices } = this.log.read(startOffset, maxBytes, 'logEnd', true);
    const parts = slices.map(slice => slice.load({ kind: 'urgent', name: 'metadata' }));
    if (parts.every(part => Buffer.isBuffer(part)))
      return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    return Promise.all(parts).then(loaded => this.soundPart(Buffer.concat(loaded), startOffset));
  }

  /**
   * The start has not checked the batches below the latest snapshot, and no checksum shows a missing batch or a wrong
   * leader epoch. Returns the batches before the first such fault. Throws CORRUPT_MESSAGE if there are none.
   */
  private soundPart(records: Buffer, startOffset: Offset): Buffer {
    const uncheckedEnd = this.snapshots.latest?.offset ?? 0;
    let expected = startOffset;
    for (const { baseOffset, nextOffset, partitionLeaderEpoch, position } of batchesOf(records)) {
      if (expected >= uncheckedEnd) break;
      // The log start may have passed the batch during the read.
      const epoch = this.log.epochs.epochForOffset(baseOffset) ?? partitionLeaderEpoch;
      if (baseOffset > expected || partitionLeaderEpoch !== epoch) {
        if (position > 0) return records.subarray(0, position);
        throw new KafkaError(
          Errors.CORRUPT_MESSAGE,
          `the batch at offset ${expected} is missing, or has a wrong epoch`,
        );
      }
      expected = nextOffset;
    }
    return records;
  }

  truncateToEndOffset(offset: Offset): void {
    invariant(
      offset >= this.log.highWatermark,
      'R8',
      () => `truncation to ${offset}, below the high watermark`,
    );
    this.log.truncateTo(offset);
    this.throwIfFailed();
  }

  truncateToLatestSnapshot(): boolean {
    const { latest } = this.snapshots;
    if (latest === undefined) return false;
    const ahead = latest.epoch > this.lastFetchedEpoch || latest.offset > this.endOffset;
    if (latest.offset === 0 || !ahead) return false;
    this.log.truncateFullyAndStartAt(latest.offset);
    this.log.updateHighWatermark(latest.offset);
    this.snapshots.deleteBelow(latest.offset);
    this.throwIfFailed();
    return true;
  }

  updateHighWatermark(offset: Offset): void {
    this.log.updateHighWatermark(offset);
  }

  snapshotIds(): readonly OffsetAndEpoch[] {
    return this.snapshots.ids;
  }

  latestSnapshotId(): OffsetAndEpoch | undefined {
    return this.snapshots.latest;
  }

  createSnapshot(id: OffsetAndEpoch, replaces = false): RawSnapshotWriter | undefined {
    return this.snapshots.has(id) && !replaces ? undefined : this.snapshots.create(id);
  }

  readSnapshot(id: OffsetAndEpoch): RawSnapshotReader | undefined {
    return this.snapshots.open(id);
  }

  deleteBeforeSnapshot(id: OffsetAndEpoch): boolean {
    if (!this.snapshots.has(id)) throw new KafkaError(Errors.SNAPSHOT_NOT_FOUND);
    const moved = this.log.maybeIncrementLogStartOffset(id.offset, 'snapshot');
    this.log.deleteOldSegments();
    const removed = this.snapshots.deleteBelow(id.offset);
    this.throwIfFailed();
    return moved || removed;
  }

  /**
   * Moves the log start to the oldest snapshot that retention keeps, or to the newest one. A snapshot is not kept if it
   * is too old, or if the log and the snapshots are too large with it. Returns whether anything was deleted.
   */
  maybeClean(): boolean {
    const { log, snapshots } = this;
    const { retentionBytes, retentionMs } = this.options;
    const { ids } = snapshots;
    let snapshotBytes = retentionBytes < 0 ? 0 : ids.reduce((sum, id) => sum + snapshots.sizeInBytes(id), 0);
    let setting: string | undefined;
    let first = 0;
    for (; first < ids.length - 1; first++) {
      const id = ids[first]!;
      const segments = log.segments.overlapping(id.offset, INT64_MAX);
      const bytes = segments.reduce((sum, segment) => sum + segment.writtenBytes, snapshotBytes);
      if (retentionBytes >= 0 && bytes > retentionBytes)
        setting = `metadata.max.retention.bytes=${retentionBytes}`;
      else if (this.isTooOld(id)) setting = `metadata.max.retention.ms=${retentionMs}`;
      else break;
      snapshotBytes -= snapshots.sizeInBytes(id);
    }
    if (first === 0) return false;
    this.logger.info('deleting the metadata records before a snapshot', { ...ids[first], setting });
    return this.deleteBeforeSnapshot(ids[first]!);
  }

  private isTooOld(id: OffsetAndEpoch): boolean {
    const { retentionMs } = this.options;
    if (retentionMs < 0) return false;
    const raw = this.snapshots.open(id);
    if (raw === undefined) return false;
    try {
      const { lastContainedLogTimestamp } = readSnapshotHeader(raw);
      return diff64(this.runtime.clock.wallMs(), lastContainedLogTimestamp) > retentionMs;
    } catch (error) {
      // A corrupt snapshot is not needed if there is a later one.
      if (error instanceof MalformedError) return true;
      throw error;
    } finally {
      raw.close();
    }
  }

  async close(): Promise<void> {
    const hadFailed = this.dirFailure !== undefined;
    await this.snapshots.settled();
    await this.log.close().finally(() => this.disk.close());
    // Closing a file may have reported a lost write.
    if (!hadFailed) this.throwIfFailed();
  }

  /**
   * Renames corrupt snapshots, and continues without them if that is safe. An observer fetches all metadata again. A
   * voter must keep everything that it has acknowledged; otherwise it could help to elect a leader that lacks committed
   * records. It therefore continues only if its log has all records since the previous snapshot, or since the
   * beginning.
   */
  private setCorruptSnapshotsAside(): void {
    const { snapshots, log, options } = this;
    for (let { latest } = snapshots; latest !== undefined; latest = snapshots.latest) {
      const problem = snapshots.problemOf(latest);
      if (problem === undefined) return;
      const path = snapshots.pathOf(latest);
      const start = max64(log.logStartOffset, log.epochEntries[0]?.startOffset ?? log.logEndOffset);
      const isCovered =
        log.logEndOffset > 0 &&
        log.logEndOffset >= latest.offset &&
        start <= (snapshots.ids.at(-2)?.offset ?? 0);
      if (!isCovered && !options.isObserver) {
        if (log.logEndOffset === 0 && latest.offset === 0) throw neverUsed(path, problem);
        throw metadataLost(`${path} is corrupt: ${problem}`, latest.offset);
      }
      snapshots.setAside(latest);
      const fields = { path, problem };
      if (isCovered) {
        this.logger.error(
          'a metadata snapshot is corrupt and was set aside; the log has its records',
          fields,
        );
        continue;
      }
      this.logger.error(
        'a metadata snapshot is corrupt and was set aside; fetching the metadata again',
        fields,
      );
      for (const id of [...snapshots.ids]) snapshots.setAside(id);
      log.truncateFullyAndStartAt(0);
    }
  }

  /** Throws if the log starts above its latest snapshot: a snapshot is missing then. */
  private checkCompleteness(): void {
    const { log, snapshots } = this;
    const end = snapshots.latest?.offset ?? 0;
    const start = max64(log.logStartOffset, log.epochEntries[0]?.startOffset ?? 0);
    if (start > end) {
      throw metadataLost(`${this.directory} has no snapshot of the metadata below offset ${start}`, start);
    }
  }

  /**
   * Restores high watermark and log start offset. Everything in a snapshot was committed, so the high watermark is at
   * least its end. If the log no longer reaches back to offset 0, it starts at the oldest usable snapshot, although the
   * first segment may have earlier records.
   */
  private startAtSnapshot(): void {
    const { log } = this;
    const { ids, latest } = this.snapshots;
    if (latest === undefined) return;
    log.updateHighWatermark(max64(latest.offset, log.highWatermark));
    const firstRecord = log.epochEntries[0]?.startOffset ?? log.logEndOffset;
    if (firstRecord > log.logStartOffset) {
      // The log starts in the middle of a segment. The epochs before that point were removed.
      const covering = ids.findLast(id => id.offset <= firstRecord);
      if (covering !== undefined) {
        log.maybeIncrementLogStartOffset(covering.offset, 'snapshot');
        return;
      }
      // No snapshot covers the first record: the log start was moved again before the epochs were written.
    }
    if (firstRecord === 0) return;
    const oldest = ids.find(id => id.offset >= firstRecord && id.offset <= log.logEndOffset);
    if (oldest !== undefined) log.maybeIncrementLogStartOffset(oldest.offset, 'snapshot');
  }
}

function neverUsed(path: string, problem: string): KafkaError {
  const text =
    `${path} is corrupt: ${problem}. It says how the cluster begins, and this controller has no metadata yet: empty the ` +
    'directory, format it as before, and start again';
  return new KafkaError(Errors.KAFKA_STORAGE_ERROR, text);
}

function metadataLost(problem: string, offset: Offset): KafkaError {
  const text =
    `${problem}. The metadata log of this controller cannot be read without it. Copy the newest .checkpoint file from ` +
    `${METADATA_DIRECTORY} of another controller, whose name begins with ${offset} or a higher number, to the same ` +
    'folder here, move the corrupt file away, and start again. Leave quorum-state and the .log files as they are. ' +
    'If there is no other controller, restore the folder from a backup';
  return new KafkaError(Errors.KAFKA_STORAGE_ERROR, text);
}

/** The configuration of the metadata log. It has neither compaction nor retention; only snapshots move its start. */
function metadataLogConfig(options: KafkaMetadataLogOptions): LogConfig {
  return {
    ...options.baseConfig,
    // Kafka's lowest segment size is too small for the largest batch with its framing.
    segmentBytes:
      options.segmentBytes < SEGMENT_MIN_BYTES
        ? options.segmentBytes
        : Math.max(options.segmentBytes, MAX_BATCH_BYTES),
    segmentMs: options.segmentMs,
    segmentJitterMs: 0,
    retentionBytes: -1,
    retentionMs: -1,
    maxMessageBytes: MAX_BATCH_BYTES,
    cleanupPolicy: new Set(['delete'] as const),
    compressionType: 'producer',
    messageTimestampType: 'CreateTime',
    messageTimestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
    messageTimestampAfterMaxMs: Number.MAX_SAFE_INTEGER,
    // Appends are written synchronously, and the Raft driver calls {@link flush}.
    durability: 'page-cache',
    flushMessages: NEVER,
    flushMs: NEVER,
  };
}

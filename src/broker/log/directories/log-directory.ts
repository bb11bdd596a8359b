import { parseInt64, type BrokerEpoch, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Disk, DiskLock } from '../../../common/runtime/runtime.ts';
import type { DirectoryLanes } from '../disk/directory-lanes.ts';
import { isDiskError, LogDirectoryState } from '../disk/log-directory-state.ts';
import { CorruptCheckpointError, OffsetCheckpointFile, type AddOffset } from '../disk/checkpoint-file.ts';
import { LogDirSpace } from '../disk/log-dir-space.ts';
import {
  CLEAN_SHUTDOWN_FILE,
  CLEANER_OFFSET_CHECKPOINT,
  HIGH_WATERMARK_CHECKPOINT,
  LOCK_FILE,
  LOG_START_OFFSET_CHECKPOINT,
  LOSS_EPOCH_CHECKPOINT,
  RECOVERY_POINT_CHECKPOINT,
} from '../format/log-file-names.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import { type TopicPartition, topicPartitionKey } from '../format/topic-partition.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** The entries of the four offset checkpoints of a log directory, by {@link topicPartitionKey}. */
export interface CheckpointedOffsets {
  readonly recoveryPoints: ReadonlyMap<string, Offset>;
  readonly logStartOffsets: ReadonlyMap<string, Offset>;
  readonly highWatermarks: ReadonlyMap<string, Offset>;
  /** The offset up to which each log was compacted. */
  readonly cleanerOffsets: ReadonlyMap<string, Offset>;
}

/** Calls `visit` for each log of a log directory, in as many turns of the event loop as that takes. */
export type EachLog = (visit: (log: UnifiedLog) => void) => Promise<void>;

/** One of `log.dirs`: its lock, its checkpoints and its clean-shutdown marker. */
export class LogDirectory {
  readonly path: string;
  readonly state: LogDirectoryState;
  readonly space: LogDirSpace;
  /** Whether the clean-shutdown marker was found at start. */
  hadCleanShutdown = false;
  /** Whether this process has closed all logs of the directory, and has written the marker. */
  hasStoppedCleanly = false;
  /** The broker epoch in the clean-shutdown marker; -1 if there was no marker. */
  cleanShutdownBrokerEpoch: BrokerEpoch = -1;
  /** The exact high watermarks in the clean-shutdown marker, by partition: see `UnifiedLog.isHighWatermarkExact`. */
  readonly exactHighWatermarks = new Map<string, Offset | undefined>();
  /** The number of partitions in the directory. New ones go where it is lowest. */
  partitions = 0;
  checkpointsAreStale = false;
  /** Resolves when the directories of deleted partitions that are due have been removed. */
  deletions = Promise.resolve();
  /** The cleaner checkpoint was corrupt at start, so any log may have been compacted. */
  hasLostCleanerOffsets = false;
  /** The checkpoint of the log start offsets was missing or corrupt at start. */
  hasLostStartOffsets = false;

  private readonly disk: Disk;
  private readonly eachLog: EachLog;
  private readonly logger: Logger;
  private readonly recoveryPoints: OffsetCheckpointFile;
  private readonly logStartOffsets: OffsetCheckpointFile;
  private readonly highWatermarks: OffsetCheckpointFile;
  private readonly cleanerOffsets: OffsetCheckpointFile;
  private readonly lossEpochs: OffsetCheckpointFile;
  private lock: DiskLock | undefined;
  private hasUnrecoveredLog = false;

  constructor(
    disk: DirectoryLanes,
    logger: Logger,
    path: string,
    minFreeBytes: () => number,
    onFailure: (error: Error) => void,
    eachLog: EachLog,
  ) {
    this.eachLog = eachLog;
    this.disk = disk;
    this.logger = logger;
    this.path = path;
    this.space = new LogDirSpace(disk, logger, path, minFreeBytes);
    this.state = new LogDirectoryState(path, onFailure, disk.laneOf(path), this.space);
    this.recoveryPoints = new OffsetCheckpointFile(disk, `${path}/${RECOVERY_POINT_CHECKPOINT}`);
    this.logStartOffsets = new OffsetCheckpointFile(disk, `${path}/${LOG_START_OFFSET_CHECKPOINT}`);
    this.highWatermarks = new OffsetCheckpointFile(disk, `${path}/${HIGH_WATERMARK_CHECKPOINT}`);
    this.cleanerOffsets = new OffsetCheckpointFile(disk, `${path}/${CLEANER_OFFSET_CHECKPOINT}`, {
      isOptional: true,
    });
    this.lossEpochs = new OffsetCheckpointFile(disk, `${path}/${LOSS_EPOCH_CHECKPOINT}`, {
      isOptional: true,
    });
  }

  get isLocked(): boolean {
    return this.lock !== undefined;
  }

  /** Creates the directory if it is missing, and locks it (S12). Throws `LockedError`, `DiskError`. */
  open(): void {
    if (this.lock !== undefined) return;
    this.disk.makeDirectorySync(this.path);
    this.lock = this.disk.lockSync(`${this.path}/${LOCK_FILE}`);
    this.readCleanShutdownMarker();
  }

  private readCleanShutdownMarker(): void {
    const path = `${this.path}/${CLEAN_SHUTDOWN_FILE}`;
    if (this.disk.statSync(path) === undefined) return;
    this.hadCleanShutdown = true;
    const text = this.disk.readFileSync(path).toString('utf8');
    // Kafka before 3.8 wrote an empty file.
    const epoch = /"brokerEpoch"\s*:\s*(-?\d+)/.exec(text)?.[1];
    this.cleanShutdownBrokerEpoch = (epoch === undefined ? undefined : parseInt64(epoch)) ?? -1;
    const exact = /"exactHighWatermarks":\{([^}]*)\}/.exec(text)?.[1] ?? '';
    for (const [, key, offset] of exact.matchAll(/"([^"]+)":(\d+)/g))
      this.exactHighWatermarks.set(key!, parseInt64(offset!));
  }

  /**
   * Removes the clean-shutdown marker, so that the next start recovers the logs unless there is another clean shutdown.
   * Call it only after the logs are loaded: a process that stops before that has changed nothing.
   */
  async removeCleanShutdownMarker(): Promise<void> {
    if (!this.hadCleanShutdown) return;
    this.disk.removeFileSync(`${this.path}/${CLEAN_SHUTDOWN_FILE}`);
    await this.disk.syncDirectory(this.path);
  }

  /** Reads a checkpoint. A corrupt one counts as empty: the start then reads more of the logs, and no data is lost. */
  private readCheckpoint(file: OffsetCheckpointFile): Map<string, Offset> {
    try {
      return file.read();
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError)) throw error;
      this.logger.warn('a checkpoint is corrupt and is treated as empty', { reason: error.message });
      if (file === this.cleanerOffsets) this.hasLostCleanerOffsets = true;
      if (file === this.logStartOffsets) this.hasLostStartOffsets = true;
      return new Map();
    }
  }

  readOffsets(): CheckpointedOffsets {
    this.hasLostStartOffsets = (this.disk.statSync(this.logStartOffsets.path)?.size ?? 0) === 0;
    return {
      recoveryPoints: this.readCheckpoint(this.recoveryPoints),
      logStartOffsets: this.readCheckpoint(this.logStartOffsets),
      highWatermarks: this.readCheckpoint(this.highWatermarks),
      cleanerOffsets: this.readCheckpoint(this.cleanerOffsets),
    };
  }

  /** Returns `UnifiedLog.lossEpochs` by {@link topicPartitionKey}. A file that cannot be read counts as empty. */
  readLossEpochs(): Map<string, number[]> {
    const epochs = new Map<string, number[]>();
    try {
      for (const [key, epoch] of this.lossEpochs.readEntries())
        epochs.set(key, [...(epochs.get(key) ?? []), Number(epoch)]);
    } catch (error) {
      this.logger.warn('a checkpoint is corrupt and is treated as empty', { reason: String(error) });
    }
    return epochs;
  }

  /**
   * Preserves the state of a partition whose log is not loaded, for a later process that can load it: its entries in
   * `offsets` and its `lossEpochs` stay in the checkpoints, and a recovery that it needs stays due.
   */
  preserve(
    topicPartition: TopicPartition,
    offsets: CheckpointedOffsets,
    lossEpochs: readonly number[],
  ): void {
    for (const offset of lossEpochs) this.lossEpochs.keep({ topicPartition, offset });
    if (!this.hadCleanShutdown) this.hasUnrecoveredLog = true;
    for (const kind of Object.keys(offsets) as (keyof CheckpointedOffsets)[]) {
      const offset = offsets[kind].get(topicPartitionKey(topicPartition));
      if (offset !== undefined) this[kind].keep({ topicPartition, offset });
    }
  }

  // The methods below read each log at some moment after their call. The promises resolve when the checkpoint is on
  // disk, and reject with a `DiskError`.

  private write(
    file: OffsetCheckpointFile,
    addEntries: (log: UnifiedLog, add: AddOffset) => void,
    onWritten?: () => void,
  ): Promise<void> {
    return file.write(add => this.eachLog(log => addEntries(log, add)), onWritten);
  }

  writeRecoveryPoints(): Promise<void> {
    const lowered: (readonly [log: UnifiedLog, offset: Offset])[] = [];
    const addEntries = (log: UnifiedLog, add: AddOffset): void => {
      const { topicPartition } = log;
      const { recoveryPoint } = log.checkpoints;
      // Until the write is confirmed, a crash can leave either recovery point on disk. Remember the higher one.
      if (recoveryPoint < log.checkpoints.checkpointedRecoveryPoint) lowered.push([log, recoveryPoint]);
      else log.checkpoints.checkpointedRecoveryPoint = recoveryPoint;
      add(topicPartition, recoveryPoint);
    };
    return this.write(this.recoveryPoints, addEntries, () => {
      for (const [log, offset] of lowered) log.checkpoints.checkpointedRecoveryPoint = offset;
    });
  }

  /** Writes the log start offsets of tiered logs, and of the logs whose first segment on disk does not show it. */
  writeLogStartOffsets(): Promise<void> {
    const written: (readonly [log: UnifiedLog, offset: Offset])[] = [];
    const addEntries = (log: UnifiedLog, add: AddOffset): void => {
      const { logStartOffset } = log;
      if (
        log.isTiered ||
        log.checkpoints.isSyncingStart ||
        logStartOffset !== log.segments.first!.baseOffset
      ) {
        written.push([log, logStartOffset]);
        add(log.topicPartition, logStartOffset);
      } else log.checkpoints.checkpointedStartOffset = undefined;
    };
    return this.write(this.logStartOffsets, addEntries, () => {
      for (const [log, offset] of written) log.checkpoints.checkpointedStartOffset = offset;
    });
  }

  /** Also writes the loss epochs, if there are any. */
  async writeHighWatermarks(): Promise<void> {
    await Promise.all([
      this.write(this.highWatermarks, (log, add) => add(log.topicPartition, log.highWatermark)),
      this.write(this.lossEpochs, (log, add) => {
        for (const epoch of log.completeness.lossEpochs) add(log.topicPartition, Number(epoch));
      }),
    ]);
  }

  writeCleanerOffsets(): Promise<void> {
    return this.write(this.cleanerOffsets, (log, add) => {
      const { cleanerCheckpoint } = log.compaction;
      if (cleanerCheckpoint !== undefined) add(log.topicPartition, cleanerCheckpoint);
    });
  }

  async writeCheckpoints(): Promise<void> {
    this.checkpointsAreStale = false;
    try {
      await Promise.all([
        this.writeRecoveryPoints(),
        this.writeLogStartOffsets(),
        this.writeHighWatermarks(),
        this.writeCleanerOffsets(),
      ]);
    } catch (error) {
      // The disk may have been full. The checkpoints still have to be written.
      this.checkpointsAreStale = true;
      throw error;
    }
  }

  /** Whether any checkpoint file has an entry for the partition. */
  checkpointsName(topicPartition: TopicPartition): boolean {
    const files = [this.recoveryPoints, this.logStartOffsets, this.highWatermarks, this.cleanerOffsets];
    return [...files, this.lossEpochs].some(file => file.names(topicPartition));
  }

  /**
   * Writes nothing if a log still needs recovery: see {@link preserve}. The marker lists the exact high watermarks that
   * are below the end of their log. Every broker removes the marker at its start, so the list cannot become outdated.
   * Apache Kafka ignores the list.
   */
  writeCleanShutdownMarker(brokerEpoch: BrokerEpoch, logs: readonly UnifiedLog[]): Promise<void> {
    if (this.hasUnrecoveredLog) return Promise.resolve();
    const exact = logs
      .filter(log => log.completeness.isHighWatermarkExact && log.highWatermark < log.logEndOffset)
      .map(log => `"${topicPartitionKey(log.topicPartition)}":${log.highWatermark}`);
    const list = exact.length === 0 ? '' : `,"exactHighWatermarks":{${exact.join()}}`;
    const content = Buffer.from(`{"version":0,"brokerEpoch":${brokerEpoch}${list}}`);
    const marker = new ReplacedFile(this.disk, `${this.path}/${CLEAN_SHUTDOWN_FILE}`);
    const onReplaced = (): void => {
      this.hasStoppedCleanly = true;
    };
    return marker.replace(() => ({ content, onReplaced }));
  }

  /** Throws no disk error. On a failed disk the lock's file stays, as after a crash, and the next start takes it over. */
  release(): void {
    try {
      this.lock?.release();
    } catch (error) {
      if (!isDiskError(error)) throw error;
      if (!this.state.isOffline)
        this.logger.warn('a lock file cannot be removed', { logDir: this.path, error: String(error) });
    }
    this.lock = undefined;
  }
}

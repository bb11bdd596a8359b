import { Scheduler } from '../../../common/runtime/scheduler.ts';
import type { BrokerEpoch } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { CleanerConfig } from '../cleaner/cleaner-config.ts';
import { LogCleaner } from '../cleaner/log-cleaner.ts';
import type { DescriptorLimits } from '../disk/descriptor-cache.ts';
import { DirectoryLanes } from '../disk/directory-lanes.ts';
import { DELETION_SEGMENTS_MAX } from '../retention-run.ts';
import { IndexMemory } from '../segment/index-memory.ts';
import { type Hold, OWN_HOLDS, WHOLE_LOG } from '../state/holds.ts';
import { covers, endsOf, isBetterCopy } from './duplicate-logs.ts';
import { FutureLogs } from './future-logs.ts';
import { type RemoveReplaced, uniqueId } from './log-copying.ts';
import {
  describeLog,
  describeLogDir,
  type LogDescription,
  type LogDirDescription,
} from './log-dir-description.ts';
import { type CheckpointKind, LogDirectories, type LogDirectoriesOptions } from './log-directories.ts';
import type { LogDirectory } from './log-directory.ts';
import { type LoadProgress, loadLogDirectory, type Replayed } from './log-directory-loader.ts';
import {
  deleteDirectoryName,
  isAtOrBelow,
  logDirectoryName,
  type StrayMark,
  strayDirectoryName,
} from '../format/log-file-names.ts';
import { loadLog } from '../recovery/log-loader.ts';
import { DirectoryJournal, type JournalLimits, journalLimitsOf } from '../journal/directory-journal.ts';
import { removeJournalsIn } from '../journal/journal-files.ts';
import { JournalReplay } from '../journal/journal-replay.ts';
import { LogRegistry } from './log-registry.ts';
import { LogWriter, type WriteMode } from '../disk/log-writer.ts';
import { writeTopicId } from '../format/partition-metadata-file.ts';
import { PendingDeletions } from './pending-deletions.ts';
import { KeptFiles, type KeptPolicy } from './kept-files.ts';
import { removeRetired } from './retired-directory.ts';
import { ReplacementLogs } from './replacement-logs.ts';
import { reportDeletion } from '../segment/deletion-report.ts';
import { ProducerBudget } from '../producers/producer-budget.ts';
import { TailCache } from '../segment/tail-cache.ts';
import { type TopicPartition, topicPartitionKey } from '../format/topic-partition.ts';
import { UnifiedLog, type UnifiedLogEnvironment } from '../unified-log.ts';
import type { HealingRecorder } from '../../../common/base/healing.ts';
import type { IdleSweep } from '../../memory/idle-sweep.ts';
import { sweepProducers } from './sweep-producers.ts';
import type { BulkQueue } from '../disk/bulk-queue.ts';

export type { LogDirDescription } from './log-dir-description.ts';

export interface LogManagerOptions extends DescriptorLimits, LogDirectoriesOptions {
  /** The configuration of topics that have none of their own. */
  readonly defaultConfig: LogConfig;
  /**
   * Returns the current configuration of a topic, for logs that are loaded. Default: `defaultConfig` for all topics.
   */
  readonly configOf?: (topic: string) => LogConfig;
  /** The `directory.id` of each log directory, from its meta.properties. */
  readonly directoryIds?: ReadonlyMap<string, Uuid>;
  /** Returns the current `log.dirs.queue.bytes`. */
  readonly queueBytes?: () => number;
  readonly writeMode?: WriteMode;
  readonly journalLimits?: JournalLimits;
  /**
   * Memory for the most recently appended records of all logs. The default of 2 MiB (1 MiB per log) is enough for
   * waiting consumers. A larger cache costs more than it saves, because buffers that live longer cause full garbage
   * collections.
   */
  readonly tailCacheBytes?: number;
  readonly tailCacheBytesPerLog?: number;
  /** Memory for the indexes of segments. Default: their part of the memory budget. */
  readonly indexMemoryBytes?: number;
  /** log.flush.scheduler.interval.ms. Default: never. */
  readonly flushSchedulerIntervalMs?: number;
  /** log.flush.offset.checkpoint.interval.ms */
  readonly flushOffsetCheckpointMs?: number;
  /** log.flush.start.offset.checkpoint.interval.ms */
  readonly flushStartOffsetCheckpointMs?: number;
  /** replica.high.watermark.checkpoint.interval.ms */
  readonly highWatermarkCheckpointMs?: number;
  /** log.retention.check.interval.ms */
  readonly retentionCheckMs?: number;
  /** Returns the current producer.id.expiration.ms. */
  readonly producerIdExpirationMs?: () => number;
  /** Returns the current transaction.partition.verification.enable. Default: false. */
  readonly verifiesTransactions?: () => boolean;
  /** producer.id.expiration.check.interval.ms */
  readonly producerIdExpirationCheckMs?: number;
  /** Whether the broker has tiered storage. Without it the logs of tiered topics stay offline and untouched. */
  readonly hasTier?: boolean;
  /** Returns the current configuration of the cleaner. Default: nothing is compacted. */
  readonly cleanerConfig?: () => CleanerConfig;
  /** Returns the current `healing.repair.enable`. Default: true. */
  readonly mayRepair?: () => boolean;
  /** Whether a partition has no replica on another broker. Default: false. */
  readonly isOnlyReplica?: (partition: TopicPartition) => boolean;
  /** Whether the broker keeps a backup of a partition's records. Default: false. */
  readonly isBackedUp?: (partition: TopicPartition) => boolean;
  /** See `RepairPolicy.hasCopies`. Default: false. */
  readonly hasCopies?: (partition: TopicPartition) => boolean;
  readonly healing?: HealingRecorder | undefined;
}

const MIB = 1024 * 1024;
const CLOSES_AT_ONCE = 8;
const SLOW_LOG_PERIOD_MS = 60_000;
/** The interval between checks of the free space. Other processes write to the disk too. */
const SPACE_CHECK_MS = 1_000;
/** The interval between attempts to free a directory that is short of space. */
const MAKE_ROOM_MS = 3_000;
/** The time that running reads have to finish with files whose removal cannot wait for `file.delete.delay.ms`. */
const SHORT_DELETE_DELAY_MS = 1_000;

/** All logs of a broker, in one or more log directories. */
export class LogManager {
  /** All that can keep records from their deletion. Other parts of the broker add to the list. */
  readonly holds: Hold<UnifiedLog>[] = [
    ...OWN_HOLDS,
    {
      stops: ['retention', 'compaction'],
      reason:
        'The topic has remote.storage.enable=true, and this broker has no tiered storage. Configure it here.',
      from: log => (log.config.remoteStorageEnable && !this.hasTier ? WHOLE_LOG : undefined),
    },
    {
      // The copy could get a record, but miss the tombstone that deletes it.
      stops: ['compaction'],
      reason: 'The replica is being copied. Compaction goes on when the copy has replaced it.',
      from: log =>
        (this.futures.get(log.topicPartition) ?? this.replacements.of(log)) ? WHOLE_LOG : undefined,
    },
  ];
  readonly environment: UnifiedLogEnvironment;
  /** The logs of replicas that are being moved between log directories. */
  readonly futures: FutureLogs;
  /** The new copies of replicas that may have missed tombstones or markers. */
  readonly replacements: ReplacementLogs;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: LogManagerOptions;
  private readonly disk: DirectoryLanes;
  protected readonly directories: LogDirectories;
  protected readonly registry = new LogRegistry();
  /** Partitions whose log was not loaded, with the error. No new log may be created for them. */
  private readonly refused = new Map<string, Error>();
  /** Logs that {@link updateAllConfigs} has not reached yet. */
  private readonly outdated = new Set<UnifiedLog>();
  /** By log directory. */
  private readonly kept = new Map<string, KeptFiles>();
  /** By log directory. There are none with `log.durability=page-cache`. */
  private readonly journals = new Map<string, DirectoryJournal>();
  private readonly pendingDeletions: PendingDeletions[] = [];
  private producerExpiry: IdleSweep | undefined;
  private readonly scheduler: Scheduler;
  private readonly cleaner: LogCleaner | undefined;
  private started = false;
  /** How far {@link startup} has come, by log directory. */
  readonly loadProgress = new Map<string, LoadProgress>();
  /** The journals have shown that the last crash took no confirmed record. So an empty log has never confirmed one. */
  hasAllConfirmed = false;
  protected cleansUp = false;
  protected stopped = false;

  constructor(runtime: Runtime, parentLogger: Logger, options: LogManagerOptions) {
    const logger = parentLogger.child('log');
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    const tailCacheBytes = options.tailCacheBytes ?? runtime.memory.tailCache.limitBytes;
    const disk = new DirectoryLanes(runtime, options.logDirs, options);
    this.disk = disk;
    this.environment = {
      healing: options.healing,
      corruption: {
        mayRepair: options.mayRepair ?? (() => true),
        hasCopies: options.hasCopies ?? (() => false),
        isBackedUp: options.isBackedUp ?? (() => false),
        isOnlyReplica: options.isOnlyReplica ?? (() => false),
      },
      runtime,
      logger,
      disk,
      indexMemory: new IndexMemory(options.indexMemoryBytes ?? runtime.memory.indexes.limitBytes),
      tailCache: new TailCache(tailCacheBytes, options.tailCacheBytesPerLog ?? MIB),
      writer: new LogWriter(runtime, options.writeMode ?? 'adaptive'),
      producerIdExpirationMs: options.producerIdExpirationMs ?? (() => 86_400_000),
      producerBudget: new ProducerBudget(runtime, this.logger),
      verifiesTransactions: options.verifiesTransactions ?? (() => false),
      writeCleanerCheckpoint: logDir => this.checkpointOf('writeCleanerOffsets', logDir),
      writeRecoveryPoints: logDir => this.checkpointOf('writeRecoveryPoints', logDir),
      writeLogStartOffsets: logDir => this.checkpointOf('writeLogStartOffsets', logDir),
      onSetAside: path => this.keptAt(path)?.add(path),
      journalOf: logDir => this.journals.get(logDir),
      hasTier: this.hasTier,
      holds: this.holds,
      attach: log => this.attach(log),
    };
    runtime.memory.indexes.usedBytes = () => this.environment.indexMemory.bytes;
    runtime.memory.tailCache.usedBytes = () => this.environment.tailCache.bytes;
    this.directories = new LogDirectories(disk, logger, this.registry, runtime.turns.answers, options);
    const limited = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), SLOW_LOG_PERIOD_MS);
    for (const logDir of options.logDirs) {
      const lane = disk.laneOf(logDir);
      if (options.queueBytes !== undefined) lane.bulk.sizeInBytes = options.queueBytes;
      lane.onSlowForLong = () => {
        limited.warn(logDir, 'a log directory is on a slow disk: only its partitions wait for it', {
          logDir,
        });
      };
    }
    this.scheduler = new Scheduler(runtime.timers);
    for (const directory of this.directories.all)
      this.kept.set(directory.path, new KeptFiles(this.environment, this.scheduler, directory));
    // A synchronous truncation could not wait for the journal.
    if (options.defaultConfig.durability === 'fsync' && options.writeMode !== 'synchronous')
      this.createJournals();
    const removeLater: RemoveReplaced = (log, directory, reason) => {
      this.keptIn(directory).forgetBelow(`${directory.path}/${logDirectoryName(log.topicPartition)}`);
      void this.removeReplaced(log, directory, reason, log.config.fileDeleteDelayMs);
    };
    this.futures = new FutureLogs(this.environment, this.directories, this.registry, removeLater);
    this.replacements = new ReplacementLogs(this.environment, this.directories, this.registry, {
      isCleaning: log => this.cleaner?.isCleaning(log) === true,
      removeRepaired: (log, directory) => {
        const delayMs = Math.min(log.config.fileDeleteDelayMs, SHORT_DELETE_DELAY_MS);
        return this.removeReplaced(log, directory, 'a repaired copy replaces the log', delayMs);
      },
      remove: (path, directory) => this.removeRetired(path, directory, false),
      keptIn: directory => this.keptIn(directory),
    });
    this.cleaner = options.cleanerConfig && this.createCleaner(options.cleanerConfig);
    this.holds.push(...(this.cleaner?.holds ?? []));
  }

  private createJournals(): void {
    const { runtime, options } = this;
    const limits =
      options.journalLimits ?? journalLimitsOf(runtime.memory, options.defaultConfig.fileDeleteDelayMs);
    for (const { path, state } of this.directories.all)
      this.journals.set(
        path,
        new DirectoryJournal(runtime, this.disk, state, this.directoryIdOf(path) ?? '', limits),
      );
  }

  /** See {@link UnifiedLogEnvironment.attach}. */
  protected attach(_log: UnifiedLog): void {}

  /** Ends the work in the background, before the logs are closed. */
  protected async stopWork(): Promise<void> {
    await Promise.all([this.cleaner?.shutdown(), ...Array.from(this.kept.values(), each => each.settled())]);
  }

  get hasTier(): boolean {
    return this.options.hasTier === true;
  }

  private createCleaner(config: () => CleanerConfig): LogCleaner {
    const logs = {
      all: () => this.allLogs,
      isInUse: (log: UnifiedLog) => this.isInUse(log),
      cleanUp: (log: UnifiedLog) => this.cleanupLog(log),
      writeCheckpoint: (logDir: string) => this.checkpointOf('writeCleanerOffsets', logDir),
    };
    return new LogCleaner(this.environment, logs, config);
  }

  private checkpointOf(kind: CheckpointKind, logDir: string): Promise<boolean> {
    return this.directories.checkpoint(kind, new Set([logDir]));
  }

  // Start.

  /**
   * Creates missing log directories and locks all of them. {@link startup} does this as well; call it earlier if the
   * metadata log in one of them is opened first. Throws `LockedError` (S12).
   */
  lockDirectories(): void {
    this.directories.lock();
  }

  /**
   * Loads all logs, recovers them if necessary, and starts the periodic tasks that delete no records. `formerIds`: those
   * of the log directories that the previous process had.
   */
  async startup(formerIds: readonly Uuid[] = []): Promise<void> {
    this.lockDirectories();
    const replay = new JournalReplay(
      this.disk,
      this.logger,
      this.directories.online.map(({ state }) => state),
    );
    await replay.run();
    const directoryIds = this.directories.online.map(({ path }) => this.directoryIdOf(path) ?? '');
    const replayed = { confirmedEnds: replay.ends, directoryIds };
    await Promise.all(this.directories.online.map(directory => this.loadDirectory(directory, replayed)));
    if (formerIds.every(id => directoryIds.includes(id))) await this.continueJournals(replay);
    await replay.removeJournals();
    this.started = true;
    if (this.environment.writer.mode !== 'synchronous') this.directories.allowDeferring();
    this.schedulePeriodicWork();
  }

  /** Hands on the evidence that all confirmed records were durable, unless a crash may have taken some. */
  private async continueJournals(replay: JournalReplay): Promise<void> {
    const { all } = this.directories;
    this.hasAllConfirmed = all.every(({ state }) => replay.isUnbroken(state));
    const lacksNothing = ({ state, hadCleanShutdown, partitions }: LogDirectory): boolean =>
      replay.isUnbroken(state) || (!state.isOffline && (hadCleanShutdown || partitions === 0));
    if (!all.every(lacksNothing)) return;
    const declare = async ({ path }: LogDirectory) => this.journals.get(path)?.declareUnbroken();
    await Promise.all(all.map(each => this.directories.guardedAside(each, () => declare(each))));
  }

  private async loadDirectory(directory: LogDirectory, replayed: Replayed): Promise<void> {
    this.pendingDeletions.push(new PendingDeletions(this.disk, directory.state));
    this.keptIn(directory).load();
    try {
      await loadLogDirectory(
        this.environment,
        directory,
        topic => this.configOf(topic),
        {
          onLog: log => this.register(directory, log),
          onRefused: (topicPartition, error) => this.refused.set(topicPartitionKey(topicPartition), error),
          onStray: path => this.keptIn(directory).add(path),
          onProgress: progress => void this.loadProgress.set(directory.path, progress),
          onDeleted: path =>
            void this.removeLater(path, this.options.defaultConfig.fileDeleteDelayMs, directory),
        },
        replayed,
      );
      // Recovery may have truncated a log below its recovery point on disk. Write the lower one before new records
      // are appended, or a later start would take unsynced records for synced ones.
      const write = () => this.checkpointOf('writeRecoveryPoints', directory.path);
      const lowered = this.registry
        .checkpointedIn(directory.path)
        .filter(({ checkpoints }) => checkpoints.checkpointedRecoveryPoint > checkpoints.recoveryPoint);
      if (lowered.length > 0 && !(await write()))
        for (const { checkpoints } of lowered) checkpoints.pauseAppends(checkpoints.untilStored(write));
    } catch (error) {
      this.logger.error('a log directory cannot be loaded', { logDir: directory.path, error });
      directory.state.fail(error as Error);
    }
  }

  /**
   * Starts retention and compaction. Neither can be undone, so call it only when the broker has registered and has
   * applied the metadata up to its registration.
   */
  startCleanup(): void {
    this.cleansUp = true;
    this.scheduler.every(this.options.retentionCheckMs ?? 300_000, () => {
      void this.cleanupLogs();
      void this.writeOwedManifests();
    });
    this.cleaner?.startup();
    void this.writeOwedManifests();
  }

  /** Lets stray replicas and set-aside files end. It needs the same metadata as {@link startCleanup}. */
  startExpiry(policy: KeptPolicy): void {
    for (const directory of this.directories.online) this.keptIn(directory).start(policy);
  }

  /** The kept files of the online log directory that contains `path`. */
  keptAt(path: string): KeptFiles | undefined {
    const around = this.directories.online.filter(each => isAtOrBelow(path, each.path));
    // One log directory may lie within another.
    const [innermost] = around.sort((a, b) => b.path.length - a.path.length);
    return innermost && this.keptIn(innermost);
  }

  private keptIn({ path }: LogDirectory): KeptFiles {
    return this.kept.get(path)!;
  }

  /** A log may not roll for days, and until then nothing would show the loss of a closed segment. */
  private async writeOwedManifests(): Promise<void> {
    for (const { manifest, lifeCycle } of [...this.allLogs])
      if (manifest.isOwed && !lifeCycle.isClosing) await manifest.write();
  }

  /** Applies changed values of {@link LogManagerOptions} now, instead of at the next periodic check. */
  onConfigChanged(): void {
    if (!this.started) return;
    this.directories.checkSpace();
    this.cleaner?.onConfigChanged();
  }

  private register(directory: LogDirectory, log: UnifiedLog): void {
    directory.partitions++;
    this.registry.add(log);
    log.corruption.checker?.refresh();
  }

  /**
   * Chooses between two copies of the same partition. They exist when a log directory fails, the replica is created
   * again in another one, and the failed directory comes back. The copy to keep has the current topic id, then the
   * newest leader epoch, then the most records: it holds all committed records of the other. The other copy is deleted
   * if the kept one has all of its offsets, and becomes a stray otherwise. Call it before the first replica is opened.
   */
  setDuplicatesAside(topicIdOf: (topic: string) => Uuid | undefined): void {
    for (const duplicate of this.registry.takeDuplicates()) {
      const first = this.registry.get(duplicate.topicPartition, duplicate.isFuture);
      const topicId = topicIdOf(duplicate.topicPartition.topic);
      // The directories are loaded at the same time. Of two equal copies, the one that `log.dirs` names first is kept.
      const isBetter =
        first === undefined ||
        (this.placeOf(duplicate) < this.placeOf(first)
          ? !isBetterCopy(first, duplicate, topicId)
          : isBetterCopy(duplicate, first, topicId));
      const [kept, other] = isBetter ? [duplicate, first] : [first, duplicate];
      this.registry.set(kept);
      if (other === undefined) continue;
      const path = other.directory;
      // Without another replica, a log that was created again is in sync although it lacks the records.
      const hasCopies =
        other.topicId === topicId && this.options.isOnlyReplica?.(other.topicPartition) !== true;
      const mark = hasCopies ? 'spare' : 'held';
      this.retire(other, kept.topicId === topicId && covers(kept, other) ? undefined : mark);
      this.logger.warn(
        'two log directories hold the same partition: the copy with the newest records is used',
        { used: kept.directory, setAside: path, now: other.directory, ...endsOf(kept, other) },
      );
    }
  }

  private placeOf({ logDirectory }: UnifiedLog): number {
    return this.options.logDirs.indexOf(logDirectory);
  }

  configOf(topic: string): LogConfig {
    return this.options.configOf?.(topic) ?? this.options.defaultConfig;
  }

  // Logs.

  get allLogs(): Iterable<UnifiedLog> {
    return this.registry.current;
  }

  getLog(topicPartition: TopicPartition, isFuture = false): UnifiedLog | undefined {
    return this.registry.get(topicPartition, isFuture);
  }

  /**
   * Returns the log of a partition. If there is none, creates it in `logDir`, or in the log directory with the fewest
   * partitions. A partition directory without a topic id gets `topicId`. Throws INCONSISTENT_TOPIC_ID if it has another
   * one, KAFKA_STORAGE_ERROR if no log directory works.
   */
  getOrCreateLog(
    topicPartition: TopicPartition,
    topicId?: Uuid,
    config?: LogConfig,
    logDir?: string,
  ): UnifiedLog {
    const existing = this.getLog(topicPartition);
    if (existing !== undefined) {
      if (topicId !== undefined) existing.assignTopicId(topicId);
      this.updateIfOutdated(existing);
      return existing;
    }
    const refusal = this.refused.get(topicPartitionKey(topicPartition));
    if (refusal !== undefined) throw refusal;
    const directory = this.directories.place(logDir);
    const { disk } = this.environment;
    const path = `${directory.path}/${logDirectoryName(topicPartition)}`;
    try {
      const isNew = !this.disk.hasDirectory(path);
      if (isNew) {
        disk.makeDirectorySync(path);
        directory.state.names.onChanged();
        if (topicId !== undefined) writeTopicId(disk, path, topicId);
      }
      const loaded = loadLog(this.environment, {
        directory: path,
        topicPartition,
        isFuture: false,
        config: config ?? this.configOf(topicPartition.topic),
        hadCleanShutdown: isNew,
        recoveryPoint: 0,
        logStartOffset: 0,
        remoteStart: this.hasTier ? 'epochs' : undefined,
        isNew,
        topicId: isNew ? topicId : undefined,
      });
      const log = new UnifiedLog(this.environment, directory.state, loaded);
      // The checkpoints may still have entries of a deleted partition with the same name. Remove them before any
      // append.
      if (directory.checkpointsName(topicPartition))
        log.checkpoints.pauseAppends(this.directories.writeCheckpoints(directory));
      const lowered = log.checkpoints.manifest.truncateTo(log.logEndOffset);
      if (lowered !== undefined) log.checkpoints.pauseAppends(lowered);
      if (!isNew && topicId !== undefined) log.assignTopicId(topicId);
      log.updateConfig(loaded.config);
      this.register(directory, log);
      return log;
    } catch (error) {
      // If the disk is full, only this replica fails, and the log directory stays online.
      throw directory.state.roomError(error);
    }
  }

  /**
   * Removes the log of a partition: renames its directory to `-delete` now, and deletes it after
   * `file.delete.delay.ms`. With `stray` the directory becomes a stray replica with that mark, unless an
   * earlier process had announced its deletion. Without `isTopicDeleted`, set-aside files that do not expire stay.
   */
  asyncDelete(
    topicPartition: TopicPartition,
    options: { isTopicDeleted?: boolean; stray?: StrayMark | undefined; isFuture?: boolean } = {},
  ): void {
    const log = this.registry.get(topicPartition, options.isFuture);
    if (log === undefined) return;
    this.registry.remove(log);
    const stray = this.pendingDeletions.some(each => each.has(log)) ? undefined : options.stray;
    this.retire(log, stray, options.isTopicDeleted);
  }

  /** Records on disk that {@link asyncDelete} will be called for these partitions in later turns. */
  announceDeletions(partitions: readonly TopicPartition[]): void {
    const logs = partitions.flatMap(partition => this.getLog(partition) ?? []);
    for (const each of this.pendingDeletions) each.add(logs);
  }

  /** Call it when no announced deletion is left, also none of an earlier process. */
  forgetDeletions(): void {
    for (const each of this.pendingDeletions) void each.clear();
  }

  private retire(log: UnifiedLog, stray: StrayMark | undefined, isTopicDeleted = false): void {
    const { topicPartition } = log;
    const directory = this.directories.find(log.logDirectory);
    if (directory === undefined || directory.state.isOffline) return;
    directory.partitions--;
    const id = uniqueId(this.environment);
    const name = stray
      ? strayDirectoryName(topicPartition, id, stray)
      : deleteDirectoryName(topicPartition, id);
    const path = `${directory.path}/${name}`;
    this.keptIn(directory).forgetBelow(log.directory);
    if (stray) this.logger.info('a replica becomes a stray', { log: log.directory, path });
    else
      this.reportDeletion(
        log,
        log.isFuture ? 'a move is cancelled' : 'the replica is removed from this broker',
      );
    log.lifeCycle.retireTo(path);
    if (stray) this.keptIn(directory).add(path);
    else void this.removeLater(path, log.config.fileDeleteDelayMs, directory, { isTopicDeleted });
    // Remove the entries of this partition from the checkpoints, so that a new partition of the same name does not get
    // them.
    if (directory.checkpointsAreStale || !directory.checkpointsName(topicPartition)) return;
    directory.checkpointsAreStale = true;
    this.runtime.timers.soon(() => {
      if (!directory.checkpointsAreStale || this.stopped) return;
      void this.directories.writeCheckpoints(directory);
    });
  }

  private reportDeletion(log: UnifiedLog, reason: string): void {
    const setting = `file.delete.delay.ms=${log.config.fileDeleteDelayMs}`;
    reportDeletion(this.logger, log.directory, log.segments.all, { reason, setting });
  }

  private async removeRetired(path: string, directory: LogDirectory, isTopicDeleted: boolean): Promise<void> {
    const held = await removeRetired(this.disk, path, isTopicDeleted);
    if (held === undefined) return;
    this.logger.warn('a replica is gone from its log directory, and its set-aside files are kept', {
      setAside: held,
    });
    this.keptIn(directory).add(held);
  }

  private removeReplaced(log: UnifiedLog, directory: LogDirectory, reason: string, delayMs: number) {
    this.reportDeletion(log, reason);
    return this.removeLater(log.directory, delayMs, directory, { before: () => log.lifeCycle.closeFiles() });
  }

  /** Resolves when the directory is gone, or has failed. It never settles if the broker stops first. */
  private removeLater(
    path: string,
    delayMs: number,
    directory: LogDirectory,
    { before, isTopicDeleted = false }: { before?: () => void; isTopicDeleted?: boolean } = {},
  ): Promise<void> {
    const remove = async (): Promise<void> => {
      if (!this.stopped && !directory.state.isOffline)
        await this.removeRetired(path, directory, isTopicDeleted);
    };
    return new Promise(resolve => {
      const begin = directory.state.waitingRemovals.add(() => {
        before?.();
        // One at a time: the timers of a large topic end together, and appends need the same threads.
        directory.deletions = directory.deletions
          .then(remove)
          .catch((error: Error) => directory.state.fail(error));
        resolve(directory.deletions);
      });
      this.scheduler.after(delayMs, begin);
    });
  }

  /** Gives every log the current configuration of its topic, in several turns of the event loop if there are many. */
  updateAllConfigs(): void {
    const { turns } = this.runtime;
    // A client may rely on the change as soon as it is answered, so as many logs as possible get it at once.
    const isOver = turns.beginUrgent();
    for (const log of this.registry.all()) {
      this.outdated.add(log);
      if (!isOver()) this.updateIfOutdated(log);
    }
    void turns.background.each(this.outdated, log => this.stopped || this.updateIfOutdated(log));
  }

  /** Whether retention and compaction may work on the log. Brings its configuration up to date first. */
  protected isInUse(log: UnifiedLog): boolean {
    if (this.stopped || log.isOffline || this.getLog(log.topicPartition) !== log) return false;
    this.updateIfOutdated(log);
    return true;
  }

  private updateIfOutdated(log: UnifiedLog): void {
    if (this.outdated.delete(log)) log.updateConfig(this.configOf(log.topicPartition.topic));
  }

  updateTopicConfig(topic: string, config: LogConfig): void {
    for (const log of this.registry.ofTopic(topic)) log.updateConfig(config);
  }

  // Log directories.

  get onlineLogDirs(): string[] {
    return this.directories.online.map(directory => directory.path);
  }

  /** The large transfers of a log directory, by their kind. */
  queueCountsOf(logDir: string): BulkQueue['counts'] {
    return this.disk.laneOf(logDir).bulk.counts;
  }

  get hasOfflineLogDirs(): boolean {
    return this.directories.hasOffline;
  }

  get hasFullLogDirs(): boolean {
    return this.directories.online.some(directory => directory.space.state === 'full');
  }

  /** The online directories that refuse the records of producers and leaders. */
  get logDirsShortOfSpace(): string[] {
    return this.directories.online.filter(({ space }) => space.isLow).map(({ path }) => path);
  }

  /** The free space of the fullest directory that takes new replicas, in %; 0 if none takes any. */
  get freePercent(): number {
    const open = this.directories.online.filter(({ path }) => !this.directories.isCordoned(path));
    return open.length === 0 ? 0 : Math.min(...open.map(({ space }) => space.freePercent));
  }

  get offlineLogDirCount(): number {
    return this.directories.all.length - this.directories.online.length;
  }

  isOffline(logDir: string): boolean {
    return this.directories.find(logDir)?.state.isOffline ?? false;
  }

  directoryIdOf(logDir: string): Uuid | undefined {
    return this.options.directoryIds?.get(logDir);
  }

  /** The broker epoch in the clean-shutdown markers of all log directories; -1 if one is missing or they differ. */
  get previousBrokerEpoch(): BrokerEpoch {
    return this.directories.previousBrokerEpoch;
  }

  /** Describes the log directories with the logs of `partitions`, or with all their logs. */
  async describeLogDirs(
    partitions?: Iterable<TopicPartition>,
    withHolds = false,
  ): Promise<LogDirDescription[]> {
    const { directories, registry } = this;
    const { answers } = this.runtime.turns;
    const logs = new Map(directories.all.map(({ path }) => [path, [] as LogDescription[]]));
    const add = (log: UnifiedLog) => logs.get(log.logDirectory)?.push(describeLog(log, registry, withHolds));
    if (partitions === undefined) await answers.each(registry.all(), add);
    else await answers.each(partitions, partition => registry.ofPartition(partition).forEach(add));
    return directories.all.map(directory =>
      describeLogDir(this.disk, directory, this.directoryIdOf(directory.path), logs.get(directory.path)!),
    );
  }

  // Periodic work.

  private schedulePeriodicWork(): void {
    const { directories, options, scheduler } = this;
    directories.checkSpace();
    scheduler.every(SPACE_CHECK_MS, () => directories.checkSpace());
    for (const directory of directories.online) {
      scheduler.repeat(MAKE_ROOM_MS, async () => {
        if (directory.space.isLow && !directory.state.isOffline) await this.makeRoom(directory);
        return MAKE_ROOM_MS;
      });
    }
    scheduler.every(options.flushSchedulerIntervalMs, () => void this.flushDirtyLogs());
    const checkpoint = (kind: CheckpointKind) => () => void directories.checkpoint(kind);
    scheduler.every(options.flushOffsetCheckpointMs ?? 60_000, checkpoint('writeRecoveryPoints'));
    scheduler.every(options.flushStartOffsetCheckpointMs ?? 60_000, checkpoint('writeLogStartOffsets'));
    scheduler.every(options.highWatermarkCheckpointMs ?? 5_000, checkpoint('writeHighWatermarks'));
    const { producerIdExpirationCheckMs = 600_000 } = options;
    this.producerExpiry = sweepProducers(
      this.runtime,
      () => this.registry.current,
      producerIdExpirationCheckMs,
    );
  }

  /**
   * Frees the space that is due in a directory that refuses records, without the waits for
   * `log.retention.check.interval.ms` and `file.delete.delay.ms`.
   */
  private async makeRoom({ path, state }: LogDirectory): Promise<void> {
    const { background } = this.runtime.turns;
    const logs = this.registry.currentIn(path);
    // A segment that an operator has removed takes up its space for as long as it is open.
    await background.each(logs, log => log.cutter.forgetRemovedSegments());
    if (this.cleansUp) await this.cleanupLogs(logs);
    const removals = state.waitingRemovals.all;
    this.scheduler.after(SHORT_DELETE_DELAY_MS, () => {
      void background.each(removals, remove => this.stopped || remove());
    });
  }

  /** Writes the high watermarks now, for example before a controlled shutdown. Resolves when they are on disk. */
  async checkpointHighWatermarks(): Promise<void> {
    await this.directories.checkpoint('writeHighWatermarks');
  }

  /** Writes the log start offsets of `logDirs` now. A full disk leaves them to the next periodic checkpoint. */
  async checkpointStartOffsets(logDirs: ReadonlySet<string>): Promise<void> {
    await this.directories.checkpoint('writeLogStartOffsets', logDirs);
  }

  /** Has all records that `log` has now compacted, as soon as the holds allow it. */
  compactNow(log: UnifiedLog): void {
    log.requestCompaction(log.logEndOffset);
    this.cleaner?.wake();
  }

  /** The tokens of the logs of other topics in the journal of `logDir`, in hexadecimal digits. */
  journalTokensBeside(logDir: string, topic: string): ReadonlySet<string> {
    return this.journals.get(logDir)?.tokensBeside(topic) ?? new Set();
  }

  /** Applies `flush.ms`: fsyncs the logs whose last fsync is longer ago than that. */
  async flushDirtyLogs(): Promise<void> {
    const { background } = this.runtime.turns;
    const isOver = background.begin();
    for (const log of [...this.registry.current]) {
      if (isOver()) await background.next();
      if (this.stopped) return;
      const waitedMs = this.runtime.clock.monotonicMs() - log.checkpoints.lastFlushTimeMs;
      if (log.isOffline || !log.checkpoints.isDirty || waitedMs < log.config.flushMs) continue;
      await log.flush().catch(() => {});
    }
  }

  /**
   * Applies `retention.ms`, `retention.bytes` and the log start offsets to `logs`. Returns the number of deleted
   * segments.
   */
  async cleanupLogs(logs: readonly UnifiedLog[] = [...this.allLogs]): Promise<number> {
    let deleted = 0;
    const { background } = this.runtime.turns;
    const isOver = background.begin();
    for (const log of logs) {
      if (this.stopped) break;
      if (isOver()) await background.next();
      deleted += await this.cleanupLog(log);
    }
    return deleted;
  }

  /** An error in one log does not stop the check of the others. */
  protected reportCleanupError(log: UnifiedLog, error: unknown): void {
    if (error instanceof KafkaError || log.stopIfBroken(error)) return;
    this.logger.error('old segments of a log could not be deleted', { log: log.directory, error });
  }

  /** Applies the retention to one log, and returns the number of deleted segments. Never rejects. */
  async cleanupLog(log: UnifiedLog): Promise<number> {
    for (let deleted = 0; ; await this.runtime.turns.background.next()) {
      const count = this.deleteOldSegments(log);
      deleted += count;
      if (count < DELETION_SEGMENTS_MAX) return deleted;
    }
  }

  private deleteOldSegments(log: UnifiedLog): number {
    if (!this.isInUse(log)) return 0;
    try {
      if (log.holds.isStopped('retention')) {
        log.holds.allowedUpTo('retention', log.segments.active.baseOffset);
        return 0;
      }
      // A roll writes a producer snapshot. On a full disk its failure would prevent the deletion.
      if (!log.disk.hasNoRoom) log.roller.rollIfDue();
      const deleted = log.deleteOldSegments();
      // Retention stops at a segment whose indexes are being read. Continue when its age is known.
      const undated = log.segments.all.find(
        ({ writtenBytes, indexes }) => writtenBytes > 0 && !indexes.knowsMaxTimestamp,
      );
      undated?.indexes.preparing?.then(
        () => this.cleanupLog(log),
        () => {},
      );
      return deleted;
    } catch (error) {
      this.reportCleanupError(log, error);
      return 0;
    }
  }

  // Stop.

  /**
   * Closes all logs and writes the checkpoints. If all of that succeeds, writes the clean-shutdown marker with
   * `brokerEpoch`. `onClosed` gets the log directories that have a marker. Releases the locks at the end.
   */
  async shutdown(
    brokerEpoch: BrokerEpoch = -1,
    onClosed?: (logDirs: readonly string[]) => Promise<void>,
  ): Promise<void> {
    if (this.stopped) return;
    this.stopped = true;
    this.scheduler.shutdown();
    this.producerExpiry?.close();
    await this.stopWork();
    const { all, online } = this.directories;
    await Promise.all(
      online.filter(each => each.isLocked).map(each => this.closeDirectory(each, brokerEpoch)),
    );
    await Promise.all(Array.from(this.journals.values(), journal => journal.close()));
    await onClosed?.(all.filter(each => each.hasStoppedCleanly).map(each => each.path));
    for (const directory of all) directory.release();
    this.disk.close();
  }

  private async closeDirectory(directory: LogDirectory, brokerEpoch: BrokerEpoch): Promise<void> {
    const queue = this.registry.allIn(directory.path);
    let failed = queue.some(log => log.isOffline);
    const worker = async (): Promise<void> => {
      for (let log = queue.pop(); log !== undefined; log = queue.pop()) {
        await log.close().catch(error => {
          failed = true;
          this.logger.error('a log could not be closed cleanly', { log: log!.directory, error });
        });
      }
    };
    await Promise.all(Array.from({ length: CLOSES_AT_ONCE }, worker));
    await this.journals.get(directory.path)?.close();
    if (directory.state.isOffline) return;
    // No change may follow the release of the lock. A failed one has taken the directory offline.
    await directory.state.changesDone(directory.path)?.catch(() => {});
    if (failed || !this.started) return;
    await this.directories.guardedAside(directory, async () => {
      await directory.state.names.sync(this.environment.disk);
      await directory.writeCheckpoints();
      await directory.writeCleanShutdownMarker(brokerEpoch, this.registry.checkpointedIn(directory.path));
      if (!directory.hasStoppedCleanly) return;
      const { answers } = this.runtime.turns;
      await answers.each(this.registry.allIn(directory.path), log => log.completeness.removeToken());
      await removeJournalsIn(this.disk, directory.state);
    });
  }
}

import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { LockedError } from '../../../common/runtime/runtime.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { DirectoryLanes } from '../disk/directory-lanes.ts';
import { LogDirectory } from './log-directory.ts';
import type { LogRegistry } from './log-registry.ts';

export type CheckpointKind =
  'writeRecoveryPoints' | 'writeLogStartOffsets' | 'writeHighWatermarks' | 'writeCleanerOffsets';

export interface LogDirectoriesOptions {
  /** The absolute paths of `log.dirs`. */
  readonly logDirs: readonly string[];
  /** Log directories whose disk has already failed, with the error. They are offline from the start. */
  readonly unreadable?: ReadonlyMap<string, Error>;
  /** Returns the current log.dirs.min.free.bytes. Default: 0, no limit. */
  readonly minFreeBytes?: () => number;
  /** Returns the current cordoned.log.dirs, as paths of {@link logDirs}. Default: none. */
  readonly cordonedLogDirs?: () => readonly string[];
  /**
   * Called when a log directory fails. `remaining` is the number of working log directories; at 0 the broker must stop.
   */
  readonly onLogDirFailure?: (logDir: string, error: Error, remaining: number) => void;
}

/**
 * The `log.dirs` of a broker: locks them, writes their checkpoints, places new replicas, and handles a failed one (S8).
 */
export class LogDirectories {
  readonly all: readonly LogDirectory[];
  private readonly disk: DirectoryLanes;
  private readonly registry: LogRegistry;
  private readonly logger: Logger;
  private readonly options: LogDirectoriesOptions;

  /** Checkpoints are made in the time of `share`. */
  constructor(
    disk: DirectoryLanes,
    logger: Logger,
    registry: LogRegistry,
    share: LoopShare,
    options: LogDirectoriesOptions,
  ) {
    this.disk = disk;
    this.registry = registry;
    this.logger = logger;
    this.options = options;
    this.all = options.logDirs.map(
      path =>
        new LogDirectory(
          disk,
          logger,
          path,
          options.minFreeBytes ?? (() => 0),
          error => this.onFailed(path, error),
          visit => registry.eachCheckpointed(path, share, visit),
        ),
    );
  }

  get online(): LogDirectory[] {
    return this.all.filter(directory => !directory.state.isOffline);
  }

  get hasOffline(): boolean {
    return this.all.some(directory => directory.state.isOffline);
  }

  /** Whether the log directory at `path` gets no new partitions. */
  isCordoned(path: string): boolean {
    return this.options.cordonedLogDirs?.().includes(path) ?? false;
  }

  find(path: string): LogDirectory | undefined {
    return this.all.find(directory => directory.path === path);
  }

  /** Whether the partition directory `path` exists. */
  hasDirectory(path: string): boolean {
    return this.disk.hasDirectory(path);
  }

  /**
   * Lets slow disks defer changes from now on. Call it after the logs are loaded: a start must see its own changes. A
   * full disk defers none, because the caller of a change can handle ENOSPC.
   */
  allowDeferring(): void {
    for (const directory of this.all) {
      // The answer is remembered for the time when the disk is slow.
      this.guarded(directory, () => this.disk.spaceSync(directory.path));
      this.disk.laneOf(directory.path).mayDefer = () => directory.space.state !== 'full';
    }
  }

  private onFailed(path: string, error: Error): void {
    this.logger.error('a log directory is offline', { logDir: path, error });
    for (const log of this.registry.allIn(path)) log.lifeCycle.markOffline();
    this.options.onLogDirFailure?.(path, error, this.online.length);
  }

  /**
   * Creates missing log directories and locks all of them, except `unreadable` ones, which go offline. Throws
   * `LockedError` if another process holds a lock, and then releases all others (S12).
   */
  lock(): void {
    try {
      for (const directory of this.all) {
        const failure = this.options.unreadable?.get(directory.path);
        if (failure !== undefined) directory.state.fail(failure);
        if (directory.state.isOffline) continue;
        try {
          directory.open();
        } catch (error) {
          if (error instanceof LockedError) throw error;
          directory.state.fail(error as Error);
        }
      }
    } catch (error) {
      for (const directory of this.all) directory.release();
      throw error;
    }
  }

  /** Checks the free space of every log directory. */
  checkSpace(): void {
    for (const directory of this.all) this.guarded(directory, () => directory.space.check());
  }

  /**
   * Chooses the log directory for a new replica: `logDir` if given, else the best one. Prefers directories that are not
   * cordoned, then those with enough free space, then the one with the fewest partitions. Throws KAFKA_STORAGE_ERROR if
   * none is online.
   */
  place(logDir: string | undefined): LogDirectory {
    let best: LogDirectory | undefined;
    for (const directory of this.all) {
      if (directory.state.isOffline || (logDir !== undefined && directory.path !== logDir)) continue;
      if (best === undefined || this.isBetterPlace(directory, best)) best = directory;
    }
    if (best === undefined) throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, 'no log directory is online');
    return best;
  }

  private isBetterPlace(one: LogDirectory, other: LogDirectory): boolean {
    const isCordoned = this.isCordoned(one.path);
    if (isCordoned !== this.isCordoned(other.path)) return !isCordoned;
    if (one.space.isLow !== other.space.isLow) return other.space.isLow;
    return one.partitions < other.partitions;
  }

  /** The broker epoch in the clean-shutdown markers of all log directories; -1 if one is missing or they differ. */
  get previousBrokerEpoch(): BrokerEpoch {
    const [first, ...others] = this.all;
    if (first === undefined || this.hasOffline) return -1;
    const epoch = first.cleanShutdownBrokerEpoch;
    return others.every(directory => directory.cleanShutdownBrokerEpoch === epoch) ? epoch : -1;
  }

  // Checkpoints.

  /**
   * Writes one kind of checkpoint in every online log directory, or only in those of `logDirs`. Resolves when the files
   * are on disk. A directory that fails or is full does not reject the promise.
   */
  async checkpoint(kind: CheckpointKind, logDirs?: ReadonlySet<string>): Promise<boolean> {
    const directories = this.all.filter(({ path }) => logDirs?.has(path) !== false);
    const writes = directories.map(directory => this.guardedAside(directory, () => directory[kind]()));
    return (await Promise.all(writes)).every(Boolean);
  }

  /** Writes all checkpoints of one log directory. See {@link checkpoint}. */
  async writeCheckpoints(directory: LogDirectory): Promise<void> {
    await this.guardedAside(directory, () => directory.writeCheckpoints());
  }

  /**
   * Runs periodic work on a log directory without throwing disk errors: the directory goes offline. If the disk is only
   * full, it stays online, and the next run tries again.
   */
  guarded(directory: LogDirectory, work: () => void): void {
    if (directory.state.isOffline) return;
    try {
      directory.state.onDiskWithRoom(work);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }
  /** As {@link guarded}, for work off the event loop. Resolves with whether it has succeeded. */
  async guardedAside(directory: LogDirectory, work: () => Promise<void>): Promise<boolean> {
    if (directory.state.isOffline) return false;
    try {
      await work();
      return true;
    } catch (error) {
      const refusal = directory.state.roomError(error);
      if (!(refusal instanceof KafkaError)) throw refusal;
      return false;
    }
  }
}

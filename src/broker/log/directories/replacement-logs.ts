import { invariant } from '../../../common/base/assert.ts';
import { max64, type Offset } from '../../../common/base/int64.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import {
  deleteDirectoryName,
  logDirectoryName,
  parseLogDirectoryName,
  replacedDirectoryName,
  strayDirectoryName,
} from '../format/log-file-names.ts';
import type { UnifiedLog, UnifiedLogEnvironment } from '../unified-log.ts';
import { createSuccessor, reopenSuccessor, startCopyAt, takeOver, uniqueId } from './log-copying.ts';
import type { KeptFiles } from './kept-files.ts';
import type { LogDirectories } from './log-directories.ts';
import type { LogDirectory } from './log-directory.ts';
import { isSetAside } from '../recovery/set-aside-tail.ts';
import type { LogRegistry } from './log-registry.ts';

/** A replacement needs this multiple of its estimated size, so that it does not use up the room of producers. */
const HEADROOM = 1.1;

/**
 * `wait`: room is being used or freed, so ask again. `full`: there is no room, although no replacement is being
 * filled.
 */
export type Admission = 'admitted' | 'wait' | 'full';

/** The parts of the log manager that {@link ReplacementLogs} uses. */
export interface ReplacementOwner {
  isCleaning(log: UnifiedLog): boolean;
  /** Removes a closed log and its renamed directory soon, and resolves then. */
  removeRepaired(log: UnifiedLog, directory: LogDirectory): Promise<void>;
  /** Removes a `-delete` directory now, except for the files that were set aside. */
  remove(path: string, directory: LogDirectory): Promise<void>;
  keptIn(directory: LogDirectory): KeptFiles;
}

/**
 * New logs of replicas, each in the log directory of the log that it will replace. The old log stays in use and
 * unchanged until its replacement is at least as long, and on disk:
 *
 * ```text
 *               old log                       replacement                  a start after a crash
 *   copying     orders-0                      orders-0.<32 hex>-delete     removes the replacement
 *      1        orders-0.replaced-stray       orders-0.<32 hex>-delete     renames the old log back
 *      2        orders-0.replaced-stray       orders-0                     does step 3
 *      3        orders-0.<32 hex>old-stray    orders-0
 * ```
 *
 * `KeptFiles` deletes the old log when the replica is in sync. A repair renames it to `-delete` in step 3.
 * Apache Kafka also removes `-delete` directories, and keeps `-stray` ones.
 */
export class ReplacementLogs {
  private readonly environment: UnifiedLogEnvironment;
  private readonly directories: LogDirectories;
  private readonly registry: LogRegistry;
  private readonly owner: ReplacementOwner;
  /** The replacements, by the log that they will replace. */
  private readonly replacements = new Map<UnifiedLog, UnifiedLog>();
  /** For each log directory, the expected size of each admitted replacement, by the log that it will replace. */
  private readonly admitted = new Map<LogDirectory, Map<UnifiedLog, number>>();

  constructor(
    environment: UnifiedLogEnvironment,
    directories: LogDirectories,
    registry: LogRegistry,
    owner: ReplacementOwner,
  ) {
    this.environment = environment;
    this.directories = directories;
    this.registry = registry;
    this.owner = owner;
  }

  /** The replacement of `current`, if it has one. Such a log is not compacted. */
  of(current: UnifiedLog): UnifiedLog | undefined {
    return this.replacements.get(current);
  }

  /** The bytes that the log directory of `current` can take before it is short of space. */
  private roomBeside(current: UnifiedLog): number {
    return this.directoryOf(current).space.roomBytes;
  }

  /**
   * Decides whether the log directory has room for a replacement of `current` beside the rest of the running ones. The
   * room stays reserved until {@link promote} or {@link discard}.
   */
  admit(current: UnifiedLog, bytes = current.sizeInBytes): Admission {
    const running = this.admittedBeside(current);
    if (running.has(current)) return 'admitted';
    let room = this.roomBeside(current);
    for (const [log, expected] of running)
      room -= Math.max(0, expected - (this.replacements.get(log) ?? log).sizeInBytes);
    if (room >= bytes * HEADROOM) {
      running.set(current, bytes);
      return 'admitted';
    }
    return running.size > 0 || this.owner.keptIn(this.directoryOf(current)).makeRoom() ? 'wait' : 'full';
  }

  /**
   * Empties `current`, so that its replica is copied in its place, and reserves `bytes` for that until {@link discard}.
   * Enough other replicas must be in sync, and this one must not. Throws KAFKA_STORAGE_ERROR.
   */
  emptyForResync(current: UnifiedLog, startOffset: Offset, bytes: number): void {
    startCopyAt(current, current, startOffset);
    this.admittedBeside(current).set(current, bytes);
  }

  private admittedBeside(log: UnifiedLog): Map<UnifiedLog, number> {
    const directory = this.directoryOf(log);
    if (!this.admitted.has(directory)) this.admitted.set(directory, new Map());
    return this.admitted.get(directory)!;
  }

  /** Creates an empty replacement at `startOffset`, in place of an earlier one. Throws KAFKA_STORAGE_ERROR. */
  create(current: UnifiedLog, startOffset: Offset): UnifiedLog {
    this.removeReplacement(current);
    const { state } = this.directoryOf(current);
    const path = `${state.path}/${deleteDirectoryName(current.topicPartition, uniqueId(this.environment))}`;
    const log = createSuccessor(this.environment, current, state, path);
    this.replacements.set(current, log);
    if (startOffset > 0) state.onDiskWithRoom(() => startCopyAt(current, log, startOffset));
    return log;
  }

  /** Removes the replacement of `current`, if it has one, and gives up its room. */
  discard(current: UnifiedLog): void {
    this.admittedBeside(current).delete(current);
    this.removeReplacement(current);
  }

  private removeReplacement(current: UnifiedLog): void {
    const log = this.replacements.get(current);
    if (log === undefined) return;
    this.replacements.delete(current);
    const directory = this.directoryOf(current);
    const { state, path: logDir } = directory;
    // Writes that are under way cannot create files in a directory that has another name.
    const path = `${logDir}/${deleteDirectoryName(log.topicPartition, uniqueId(this.environment))}`;
    if (state.isOffline) {
      log.lifeCycle.markOffline();
      return;
    }
    try {
      log.lifeCycle.retireTo(path);
    } catch (error) {
      // The log directory has just gone offline.
      if (error instanceof KafkaError) return;
      throw error;
    }
    this.owner.remove(path, directory).catch((error: Error) => state.fail(error));
  }

  /**
   * Makes the replacement of `current` durable, and marks the partition as not compacted: the leader's log may be less
   * compacted than the old one. Resolves with `false` if it is too early for that. Rejects with KAFKA_STORAGE_ERROR.
   */
  async prepare(current: UnifiedLog): Promise<boolean> {
    const directory = this.directoryOf(current);
    await this.replacements.get(current)?.flush();
    await current.settled();
    if (this.owner.isCleaning(current)) return false;
    current.compaction.cleanerCheckpoint = 0;
    try {
      await directory.writeCleanerOffsets();
    } catch (error) {
      throw directory.state.roomError(error);
    }
    return true;
  }

  /**
   * Replaces `current` after {@link prepare}, and returns the partition's new log. The disk must not be slow. Throws
   * KAFKA_STORAGE_ERROR. `isRepair`: the replacement has the history and the end of `current`.
   */
  promote(current: UnifiedLog, { isRepair = false } = {}): UnifiedLog {
    const replacement = this.replacements.get(current)!;
    invariant(
      replacement.logEndOffset >= current.stagedEndOffset && current.compaction.cleanerCheckpoint === 0,
      'R14',
      () =>
        `the copy of ${current.directory} ends at ${replacement.logEndOffset}, the log at ${current.stagedEndOffset}`,
    );
    const { topicPartition, directory: path } = current;
    const directory = this.directoryOf(current);
    const { disk } = this.environment;
    const id = uniqueId(this.environment);
    const old = strayDirectoryName(topicPartition, id, 'old');
    const aside = replacedDirectoryName(topicPartition) ?? old;
    const retired = isRepair ? deleteDirectoryName(topicPartition, id) : old;
    if (isRepair) {
      // The batches show neither the epochs nor the producers whose records are gone.
      replacement.epochs.clear();
      for (const { epoch, startOffset } of current.epochEntries)
        replacement.epochs.assign(epoch, startOffset);
      replacement.producerState.recall(current.producerState.activeProducers);
    }
    const swap = (): UnifiedLog => {
      replacement.lifeCycle.closeNow();
      current.lifeCycle.moveAside(`${directory.path}/${aside}`);
      disk.renameSync(replacement.directory, path);
      disk.syncDirectorySync(directory.path);
      moveSetAside(this.environment, current.directory, path);
      if (retired !== aside) current.lifeCycle.moveAside(`${directory.path}/${retired}`);
      return reopenSuccessor(this.environment, current, replacement, directory.state);
    };
    const log = directory.state.onDisk(() => directory.state.onLoop(replacement.directory, swap));
    log.producerState.takeOver(replacement.producerState);
    log.removals.takeOver(replacement.removals);
    log.compaction.cleanerCheckpoint = 0;
    if (isRepair) takeOver(log, current);
    else log.updateHighWatermark(max64(replacement.highWatermark, current.highWatermark));
    this.replacements.delete(current);
    this.registry.set(log);
    const running = this.admittedBeside(current);
    if (isRepair) {
      // Other replacements wait for the room of the old log.
      running.set(current, 0);
      void this.owner
        .removeRepaired(current, directory)
        .then(() => {
          running.delete(current);
          directory.state.onDisk(() => directory.space.check());
        })
        .catch(() => {
          // The log directory is offline now.
        });
    } else {
      running.delete(current);
      current.lifeCycle.closeFiles();
      this.owner.keptIn(directory).add(current.directory);
    }
    void this.directories.writeCheckpoints(directory);
    return log;
  }

  private directoryOf(log: UnifiedLog): LogDirectory {
    return this.directories.find(log.logDirectory)!;
  }
}

/** Undoes or completes the replacements that a crash has interrupted in `logDir`. Throws `DiskError`. */
export function settleReplacements(environment: UnifiedLogEnvironment, logDir: string): void {
  const { disk, logger } = environment;
  for (const { name } of disk.readDirectorySync(logDir)) {
    const topicPartition = name.endsWith('-stray') ? parseLogDirectoryName(name)?.topicPartition : undefined;
    if (topicPartition === undefined || name !== replacedDirectoryName(topicPartition)) continue;
    const path = `${logDir}/${logDirectoryName(topicPartition)}`;
    const isReplaced = disk.statSync(path) !== undefined;
    const to = isReplaced
      ? `${logDir}/${strayDirectoryName(topicPartition, uniqueId(environment), 'old')}`
      : path;
    if (isReplaced) moveSetAside(environment, `${logDir}/${name}`, path);
    disk.renameSync(`${logDir}/${name}`, to);
    logger.info('the replacement of a log was interrupted', { log: path, isReplaced });
  }
}

/** Bytes that were set aside stay with the partition. */
function moveSetAside({ disk, onSetAside }: UnifiedLogEnvironment, from: string, to: string): void {
  const files = disk.readDirectorySync(from).filter(({ name }) => isSetAside(name));
  for (const { name } of files) {
    let path = `${to}/${name}`;
    while (disk.statSync(path) !== undefined) path = path.replace(/\.bytes$/, '-old.bytes');
    disk.renameSync(`${from}/${name}`, path);
    onSetAside?.(path);
  }
  if (files.length > 0) disk.syncDirectorySync(to);
}

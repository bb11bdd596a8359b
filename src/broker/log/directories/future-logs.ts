import { invariant } from '../../../common/base/assert.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { LogDirectories } from './log-directories.ts';
import type { LogDirectory } from './log-directory.ts';
import { deleteDirectoryName, futureDirectoryName, logDirectoryName } from '../format/log-file-names.ts';
import { createSuccessor, reopenSuccessor, takeOver, type RemoveReplaced, uniqueId } from './log-copying.ts';
import type { LogRegistry } from './log-registry.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import type { UnifiedLog, UnifiedLogEnvironment } from '../unified-log.ts';

/**
 * Future logs: copies of replicas that move from one log directory of this broker to another (KIP-113). When a future
 * log holds the same records as the current log, it replaces it in two steps:
 *
 * ```text
 *               old log directory                       new log directory
 *   copying     orders-0                                orders-0.<32 hex>-future
 *      1        orders-0                                orders-0                   renamed and synced
 *      2        orders-0.<32 hex>-delete                orders-0                   old one removed later
 * ```
 *
 * After a crash before step 1 the copying continues. After a crash between the steps the next start finds two equal
 * logs, and sets one aside.
 */
export class FutureLogs {
  private readonly environment: UnifiedLogEnvironment;
  private readonly directories: LogDirectories;
  private readonly registry: LogRegistry;
  private readonly removeLater: RemoveReplaced;

  constructor(
    environment: UnifiedLogEnvironment,
    directories: LogDirectories,
    registry: LogRegistry,
    removeLater: RemoveReplaced,
  ) {
    this.environment = environment;
    this.directories = directories;
    this.registry = registry;
    this.removeLater = removeLater;
  }

  get all(): UnifiedLog[] {
    return [...this.registry.future];
  }

  get(topicPartition: TopicPartition): UnifiedLog | undefined {
    return this.registry.get(topicPartition, true);
  }

  /**
   * Checks that a replica can be moved to `logDir`. Throws LOG_DIR_NOT_FOUND if it is not one of `log.dirs`,
   * KAFKA_STORAGE_ERROR if it is offline, INVALID_REPLICA_ASSIGNMENT if it is cordoned, INVALID_TOPIC_EXCEPTION if the
   * topic name is too long for the name of a future log's directory.
   */
  checkDestination(topicPartition: TopicPartition, logDir: string): void {
    const directory = this.directories.find(logDir);
    if (directory === undefined) {
      throw new KafkaError(Errors.LOG_DIR_NOT_FOUND, `${logDir} is not one of log.dirs`);
    }
    if (directory.state.isOffline) {
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `log directory ${logDir} is offline`);
    }
    if (this.directories.isCordoned(logDir)) {
      const text = `log directory ${logDir} gets no new replicas: cordoned.log.dirs names it`;
      throw new KafkaError(Errors.INVALID_REPLICA_ASSIGNMENT, text);
    }
    if (this.nameFor(topicPartition) === undefined) {
      throw new KafkaError(Errors.INVALID_TOPIC_EXCEPTION, 'the name of the topic is too long for a move');
    }
  }

  private nameFor(topicPartition: TopicPartition): string | undefined {
    return futureDirectoryName(topicPartition, uniqueId(this.environment));
  }

  /** Creates an empty future log for `current` in `logDir`. Throws KAFKA_STORAGE_ERROR. */
  create(current: UnifiedLog, logDir: string): UnifiedLog {
    const { topicPartition } = current;
    const directory = this.directories.place(logDir);
    if (this.directories.hasDirectory(`${logDir}/${logDirectoryName(topicPartition)}`)) {
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${logDir} has a directory of that name already`);
    }
    const path = `${logDir}/${this.nameFor(topicPartition)}`;
    const log = createSuccessor(this.environment, current, directory.state, path);
    this.registry.add(log);
    directory.partitions++;
    return log;
  }

  /**
   * Replaces `current` by `future`, which must hold the same records, with no pending appends in either, and not
   * be on a slow disk. `adopt` is
   * given the new log of the partition. Neither `current` nor `future` may be used afterwards, except for reads of
   * `current` that have begun. Throws KAFKA_STORAGE_ERROR if the directory of `future` fails; `current` then stays in
   * use.
   */
  promote(current: UnifiedLog, future: UnifiedLog, adopt: (log: UnifiedLog) => void): void {
    const { topicPartition } = current;
    invariant(
      future.logEndOffset === current.logEndOffset && current.stagedEndOffset === current.logEndOffset,
      'R1',
      () => `the copy ends at ${future.logEndOffset}, ${current.directory} at ${current.stagedEndOffset}`,
    );
    const source = this.directories.find(current.logDirectory)!;
    const target = this.directories.find(future.logDirectory)!;
    const { disk } = this.environment;
    const path = `${target.path}/${logDirectoryName(topicPartition)}`;
    const swap = (): UnifiedLog => {
      future.removals.copyNow(current.removals);
      future.lifeCycle.closeNow();
      disk.renameSync(future.directory, path);
      disk.syncDirectorySync(target.path);
      const moved = reopenSuccessor(this.environment, current, future, target.state);
      moved.producerState.takeOver(current.producerState);
      moved.removals.takeOver(current.removals);
      moved.compaction.cleanerCheckpoint = current.compaction.cleanerCheckpoint;
      takeOver(moved, current);
      return moved;
    };
    const log = target.state.onDisk(() => target.state.onLoop(future.directory, swap));
    this.registry.remove(future);
    this.registry.set(log);
    source.partitions--;
    adopt(log);
    void this.directories.writeCheckpoints(target);
    this.setAside(current, source);
  }

  private setAside(log: UnifiedLog, directory: LogDirectory): void {
    const path = `${directory.path}/${deleteDirectoryName(log.topicPartition, uniqueId(this.environment))}`;
    try {
      log.lifeCycle.moveAside(path);
    } catch (error) {
      // The old directory has just gone offline. If it comes back, the newer of the two logs is kept.
      if (!(error instanceof KafkaError)) throw error;
      return;
    }
    this.removeLater(log, directory, 'the replica has moved to another log directory');
    void this.directories.writeCheckpoints(directory);
  }
}

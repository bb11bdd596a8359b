import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import { type TopicPartition, topicPartitionKey } from '../format/topic-partition.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** The open logs of a broker, by partition. */
export class LogRegistry {
  private readonly currentLogs = new Map<string, UnifiedLog>();
  /** Future logs: copies that will replace the current log when a replica moves to another log directory. */
  private readonly futureLogs = new Map<string, UnifiedLog>();
  /** The partitions that have a current or a future log. */
  private readonly byTopic = new Map<string, Set<number>>();
  /** Second copies of a partition that were found while loading. */
  private readonly duplicateLogs: UnifiedLog[] = [];

  get current(): Iterable<UnifiedLog> {
    return this.currentLogs.values();
  }

  get future(): Iterable<UnifiedLog> {
    return this.futureLogs.values();
  }

  get(topicPartition: TopicPartition, isFuture = false): UnifiedLog | undefined {
    return this.logsOf(isFuture).get(topicPartitionKey(topicPartition));
  }

  private logsOf(isFuture: boolean): Map<string, UnifiedLog> {
    return isFuture ? this.futureLogs : this.currentLogs;
  }

  /** Adds a log. A second one of the same partition becomes a duplicate: see {@link takeDuplicates}. */
  add(log: UnifiedLog): void {
    if (this.get(log.topicPartition, log.isFuture) === undefined) this.set(log);
    else this.duplicateLogs.push(log);
  }

  /** Adds a log, in place of any other log of the same partition. */
  set(log: UnifiedLog): void {
    this.logsOf(log.isFuture).set(topicPartitionKey(log.topicPartition), log);
    const { topic, partition } = log.topicPartition;
    this.byTopic.set(topic, (this.byTopic.get(topic) ?? new Set<number>()).add(partition));
  }

  remove(log: UnifiedLog): void {
    this.logsOf(log.isFuture).delete(topicPartitionKey(log.topicPartition));
    if (this.get(log.topicPartition, !log.isFuture) !== undefined) return;
    const { topic, partition } = log.topicPartition;
    const partitions = this.byTopic.get(topic);
    if (partitions?.delete(partition) && partitions.size === 0) this.byTopic.delete(topic);
  }

  /** Returns the duplicates found since the last call. */
  takeDuplicates(): UnifiedLog[] {
    return this.duplicateLogs.splice(0);
  }

  /** All logs, including future ones. */
  *all(): Iterable<UnifiedLog> {
    yield* this.currentLogs.values();
    yield* this.futureLogs.values();
  }

  /** The logs of a topic, including future ones. */
  *ofTopic(topic: string): Iterable<UnifiedLog> {
    for (const partition of this.byTopic.get(topic) ?? []) yield* this.ofPartition({ topic, partition });
  }

  /** The current and the future log of a partition, if it has them. */
  ofPartition(topicPartition: TopicPartition): UnifiedLog[] {
    return [this.get(topicPartition), this.get(topicPartition, true)].filter(log => log !== undefined);
  }

  currentIn(logDir: string): UnifiedLog[] {
    return [...this.currentLogs.values()].filter(log => log.logDirectory === logDir);
  }

  /** The logs that have entries in the checkpoints of a log directory. */
  checkpointedIn(logDir: string): UnifiedLog[] {
    return [...this.currentIn(logDir), ...this.duplicateLogs.filter(log => log.logDirectory === logDir)];
  }

  /**
   * Visits the logs of {@link checkpointedIn} in the time of `share`. A log is never visited after its removal, because
   * its offsets would count for a new partition of the same name.
   */
  async eachCheckpointed(logDir: string, share: LoopShare, visit: (log: UnifiedLog) => void): Promise<void> {
    const isOver = share.begin();
    // A duplicate may become the current log during a pause, so the duplicates come first.
    for (const log of this.duplicateLogs) if (log.logDirectory === logDir) visit(log);
    for (const log of this.currentLogs.values()) {
      if (log.logDirectory === logDir) visit(log);
      if (isOver()) await share.next();
    }
  }

  allIn(logDir: string): UnifiedLog[] {
    return [...this.checkpointedIn(logDir), ...[...this.future].filter(log => log.logDirectory === logDir)];
  }
}

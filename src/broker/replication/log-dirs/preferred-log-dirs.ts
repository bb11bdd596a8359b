import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';

/** Requests may name partitions that never come, so the oldest entry is forgotten above this number. */
export const PREFERRED_LOG_DIRS_MAX = 10_000;

/** The log directories that AlterReplicaLogDirs has named for replicas, or topics, that do not exist yet. */
export class PreferredLogDirs {
  /** Oldest first. */
  private readonly logDirs = new Map<string, string>();

  remember(topicPartition: TopicPartition, logDir: string): void {
    const key = topicPartitionKey(topicPartition);
    this.logDirs.delete(key);
    this.logDirs.set(key, logDir);
    if (this.logDirs.size > PREFERRED_LOG_DIRS_MAX) this.logDirs.delete(this.logDirs.keys().next().value!);
  }

  /** Returns the log directory for a new replica, and forgets it. */
  take(topicPartition: TopicPartition): string | undefined {
    const key = topicPartitionKey(topicPartition);
    const logDir = this.logDirs.get(key);
    this.logDirs.delete(key);
    return logDir;
  }
}

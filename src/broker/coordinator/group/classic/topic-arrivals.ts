import type { Runtime } from '../../../../common/runtime/runtime.ts';
import { Scheduler } from '../../../../common/runtime/scheduler.ts';

/** A topic that is new, or has more partitions than before. */
export interface GrownTopic {
  readonly name: string;
  /** The new number of partitions. */
  readonly partitions: number;
  readonly isNew: boolean;
}

/** Topic -> number of partitions. */
export type PartitionCounts = ReadonlyMap<string, number>;

/**
 * How long clients get to find a new topic by themselves, ms. Most look for a missing topic at once, and rebalance when
 * it appears.
 */
export const NEW_TOPIC_GRACE_MS = 5_000;
/**
 * Clients find new partitions after `metadata.max.age.ms`, 5 minutes by default. An earlier rebalance would not help,
 * because the leader assigns only the partitions that it knows.
 */
export const NEW_PARTITIONS_GRACE_MS = 330_000;

/** Reports new topics and new partitions after a grace period, in which clients can find them by themselves. */
export class TopicArrivals {
  private readonly scheduler: Scheduler;
  private readonly onDue: (topics: PartitionCounts) => void;

  constructor(runtime: Runtime, onDue: (topics: PartitionCounts) => void) {
    this.scheduler = new Scheduler(runtime.timers);
    this.onDue = onDue;
  }

  add(topics: readonly GrownTopic[]): void {
    this.schedule(
      NEW_TOPIC_GRACE_MS,
      topics.filter(topic => topic.isNew),
    );
    this.schedule(
      NEW_PARTITIONS_GRACE_MS,
      topics.filter(topic => !topic.isNew),
    );
  }

  close(): void {
    this.scheduler.shutdown();
  }

  private schedule(delayMs: number, topics: readonly GrownTopic[]): void {
    if (topics.length === 0) return;
    this.scheduler.after(delayMs, () => {
      this.onDue(new Map(topics.map(({ name, partitions }) => [name, partitions])));
    });
  }
}

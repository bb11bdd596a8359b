import type { Runtime, Timer } from '../../../runtime/runtime.ts';

/** A topic that is new, or has more partitions than before. */
export interface GrownTopic {
  readonly name: string;
  /** How many it has now. */
  readonly partitions: number;
  readonly isNew: boolean;
}

/** Topic -> how many partitions it has. */
export type PartitionCounts = ReadonlyMap<string, number>;

/**
 * Most clients look at once for a topic that they miss, and rebalance by themselves when it is there. They have this
 * long, ms.
 */
export const NEW_TOPIC_GRACE_MS = 5_000;
/**
 * New partitions of a topic that they know, clients find after `metadata.max.age.ms`, 5 minutes by default. A rebalance
 * before that would be in vain: their leader would assign the partitions that it knows.
 */
export const NEW_PARTITIONS_GRACE_MS = 330_000;

/** Tells of topics that have appeared or grown when clients have had the time to find out by themselves. */
export class TopicArrivals {
  private readonly runtime: Runtime;
  private readonly onDue: (topics: PartitionCounts) => void;
  private readonly timers = new Set<Timer>();

  constructor(runtime: Runtime, onDue: (topics: PartitionCounts) => void) {
    this.runtime = runtime;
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
    for (const timer of this.timers) timer.cancel();
    this.timers.clear();
  }

  private schedule(delayMs: number, topics: readonly GrownTopic[]): void {
    if (topics.length === 0) return;
    const timer = this.runtime.timers.after(delayMs, () => {
      this.timers.delete(timer);
      this.onDue(new Map(topics.map(({ name, partitions }) => [name, partitions])));
    });
    this.timers.add(timer);
  }
}

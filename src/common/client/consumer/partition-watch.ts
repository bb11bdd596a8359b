import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** The default period between looks for new partitions. */
const PERIOD_MS = 5_000;

/** Detects the topics and partitions that are created while a consumer runs. */
export class PartitionWatch {
  /** The topics as of the last look. */
  topics: readonly string[] = [];
  private readonly client: ClusterClient;
  private readonly findTopics: () => Promise<readonly string[]>;
  private readonly periodMs: number;
  private readonly known = new Set<string>();
  private lookedMs = 0;

  /** `findTopics` resolves to the topics that should be read now. */
  constructor(client: ClusterClient, findTopics: () => Promise<readonly string[]>, periodMs = PERIOD_MS) {
    this.client = client;
    this.findTopics = findTopics;
    this.periodMs = periodMs;
  }

  /** Returns the partitions that no earlier look has found. Rejects with `KafkaError` if a topic does not exist. */
  async look({ mayCreate = false } = {}): Promise<TopicPartition[]> {
    this.lookedMs = this.client.runtime.clock.monotonicMs();
    const topics = await this.findTopics();
    const leaders = new TopicLeaders(this.client, topics, { mayCreate });
    await leaders.refresh();
    this.topics = topics;
    const added = leaders.partitions.filter(
      each => !this.known.has(partitionKey(each.topic, each.partition)),
    );
    for (const { topic, partition } of added) this.known.add(partitionKey(topic, partition));
    return added;
  }

  /** Calls {@link look} if the period has passed. Returns no partitions before that, or if the request fails. */
  async lookIfDue(): Promise<TopicPartition[]> {
    if (this.client.runtime.clock.monotonicMs() - this.lookedMs < this.periodMs) return [];
    try {
      return await this.look();
    } catch (error) {
      if (error instanceof KafkaError) return [];
      throw error;
    }
  }
}

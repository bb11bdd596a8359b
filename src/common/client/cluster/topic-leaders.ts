import { addressKey, type HostAndPort } from '../connection/network-client.ts';
import { Errors, type KafkaError } from '../../protocol/errors.ts';
import { METADATA, type MetadataResponse } from '../../protocol/messages/03-metadata.ts';
import { type ClusterClient, failOn, RefusedError, topLevel } from './cluster-client.ts';
import { comparePartitions, partitionKey, type TopicPartition } from './topic-partition.ts';
import { RetryTimer } from './retry-timer.ts';

/** How long to wait for a topic that is being created. */
const RETRY_TIMEOUT_MS = 30_000;

/** The errors of a topic that has just been created and has no leaders yet. */
const BEING_CREATED: ReadonlySet<number> = new Set([
  Errors.LEADER_NOT_AVAILABLE,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
]);

/** Caches the addresses of the partition leaders of some topics. */
export class TopicLeaders {
  private readonly client: ClusterClient;
  private readonly topics: readonly string[];
  private readonly mayCreate: boolean;
  private leaders = new Map<string, HostAndPort | undefined>();
  private known: TopicPartition[] = [];

  /** With `mayCreate`, the brokers create a missing topic if `auto.create.topics.enable` is set. */
  constructor(client: ClusterClient, topics: readonly string[], { mayCreate = false } = {}) {
    this.client = client;
    this.topics = topics;
    this.mayCreate = mayCreate;
  }

  /** All partitions of the topics, sorted by topic and number. */
  get partitions(): readonly TopicPartition[] {
    return this.known;
  }

  /** `undefined` if the partition has no leader now, or does not exist. */
  leaderOf({ topic, partition }: TopicPartition): HostAndPort | undefined {
    return this.leaders.get(partitionKey(topic, partition));
  }

  /** The error for a partition for which {@link leaderOf} returns `undefined`. */
  noLeaderError({ topic, partition }: TopicPartition): KafkaError {
    const exists = this.leaders.has(partitionKey(topic, partition));
    const code = exists ? Errors.LEADER_NOT_AVAILABLE : Errors.UNKNOWN_TOPIC_OR_PARTITION;
    return new RefusedError(code, `use ${partitionKey(topic, partition)}`, undefined);
  }

  /** Asks for the leaders again. Waits for topics that are being created; rejects if one does not exist. */
  async refresh(): Promise<void> {
    if (this.topics.length === 0) return;
    const retry = new RetryTimer(this.client.runtime, RETRY_TIMEOUT_MS);
    for (;;) {
      const answer = await this.client.ask(
        'find the leaders of partitions',
        METADATA,
        { topics: this.topics.map(name => ({ name })), allowAutoTopicCreation: this.mayCreate },
        topLevel,
      );
      const failed = answer.topics.find(({ errorCode }) => errorCode !== Errors.NONE);
      if (failed === undefined) {
        this.take(answer);
        return;
      }
      const isRetriable = this.mayCreate && BEING_CREATED.has(failed.errorCode);
      if (!isRetriable || retry.isExpired) failOn(`use topic ${failed.name}`, failed);
      await retry.pause();
    }
  }

  private take({ brokers, topics }: MetadataResponse): void {
    const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    const found = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId }) => ({
        topic: name!,
        partition: partitionIndex,
        address: addresses.get(leaderId),
      })),
    );
    found.sort(comparePartitions);
    this.leaders = new Map(
      found.map(({ topic, partition, address }) => [partitionKey(topic, partition), address]),
    );
    this.known = found.map(({ topic, partition }) => ({ topic, partition }));
  }

  /** Groups items by the leader of their partition. Items without a leader are returned as `leaderless`. */
  group<T extends TopicPartition>(
    items: readonly T[],
  ): { readonly groups: { readonly leader: HostAndPort; readonly items: T[] }[]; readonly leaderless: T[] } {
    const groups = new Map<string, { leader: HostAndPort; items: T[] }>();
    const leaderless: T[] = [];
    for (const item of items) {
      const leader = this.leaderOf(item);
      if (leader === undefined) {
        leaderless.push(item);
        continue;
      }
      const key = addressKey(leader);
      const group = groups.get(key) ?? { leader, items: [] };
      groups.set(key, group);
      group.items.push(item);
    }
    return { groups: [...groups.values()], leaderless };
  }
}

import type { Uuid } from '../../../common/base/uuid.ts';
import { NO_LEADER, type PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicsDelta } from '../../metadata/image/topics-delta.ts';
import { TopicsImage } from '../../metadata/image/topics-image.ts';

/** How many partitions of each topic have some property; topics with none are not in it. */
class TopicCounts {
  private readonly counts = new Map<Uuid, number>();

  add(topicId: Uuid, change: number): void {
    const count = (this.counts.get(topicId) ?? 0) + change;
    if (count === 0) this.counts.delete(topicId);
    else this.counts.set(topicId, count);
  }

  topicIds(): Iterable<Uuid> {
    return this.counts.keys();
  }

  get isEmpty(): boolean {
    return this.counts.size === 0;
  }
}

/** The replicas of one broker: sorted partition ids by topic. Most topics have at most one on a broker. */
class BrokerReplicas {
  private readonly partitions = new Map<Uuid, number | number[]>();
  count = 0;

  add(topicId: Uuid, partitionId: number): void {
    this.count++;
    const ids = this.partitions.get(topicId);
    if (ids === undefined) this.partitions.set(topicId, partitionId);
    else if (typeof ids === 'number') {
      this.partitions.set(topicId, ids < partitionId ? [ids, partitionId] : [partitionId, ids]);
    } else if (partitionId > ids.at(-1)!) ids.push(partitionId);
    else ids.splice(placeOf(ids, partitionId), 0, partitionId);
  }

  delete(topicId: Uuid, partitionId: number): void {
    this.count--;
    const ids = this.partitions.get(topicId);
    if (typeof ids !== 'object') this.partitions.delete(topicId);
    else if (ids.length > 2) ids.splice(placeOf(ids, partitionId), 1);
    else this.partitions.set(topicId, ids[0] === partitionId ? ids[1]! : ids[0]!);
  }

  *entries(): Iterable<[Uuid, readonly number[]]> {
    for (const [topicId, ids] of this.partitions) yield [topicId, typeof ids === 'number' ? [ids] : ids];
  }

  get isEmpty(): boolean {
    return this.partitions.size === 0;
  }
}

/** The index of the first of the sorted `ids` that is not less than `id`. */
function placeOf(ids: readonly number[], id: number): number {
  let [low, high] = [0, ids.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ids[middle]! < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Queries over all partitions that need no full scan. */
export interface PartitionLookup {
  /** The partitions with a replica on the broker: sorted partition ids by topic. */
  partitionsOnBroker(brokerId: number): Iterable<[Uuid, readonly number[]]>;
  /** The ids of the brokers that have a replica, registered or not. */
  brokersWithReplicas(): Iterable<number>;
  replicaCount(brokerId: number): number;
  /** How many partitions the broker leads. */
  leaderships(brokerId: number): number;
  /** The topics with a partition that nobody leads. */
  leaderlessTopics(): Iterable<Uuid>;
  readonly hasLeaderless: boolean;
  /** The topics with a partition that is led, but not by its preferred leader. */
  imbalancedTopics(): Iterable<Uuid>;
  readonly hasImbalanced: boolean;
  /** The topics with a partition that is under reassignment. */
  reassigningTopics(): Iterable<Uuid>;
}

/**
 * Finds the partitions that a broker change affects (Kafka's BrokersToIsrs). The index is built once from the image and
 * then updated with each delta, so neither a heartbeat nor the loss of a broker scans all partitions.
 */
export class PartitionIndex implements PartitionLookup {
  private topics = TopicsImage.EMPTY;
  private replicas = new Map<number, BrokerReplicas>();
  private leaders = new Map<number, number>();
  private leaderless = new TopicCounts();
  private imbalanced = new TopicCounts();
  private reassigning = new TopicCounts();

  /** Returns the index for `topics`, rebuilding it if it was built for another image. */
  at(topics: TopicsImage): PartitionLookup {
    if (topics !== this.topics) {
      this.clear();
      for (const topic of topics.topics()) this.count(topic.id, topic.partitions, 1);
      this.topics = topics;
    }
    return this;
  }

  /** Updates the index with `delta`, which leads to the image `next`. */
  advance(delta: TopicsDelta, next: TopicsImage): void {
    this.at(delta.image);
    for (const topic of delta.deletedTopics.values()) this.count(topic.id, topic.partitions, -1);
    for (const [topicId, topic] of delta.changedTopics) {
      const old = delta.image.topicById(topicId)?.partitions ?? [];
      if (topic.image.partitions !== old) this.count(topicId, old, -1);
      for (const [id, partition] of topic.partitionChanges) {
        this.move(topicId, id, topic.image.partitions[id], partition);
      }
    }
    this.topics = next;
  }

  /** Switches the index from `from` to the equal image `to`. */
  rebase(from: TopicsImage, to: TopicsImage): void {
    if (this.topics === from) this.topics = to;
  }

  clear(): void {
    this.topics = TopicsImage.EMPTY;
    this.replicas = new Map();
    this.leaders = new Map();
    this.leaderless = new TopicCounts();
    this.imbalanced = new TopicCounts();
    this.reassigning = new TopicCounts();
  }

  partitionsOnBroker(brokerId: number): Iterable<[Uuid, readonly number[]]> {
    return this.replicas.get(brokerId)?.entries() ?? [];
  }

  brokersWithReplicas(): Iterable<number> {
    return this.replicas.keys();
  }

  replicaCount(brokerId: number): number {
    return this.replicas.get(brokerId)?.count ?? 0;
  }

  leaderships(brokerId: number): number {
    return this.leaders.get(brokerId) ?? 0;
  }

  leaderlessTopics(): Iterable<Uuid> {
    return this.leaderless.topicIds();
  }

  get hasLeaderless(): boolean {
    return !this.leaderless.isEmpty;
  }

  imbalancedTopics(): Iterable<Uuid> {
    return this.imbalanced.topicIds();
  }

  get hasImbalanced(): boolean {
    return !this.imbalanced.isEmpty;
  }

  reassigningTopics(): Iterable<Uuid> {
    return this.reassigning.topicIds();
  }

  private count(topicId: Uuid, partitions: readonly PartitionRegistration[], change: 1 | -1): void {
    // Last partition first, so that a deleted topic's ids are removed from the end of their lists.
    for (let id = partitions.length - 1; change < 0 && id >= 0; id--)
      this.dropReplicas(topicId, id, partitions[id]!);
    for (const [id, partition] of partitions.entries()) {
      if (change > 0) this.addReplicas(topicId, id, partition);
      this.countState(topicId, partition, change);
    }
  }

  private move(
    topicId: Uuid,
    id: number,
    old: PartitionRegistration | undefined,
    next: PartitionRegistration,
  ): void {
    // Most changes keep the same `replicas` array.
    if (old?.replicas !== next.replicas) {
      if (old !== undefined) this.dropReplicas(topicId, id, old);
      this.addReplicas(topicId, id, next);
    }
    if (old !== undefined) this.countState(topicId, old, -1);
    this.countState(topicId, next, 1);
  }

  private addReplicas(topicId: Uuid, id: number, { replicas }: PartitionRegistration): void {
    for (const brokerId of replicas) {
      let ofBroker = this.replicas.get(brokerId);
      if (ofBroker === undefined) {
        ofBroker = new BrokerReplicas();
        this.replicas.set(brokerId, ofBroker);
      }
      ofBroker.add(topicId, id);
    }
  }

  private dropReplicas(topicId: Uuid, id: number, { replicas }: PartitionRegistration): void {
    for (const brokerId of replicas) {
      const ofBroker = this.replicas.get(brokerId)!;
      ofBroker.delete(topicId, id);
      if (ofBroker.isEmpty) this.replicas.delete(brokerId);
    }
  }

  private countState(topicId: Uuid, partition: PartitionRegistration, change: 1 | -1): void {
    const { leader } = partition;
    if (leader === NO_LEADER) this.leaderless.add(topicId, change);
    else {
      const led = (this.leaders.get(leader) ?? 0) + change;
      if (led === 0) this.leaders.delete(leader);
      else this.leaders.set(leader, led);
      if (isImbalanced(partition)) this.imbalanced.add(topicId, change);
    }
    if (isReassigning(partition)) this.reassigning.add(topicId, change);
  }
}

/** Whether the partition has a leader that is not the first of its replicas. */
export function isImbalanced({ leader, replicas }: PartitionRegistration): boolean {
  return leader !== NO_LEADER && replicas.length > 0 && leader !== replicas[0];
}

export function isReassigning(partition: PartitionRegistration): boolean {
  return partition.addingReplicas.length > 0 || partition.removingReplicas.length > 0;
}

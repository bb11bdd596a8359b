import type { Int64, ProducerId } from '../../../../common/base/int64.ts';
import type { SnapshotRegistry } from '../../../../common/base/collections/snapshot-registry.ts';
import { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import type { OffsetAndMetadata } from './offset-and-metadata.ts';
import { mapBytesOf, offsetBytesOf, Offsets, type OffsetsByTopic } from './offsets.ts';

/** Each producer has the memory of its offset, with that of the maps that lead to it. */
type ProducersByPartition = TimelineMap<number, TimelineMap<ProducerId, number>>;
type ProducersByTopic = TimelineMap<string, ProducersByPartition>;

const bytesOf = (_producerId: ProducerId, bytes: number): number => bytes;

/** The offsets in open transactions (T7), indexed by producer and by group, topic and partition. */
export class PendingTransactions {
  private readonly registry: SnapshotRegistry;
  private readonly offsetsOf: TimelineMap<ProducerId, Offsets>;
  private readonly producersOf: TimelineMap<string, ProducersByTopic>;

  constructor(registry: SnapshotRegistry) {
    this.registry = registry;
    this.offsetsOf = new TimelineMap(registry);
    this.producersOf = new TimelineMap(registry);
  }

  /** Adds an offset to the open transaction of `producerId`. */
  add(
    producerId: ProducerId,
    group: string,
    topic: string,
    partition: number,
    offset: OffsetAndMetadata,
  ): void {
    let offsets = this.offsetsOf.get(producerId);
    if (offsets === undefined)
      this.offsetsOf.set(producerId, (offsets = new Offsets(this.registry, { isCounted: false })));
    offsets.set(group, topic, partition, offset);
    let topics = this.producersOf.get(group);
    if (topics === undefined) this.producersOf.set(group, (topics = new TimelineMap(this.registry)));
    let partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, (partitions = new TimelineMap(this.registry)));
    let producers = partitions.get(partition);
    if (producers === undefined)
      partitions.set(partition, (producers = new TimelineMap(this.registry, bytesOf)));
    producers.set(producerId, 2 * (mapBytesOf(group) + mapBytesOf(topic)) + offsetBytesOf(offset));
  }

  /** Ends the transaction of `producerId` and returns its offsets. */
  end(producerId: ProducerId): Offsets | undefined {
    const offsets = this.offsetsOf.get(producerId);
    if (offsets === undefined) return undefined;
    this.offsetsOf.delete(producerId);
    for (const group of offsets.groupIds()) {
      for (const [topic, partitions] of offsets.ofGroup(group)!.entries()) {
        for (const partition of partitions.keys()) this.forget(producerId, group, topic, partition);
      }
    }
    return offsets;
  }

  /** Drops the pending offsets of a partition whose committed offset is deleted. */
  deletePartition(group: string, topic: string, partition: number): void {
    const producers = this.producersOf.get(group)?.get(topic)?.get(partition);
    if (producers === undefined) return;
    for (const producerId of [...producers.keys()]) {
      this.offsetsOf.get(producerId)?.delete(group, topic, partition);
      this.forget(producerId, group, topic, partition);
    }
  }

  hasPending(group: string, topic: string, partition: number, epoch?: Int64): boolean {
    return this.producersOf.get(group, epoch)?.get(topic, epoch)?.has(partition, epoch) === true;
  }

  hasPendingInGroup(group: string): boolean {
    return this.producersOf.has(group);
  }

  /** The partitions of a group that have pending offsets. */
  *partitionsOf(group: string): IterableIterator<{ topic: string; partition: number }> {
    for (const [topic, partitions] of this.producersOf.get(group)?.entries() ?? []) {
      for (const partition of partitions.keys()) yield { topic, partition };
    }
  }

  /** The pending offsets of a group, for each producer. */
  *ofGroup(group: string): IterableIterator<OffsetsByTopic> {
    const producerIds = new Set<ProducerId>();
    for (const partitions of this.producersOf.get(group)?.values() ?? []) {
      for (const producers of partitions.values()) for (const id of producers.keys()) producerIds.add(id);
    }
    for (const producerId of producerIds) {
      const offsets = this.offsetsOf.get(producerId)?.ofGroup(group);
      if (offsets !== undefined) yield offsets;
    }
  }

  /** The pending offsets of a topic, for each group and partition. */
  *writesTo(
    topic: string,
  ): IterableIterator<{ group: string; partition: number; offsets: readonly OffsetAndMetadata[] }> {
    for (const [group, topics] of this.producersOf.entries()) {
      for (const [partition, producers] of topics.get(topic)?.entries() ?? []) {
        const offsets: OffsetAndMetadata[] = [];
        for (const producerId of producers.keys()) {
          const offset = this.offsetsOf.get(producerId)?.get(group, topic, partition);
          if (offset !== undefined) offsets.push(offset);
        }
        yield { group, partition, offsets };
      }
    }
  }

  private forget(producerId: ProducerId, group: string, topic: string, partition: number): void {
    const topics = this.producersOf.get(group);
    const partitions = topics?.get(topic);
    const producers = partitions?.get(partition);
    if (topics === undefined || partitions === undefined || producers === undefined) return;
    producers.delete(producerId);
    if (producers.size === 0) partitions.delete(partition);
    if (partitions.size === 0) topics.delete(topic);
    if (topics.size === 0) this.producersOf.delete(group);
  }
}

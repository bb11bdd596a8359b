import type { Int64 } from '../../../../common/base/int64.ts';
import type { SnapshotRegistry } from '../../../../common/base/collections/snapshot-registry.ts';
import { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import type { OffsetAndMetadata } from './offset-and-metadata.ts';
import { textBytesOf } from '../../../../common/base/heap-bytes.ts';

export type OffsetsByPartition = TimelineMap<number, OffsetAndMetadata>;
export type OffsetsByTopic = TimelineMap<string, OffsetsByPartition>;

/** The memory of an entry with an empty map, and of an offset, without their texts. */
const MAP_BYTES = 280;
const OFFSET_BYTES = 130;

export const mapBytesOf = (name: string): number => MAP_BYTES + textBytesOf(name);
export const offsetBytesOf = ({ metadata }: OffsetAndMetadata): number => OFFSET_BYTES + 2 * metadata.length;
const entryBytesOf = (_partition: number, offset: OffsetAndMetadata): number => offsetBytesOf(offset);

/** Offsets by group, topic and partition, with their history. A group or topic without offsets has no entry. */
export class Offsets {
  private readonly registry: SnapshotRegistry;
  private readonly groups: TimelineMap<string, OffsetsByTopic>;
  private readonly mapBytesOf: typeof mapBytesOf | undefined;
  private readonly entryBytesOf: typeof entryBytesOf | undefined;

  /** The memory of offsets that are dropped as a whole must not count for the registry. */
  constructor(registry: SnapshotRegistry, { isCounted = true } = {}) {
    this.registry = registry;
    this.mapBytesOf = isCounted ? mapBytesOf : undefined;
    this.entryBytesOf = isCounted ? entryBytesOf : undefined;
    this.groups = new TimelineMap<string, OffsetsByTopic>(registry, this.mapBytesOf);
  }

  get(group: string, topic: string, partition: number, epoch?: Int64): OffsetAndMetadata | undefined {
    return this.groups.get(group, epoch)?.get(topic, epoch)?.get(partition, epoch);
  }

  ofGroup(group: string, epoch?: Int64): OffsetsByTopic | undefined {
    return this.groups.get(group, epoch);
  }

  get isEmpty(): boolean {
    return this.groups.size === 0;
  }

  groupIds(): IterableIterator<string> {
    return this.groups.keys();
  }

  set(group: string, topic: string, partition: number, offset: OffsetAndMetadata): void {
    let topics = this.groups.get(group);
    if (topics === undefined)
      this.groups.set(
        group,
        (topics = new TimelineMap<string, OffsetsByPartition>(this.registry, this.mapBytesOf)),
      );
    let partitions = topics.get(topic);
    if (partitions === undefined)
      topics.set(topic, (partitions = new TimelineMap(this.registry, this.entryBytesOf)));
    partitions.set(partition, offset);
  }

  delete(group: string, topic: string, partition: number): void {
    const topics = this.groups.get(group);
    const partitions = topics?.get(topic);
    if (topics === undefined || partitions === undefined) return;
    partitions.delete(partition);
    if (partitions.size === 0) topics.delete(topic);
    if (topics.size === 0) this.groups.delete(group);
  }
}

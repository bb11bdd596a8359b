import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { Timestamp } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import type { CatalogRecord, SegmentUpdate } from './catalog-records.ts';
import { PartitionDeletion, type PartitionSegments } from './segment-catalog.ts';
import { StoredSegment } from './stored-segment.ts';

/**
 * The segments of one partition. A record that the states do not allow changes nothing, so a repeated record and a
 * record that arrives after a later one are harmless.
 *
 *     segment:    none -> COPY_STARTED -> COPY_FINISHED -> DELETE_STARTED -> DELETE_FINISHED (dropped)
 *                         COPY_STARTED ------------------> DELETE_STARTED
 *     partition:  none -> MARKED -> STARTED -> FINISHED (all segments dropped) -> MARKED
 *                         MARKED ------------> FINISHED
 */
export class PartitionEntry {
  readonly partition: TopicIdPartition;
  private deletion: PartitionDeletion | undefined;
  /** By start offset. A segment in the state DELETE_FINISHED stays until {@link compact}. */
  private segments: RemoteSegment[] = [];
  private finishedDeletions = 0;
  /** Shares the array `segments`, which must be copied before the next change. */
  private shown: PartitionSegments | undefined;
  /** The slot of the latest update. The updates of one write usually concern neighbours. */
  private lastSlot = 0;

  constructor(partition: TopicIdPartition) {
    this.partition = partition;
  }

  /** Returns the same object until the next change. */
  get view(): PartitionSegments {
    if (this.shown === undefined && this.finishedDeletions > 0) this.compact();
    this.shown ??= { partition: this.partition, segments: this.segments, deletion: this.deletion };
    return this.shown;
  }

  /** Whether the partition has segments or an unfinished deletion. */
  get isLive(): boolean {
    const isDeleting = this.deletion !== undefined && this.deletion !== PartitionDeletion.FINISHED;
    return isDeleting || this.segments.length > this.finishedDeletions;
  }

  apply(record: CatalogRecord): void {
    if (record.type === 'update') this.update(record);
    else if (record.type === 'deletion') this.updateDeletion(record.state);
    else if (record.state === SegmentState.COPY_STARTED) this.add(record);
  }

  /** Appends segments of a snapshot, which are in order and refer to {@link partition}. */
  load(segments: readonly StoredSegment[], deletion: PartitionDeletion | undefined): void {
    this.beforeChange();
    this.deletion = deletion;
    for (const segment of segments) this.segments.push(segment);
  }

  /**
   * Drops the segments in the state COPY_STARTED, after records were lost. A lost record may have finished one of them,
   * and the leader deletes the objects of unfinished copies.
   */
  forgetUnfinishedUploads(): void {
    this.segments = this.view.segments.filter(({ state }) => state !== SegmentState.COPY_STARTED);
    this.shown = undefined;
  }

  /** The records that change the state of segments. */
  updates(
    ids: readonly Uuid[],
    state: SegmentState,
    brokerId: number,
    changedMs: Timestamp,
  ): SegmentUpdate[] {
    const { partition } = this;
    return ids.map(id => {
      const customMetadata = this.segments[this.slotOf(id)]?.customMetadata ?? null;
      return { type: 'update', partition, id, state, customMetadata, brokerId, changedMs };
    });
  }

  private add(segment: RemoteSegment): void {
    let slot = this.segments.length;
    if (slot > 0 && this.segments[slot - 1]!.startOffset >= segment.startOffset) {
      slot = this.slotAfter(segment);
      for (let other = slot - 1; this.segments[other]?.startOffset === segment.startOffset; other--) {
        const { id, state } = this.segments[other]!;
        if (id === segment.id && state !== SegmentState.DELETE_FINISHED) return;
      }
    }
    this.beforeChange();
    this.segments.splice(slot, 0, new StoredSegment(this.partition, segment));
    this.lastSlot = slot;
  }

  private update(update: SegmentUpdate): void {
    const slot = this.slotOf(update.id);
    const segment = this.segments[slot];
    if (segment === undefined) return;
    const isAbandoned =
      segment.state === SegmentState.COPY_STARTED && update.state === SegmentState.DELETE_STARTED;
    if (update.state !== segment.state + 1 && !isAbandoned) return;
    this.beforeChange();
    this.segments[slot] = new StoredSegment(this.partition, segment, update);
    if (update.state !== SegmentState.DELETE_FINISHED) return;
    if (++this.finishedDeletions * 2 > this.segments.length) this.compact();
  }

  private updateDeletion(state: PartitionDeletion): void {
    const { deletion } = this;
    const isIdle = deletion === undefined || deletion === PartitionDeletion.FINISHED;
    if (isIdle ? state !== PartitionDeletion.MARKED : state <= deletion) return;
    this.beforeChange();
    this.deletion = state;
    if (state !== PartitionDeletion.FINISHED) return;
    this.segments = [];
    this.finishedDeletions = 0;
  }

  /** The slot of the first segment that starts above `segment`. */
  private slotAfter({ startOffset }: RemoteSegment): number {
    const { segments } = this;
    return countWhile(segments.length, slot => segments[slot]!.startOffset <= startOffset);
  }

  /**
   * Returns -1 if the segment is unknown or deleted. An index by id would add a quarter to the memory. The search goes
   * outwards from the latest slot and wraps around: copies change the last segments, and deletions the first.
   */
  private slotOf(id: Uuid): number {
    const { segments } = this;
    const { length } = segments;
    const start = Math.min(this.lastSlot, length - 1);
    for (let step = 0; step < length; step++) {
      const distance = step % 2 === 0 ? -step / 2 : (step + 1) / 2;
      const slot = (start + distance + length) % length;
      const segment = segments[slot]!;
      if (segment.id !== id || segment.state === SegmentState.DELETE_FINISHED) continue;
      this.lastSlot = slot;
      return slot;
    }
    return -1;
  }

  private beforeChange(): void {
    if (this.shown !== undefined) this.segments = this.segments.slice();
    this.shown = undefined;
  }

  private compact(): void {
    this.segments = this.segments.filter(({ state }) => state !== SegmentState.DELETE_FINISHED);
    this.finishedDeletions = 0;
  }
}

/** The state that the records of `__remote_log_metadata` lead to. */
export class SegmentTable {
  private readonly topics = new Map<Uuid, Map<number, PartitionEntry>>();

  /** Makes an empty entry for a partition that has none. */
  entryOf({ topicId, topic, partition }: TopicIdPartition): PartitionEntry {
    let partitions = this.topics.get(topicId);
    if (partitions === undefined) {
      partitions = new Map();
      this.topics.set(topicId, partitions);
    }
    let entry = partitions.get(partition);
    if (entry === undefined) {
      entry = new PartitionEntry({ topicId, topic, partition });
      partitions.set(partition, entry);
    }
    return entry;
  }

  *entries(): Generator<PartitionEntry, void, undefined> {
    for (const partitions of this.topics.values()) yield* partitions.values();
  }
}

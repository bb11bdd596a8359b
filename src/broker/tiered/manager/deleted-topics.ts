import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { PartitionDeletion, type PartitionSegments } from '../catalog/segment-catalog.ts';
import type { TopicIdPartition } from '../remote-segment.ts';
import type { SeenTopics } from './seen-topics.ts';
import { graceMs, roundMs, surveyMs, type TierContext } from './tier-context.ts';
import type { UnknownTopic } from './tier-status.ts';

/** Brokers of a higher rank wait as long as those of this rank. */
const RANK_MAX = 3;

/** The deletion of one partition by this broker. */
export interface PendingDeletion {
  readonly partition: TopicIdPartition;
  /** Monotonic clock. */
  dueMs: number;
  isSweptOnce: boolean;
}

/**
 * Removes the objects of deleted topics:
 *
 *     MARKED -> STARTED -> all objects are removed -> a pause -> all objects are removed again -> FINISHED
 *
 * Only a broker that has seen the topic come and go writes MARKED. Any broker does the rest. The second sweep is for
 * uploads that were still running. The brokers begin one after the other, by a rank that differs among partitions, so
 * that usually one does the work, and another one if the first cannot.
 */
export class DeletedTopics {
  unknownTopics: readonly UnknownTopic[] = [];
  private readonly context: TierContext;
  private readonly seen: SeenTopics;
  private readonly image: () => MetadataImage;
  private deletions = new Map<string, PendingDeletion>();
  /** The unknown topics of the latest look. A topic may be missing once if the metadata lags behind the catalog. */
  private missing: ReadonlySet<Uuid> = new Set();
  /** The partitions of unknown topics whose objects are gone. They stay in the catalog, and are not reported. */
  private readonly emptied = new WeakSet<PartitionSegments>();
  /** Monotonic clock. */
  private nextSurveyMs = 0;

  constructor(context: TierContext, seen: SeenTopics, image: () => MetadataImage) {
    this.context = context;
    this.seen = seen;
    this.image = image;
  }

  /** Goes through the partitions of the catalog, and returns the deletions that are due. */
  look(partitions: Iterable<TopicIdPartition>): PendingDeletion[] {
    const { catalog, runtime } = this.context;
    const image = this.image();
    const nowMs = runtime.clock.monotonicMs();
    const deletions = new Map<string, PendingDeletion>();
    const unknown: PartitionSegments[] = [];
    for (const partition of partitions) {
      const stored =
        image.topics.topicById(partition.topicId) === undefined ? catalog.of(partition) : undefined;
      if (stored === undefined) continue;
      if (stored.deletion === undefined && !this.seen.isDeleted(partition.topicId, image)) {
        unknown.push(stored);
        continue;
      }
      const key = keyOf(partition);
      const first = () => ({ partition, dueMs: nowMs + this.delayMs(partition, image), isSweptOnce: false });
      deletions.set(key, this.deletions.get(key) ?? first());
    }
    this.deletions = deletions;
    this.report(unknown.filter(each => !this.emptied.has(each)));
    if (unknown.length > 0 && nowMs >= this.nextSurveyMs) void this.survey(unknown);
    return [...deletions.values()].filter(({ dueMs }) => dueMs <= nowMs);
  }

  /** Sweeps a partition once. Returns false if that is not due. */
  async step(deletion: PendingDeletion): Promise<boolean> {
    const { context } = this;
    const { catalog, store, runtime, totals, logger } = context;
    const { partition } = deletion;
    const isDue =
      this.deletions.get(keyOf(partition)) === deletion && deletion.dueMs <= runtime.clock.monotonicMs();
    if (!isDue || context.isReadOnly() || context.isOnProbation()) return false;
    await catalog.catchUp(partition);
    if (!this.isDeleting(partition)) {
      if ((catalog.of(partition)?.segments.length ?? 0) === 0) return false;
      await catalog.updateDeletion(partition, PartitionDeletion.MARKED);
    }
    if (catalog.of(partition)?.deletion === PartitionDeletion.MARKED) {
      await catalog.updateDeletion(partition, PartitionDeletion.STARTED);
    }
    if (!this.isDeleting(partition)) return false;
    const { segments } = catalog.of(partition)!;
    // A storage plug-in may have put these segments outside the partition's prefix.
    for (const segment of segments) if (segment.customMetadata !== null) await store.remove(segment);
    await store.removePartition(partition);
    if (!deletion.isSweptOnce) {
      deletion.isSweptOnce = true;
      deletion.dueMs = runtime.clock.monotonicMs() + graceMs(context);
      return true;
    }
    await catalog.updateDeletion(partition, PartitionDeletion.FINISHED);
    this.deletions.delete(keyOf(partition));
    const bytes = bytesOf(segments);
    totals.deletedSegments += segments.length;
    totals.deletedBytes += bytes;
    logger.info('removed a partition of a deleted topic from the tier', {
      ...partition,
      segments: segments.length,
      bytes,
    });
    return true;
  }

  private async survey(unknown: readonly PartitionSegments[]): Promise<void> {
    const { context, emptied } = this;
    this.nextSurveyMs = Number.POSITIVE_INFINITY;
    try {
      for (const each of unknown) {
        const lost = await context.store.findLost(each.segments, false);
        if (lost.size === each.segments.length) emptied.add(each);
        else emptied.delete(each);
      }
    } catch {
      // The check of the store reports its failures.
    }
    this.nextSurveyMs = context.runtime.clock.monotonicMs() + surveyMs(context);
  }

  private isDeleting(partition: TopicIdPartition): boolean {
    const deletion = this.context.catalog.of(partition)?.deletion;
    return deletion === PartitionDeletion.MARKED || deletion === PartitionDeletion.STARTED;
  }

  private delayMs({ topicId, partition }: TopicIdPartition, { cluster }: MetadataImage): number {
    const { context } = this;
    const active = [...cluster.brokers.keys()].filter(id => cluster.isActive(id)).sort((a, b) => a - b);
    const slot = active.indexOf(context.brokerId);
    const rank = slot < 0 ? RANK_MAX : (slot + topicId.charCodeAt(0) + partition) % active.length;
    return Math.min(rank, RANK_MAX) * (graceMs(context) + 2 * roundMs(context));
  }

  private report(unknown: readonly PartitionSegments[]): void {
    const topics = new Map<Uuid, UnknownTopic>();
    for (const { partition, segments } of unknown) {
      const { topic, topicId } = partition;
      const { remoteBytes = 0, remoteSegments = 0 } = topics.get(topicId) ?? {};
      const sizes = {
        remoteBytes: remoteBytes + bytesOf(segments),
        remoteSegments: remoteSegments + segments.length,
      };
      topics.set(topicId, { topic, topicId, ...sizes });
    }
    const reported = new Set(this.unknownTopics.map(({ topicId }) => topicId));
    this.unknownTopics = [...topics.values()].filter(({ topicId }) => this.missing.has(topicId));
    this.missing = new Set(topics.keys());
    for (const each of this.unknownTopics.filter(({ topicId }) => !reported.has(topicId))) {
      this.context.logger.warn(
        'the tier has segments of a topic that the cluster does not know, and this broker has not seen it deleted: ' +
          'they are kept',
        { ...each },
      );
    }
  }
}

function keyOf({ topicId, partition }: TopicIdPartition): string {
  return `${topicId}-${partition}`;
}

function bytesOf(segments: PartitionSegments['segments']): number {
  return segments.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
}

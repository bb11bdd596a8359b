import type { Uuid } from '../../../common/base/uuid.ts';
import type { RemoteSegment, SegmentState, TopicIdPartition } from '../remote-segment.ts';

/** The states of the deletion of a whole partition, with Apache Kafka's numbers. */
export const PartitionDeletion = { MARKED: 0, STARTED: 1, FINISHED: 2 } as const;
export type PartitionDeletion = (typeof PartitionDeletion)[keyof typeof PartitionDeletion];

/** The remote segments of one partition. The value never changes: the catalog replaces it. */
export interface PartitionSegments {
  readonly partition: TopicIdPartition;
  /** All segments that are not in the state DELETE_FINISHED, by start offset. Empty if there are none. */
  readonly segments: readonly RemoteSegment[];
  readonly deletion: PartitionDeletion | undefined;
}

/**
 * The remote segments of all partitions of the cluster, as `__remote_log_metadata` has them.
 *
 * A write resolves when it is committed and {@link of} shows it. If it rejects, with a `KafkaError`, it may still take
 * effect. A change that the states do not allow is stored and then ignored by every reader, so a writer looks at
 * {@link of} afterwards.
 */
export interface SegmentCatalog {
  /** `undefined` until the broker has read the partition's records up to an end offset seen after its own start. */
  of(partition: TopicIdPartition): PartitionSegments | undefined;
  /** The loaded partitions that have segments or an unfinished deletion. */
  partitions(): Iterable<TopicIdPartition>;
  /** Resolves when {@link of} has every change that was committed before the call. A new leader calls it first. */
  catchUp(partition: TopicIdPartition): Promise<void>;
  /** Stores a segment in the state COPY_STARTED. */
  add(segment: RemoteSegment): Promise<void>;
  /** Stores complete segments of one partition in the state COPY_FINISHED, whether or not their copy is known. */
  adopt(partition: TopicIdPartition, segments: readonly RemoteSegment[]): Promise<void>;
  /** Changes the state of segments of one partition, with one write. */
  update(partition: TopicIdPartition, ids: readonly Uuid[], state: SegmentState): Promise<void>;
  updateDeletion(partition: TopicIdPartition, state: PartitionDeletion): Promise<void>;
  /** Why the catalog is not up to date, as a sentence for the operator; `undefined` if it is. */
  readonly problem: string | undefined;
  /** True from the broker's start until every part of the catalog is loaded or has failed to load. */
  readonly isStarting: boolean;
}

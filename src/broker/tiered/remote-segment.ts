import type { Offset, Timestamp } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { EpochEntry } from '../log/state/leader-epoch-file-cache.ts';

/** A partition of one life of a topic. */
export interface TopicIdPartition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
}

/**
 * The states of a remote segment, with Apache Kafka's numbers.
 *
 *     COPY_STARTED -> COPY_FINISHED -> DELETE_STARTED -> DELETE_FINISHED,  COPY_STARTED -> DELETE_STARTED
 */
export const SegmentState = {
  COPY_STARTED: 0,
  COPY_FINISHED: 1,
  DELETE_STARTED: 2,
  DELETE_FINISHED: 3,
} as const;
export type SegmentState = (typeof SegmentState)[keyof typeof SegmentState];

/** One attempt to copy a segment to the tier. */
export interface RemoteSegment {
  readonly partition: TopicIdPartition;
  /** Random, and new for each attempt. */
  readonly id: Uuid;
  readonly startOffset: Offset;
  /** Inclusive. */
  readonly endOffset: Offset;
  readonly maxTimestamp: Timestamp;
  readonly sizeInBytes: number;
  /** In order. The first starts at `startOffset` or above. */
  readonly epochs: readonly EpochEntry[];
  /** True if the segment is known to have no transaction index. */
  readonly isTxnIndexEmpty: boolean;
  /** Bytes that a storage plug-in has added, which may say where the objects are. */
  readonly customMetadata: Buffer | null;
  /** The broker and the wall-clock time of the latest change of `state`. */
  readonly brokerId: number;
  readonly changedMs: Timestamp;
  readonly state: SegmentState;
}

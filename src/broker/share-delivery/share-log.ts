import type { LeaderEpoch, Offset, Timestamp } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { FetchDataInfo } from '../log/read/fetch-data-info.ts';
import type { FetchIsolation } from '../log/state/read-limit.ts';
import type { UnreadableBatches } from '../log/state/unreadable-batches.ts';

/** A partition of a topic, by the id of the topic. */
export interface ShareTopicPartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** `records`: there are more records to read. `role`: the partition's leader or leader epoch may have changed. */
export type ShareLogEvent = 'records' | 'role';

/** The log of a partition that this broker leads. */
export interface ShareLog {
  /** `undefined` if this broker no longer leads the partition. */
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  /** The leader epochs of the log with their start offsets, ascending. The last one is the current epoch. */
  readonly epochs: readonly { readonly epoch: LeaderEpoch; readonly startOffset: Offset }[];
  /** As `UnifiedLog.lossEpochs`. */
  readonly lossEpochs: readonly LeaderEpoch[];
  readonly unreadable: Pick<UnreadableBatches, 'maxBytes' | 'report'>;
  /** The offset up to which consumers may read, exclusive. */
  endOffset(isolation: FetchIsolation): Offset;
  /** In a topic with a delay: resolves when {@link endOffset} is up to date. See `LogDelay.refresh`. */
  refreshEnd?(): Promise<void> | undefined;
  /** As `UnifiedLog.read`. Throws KafkaError if the broker does not lead the partition or its disk has failed. */
  read(offset: Offset, maxBytes: number, isolation: FetchIsolation, minOneMessage: boolean): FetchDataInfo;
  /** Whether a read begins in an older segment than {@link endOffset}. A wait does not add to it then. */
  isInOlderSegment?(data: FetchDataInfo, isolation: FetchIsolation): boolean;
  /** The first offset with this timestamp or a later one; `undefined` if there is none. */
  offsetForTimestamp(timestamp: Timestamp): Promise<Offset | undefined>;
  /**
   * Calls `listener` until `close`. The calls come from inside an append or a metadata change, so it must only schedule
   * work.
   */
  listen(listener: (event: ShareLogEvent) => void): void;
  close(): void;
}

/** Gives the logs of the partitions that this broker leads. */
export interface ShareLogs {
  /** Throws NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION or KAFKA_STORAGE_ERROR. */
  open(partition: ShareTopicPartition): ShareLog;
}

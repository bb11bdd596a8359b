import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';

export type WrittenCallback = (error?: KafkaError) => void;

/** The result of an append. It is known at once, although the records may not be written yet. */
export interface LogAppendInfo {
  /** The offset of the first appended record; -1 if there was none. */
  readonly firstOffset: Offset;
  /** The offset of the last appended record; `firstOffset` - 1 if there was none. */
  readonly lastOffset: Offset;
  readonly lastLeaderEpoch: LeaderEpoch;
  readonly maxTimestamp: Timestamp;
  /** The broker's timestamp under LogAppendTime; -1 under CreateTime. */
  readonly logAppendTime: Timestamp;
  readonly logStartOffset: Offset;
  readonly recordCount: number;
  /** The number of staged bytes; 0 for a duplicate. */
  readonly validBytes: number;
  /** Whether the batch was already appended earlier, at these offsets. Nothing is staged then. */
  readonly duplicate: boolean;
  /**
   * Calls `callback` when `logEndOffset` includes the append, possibly at once. It is durable then only if
   * `flush.messages` demands that. Calls it with an error if that will never happen: KAFKA_STORAGE_ERROR, or NOT_LEADER_OR_FOLLOWER
   * after a truncation.
   */
  onWritten(callback: WrittenCallback): void;
}

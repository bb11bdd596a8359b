import type { LeaderEpoch, Offset, Timestamp } from '../../../../common/base/int64.ts';
import { type Uuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import type { OffsetCommitRecord } from '../records/group-records.ts';

/** A committed offset. */
export interface OffsetAndMetadata {
  /** The next offset that the group will read. */
  readonly committedOffset: Offset;
  /** The leader epoch of the last record that was read; -1 if it is not known. */
  readonly leaderEpoch: LeaderEpoch;
  readonly metadata: string;
  /** Wall clock, ms. */
  readonly commitTimestampMs: Timestamp;
  /**
   * When the offset expires, wall clock, ms; `undefined` for the broker's retention. Only OffsetCommit v2-v4 sets it.
   */
  readonly expireTimestampMs: Timestamp | undefined;
  /** `ZERO_UUID` if it is not known. */
  readonly topicId: Uuid;
  /** The offset of this commit's record in the coordinator's log; -1 until it is appended. */
  readonly recordOffset: Offset;
}

/** Whether an offset belongs to the topic `topicId`. True if either id is unknown. */
export function isOfTopic(offset: OffsetAndMetadata, topicId: Uuid): boolean {
  return offset.topicId === ZERO_UUID || topicId === ZERO_UUID || offset.topicId === topicId;
}

export function offsetCommitRecord(
  group: string,
  topic: string,
  partition: number,
  offset: OffsetAndMetadata,
): OffsetCommitRecord {
  return {
    type: 'offset-commit',
    key: { group, topic, partition },
    value: {
      offset: offset.committedOffset,
      leaderEpoch: offset.leaderEpoch,
      metadata: offset.metadata,
      commitTimestamp: offset.commitTimestampMs,
      expireTimestamp: offset.expireTimestampMs ?? -1,
      topicId: offset.topicId,
    },
  };
}

export function offsetCommitTombstone(group: string, topic: string, partition: number): OffsetCommitRecord {
  return { type: 'offset-commit', key: { group, topic, partition }, value: null };
}

/** The inverse of {@link offsetCommitRecord}. */
export function offsetOfRecord(
  value: NonNullable<OffsetCommitRecord['value']>,
  recordOffset: Offset,
): OffsetAndMetadata {
  return {
    committedOffset: value.offset,
    leaderEpoch: value.leaderEpoch,
    metadata: value.metadata,
    commitTimestampMs: value.commitTimestamp,
    expireTimestampMs: value.expireTimestamp === -1 ? undefined : value.expireTimestamp,
    topicId: value.topicId,
    recordOffset,
  };
}

import { diff64, max64, type Timestamp } from '../../../../common/base/int64.ts';
import type { TopicPartition } from '../../../log/format/topic-partition.ts';
import type { GroupCoordinatorConfig } from '../common/group-coordinator-config.ts';
import type { AnyGroup } from '../registry/group-manager.ts';
import type { OffsetAndMetadata } from './offset-and-metadata.ts';
import type { OffsetsByTopic } from './offsets.ts';

/** An offset whose retention time is over. Apache Kafka removes it; `OffsetSweep` decides whether it stays here. */
export interface OverdueOffset extends TopicPartition {
  readonly offset: OffsetAndMetadata;
  /** The time from which its retention counts; wall clock, ms. */
  readonly sinceMs: Timestamp;
}

/**
 * Returns those of a group's `offsets` whose retention time is over.
 *
 * | group                                     | its offsets are overdue                                         |
 * |-------------------------------------------|-----------------------------------------------------------------|
 * | never had members                         | a retention time after their commit                             |
 * | Empty                                     | a retention time after the group became empty                   |
 * | Stable, of consumers                      | a retention time after their commit, if nobody reads their topic|
 * | rebalancing, or not of consumers          | never                                                           |
 * | of the consumer or the streams protocol   | a retention time after their commit, if nobody reads their topic|
 *
 * An offset with its own expiry time uses that instead.
 */
export function overdueOffsets(
  group: AnyGroup,
  offsets: OffsetsByTopic,
  { offsetsRetentionMs, keepsOverdueOffsets }: GroupCoordinatorConfig,
  nowMs: number,
): OverdueOffset[] {
  if (group.type === 'share') return [];
  let emptySinceMs: Timestamp | undefined;
  if (group.type === 'classic' && group.protocolType !== undefined) {
    const readsKnownTopics = group.usesConsumerProtocol && group.subscribedTopics !== undefined;
    if (group.isInState('Empty')) emptySinceMs = group.currentStateTimestamp;
    else if (!readsKnownTopics || !group.isInState('Stable')) return [];
  }
  const overdue: OverdueOffset[] = [];
  for (const [topic, partitions] of offsets.entries()) {
    if (group.isSubscribedToTopic(topic)) continue;
    for (const [partition, offset] of partitions.entries()) {
      const { commitTimestampMs, expireTimestampMs } = offset;
      let sinceMs = emptySinceMs ?? commitTimestampMs;
      // A group that is kept can be empty for months, while a reset or a consumer without membership commits to it.
      if (keepsOverdueOffsets) sinceMs = max64(sinceMs, commitTimestampMs);
      const isOver =
        expireTimestampMs === undefined
          ? diff64(nowMs, sinceMs) >= offsetsRetentionMs
          : nowMs >= expireTimestampMs;
      if (isOver) overdue.push({ topic, partition, offset, sinceMs });
    }
  }
  return overdue;
}

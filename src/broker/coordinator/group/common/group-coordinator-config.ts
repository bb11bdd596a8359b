import type { CompressionType } from '../../../../common/compression/compression-type.ts';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';

/** The broker keys that the group coordinator uses. Times are in ms, sizes in bytes. */
export interface GroupCoordinatorConfig {
  /** `offsets.topic.num.partitions`, used when `__consumer_offsets` is created. */
  readonly offsetsTopicPartitions: number;
  /** `offsets.topic.compression.codec`. */
  readonly offsetsTopicCompression: CompressionType;
  /** `offset.metadata.max.bytes`. */
  readonly offsetMetadataMaxBytes: number;
  /** `offsets.retention.minutes`, as ms. */
  readonly offsetsRetentionMs: number;
  /** `offsets.retention.check.interval.ms`. */
  readonly offsetsRetentionCheckIntervalMs: number;
  /** While it returns true, neither offsets nor groups expire. */
  readonly isExpiryPaused?: () => boolean;
  /** `offsets.commit.timeout.ms`. It applies to every write of the coordinator. */
  readonly offsetCommitTimeoutMs: number;
  /** `group.coordinator.append.linger.ms`. */
  readonly appendLingerMs: number;
  /** `group.initial.rebalance.delay.ms`. */
  readonly initialRebalanceDelayMs: number;
  /** `group.min.session.timeout.ms`. */
  readonly minSessionTimeoutMs: number;
  /** `group.max.session.timeout.ms`. */
  readonly maxSessionTimeoutMs: number;
  /** `group.max.size`, in members. */
  readonly groupMaxSize: number;
  /** How long a new member's first JoinGroup may wait. Kafka has no key for it. */
  readonly newMemberJoinTimeoutMs: number;
}

/** The coordinator's part of a broker configuration. */
export function groupCoordinatorConfigOf(config: KafkaConfig): GroupCoordinatorConfig {
  return {
    offsetsTopicPartitions: config.int('offsets.topic.num.partitions'),
    offsetsTopicCompression: config.int('offsets.topic.compression.codec') as CompressionType,
    offsetMetadataMaxBytes: config.int('offset.metadata.max.bytes'),
    offsetsRetentionMs: config.int('offsets.retention.minutes') * 60_000,
    offsetsRetentionCheckIntervalMs: config.long('offsets.retention.check.interval.ms'),
    offsetCommitTimeoutMs: config.int('offsets.commit.timeout.ms'),
    appendLingerMs: config.int('group.coordinator.append.linger.ms'),
    initialRebalanceDelayMs: config.int('group.initial.rebalance.delay.ms'),
    minSessionTimeoutMs: config.int('group.min.session.timeout.ms'),
    maxSessionTimeoutMs: config.int('group.max.session.timeout.ms'),
    groupMaxSize: config.int('group.max.size'),
    newMemberJoinTimeoutMs: 5 * 60 * 1000,
  };
}

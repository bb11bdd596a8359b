import type { CompressionType } from '../../../../common/compression/compression-type.ts';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';

/** The broker keys that the group coordinator uses. Times are in ms, sizes in bytes. */
export interface GroupCoordinatorConfig extends Readonly<ReturnType<typeof groupCoordinatorConfigOf>> {
  /** While it returns true, neither offsets nor groups expire. */
  readonly isExpiryPaused?: () => boolean;
}

/** The coordinator's part of a broker configuration. */
export function groupCoordinatorConfigOf(config: KafkaConfig) {
  return {
    /** Used when `__consumer_offsets` is created. */
    offsetsTopicPartitions: config.int('offsets.topic.num.partitions'),
    offsetsTopicCompression: config.int('offsets.topic.compression.codec') as CompressionType,
    offsetMetadataMaxBytes: config.int('offset.metadata.max.bytes'),
    offsetsRetentionMs: config.int('offsets.retention.minutes') * 60_000,
    /** Whether offsets outlast their retention time while their topics keep the records. */
    keepsOverdueOffsets: !config.isSet('offsets.retention.minutes'),
    offsetsRetentionCheckIntervalMs: config.long('offsets.retention.check.interval.ms'),
    /** Applies to every write of the coordinator. */
    offsetCommitTimeoutMs: config.int('offsets.commit.timeout.ms'),
    appendLingerMs: config.int('group.coordinator.append.linger.ms'),
    initialRebalanceDelayMs: config.int('group.initial.rebalance.delay.ms'),
    minSessionTimeoutMs: config.int('group.min.session.timeout.ms'),
    maxSessionTimeoutMs: config.int('group.max.session.timeout.ms'),
    /** In members. */
    groupMaxSize: config.int('group.max.size'),
    /** How long a new member's first JoinGroup may wait. Kafka has no key for it. */
    newMemberJoinTimeoutMs: 5 * 60 * 1000,
  };
}

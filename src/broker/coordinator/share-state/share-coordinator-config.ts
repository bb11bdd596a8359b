import type { CompressionType } from '../../../common/compression/compression-type.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** The broker keys that the share coordinator uses. Times are in ms. */
export interface ShareCoordinatorConfig {
  /** `share.coordinator.state.topic.num.partitions`, used when `__share_group_state` is created. */
  readonly topicPartitions: number;
  /** `share.coordinator.state.topic.compression.codec`. */
  readonly topicCompression: CompressionType;
  /** `share.coordinator.snapshot.update.records.per.snapshot`. */
  readonly updatesPerSnapshot: number;
  /** `share.coordinator.state.topic.prune.interval.ms`. */
  readonly pruneIntervalMs: number;
  /** `share.coordinator.cold.partition.snapshot.interval.ms`. */
  readonly coldSnapshotIntervalMs: number;
  /** `share.coordinator.write.timeout.ms`. */
  readonly writeTimeoutMs: number;
  /** `share.coordinator.append.linger.ms`. */
  readonly appendLingerMs: number;
}

/** The coordinator's part of a broker configuration. */
export function shareCoordinatorConfigOf(config: KafkaConfig): ShareCoordinatorConfig {
  return {
    topicPartitions: config.int('share.coordinator.state.topic.num.partitions'),
    topicCompression: config.int('share.coordinator.state.topic.compression.codec') as CompressionType,
    updatesPerSnapshot: config.int('share.coordinator.snapshot.update.records.per.snapshot'),
    pruneIntervalMs: config.int('share.coordinator.state.topic.prune.interval.ms'),
    coldSnapshotIntervalMs: config.int('share.coordinator.cold.partition.snapshot.interval.ms'),
    writeTimeoutMs: config.int('share.coordinator.write.timeout.ms'),
    appendLingerMs: config.int('share.coordinator.append.linger.ms'),
  };
}

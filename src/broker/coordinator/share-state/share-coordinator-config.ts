import type { CompressionType } from '../../../common/compression/compression-type.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** The broker keys that the share coordinator uses. Times are in ms. */
export type ShareCoordinatorConfig = Readonly<ReturnType<typeof shareCoordinatorConfigOf>>;

/** The coordinator's part of a broker configuration. */
export function shareCoordinatorConfigOf(config: KafkaConfig) {
  return {
    /** Used when `__share_group_state` is created. */
    topicPartitions: config.int('share.coordinator.state.topic.num.partitions'),
    topicCompression: config.int('share.coordinator.state.topic.compression.codec') as CompressionType,
    updatesPerSnapshot: config.int('share.coordinator.snapshot.update.records.per.snapshot'),
    pruneIntervalMs: config.int('share.coordinator.state.topic.prune.interval.ms'),
    coldSnapshotIntervalMs: config.int('share.coordinator.cold.partition.snapshot.interval.ms'),
    writeTimeoutMs: config.int('share.coordinator.write.timeout.ms'),
    appendLingerMs: config.int('share.coordinator.append.linger.ms'),
  };
}

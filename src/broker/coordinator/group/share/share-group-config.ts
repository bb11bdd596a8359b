import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { type ModernGroupConfig, perConfiguration, readTiming } from '../modern/modern-group-config.ts';

/** The broker keys `group.share.*` that concern membership. */
export interface ShareGroupConfig extends ModernGroupConfig {
  /** How long the initialization of partitions may take before it is started again. */
  readonly initializeRetryIntervalMs: number;
}

/**
 * Returns a function that gives the current values. The keys are read again only after the configuration has changed.
 */
export function currentShareGroupConfig(current: () => KafkaConfig): () => ShareGroupConfig {
  return perConfiguration(current, config => {
    return {
      maxSize: config.int('group.share.max.size'),
      sessionTimeoutMs: readTiming(
        config,
        'group.share.session.timeout.ms',
        'group.share.min.session.timeout.ms',
        'group.share.max.session.timeout.ms',
      ),
      heartbeatIntervalMs: readTiming(
        config,
        'group.share.heartbeat.interval.ms',
        'group.share.min.heartbeat.interval.ms',
        'group.share.max.heartbeat.interval.ms',
      ),
      assignmentIntervalMs: readTiming(
        config,
        'group.share.assignment.interval.ms',
        'group.share.min.assignment.interval.ms',
        'group.share.max.assignment.interval.ms',
      ),
      initializeRetryIntervalMs: config.int('group.share.initialize.retry.interval.ms'),
    };
  });
}

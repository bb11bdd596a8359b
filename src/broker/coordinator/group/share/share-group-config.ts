import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import {
  type ModernGroupConfig,
  modernGroupConfigOf,
  perConfiguration,
} from '../modern/modern-group-config.ts';

/** The broker keys `group.share.*` that concern membership. */
export interface ShareGroupConfig extends ModernGroupConfig {
  /** How long the initialization of partitions may take before it is started again. */
  readonly initializeRetryIntervalMs: number;
}

/**
 * Returns a function that gives the current values. The keys are read again only after the configuration has changed.
 */
export function currentShareGroupConfig(current: () => KafkaConfig): () => ShareGroupConfig {
  return perConfiguration(current, config => ({
    ...modernGroupConfigOf(config, 'share'),
    initializeRetryIntervalMs: config.int('group.share.initialize.retry.interval.ms'),
  }));
}

import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import {
  type ModernGroupConfig,
  modernGroupConfigOf,
  perConfiguration,
} from '../modern/modern-group-config.ts';
import { CONSUMER_ASSIGNORS } from './consumer-target-assignment.ts';

/** `group.consumer.migration.policy`: which groups may change their protocol while they have members. */
export type MigrationPolicy = 'disabled' | 'downgrade' | 'upgrade' | 'bidirectional';

/** The broker keys `group.consumer.*`. */
export interface ConsumerGroupConfig extends ModernGroupConfig {
  /** Names of assignors, the default first. */
  readonly assignors: readonly string[];
  readonly migrationPolicy: MigrationPolicy;

  /** How long a resolved pattern is used before it is resolved again. */
  readonly patternRefreshIntervalMs: number;
}

/**
 * Returns a function that gives the current values. The keys are read again only after the configuration has changed.
 */
export function currentConsumerGroupConfig(current: () => KafkaConfig): () => ConsumerGroupConfig {
  return perConfiguration(current, consumerGroupConfigOf);
}

function consumerGroupConfigOf(config: KafkaConfig): ConsumerGroupConfig {
  // Ignore the names of Java classes: only the built-in assignors exist.
  const assignors = config.list('group.consumer.assignors').filter(name => CONSUMER_ASSIGNORS.has(name));
  return {
    assignors: assignors.length === 0 ? ['uniform', 'range'] : assignors,
    migrationPolicy: config.string('group.consumer.migration.policy').toLowerCase() as MigrationPolicy,
    ...modernGroupConfigOf(config, 'consumer'),
    patternRefreshIntervalMs: config.int('group.consumer.regex.refresh.interval.ms'),
  };
}

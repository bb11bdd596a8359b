import {
  type ConfigReader,
  DEFAULT_GROUP_TIMINGS,
  type ModernGroupConfig,
  perConfiguration,
  readTiming,
} from '../modern/modern-group-config.ts';
import { CONSUMER_ASSIGNORS } from './consumer-target-assignment.ts';

/** `group.consumer.migration.policy`: which groups may change their protocol while they have members. */
export type MigrationPolicy = 'disabled' | 'downgrade' | 'upgrade' | 'bidirectional';

/** What groups of the consumer protocol take from the broker's configuration: the keys `group.consumer.*`. */
export interface ConsumerGroupConfig extends ModernGroupConfig {
  /** Names of assignors, the default first. */
  readonly assignors: readonly string[];
  readonly migrationPolicy: MigrationPolicy;

  /** How long the topics that a pattern matched count as known. */
  readonly patternRefreshIntervalMs: number;
}

/** Kafka's defaults. */
export const DEFAULT_CONSUMER_GROUP_CONFIG: ConsumerGroupConfig = {
  assignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  maxSize: 0x7fff_ffff,
  ...DEFAULT_GROUP_TIMINGS,
  patternRefreshIntervalMs: 600_000,
};

/** The keys as they are in `current`, which changes while the broker runs. They are read once for each value of it. */
export function currentConsumerGroupConfig(current: () => ConfigReader): () => ConsumerGroupConfig {
  return perConfiguration(current, consumerGroupConfigOf);
}

function consumerGroupConfigOf(config: ConfigReader): ConsumerGroupConfig {
  // Names of Java classes: there are no others than ours here.
  const assignors = config.list('group.consumer.assignors').filter(name => CONSUMER_ASSIGNORS.has(name));
  return {
    assignors: assignors.length === 0 ? DEFAULT_CONSUMER_GROUP_CONFIG.assignors : assignors,
    migrationPolicy: config.string('group.consumer.migration.policy').toLowerCase() as MigrationPolicy,
    maxSize: config.int('group.consumer.max.size'),
    sessionTimeoutMs: readTiming(
      config,
      'group.consumer.session.timeout.ms',
      'group.consumer.min.session.timeout.ms',
      'group.consumer.max.session.timeout.ms',
    ),
    heartbeatIntervalMs: readTiming(
      config,
      'group.consumer.heartbeat.interval.ms',
      'group.consumer.min.heartbeat.interval.ms',
      'group.consumer.max.heartbeat.interval.ms',
    ),
    assignmentIntervalMs: readTiming(
      config,
      'group.consumer.assignment.interval.ms',
      'group.consumer.min.assignment.interval.ms',
      'group.consumer.max.assignment.interval.ms',
    ),
    patternRefreshIntervalMs: config.int('group.consumer.regex.refresh.interval.ms'),
  };
}

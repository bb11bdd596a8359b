import type { ConfigValues } from '../common/group-coordinator-config.ts';
import { CONSUMER_ASSIGNORS } from './consumer-target-assignment.ts';

/** `group.consumer.migration.policy`: which groups may change their protocol while they have members. */
export type MigrationPolicy = 'disabled' | 'downgrade' | 'upgrade' | 'bidirectional';

/** A timing of groups in ms, with the bounds of what a group may set for itself. */
export interface GroupTiming {
  readonly value: number;
  readonly min: number;
  readonly max: number;
}

/** What groups of the consumer protocol take from the broker's configuration: the keys `group.consumer.*`. */
export interface ConsumerGroupConfig {
  /** Names of assignors, the default first. */
  readonly assignors: readonly string[];
  readonly migrationPolicy: MigrationPolicy;
  /** Members. */
  readonly maxSize: number;
  readonly sessionTimeoutMs: GroupTiming;
  readonly heartbeatIntervalMs: GroupTiming;
  /** The least time between two target assignments. */
  readonly assignmentIntervalMs: GroupTiming;
  /** How long the topics that a pattern matched count as known. */
  readonly patternRefreshIntervalMs: number;
}

/** Kafka's defaults. */
export const DEFAULT_CONSUMER_GROUP_CONFIG: ConsumerGroupConfig = {
  assignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  maxSize: 0x7fff_ffff,
  sessionTimeoutMs: { value: 45_000, min: 45_000, max: 60_000 },
  heartbeatIntervalMs: { value: 5_000, min: 5_000, max: 15_000 },
  assignmentIntervalMs: { value: 1_000, min: 0, max: 15_000 },
  patternRefreshIntervalMs: 600_000,
};

export interface ConfigReader extends ConfigValues {
  string(key: string): string;
  optionalString(key: string): string | null;
  list(key: string): readonly string[];
}

/** The keys as they are in `current`, which changes while the broker runs. They are read once for each value of it. */
export function currentConsumerGroupConfig(current: () => ConfigReader): () => ConsumerGroupConfig {
  return perConfiguration(current, consumerGroupConfigOf);
}

/** Reads a timing from the three keys that make it up. */
export function readTiming(config: ConfigReader, value: string, min: string, max: string): GroupTiming {
  return { value: config.int(value), min: config.int(min), max: config.int(max) };
}

/** What `read` makes of the current configuration, made once for each value of it. */
export function perConfiguration<T>(current: () => ConfigReader, read: (config: ConfigReader) => T): () => T {
  let last: { readonly config: ConfigReader; readonly result: T } | undefined;
  return () => {
    const config = current();
    if (last?.config !== config) last = { config, result: read(config) };
    return last.result;
  };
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

/** The timing of a group that has set `own` for itself, as text; outside of the bounds the nearest bound counts. */
export function timingOf({ value, min, max }: GroupTiming, own: string | undefined): number {
  return own === undefined ? value : Math.min(Math.max(Number(own), min), max);
}

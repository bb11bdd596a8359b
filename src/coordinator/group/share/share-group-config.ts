import {
  type ConfigReader,
  type GroupTiming,
  perConfiguration,
  readTiming,
  timingOf,
} from '../consumer/consumer-group-config.ts';

/** The configuration of share groups that comes from the broker: the keys `group.share.*` about members. */
export interface ShareGroupConfig {
  /** Members. */
  readonly maxSize: number;
  readonly sessionTimeoutMs: GroupTiming;
  readonly heartbeatIntervalMs: GroupTiming;
  /** The least time between two target assignments. */
  readonly assignmentIntervalMs: GroupTiming;
  /** How long the initialization of partitions may take before it is begun again. */
  readonly initializeRetryIntervalMs: number;
}

/** Kafka's defaults. */
export const DEFAULT_SHARE_GROUP_CONFIG: ShareGroupConfig = {
  maxSize: 200,
  sessionTimeoutMs: { value: 45_000, min: 45_000, max: 60_000 },
  heartbeatIntervalMs: { value: 5_000, min: 5_000, max: 15_000 },
  assignmentIntervalMs: { value: 1_000, min: 0, max: 15_000 },
  initializeRetryIntervalMs: 30_000,
};

/** The keys as they are in `current`, which changes while the broker runs. */
export function currentShareGroupConfig(current: () => ConfigReader): () => ShareGroupConfig {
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

/** The keys by which a group sets these values for itself. */
const GROUP_KEYS = {
  sessionTimeoutMs: 'share.session.timeout.ms',
  heartbeatIntervalMs: 'share.heartbeat.interval.ms',
  assignmentIntervalMs: 'share.assignment.interval.ms',
} as const;

/** One of the timings, in ms, for a group whose own configuration is `own`. */
export function shareGroupTiming(
  config: ShareGroupConfig,
  name: keyof typeof GROUP_KEYS,
  own: ReadonlyMap<string, string>,
): number {
  return timingOf(config[name], own.get(GROUP_KEYS[name]));
}

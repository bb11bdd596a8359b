import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import {
  type GroupTiming,
  type ModernGroupConfig,
  modernGroupConfigOf,
  perConfiguration,
  timingOf,
} from '../modern/modern-group-config.ts';

/** The broker keys `group.streams.*`. */
export interface StreamsGroupConfig extends ModernGroupConfig {
  /** How long a new group waits for more members before it assigns tasks. */
  readonly initialRebalanceDelayMs: GroupTiming;
  /** Standby tasks for each active task that has state. */
  readonly standbyReplicas: GroupTiming;
  /** The most warm-up tasks of a group at a time. With 0, tasks move without a warm-up. */
  readonly warmupReplicas: GroupTiming;
  /** How many records a warm-up task may be behind its changelogs to become active. */
  readonly acceptableRecoveryLag: GroupTiming;
  /** How often members report the offsets of their state. A warm-up task that has caught up is reported at once. */
  readonly taskOffsetIntervalMs: GroupTiming;
  /** Keys of client tags that members should have. */
  readonly rackAwareTags: readonly string[];
  /** Whether members are asked for topology descriptions, which are then kept in memory. */
  readonly keepsDescriptions: boolean;
}

const INT_MAX = 0x7fff_ffff;
const unlimited = (value: number): GroupTiming => ({ value, min: 0, max: INT_MAX });

/**
 * Returns a function that gives the current values. The keys are read again only after the configuration has changed.
 */
export function currentStreamsGroupConfig(current: () => KafkaConfig): () => StreamsGroupConfig {
  return perConfiguration(current, config => ({
    ...modernGroupConfigOf(config, 'streams'),
    initialRebalanceDelayMs: unlimited(config.int('group.streams.initial.rebalance.delay.ms')),
    standbyReplicas: {
      value: config.int('group.streams.num.standby.replicas'),
      min: 0,
      max: config.int('group.streams.max.standby.replicas'),
    },
    warmupReplicas: {
      value: config.int('group.streams.num.warmup.replicas'),
      min: 0,
      max: config.int('group.streams.max.warmup.replicas'),
    },
    acceptableRecoveryLag: unlimited(config.int('group.streams.acceptable.recovery.lag')),
    taskOffsetIntervalMs: {
      value: config.int('group.streams.task.offset.interval.ms'),
      min: config.int('group.streams.min.task.offset.interval.ms'),
      max: INT_MAX,
    },
    rackAwareTags: config.list('group.streams.rack.aware.assignment.tags'),
    keepsDescriptions: config.optionalString('group.streams.topology.description.plugin.class') !== null,
  }));
}

/** The group keys that override the broker's values. */
const GROUP_KEYS = {
  initialRebalanceDelayMs: 'streams.initial.rebalance.delay.ms',
  standbyReplicas: 'streams.num.standby.replicas',
  warmupReplicas: 'streams.num.warmup.replicas',
  acceptableRecoveryLag: 'streams.acceptable.recovery.lag',
  taskOffsetIntervalMs: 'streams.task.offset.interval.ms',
} as const;

/** Returns a value for a group whose own configuration is `own`. */
export function streamsGroupValue(
  config: StreamsGroupConfig,
  name: keyof typeof GROUP_KEYS,
  own: ReadonlyMap<string, string>,
): number {
  return timingOf(config[name], own.get(GROUP_KEYS[name]));
}

/** The configuration that an assignment depends on. A change causes a new assignment. */
export interface AssignmentConfigs {
  readonly standbyReplicas: number;
  readonly warmupReplicas: number;
  readonly acceptableRecoveryLag: number;
  readonly tags: readonly string[];
  /** The entries that are stored in the group's record, sorted by key. */
  readonly entries: readonly { readonly key: string; readonly value: string }[];
}

export function assignmentConfigsOf(
  config: StreamsGroupConfig,
  own: ReadonlyMap<string, string>,
): AssignmentConfigs {
  const standbyReplicas = streamsGroupValue(config, 'standbyReplicas', own);
  const warmupReplicas = streamsGroupValue(config, 'warmupReplicas', own);
  const acceptableRecoveryLag = streamsGroupValue(config, 'acceptableRecoveryLag', own);
  const ownTags = own.get('streams.rack.aware.assignment.tags');
  const tags =
    ownTags === undefined
      ? config.rackAwareTags
      : ownTags
          .split(',')
          .map(tag => tag.trim())
          .filter(tag => tag !== '');
  const entries = [{ key: 'num.standby.replicas', value: String(standbyReplicas) }];
  if (warmupReplicas > 0) entries.push({ key: 'num.warmup.replicas', value: String(warmupReplicas) });
  if (tags.length > 0) entries.push({ key: 'rack.aware.assignment.tags', value: tags.join(',') });
  return { standbyReplicas, warmupReplicas, acceptableRecoveryLag, tags, entries };
}

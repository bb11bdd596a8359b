import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import type { ModernGroupType } from './modern-records.ts';

/** A broker's value for groups, with the bounds for a group's own value. Timings are in ms. */
export interface GroupTiming {
  readonly value: number;
  readonly min: number;
  readonly max: number;
}

/** The broker keys that consumer, share and streams groups each have under their own prefix, `group.<type>.`. */
export interface ModernGroupConfig {
  /** The maximum number of members. */
  readonly maxSize: number;
  readonly sessionTimeoutMs: GroupTiming;
  readonly heartbeatIntervalMs: GroupTiming;
  /** The minimum time between two target assignments. */
  readonly assignmentIntervalMs: GroupTiming;
}

/** The group keys that override the broker's timings, without their prefix `<type>.`. */
export const GROUP_TIMING_KEYS = {
  sessionTimeoutMs: 'session.timeout.ms',
  heartbeatIntervalMs: 'heartbeat.interval.ms',
  assignmentIntervalMs: 'assignment.interval.ms',
} as const;

export function modernGroupConfigOf(config: KafkaConfig, type: ModernGroupType): ModernGroupConfig {
  const timing = (name: keyof typeof GROUP_TIMING_KEYS): GroupTiming => ({
    value: config.int(`group.${type}.${GROUP_TIMING_KEYS[name]}`),
    min: config.int(`group.${type}.min.${GROUP_TIMING_KEYS[name]}`),
    max: config.int(`group.${type}.max.${GROUP_TIMING_KEYS[name]}`),
  });
  return {
    maxSize: config.int(`group.${type}.max.size`),
    sessionTimeoutMs: timing('sessionTimeoutMs'),
    heartbeatIntervalMs: timing('heartbeatIntervalMs'),
    assignmentIntervalMs: timing('assignmentIntervalMs'),
  };
}

/** Returns a function that applies `read` to the current configuration, and caches the result until that changes. */
export function perConfiguration<T>(current: () => KafkaConfig, read: (config: KafkaConfig) => T): () => T {
  let last: { readonly config: KafkaConfig; readonly result: T } | undefined;
  return () => {
    const config = current();
    if (last?.config !== config) last = { config, result: read(config) };
    return last.result;
  };
}

/** Returns the group's `own` value, limited to the broker's bounds, or the broker's value if the group has none. */
export function timingOf({ value, min, max }: GroupTiming, own: string | undefined): number {
  return own === undefined ? value : Math.min(Math.max(Number(own), min), max);
}

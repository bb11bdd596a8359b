import { Backoff } from '../../common/base/backoff.ts';
import { defaultDeadLetterTopic, RELEASE_BACKOFF } from '../../common/config/keys/group-keys.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { FetchIsolation } from '../log/state/read-limit.ts';

/** Where a share group starts in a new partition: `share.auto.offset.reset`. */
export type OffsetReset =
  { readonly type: 'earliest' | 'latest' } | { readonly type: 'by_duration'; readonly durationMs: number };

/** The effective configuration with which partition leaders deliver records to one share group. */
export interface ShareDeliveryConfig {
  readonly recordLockDurationMs: number;
  readonly deliveryCountLimit: number;
  /** `share.partition.max.record.locks` */
  readonly maxRecordLocks: number;
  readonly offsetReset: OffsetReset;
  readonly isolation: Extract<FetchIsolation, 'highWatermark' | 'txnCommitted'>;
  readonly renewsLocks: boolean;
  /** `share.key.order.enable`: the next record of a key waits for the one before it. */
  readonly ordersKeys: boolean;
  /** `share.release.backoff.*`: the waits between the deliveries of a record; `undefined` for none. */
  readonly backoff: Backoff | undefined;
  /** Empty if the group has none. */
  readonly deadLetterTopic: string;
  /** Whether {@link deadLetterTopic} is the topic of all groups that name none. */
  readonly usesDefaultTopic: boolean;
  /** Whether dead letters have the key and value of their record. Readers of the default topic may lack that right. */
  readonly copiesDeadLetters: boolean;
  /** Whether all brokers of the cluster know the stored state ARCHIVING. */
  readonly storesArchiving: boolean;
}

/** The group keys `share.*` for which the broker has a default, a minimum and a maximum. */
type BoundedKey = 'record.lock.duration.ms' | 'delivery.count.limit' | 'partition.max.record.locks';

/** Combines a group's `own` configuration with the broker's. As in Kafka, values are clamped to the broker's limits. */
export function shareDeliveryConfig(
  broker: Pick<KafkaConfig, 'int' | 'string'>,
  own: ReadonlyMap<string, string>,
  storesArchiving: boolean,
): ShareDeliveryConfig {
  const bounded = (key: BoundedKey): number => {
    const value = own.get(`share.${key}`);
    if (value === undefined) return broker.int(`group.share.${key}`);
    const atLeastMin = Math.max(Number(value), broker.int(`group.share.min.${key}`));
    return Math.min(atLeastMin, broker.int(`group.share.max.${key}`));
  };
  const namedTopic = own.get('errors.deadletterqueue.topic.name');
  return {
    recordLockDurationMs: bounded('record.lock.duration.ms'),
    deliveryCountLimit: bounded('delivery.count.limit'),
    maxRecordLocks: bounded('partition.max.record.locks'),
    offsetReset: offsetResetOf(own.get('share.auto.offset.reset') ?? 'latest'),
    isolation:
      own.get('share.isolation.level')?.trim() === 'read_uncommitted' ? 'highWatermark' : 'txnCommitted',
    renewsLocks: own.get('share.renew.acknowledge.enable') !== 'false',
    ordersKeys: own.get('share.key.order.enable') === 'true',
    backoff: backoffOf(own),
    deadLetterTopic:
      namedTopic ?? defaultDeadLetterTopic(broker.string('errors.deadletterqueue.topic.name.prefix')),
    usesDefaultTopic: namedTopic === undefined,
    copiesDeadLetters:
      namedTopic !== undefined && own.get('errors.deadletterqueue.copy.record.enable') === 'true',
    storesArchiving,
  };
}

/** A controller of another release may have stored values outside our limits. */
function backoffOf(own: ReadonlyMap<string, string>): Backoff | undefined {
  const mode = own.get('share.release.backoff.mode')?.trim() ?? 'exponential';
  if (mode !== 'fixed' && mode !== 'exponential') return undefined;
  const msOf = (key: string, defaultMs: number): number => {
    const ms = Number(own.get(key));
    return ms >= 0 ? Math.min(ms, RELEASE_BACKOFF.limitMs) : defaultMs;
  };
  const firstMs = msOf('share.release.backoff.ms', RELEASE_BACKOFF.firstMs);
  if (mode === 'fixed') return new Backoff(firstMs, firstMs);
  return new Backoff(firstMs, Math.max(firstMs, msOf('share.release.backoff.max.ms', RELEASE_BACKOFF.maxMs)));
}

const DURATION = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:[.,]\d+)?)S)?)?$/i;

/** The controller has checked the value. */
function offsetResetOf(value: string): OffsetReset {
  if (value === 'earliest' || value === 'latest') return { type: value };
  const [, days, hours, minutes, seconds] = DURATION.exec(value.slice('by_duration:'.length)) ?? [];
  const hoursInAll = Number(days ?? 0) * 24 + Number(hours ?? 0);
  const secondsInAll =
    (hoursInAll * 60 + Number(minutes ?? 0)) * 60 + Number((seconds ?? '0').replace(',', '.'));
  return { type: 'by_duration', durationMs: Math.floor(secondsInAll * 1000) };
}

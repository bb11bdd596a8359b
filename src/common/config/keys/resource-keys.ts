import type { KafkaConfig } from '../kafka-config.ts';
import { boolean, int, type KeyDefinition, list, long, string } from './key-definition.ts';
import { defaultDeadLetterTopic, offloadKey, RELEASE_BACKOFF } from './group-keys.ts';
import { atLeast, between, distinct, oneOf, type Validator } from './validators.ts';

/** A key of a group's configuration, with the broker's key that gives its default. */
export interface GroupKeyDefinition extends KeyDefinition {
  readonly brokerKey?: string;
  /** The default, if it is computed from the broker's keys. */
  readonly defaultAt?: (broker: KafkaConfig) => string;
}

/** A key whose default is the value of a broker key. */
function inherited(key: KeyDefinition, brokerKey = `group.${key.name}`): GroupKeyDefinition {
  return { ...key, brokerKey };
}

const ms = (name: string, value: number, what: string): KeyDefinition =>
  int(name, value, 'MEDIUM', what, { check: atLeast(1) });
const count = (name: string, value: number, what: string, least = 0): KeyDefinition =>
  int(name, value, 'MEDIUM', what, { check: atLeast(least) });

const backoffMs = (name: string, value: number, what: string): KeyDefinition =>
  int(name, value, 'MEDIUM', what, { check: between(0, RELEASE_BACKOFF.limitMs) });

/** As java.time.Duration reads it: days, hours, minutes, seconds with a fraction. */
const DURATION = /^P(?=[\dT])(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+([.,]\d{0,9})?S)?)?$/i;

const OFFSET_RESET: Validator = {
  allowed: 'earliest, latest, or by_duration: with a duration of ISO 8601, like by_duration:PT1H',
  accepts: value =>
    value === 'earliest' ||
    value === 'latest' ||
    (typeof value === 'string' &&
      value.startsWith('by_duration:') &&
      DURATION.test(value.slice('by_duration:'.length))),
};

const DEAD_LETTER_TOPIC: Validator = {
  allowed: 'a name that does not begin with __',
  accepts: value => typeof value === 'string' && !value.startsWith('__'),
};

const timingKeys = (type: string): GroupKeyDefinition[] =>
  [
    ms(
      `${type}.session.timeout.ms`,
      45000,
      'The time in ms without a heartbeat after which a member is removed.',
    ),
    ms(`${type}.heartbeat.interval.ms`, 5000, 'The time in ms between two heartbeats of a member.'),
    count(`${type}.assignment.interval.ms`, 1000, 'The shortest time in ms between two assignments.'),
  ].map(key => inherited(key));

function byName<Key extends KeyDefinition>(keys: readonly Key[]): ReadonlyMap<string, Key> {
  return new Map(keys.map(key => [key.name, { ...key, updateMode: 'cluster-wide' }]));
}

/** The configuration of a consumer, share or streams group, by key. */
export const GROUP_RESOURCE_KEYS = byName<GroupKeyDefinition>([
  ...timingKeys('consumer'),
  ...timingKeys('share'),
  inherited(
    count(
      'share.record.lock.duration.ms',
      30000,
      'The time in ms that a consumer has to acknowledge a record before it is released.',
      1000,
    ),
  ),
  inherited(
    count('share.delivery.count.limit', 5, 'The maximum number of times that a record is delivered.', 2),
  ),
  inherited(
    count(
      'share.partition.max.record.locks',
      2000,
      'The maximum number of records of a partition that are in delivery at one time.',
      100,
    ),
  ),
  string(
    'share.auto.offset.reset',
    'latest',
    'MEDIUM',
    'The position at which a share group begins: earliest, latest or by_duration:<ISO 8601>.',
    { check: OFFSET_RESET },
  ),
  string(
    'share.isolation.level',
    'read_committed',
    'MEDIUM',
    'Whether records of open and aborted transactions are delivered.',
    {
      check: oneOf('read_committed', 'read_uncommitted'),
      ownDefault: {
        kafka: 'a share group gets aborted records too',
        here: 'it gets only committed records',
        reason: 'A job of an aborted transaction must not be done.',
      },
    },
  ),
  boolean('share.renew.acknowledge.enable', true, 'MEDIUM', 'Whether a consumer may keep a record longer.'),
  boolean(
    'share.key.order.enable',
    false,
    'MEDIUM',
    'Whether the next record of a key waits until the one before it is acknowledged. Apache Kafka has no such key.',
  ),
  string(
    'share.release.backoff.mode',
    'exponential',
    'MEDIUM',
    'Whether a record waits before it is delivered again: not at all, a fixed time, or twice as long each time.',
    {
      check: oneOf('off', 'fixed', 'exponential'),
      ownDefault: {
        kafka: 'a released record comes back at once',
        here: 'it waits 1, 2, 4 and 8 seconds',
        reason: 'A short outage must not use up all deliveries of a job.',
      },
    },
  ),
  backoffMs(
    'share.release.backoff.ms',
    RELEASE_BACKOFF.firstMs,
    'The time in ms that a record waits after its first delivery.',
  ),
  backoffMs(
    'share.release.backoff.max.ms',
    RELEASE_BACKOFF.maxMs,
    'The time in ms at which an exponential back-off stops growing.',
  ),
  ...timingKeys('streams'),
  inherited(count('streams.num.standby.replicas', 0, 'The number of standby replicas of each task.')),
  inherited(
    count(
      'streams.num.warmup.replicas',
      0,
      'The number of tasks whose state is copied to their next owners at one time.',
    ),
  ),
  inherited(
    long(
      'streams.acceptable.recovery.lag',
      10000,
      'MEDIUM',
      'A warm-up task can become active when it is at most this many records behind.',
      { check: atLeast(0) },
    ),
  ),
  inherited({
    ...ms(
      'streams.task.offset.interval.ms',
      60000,
      'The time in ms between two reports of the offsets of tasks.',
    ),
    internal: true,
  }),
  ...['consumer', 'share', 'streams'].map(kind => inherited(offloadKey(`${kind}.assignor.offload.enable`))),
  inherited(
    count(
      'streams.initial.rebalance.delay.ms',
      3000,
      'The time in ms that a new group waits for more members.',
    ),
  ),
  inherited(
    string(
      'streams.assignor.name',
      'sticky',
      'MEDIUM',
      'The assignor of tasks, one of group.streams.assignors.',
    ),
    'group.streams.assignors',
  ),
  inherited(
    list(
      'streams.rack.aware.assignment.tags',
      '',
      'LOW',
      'The client tags by which standby replicas are spread.',
      { check: distinct() },
    ),
  ),
  {
    ...string(
      'errors.deadletterqueue.topic.name',
      defaultDeadLetterTopic(),
      'MEDIUM',
      'The dead-letter topic of a share group. If it is empty, the group has none.',
      {
        check: DEAD_LETTER_TOPIC,
        ownDefault: {
          kafka: 'a record that is given up leaves no trace',
          here: 'it leaves a letter without content in dlq.share-groups',
          reason: 'A job must not be dropped without a word.',
        },
      },
    ),
    defaultAt: broker => defaultDeadLetterTopic(broker.string('errors.deadletterqueue.topic.name.prefix')),
  },
  boolean(
    'errors.deadletterqueue.copy.record.enable',
    false,
    'MEDIUM',
    'Whether a dead-letter topic that the group names gets whole records, or only a description of them.',
  ),
]);

/** The configuration of a subscription to the metrics of clients, by key (KIP-714). */
export const CLIENT_METRICS_KEYS = byName<KeyDefinition>([
  int('interval.ms', 300000, 'MEDIUM', 'The time in ms between two reports of a client.', {
    check: between(100, 3600000),
  }),
  list(
    'match',
    '',
    'MEDIUM',
    'The clients that the subscription applies to, as pairs of an attribute and a pattern.',
  ),
  list('metrics', '', 'MEDIUM', 'The prefixes of the names of the wanted metrics. * means all metrics.'),
]);

import { atLeast, between, distinct, oneOf, oneOfIgnoringCase, someOf } from './validators.ts';
import {
  boolean,
  className,
  INT_MAX,
  int,
  type KeyDefinition,
  list,
  long,
  short,
  string,
} from './key-definition.ts';
import { INTERNAL, THREADS } from './statuses.ts';

/** The only topology description plugin that this broker has. It keeps descriptions in memory. */
const TOPOLOGY_DESCRIPTIONS = 'org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin';

/** Consumer groups and their offsets. */
export const GROUP_KEYS = [
  int(
    'group.min.session.timeout.ms',
    6000,
    'MEDIUM',
    'The shortest session timeout in ms that a member of a classic group may ask for.',
  ),
  int(
    'group.max.session.timeout.ms',
    1800000,
    'MEDIUM',
    'The longest session timeout in ms that a member of a classic group may ask for.',
  ),
  int(
    'group.initial.rebalance.delay.ms',
    3000,
    'MEDIUM',
    'The time in ms that an empty group waits for more members before its first rebalance.',
  ),
  int('group.max.size', INT_MAX, 'MEDIUM', 'The maximum number of members in a classic group.', {
    check: atLeast(1),
  }),
  list(
    'group.coordinator.rebalance.protocols',
    'classic,consumer,streams',
    'MEDIUM',
    'The rebalance protocols that groups may use.',
    { check: someOf(['consumer', 'classic', 'share', 'streams']) },
  ),
  int('group.coordinator.threads', 4, 'HIGH', 'The number of threads of the group coordinator.', {
    check: atLeast(1),
    ...THREADS,
  }),
  int(
    'group.coordinator.background.threads',
    2,
    'HIGH',
    'The number of threads for background work of the group coordinator.',
    { check: atLeast(1), ...THREADS },
  ),
  int(
    'group.coordinator.append.linger.ms',
    -1,
    'MEDIUM',
    'The time in ms for which the group coordinator gathers records before it writes them. With -1 it decides by itself.',
    { check: atLeast(-1) },
  ),
  int(
    'group.coordinator.cached.buffer.max.bytes',
    1048588,
    'MEDIUM',
    'The size in bytes of the buffer that the group coordinator keeps between writes.',
    { check: atLeast(524288), ...INTERNAL },
  ),

  short(
    'offsets.topic.replication.factor',
    3,
    'HIGH',
    'The number of replicas of __consumer_offsets. If it is not set, the topic gets one for each broker, up to 3.',
    { check: atLeast(1) },
  ),
  int(
    'offsets.topic.num.partitions',
    50,
    'HIGH',
    'The number of partitions with which __consumer_offsets is created.',
    { check: atLeast(1) },
  ),
  int(
    'offsets.topic.segment.bytes',
    104857600,
    'HIGH',
    'The size in bytes of a segment of __consumer_offsets.',
    { check: atLeast(1) },
  ),
  int(
    'offsets.topic.compression.codec',
    0,
    'HIGH',
    'The compression of __consumer_offsets: 0 is none, 1 gzip, 2 snappy, 3 lz4 and 4 zstd.',
    { check: between(0, 4) },
  ),
  int(
    'offsets.retention.minutes',
    10080,
    'HIGH',
    'The time in minutes that the offsets of an empty group are kept. If this key is not set, they also stay for as long as the topic keeps the records from there on.',
    {
      check: atLeast(1),
      ownDefault: {
        kafka: 'offsets of an empty group go after seven days',
        here: 'they stay while the topic keeps the records from there on',
        reason: 'A group that returns must not skip what it has not read.',
      },
    },
  ),
  long(
    'offsets.retention.check.interval.ms',
    600000,
    'HIGH',
    'The time in ms between two checks for expired offsets.',
    { check: atLeast(1) },
  ),
  int(
    'offsets.commit.timeout.ms',
    5000,
    'HIGH',
    'The longest time in ms that a commit waits for its replicas.',
    { check: atLeast(1) },
  ),
  int(
    'offsets.load.buffer.size',
    5242880,
    'HIGH',
    'The size in bytes of each read when a group coordinator loads its state.',
    { check: atLeast(1), ...INTERNAL },
  ),
  int(
    'offset.metadata.max.bytes',
    4096,
    'HIGH',
    'The maximum size in bytes of the metadata text of a committed offset.',
  ),

  list(
    'group.consumer.assignors',
    'uniform,range',
    'MEDIUM',
    'The assignors that groups of the consumer protocol may use: uniform and range. The first is the ' +
      'default, and names of Java classes are ignored.',
    { check: distinct(false) },
  ),
  string(
    'group.consumer.migration.policy',
    'bidirectional',
    'MEDIUM',
    'The directions in which a group with members may change its protocol: upgrade is from classic to ' +
      'consumer, and downgrade is back.',
    { check: oneOfIgnoringCase('disabled', 'downgrade', 'upgrade', 'bidirectional') },
  ),
  int(
    'group.consumer.max.size',
    INT_MAX,
    'MEDIUM',
    'The maximum number of members in a group of the consumer protocol.',
    { check: atLeast(1) },
  ),
  ...timings('consumer', 'a member of the consumer protocol'),
  int(
    'group.consumer.regex.refresh.interval.ms',
    600000,
    'MEDIUM',
    "The time in ms after which a subscription's pattern is matched against the topics again.",
    { check: atLeast(10000), internal: true },
  ),

  int('group.streams.max.size', INT_MAX, 'MEDIUM', 'The maximum number of members in a streams group.', {
    check: atLeast(1),
  }),
  ...timings('streams', 'a member of a streams group'),
  int(
    'group.streams.initial.rebalance.delay.ms',
    3000,
    'MEDIUM',
    'The time in ms that a new streams group waits for more members before it assigns tasks.',
    { check: atLeast(0) },
  ),
  list(
    'group.streams.assignors',
    'sticky',
    'MEDIUM',
    'The assignors that streams groups may use. Only sticky exists, and names of Java classes are ignored.',
    { check: distinct(false) },
  ),
  list(
    'group.streams.rack.aware.assignment.tags',
    '',
    'LOW',
    'The tags that clients of streams groups should have. The sticky assignor ignores them, as in Apache Kafka.',
    { check: distinct() },
  ),
  className(
    'group.streams.topology.description.plugin.class',
    null,
    'MEDIUM',
    'If this is set, the broker asks Streams applications for a description of their topology, and keeps it in memory.',
    { check: oneOf(TOPOLOGY_DESCRIPTIONS) },
  ),
  int(
    'group.streams.num.standby.replicas',
    0,
    'MEDIUM',
    'The number of standby replicas of each task of a streams group.',
    { check: atLeast(0) },
  ),
  int(
    'group.streams.max.standby.replicas',
    2,
    'MEDIUM',
    'The highest streams.num.standby.replicas that a group may set.',
    { check: atLeast(0) },
  ),
  int(
    'group.streams.num.warmup.replicas',
    0,
    'MEDIUM',
    'The number of tasks of a streams group whose state is copied to their next owners at one time. With 0, ' +
      'tasks move without a warm-up.',
    { check: atLeast(0) },
  ),
  int(
    'group.streams.max.warmup.replicas',
    20,
    'MEDIUM',
    'The highest streams.num.warmup.replicas that a group may set.',
    { check: atLeast(0) },
  ),
  int(
    'group.streams.acceptable.recovery.lag',
    10000,
    'MEDIUM',
    'A warm-up task can become active when it is at most this many records behind.',
    { check: atLeast(0) },
  ),
  int(
    'group.streams.task.offset.interval.ms',
    60000,
    'MEDIUM',
    'The time in ms between two reports of a member about the offsets of its tasks.',
    { check: atLeast(1), internal: true },
  ),
  int(
    'group.streams.min.task.offset.interval.ms',
    15000,
    'MEDIUM',
    'The lowest streams.task.offset.interval.ms that a group may set.',
    { check: atLeast(1), internal: true },
  ),
  ...(['consumer', 'share', 'streams'] as const).map(kind =>
    offloadKey(`group.${kind}.assignor.offload.enable`),
  ),
] as const;

/** A key that lets Apache Kafka compute assignments in another thread. Each group protocol has one. */
export function offloadKey<Name extends string>(name: Name): KeyDefinition<Name, 'BOOLEAN'> {
  return boolean(name, true, 'MEDIUM', 'Whether assignments are computed in the background.', {
    ...INTERNAL,
    internal: true,
  });
}

/** The timing keys that consumer, streams and share groups have alike. */
export function timings<Kind extends string>(kind: Kind, member: string) {
  const positive = { check: atLeast(1) };
  const natural = { check: atLeast(0) };
  const name = <Rest extends string>(rest: Rest) => `group.${kind}.${rest}` as const;
  const lowest = (rest: string): string => `The lowest ${kind}.${rest} that a group may set.`;
  const highest = (rest: string): string => `The highest ${kind}.${rest} that a group may set.`;
  return [
    int(
      name('session.timeout.ms'),
      45000,
      'MEDIUM',
      `The time in ms without a heartbeat after which ${member} is removed.`,
      positive,
    ),
    int(name('min.session.timeout.ms'), 45000, 'MEDIUM', lowest('session.timeout.ms'), positive),
    int(name('max.session.timeout.ms'), 60000, 'MEDIUM', highest('session.timeout.ms'), positive),
    int(
      name('heartbeat.interval.ms'),
      5000,
      'MEDIUM',
      `The time in ms between two heartbeats of ${member}.`,
      positive,
    ),
    int(name('min.heartbeat.interval.ms'), 5000, 'MEDIUM', lowest('heartbeat.interval.ms'), positive),
    int(name('max.heartbeat.interval.ms'), 15000, 'MEDIUM', highest('heartbeat.interval.ms'), positive),
    int(
      name('assignment.interval.ms'),
      1000,
      'MEDIUM',
      `The shortest time in ms between two assignments in a ${kind} group.`,
      natural,
    ),
    int(name('min.assignment.interval.ms'), 0, 'MEDIUM', lowest('assignment.interval.ms'), natural),
    int(name('max.assignment.interval.ms'), 15000, 'MEDIUM', highest('assignment.interval.ms'), natural),
  ];
}

/** The defaults of a share group's `share.release.backoff.ms` and `.max.ms`, and the limit of both. */
export const RELEASE_BACKOFF = { firstMs: 1_000, maxMs: 60_000, limitMs: 86_400_000 } as const;

/** The default of `errors.deadletterqueue.topic.name.prefix`. */
export const DEAD_LETTER_PREFIX = 'dlq.';

/**
 * The dead-letter topic of all share groups that name none. Clients choose group ids, so a topic for each group would
 * let them create any number of topics.
 */
export function defaultDeadLetterTopic(prefix = DEAD_LETTER_PREFIX): string {
  return `${prefix}share-groups`;
}

import { atLeast, between, distinct } from '../validators.ts';
import { boolean, int, list, short, string } from '../key-definition.ts';
import { timings } from './group-keys.ts';
import { INTERNAL, NO_PURGATORY, ONE_ASSIGNOR, STATE_PERSISTER, THREADS } from './statuses.ts';

/** Share groups and the coordinator of their state. */
export const SHARE_KEYS = [
  ...timings('share', 'a member of a share group'),
  list(
    'group.share.assignors',
    'simple',
    'MEDIUM',
    'The assignors that share groups may use. The first is the default.',
    {
      check: distinct(false),
      ...ONE_ASSIGNOR,
    },
  ),
  int('group.share.max.size', 200, 'MEDIUM', 'The maximum number of members in a share group.', {
    check: between(1, 1000),
  }),
  int(
    'group.share.max.share.sessions',
    2000,
    'MEDIUM',
    'The maximum number of share sessions that a broker keeps.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'group.share.delivery.count.limit',
    5,
    'MEDIUM',
    'The maximum number of times that a share group delivers a record.',
    {
      check: between(2, 10),
    },
  ),
  int(
    'group.share.min.delivery.count.limit',
    2,
    'MEDIUM',
    'The lowest share.delivery.count.limit that a group may set.',
    {
      check: between(2, 5),
    },
  ),
  int(
    'group.share.max.delivery.count.limit',
    10,
    'MEDIUM',
    'The highest share.delivery.count.limit that a group may set.',
    {
      check: between(5, 25),
    },
  ),
  int(
    'group.share.record.lock.duration.ms',
    30000,
    'MEDIUM',
    'The time in ms that a share consumer has to acknowledge a record before it is released.',
    {
      check: between(1000, 3600000),
    },
  ),
  int(
    'group.share.min.record.lock.duration.ms',
    15000,
    'MEDIUM',
    'The lowest share.record.lock.duration.ms that a group may set.',
    {
      check: between(1000, 30000),
    },
  ),
  int(
    'group.share.max.record.lock.duration.ms',
    60000,
    'MEDIUM',
    'The highest share.record.lock.duration.ms that a group may set.',
    {
      check: between(30000, 3600000),
    },
  ),
  int(
    'group.share.partition.max.record.locks',
    2000,
    'MEDIUM',
    'The maximum number of records of a partition that a share group has in delivery at one time.',
    {
      check: between(100, 10000),
    },
  ),
  int(
    'group.share.min.partition.max.record.locks',
    100,
    'MEDIUM',
    'The lowest share.partition.max.record.locks that a group may set.',
    {
      check: between(100, 2000),
    },
  ),
  int(
    'group.share.max.partition.max.record.locks',
    4000,
    'MEDIUM',
    'The highest share.partition.max.record.locks that a group may set.',
    {
      check: between(2000, 10000),
    },
  ),
  int(
    'group.share.initialize.retry.interval.ms',
    30000,
    'LOW',
    "The time in ms after which an unfinished initialization of a share group's partitions is started again.",
    {
      check: atLeast(1),
      internal: true,
    },
  ),
  string(
    'group.share.persister.class.name',
    'org.apache.kafka.server.share.persister.DefaultStatePersister',
    'MEDIUM',
    'The class that keeps the state of share groups.',
    { internal: true, ...STATE_PERSISTER },
  ),
  int(
    'share.fetch.purgatory.purge.interval.requests',
    1000,
    'MEDIUM',
    'The number of completed share fetches that are kept before a purge.',
    NO_PURGATORY,
  ),
  short(
    'share.coordinator.state.topic.replication.factor',
    3,
    'HIGH',
    'The number of replicas of __share_group_state.',
    {
      check: atLeast(1),
    },
  ),
  short(
    'share.coordinator.state.topic.min.isr',
    2,
    'HIGH',
    'The number of in-sync replicas that a write to __share_group_state needs.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'share.coordinator.state.topic.num.partitions',
    50,
    'HIGH',
    'The number of partitions with which __share_group_state is created.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'share.coordinator.state.topic.segment.bytes',
    104857600,
    'HIGH',
    'The size in bytes of a segment of __share_group_state.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'share.coordinator.state.topic.compression.codec',
    0,
    'HIGH',
    'The compression of __share_group_state: 0 is none, 1 gzip, 2 snappy, 3 lz4 and 4 zstd.',
    { check: between(0, 4) },
  ),
  int(
    'share.coordinator.state.topic.prune.interval.ms',
    300000,
    'LOW',
    'The time in ms between two removals of old records from __share_group_state.',
    {
      check: atLeast(1),
      internal: true,
    },
  ),
  int(
    'share.coordinator.cold.partition.snapshot.interval.ms',
    300000,
    'LOW',
    "The time in ms between two snapshots of a share group's state for an idle partition.",
    {
      check: atLeast(1),
      internal: true,
    },
  ),
  int(
    'share.coordinator.snapshot.update.records.per.snapshot',
    500,
    'MEDIUM',
    "The number of updates between two snapshots of a share group's state for a partition.",
    {
      check: between(0, 500),
    },
  ),
  int(
    'share.coordinator.load.buffer.size',
    5242880,
    'HIGH',
    'The size in bytes of each read when a share coordinator loads its state.',
    {
      check: atLeast(1),
      ...INTERNAL,
    },
  ),
  int(
    'share.coordinator.write.timeout.ms',
    5000,
    'HIGH',
    'The longest time in ms that a write to __share_group_state waits for its replicas.',
    {
      check: atLeast(1),
    },
  ),
  int('share.coordinator.threads', 1, 'MEDIUM', 'The number of threads of the share coordinator.', {
    check: atLeast(1),
    ...THREADS,
  }),
  int(
    'share.coordinator.append.linger.ms',
    -1,
    'MEDIUM',
    'The time in ms for which the share coordinator gathers records before it writes them. With -1 it decides by itself.',
    {
      check: atLeast(-1),
    },
  ),
  int(
    'share.coordinator.cached.buffer.max.bytes',
    1048588,
    'MEDIUM',
    'The size in bytes of the buffer that the share coordinator keeps between writes.',
    {
      check: atLeast(524288),
      ...INTERNAL,
    },
  ),
  boolean(
    'errors.deadletterqueue.auto.create.topics.enable',
    false,
    'MEDIUM',
    'Whether a dead-letter topic is created when a share group first needs it.',
  ),
  string(
    'errors.deadletterqueue.topic.name.prefix',
    'dlq.',
    'MEDIUM',
    'The name of a dead-letter topic must begin with this text.',
  ),
] as const;

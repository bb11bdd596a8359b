import { atLeast, oneOf } from './validators.ts';
import { boolean, className, int, long, refused, string } from './key-definition.ts';
import { TOPIC_TABLE } from './topic-keys.ts';
import { NO_JAVA, NO_PURGATORY, SYSTEM_BUFFERS } from './statuses.ts';

export const DEFAULT_REPLICAS = 3;

const ROLE_OF_COUNT =
  "The active controller's value applies, but a broker with this key in its file uses its own for the topics that it creates on demand.";

/** The creation of topics, and how they are replicated. */
export const TOPIC_AND_REPLICATION_KEYS = [
  boolean(
    'auto.create.topics.enable',
    true,
    'HIGH',
    'Whether a topic is created when a client asks for one that is missing.',
  ),
  boolean('delete.topic.enable', true, 'HIGH', 'Whether topics may be deleted.'),
  int(
    'num.partitions',
    1,
    'MEDIUM',
    `The number of partitions of a new topic that does not specify one. ${ROLE_OF_COUNT}`,
    { check: atLeast(1) },
  ),
  int(
    'default.replication.factor',
    DEFAULT_REPLICAS,
    'MEDIUM',
    'The number of replicas of a new topic that does not specify one. While the key is not set, a topic in a smaller ' +
      `cluster gets one replica on each broker, and more when new brokers join. ${ROLE_OF_COUNT}`,
    {
      ownDefault: {
        kafka: 'one replica',
        here: 'three replicas, or one on each broker',
        reason: 'One dead disk must not lose a topic.',
      },
    },
  ),
  TOPIC_TABLE.minInsyncReplicas.inherits,
  TOPIC_TABLE.uncleanLeaderElection.inherits,
  className(
    'create.topic.policy.class.name',
    null,
    'LOW',
    'A class that decides which topics may be created.',
    { status: refused(`${NO_JAVA}; create.topic.policy names a module that does the same`) },
  ),
  className(
    'alter.config.policy.class.name',
    null,
    'LOW',
    'A class that decides which configurations may be set.',
    { status: refused(`${NO_JAVA}; alter.config.policy names a module that does the same`) },
  ),
  string(
    'create.topic.policy',
    null,
    'LOW',
    'A JavaScript or TypeScript module that decides which topics may be created. Controllers load it when they start.',
  ),
  string(
    'alter.config.policy',
    null,
    'LOW',
    'A JavaScript or TypeScript module that decides which configurations may be set. Controllers load it when they start.',
  ),
  int(
    'num.replica.fetchers',
    1,
    'HIGH',
    'The number of fetchers with which a broker replicates from each other broker.',
    { check: atLeast(1) },
  ),
  long(
    'replica.lag.time.max.ms',
    30000,
    'HIGH',
    'The time in ms after which a follower that is behind is out of sync.',
  ),
  int(
    'replica.socket.timeout.ms',
    30000,
    'HIGH',
    'The time in ms that a follower waits for a response from its leader.',
  ),
  int(
    'replica.socket.receive.buffer.bytes',
    65536,
    'HIGH',
    'The size in bytes of the receive buffer of a follower.',
    SYSTEM_BUFFERS,
  ),
  int(
    'replica.fetch.max.bytes',
    1048576,
    'MEDIUM',
    'The number of bytes of each partition that a follower asks for in one fetch.',
    { check: atLeast(0) },
  ),
  int(
    'replica.fetch.wait.max.ms',
    500,
    'HIGH',
    'The longest time in ms that a leader waits for new records before it answers a follower.',
  ),
  int(
    'replica.fetch.min.bytes',
    1,
    'HIGH',
    'The number of bytes that a leader waits for before it answers a follower.',
  ),
  int(
    'replica.fetch.response.max.bytes',
    10485760,
    'MEDIUM',
    'The total number of bytes that a follower asks for in one fetch.',
    { check: atLeast(0) },
  ),
  int(
    'replica.fetch.backoff.ms',
    1000,
    'MEDIUM',
    'The longest time in ms that a follower waits after a failure. It waits 50 ms first, and twice as long each time.',
    { check: atLeast(0) },
  ),
  long(
    'replica.high.watermark.checkpoint.interval.ms',
    5000,
    'HIGH',
    'The time in ms between two writes of the file with the high watermarks of all logs.',
  ),
  string(
    'replica.selector.class',
    null,
    'MEDIUM',
    'A class that chooses the replica that a consumer reads from. Without one, consumers read from the leader.',
    { check: oneOf('org.apache.kafka.common.replica.RackAwareReplicaSelector') },
  ),
  boolean(
    'follower.fetch.last.tiered.offset.enable',
    false,
    'MEDIUM',
    'Whether an empty follower of a tiered partition fetches only the records that are not in tiered storage yet.',
  ),
  int(
    'fetch.purgatory.purge.interval.requests',
    1000,
    'MEDIUM',
    'The number of completed Fetch requests that are kept before a purge.',
    NO_PURGATORY,
  ),
  int(
    'producer.purgatory.purge.interval.requests',
    1000,
    'MEDIUM',
    'The number of completed Produce requests that are kept before a purge.',
    NO_PURGATORY,
  ),
  int(
    'delete.records.purgatory.purge.interval.requests',
    1,
    'MEDIUM',
    'The number of completed DeleteRecords requests that are kept before a purge.',
    NO_PURGATORY,
  ),
] as const;

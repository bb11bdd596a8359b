import { atLeast, between, nonEmpty } from './validators.ts';
import { boolean, double, int, LONG_MAX, long, noEffect, string } from './key-definition.ts';
import { TOPIC_TABLE } from './topic-keys.ts';
import { NO_JAVA, THREADS } from './statuses.ts';

const POSITIVE = { check: atLeast(1) };
const INNER = { internal: true, ...POSITIVE };
const NO_SAMPLES = { status: noEffect('the limit is kept by pauses, without samples') };
const CLASS_PATH = { status: noEffect(NO_JAVA) };

/** The class of Apache Kafka that keeps the metadata of remote segments in `__remote_log_metadata`. */
export const TOPIC_BASED_CATALOG =
  'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager';

/** Tiered storage. The keys after `rsm.config.` and `rlmm.config.` are in `store-keys`. */
export const REMOTE_STORAGE_KEYS = [
  boolean(
    'remote.log.storage.system.enable',
    false,
    'MEDIUM',
    'Whether topics may keep old segments in tiered storage. Controllers need it too, and brokers also need a store.',
  ),
  string(
    'remote.log.storage.url',
    null,
    'MEDIUM',
    'The store: s3://bucket, s3://bucket/prefix, or a directory that all brokers share.',
    { check: nonEmpty },
  ),
  string(
    'remote.log.storage.manager.class.name',
    null,
    'MEDIUM',
    "The store, as Apache Kafka's files name it: Aiven's RemoteStorageManager or LocalTieredStorage. Both are built in.",
    { check: nonEmpty },
  ),
  string(
    'remote.log.storage.manager.class.path',
    null,
    'MEDIUM',
    "The Java class path of the store's plug-in.",
    CLASS_PATH,
  ),
  string(
    'remote.log.storage.manager.impl.prefix',
    'rsm.config.',
    'MEDIUM',
    "The prefix of the store's keys.",
    { check: nonEmpty },
  ),
  string(
    'remote.log.metadata.manager.class.name',
    TOPIC_BASED_CATALOG,
    'MEDIUM',
    'The class that keeps track of stored segments. With another value the broker has no tiered storage.',
    { check: nonEmpty },
  ),
  string(
    'remote.log.metadata.manager.class.path',
    null,
    'MEDIUM',
    'The Java class path of the plug-in that keeps track of stored segments.',
    CLASS_PATH,
  ),
  string(
    'remote.log.metadata.manager.impl.prefix',
    'rlmm.config.',
    'MEDIUM',
    'The prefix of the keys for __remote_log_metadata.',
    { check: nonEmpty },
  ),
  string(
    'remote.log.metadata.manager.listener.name',
    null,
    'MEDIUM',
    'The listener through which brokers read and write __remote_log_metadata.',
    { check: nonEmpty, status: noEffect('brokers reach the topic as they reach each other') },
  ),
  int(
    'remote.log.metadata.custom.metadata.max.bytes',
    128,
    'LOW',
    'The maximum size in bytes of the metadata that the store adds to a segment.',
    { check: atLeast(0), status: noEffect('the built-in stores add nothing') },
  ),
  long(
    'remote.log.index.file.cache.total.size.bytes',
    1073741824,
    'LOW',
    'The maximum memory in bytes for the indexes of remote segments. A broker never uses more than 32 MiB.',
    POSITIVE,
  ),
  long(
    'remote.log.index.file.cache.ttl.ms',
    900000,
    'LOW',
    'The time in ms for which an unused index of a remote segment is kept.',
    { check: atLeast(-1), internal: true },
  ),
  int('remote.log.manager.thread.pool.size', 2, 'MEDIUM', 'The number of threads for tiered storage.', {
    ...POSITIVE,
    ...THREADS,
  }),
  int(
    'remote.log.manager.copier.thread.pool.size',
    10,
    'MEDIUM',
    'The maximum number of segments that a broker uploads at once.',
    POSITIVE,
  ),
  int(
    'remote.log.manager.expiration.thread.pool.size',
    10,
    'MEDIUM',
    'The maximum number of deletions in the store that a broker runs at once.',
    POSITIVE,
  ),
  int(
    'remote.log.manager.follower.thread.pool.size',
    2,
    'MEDIUM',
    'The number of threads for the followers of tiered partitions.',
    { ...POSITIVE, ...THREADS },
  ),
  long(
    'remote.log.manager.task.interval.ms',
    30000,
    'LOW',
    'The time in ms between two checks for segments to copy to the store or to delete there.',
    POSITIVE,
  ),
  long(
    'remote.log.manager.task.retry.backoff.ms',
    500,
    'LOW',
    'The time in ms before failed work on the store is tried again.',
    INNER,
  ),
  long(
    'remote.log.manager.task.retry.backoff.max.ms',
    30000,
    'LOW',
    'The limit in ms up to which remote.log.manager.task.retry.backoff.ms grows.',
    INNER,
  ),
  double(
    'remote.log.manager.task.retry.jitter',
    '0.2',
    'LOW',
    'The fraction by which the pause after failed work on the store varies at random.',
    { check: between(0, 0.5), internal: true },
  ),
  long(
    'remote.log.manager.copy.max.bytes.per.second',
    LONG_MAX,
    'MEDIUM',
    "The limit on a broker's uploads of segments, in bytes per second.",
    POSITIVE,
  ),
  int(
    'remote.log.manager.copy.quota.window.num',
    11,
    'MEDIUM',
    'The number of samples over which the limit on uploads is measured.',
    { ...POSITIVE, ...NO_SAMPLES },
  ),
  int(
    'remote.log.manager.copy.quota.window.size.seconds',
    1,
    'MEDIUM',
    'The seconds of unused quota that uploads may save up for a burst.',
    POSITIVE,
  ),
  long(
    'remote.log.manager.fetch.max.bytes.per.second',
    LONG_MAX,
    'MEDIUM',
    "The limit on a broker's downloads from the store, in bytes per second.",
    POSITIVE,
  ),
  int(
    'remote.log.manager.fetch.quota.window.num',
    11,
    'MEDIUM',
    'The number of samples over which the limit on downloads is measured.',
    POSITIVE,
  ),
  int(
    'remote.log.manager.fetch.quota.window.size.seconds',
    1,
    'MEDIUM',
    'The length in seconds of each sample for the limit on downloads.',
    POSITIVE,
  ),
  int('remote.log.reader.threads', 10, 'MEDIUM', 'The number of threads that read from the store.', {
    ...POSITIVE,
    ...THREADS,
  }),
  int(
    'remote.log.reader.max.pending.tasks',
    100,
    'MEDIUM',
    'The maximum number of downloads from the store that run at once.',
    POSITIVE,
  ),
  int(
    'remote.fetch.max.wait.ms',
    500,
    'MEDIUM',
    'The longest time in ms that a fetch waits for the store.',
    POSITIVE,
  ),
  long(
    'remote.list.offsets.request.timeout.ms',
    30000,
    'MEDIUM',
    'The longest time in ms that ListOffsets waits for the store.',
    POSITIVE,
  ),
  TOPIC_TABLE.remoteCopyLagBytes.inherits,
  TOPIC_TABLE.remoteCopyLagMs.inherits,
] as const;

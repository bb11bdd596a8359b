import { atLeast, between, oneOf } from './validators.ts';
import {
  boolean,
  DOUBLE_MAX,
  double,
  int,
  LONG_MAX,
  list,
  long,
  noEffect,
  string,
} from './key-definition.ts';
import { TOPIC_TABLE } from './topic-keys.ts';
import { INTERNAL, THREADS } from './statuses.ts';

/** A volume of 60 MB/s needs 35 ms for this. One that answers in 2 ms can still deliver 1 GB/s. */
export const DEFAULT_QUEUE_BYTES = 2 * 1024 * 1024;

/** Where and how records are stored. */
export const LOG_KEYS = [
  list(
    'log.dir',
    '/tmp/kafka-logs',
    'HIGH',
    'The directory for records, if log.dirs is not given. The default is not formatted, because a reboot may empty it: a new node must set one of the two keys.',
    {
      ownDefault: {
        kafka: 'the data goes to /tmp/kafka-logs',
        here: 'a new node must set this key or log.dirs',
        reason: 'A reboot may empty /tmp.',
        isOnlyForNewClusters: true,
      },
    },
  ),
  list('log.dirs', null, 'HIGH', 'The directories for records. The default is log.dir.'),
  list(
    'cordoned.log.dirs',
    '',
    'MEDIUM',
    'The directories of log.dirs that get no new partitions. * means all of them.',
  ),
  string(
    'log.durability',
    'fsync',
    'HIGH',
    'The moment at which a record is committed. With fsync, it is on the disks of all replicas in sync, and the ' +
      'writes to one log directory share one sync. With page-cache, their operating systems have it, as in ' +
      'Apache Kafka, and a power cut of all of them loses it. Answers to acks=0 and acks=1 wait for no sync.',
    {
      check: oneOf('page-cache', 'fsync'),
      ownDefault: {
        kafka: 'records are committed in the page cache',
        here: 'records are committed on the disks',
        reason: 'A power cut must not lose acknowledged records.',
      },
    },
  ),
  long(
    'log.dirs.min.free.bytes',
    104857600,
    'HIGH',
    'The space in bytes that is kept free on the file system of each log directory. With less, producers get ' +
      'KAFKA_STORAGE_ERROR, which they retry, and followers fetch nothing, until a tenth more than this is ' +
      'free. Reads, deletions, retention, offset commits and metadata go on: the default is enough for hours ' +
      'of them, and is more than a busy broker writes between two checks. 0 keeps nothing free, but a broker ' +
      'with tiered storage keeps at least 16 MiB.',
    { check: atLeast(0) },
  ),
  int(
    'log.dirs.queue.bytes',
    DEFAULT_QUEUE_BYTES,
    'LOW',
    'The most bytes of large reads and writes that each log directory has in flight at its disk. Old records and ' +
      'copies get a quarter of this while producers wait for syncs. A larger value gives an array of hard disks more ' +
      'throughput, and makes producers wait longer beside a replay or a new replica. It has an effect only on Linux ' +
      'with ext4 or XFS.',
    { check: between(512 * 1024, 64 * 1024 * 1024) },
  ),
  TOPIC_TABLE.segmentBytes.inherits,
  TOPIC_TABLE.segmentMs.inherits,
  int('log.roll.hours', 168, 'HIGH', 'A new segment begins when the current one is this many hours old.', {
    check: atLeast(1),
  }),
  TOPIC_TABLE.segmentJitterMs.inherits,
  int(
    'log.roll.jitter.hours',
    0,
    'HIGH',
    'Each segment ends earlier by a random time of up to this many hours.',
    { check: atLeast(0) },
  ),
  TOPIC_TABLE.retentionMs.inherits,
  int(
    'log.retention.minutes',
    null,
    'HIGH',
    'The age in minutes after which records may be deleted; -1 means never. The default is log.retention.hours.',
  ),
  int(
    'log.retention.hours',
    168,
    'HIGH',
    'The age in hours after which records may be deleted; -1 means never. If no key sets this age, a segment also ' +
      'stays that long after its last write.',
    {
      ownDefault: {
        kafka: 'seven days by the timestamps of the records',
        here: 'also seven days after the last write to a segment',
        reason: 'Records with old or wrong timestamps must not go as soon as they arrive.',
      },
    },
  ),
  TOPIC_TABLE.retentionBytes.inherits,
  long(
    'log.retention.check.interval.ms',
    300000,
    'MEDIUM',
    'The time in ms between two checks for old segments.',
    { check: atLeast(1) },
  ),
  long(
    'log.initial.task.delay.ms',
    30000,
    'LOW',
    'The time in ms between the start and the first check for old segments.',
    { check: atLeast(0), internal: true, ...INTERNAL },
  ),
  TOPIC_TABLE.cleanupPolicy.inherits,
  TOPIC_TABLE.fileDeleteDelayMs.inherits,
  TOPIC_TABLE.maxIndexSize.inherits,
  TOPIC_TABLE.indexIntervalBytes.inherits,
  TOPIC_TABLE.flushMessages.inherits,
  TOPIC_TABLE.flushMs.inherits,
  long(
    'log.flush.scheduler.interval.ms',
    LONG_MAX,
    'HIGH',
    'The time in ms between two checks for logs that must be fsynced.',
  ),
  int(
    'log.flush.offset.checkpoint.interval.ms',
    60000,
    'HIGH',
    'The time in ms between two writes of the file with the recovery points of all logs.',
    { check: atLeast(0) },
  ),
  int(
    'log.flush.start.offset.checkpoint.interval.ms',
    60000,
    'HIGH',
    'The time in ms between two writes of the file with the start offsets of all logs.',
    { check: atLeast(0) },
  ),
  TOPIC_TABLE.preallocate.inherits,
  TOPIC_TABLE.messageTimestampType.inherits,
  TOPIC_TABLE.messageTimestampBeforeMaxMs.inherits,
  TOPIC_TABLE.messageTimestampAfterMaxMs.inherits,
  TOPIC_TABLE.maxMessageBytes.inherits,
  TOPIC_TABLE.maxDecompressedMessageBytes.inherits,
  int(
    'batch.decompressed.max.bytes',
    134217728,
    'MEDIUM',
    "The maximum decompressed size in bytes of all records of a batch. The limit protects the broker's " +
      'memory, because it decompresses each batch to check it. A larger batch gets MESSAGE_TOO_LARGE. ' +
      'If one is stored nevertheless, the broker treats it as unreadable.',
    { check: between(16777216, 1073741824) },
  ),
  string(
    'log.compressed.batch.validation',
    'full',
    'MEDIUM',
    'How the broker checks a compressed batch of a producer. With full, it decompresses the batch and checks each ' +
      'record, as Apache Kafka does. With header, it checks only the header and the checksum. That takes much less ' +
      'CPU time, but a faulty producer can store a batch that consumers cannot read. A batch is still checked in ' +
      'full if it has an old format, lacks its maximum timestamp or must be recompressed, and if its topic is ' +
      'compacted, demands valid records, lowers max.decompressed.message.bytes or has a name that begins with _.',
    { check: oneOf('full', 'header') },
  ),
  TOPIC_TABLE.compressionType.inherits,
  TOPIC_TABLE.compressionGzipLevel.inherits,
  TOPIC_TABLE.compressionLz4Level.inherits,
  TOPIC_TABLE.compressionZstdLevel.inherits,
  int(
    'num.recovery.threads.per.data.dir',
    2,
    'HIGH',
    'The number of threads that load and close the logs of each directory.',
    { check: atLeast(1), ...THREADS },
  ),
  int(
    'num.replica.alter.log.dirs.threads',
    null,
    'HIGH',
    'The number of threads that move replicas between directories.',
    THREADS,
  ),
  long(
    'log.dir.failure.timeout.ms',
    30000,
    'LOW',
    'The time in ms after which a broker stops if it cannot report a failed directory to the controller.',
    {
      check: atLeast(1),
      status: noEffect(
        'every heartbeat names the failed directories, and the controller fences a broker that sends no heartbeats',
      ),
    },
  ),
  TOPIC_TABLE.localRetentionMs.inherits,
  TOPIC_TABLE.localRetentionBytes.inherits,
  boolean('log.cleaner.enable', true, 'MEDIUM', 'Whether logs with the policy compact are compacted.', {}),
  int(
    'log.cleaner.threads',
    1,
    'MEDIUM',
    'The number of logs that are compacted at the same time. The cores and the memory of the broker ' +
      'limit its worker threads.',
    { check: atLeast(0) },
  ),
  long(
    'log.cleaner.backoff.ms',
    15000,
    'MEDIUM',
    'The time in ms that the cleaner waits when there is nothing to compact.',
    { check: atLeast(0) },
  ),
  long(
    'log.cleaner.dedupe.buffer.size',
    134217728,
    'MEDIUM',
    'The memory in bytes for record keys, which all log.cleaner.threads share. Each key takes 12 bytes; a ' +
      'log with more keys than fit needs several passes.',
  ),
  int(
    'log.cleaner.io.buffer.size',
    524288,
    'MEDIUM',
    'The size in bytes of the buffers with which compaction reads and writes.',
    { check: atLeast(0) },
  ),
  double(
    'log.cleaner.io.buffer.load.factor',
    '0.9',
    'MEDIUM',
    'The fraction of log.cleaner.dedupe.buffer.size that keys may fill.',
  ),
  double(
    'log.cleaner.io.max.bytes.per.second',
    DOUBLE_MAX,
    'MEDIUM',
    'The limit on the reads and writes of compaction, in bytes per second.',
  ),
  TOPIC_TABLE.minCleanableDirtyRatio.inherits,
  TOPIC_TABLE.deleteRetentionMs.inherits,
  TOPIC_TABLE.minCompactionLagMs.inherits,
  TOPIC_TABLE.maxCompactionLagMs.inherits,
  int(
    'producer.id.expiration.ms',
    86400000,
    'LOW',
    'The time in ms without a write after which a producer is forgotten.',
    { check: atLeast(1) },
  ),
  int(
    'producer.id.expiration.check.interval.ms',
    600000,
    'LOW',
    'The time in ms between two checks for expired producer ids.',
    { check: atLeast(1), internal: true },
  ),
] as const;

import { anyOf, atLeast, between, betweenOr, oneOf } from '../validators.ts';
import {
  boolean,
  DOUBLE_MAX,
  double,
  int,
  type KeyDefinition,
  LONG_MAX,
  list,
  long,
  noEffect,
  string,
} from '../key-definition.ts';
import { INTERNAL, THREADS } from './statuses.ts';

const COMPRESSION_TYPES = ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'] as const;

/** Where and how records are stored. */
export const LOG_KEYS: readonly KeyDefinition[] = [
  list('log.dir', '/tmp/kafka-logs', 'HIGH', 'The directory for records, if log.dirs is not given.'),
  list('log.dirs', null, 'HIGH', 'The directories for records. The default is log.dir.'),
  list(
    'cordoned.log.dirs',
    '',
    'MEDIUM',
    'The directories of log.dirs that get no new partitions. * means all of them.',
  ),
  string(
    'log.durability',
    'page-cache',
    'HIGH',
    'The moment at which a write counts as done. With page-cache, the operating system has it, and replicas ' +
      'protect against the loss of a machine, as in Apache Kafka. With fsync, it is on the disk; simultaneous ' +
      'writes share one fsync.',
    { check: oneOf('page-cache', 'fsync') },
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
  int('log.segment.bytes', 1073741824, 'HIGH', 'The size in bytes of a segment file.', {
    check: atLeast(1048576),
  }),
  long(
    'log.roll.ms',
    null,
    'HIGH',
    'A new segment begins when the current one is this many ms old. The default is log.roll.hours.',
  ),
  int('log.roll.hours', 168, 'HIGH', 'A new segment begins when the current one is this many hours old.', {
    check: atLeast(1),
  }),
  long(
    'log.roll.jitter.ms',
    null,
    'HIGH',
    'Each segment ends earlier than log.roll.ms by a random time of up to this many ms. The default is ' +
      'log.roll.jitter.hours.',
  ),
  int(
    'log.roll.jitter.hours',
    0,
    'HIGH',
    'Each segment ends earlier by a random time of up to this many hours.',
    {
      check: atLeast(0),
    },
  ),
  long(
    'log.retention.ms',
    null,
    'HIGH',
    'The age in ms after which records may be deleted; -1 means never. The default is log.retention.minutes.',
  ),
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
    'The age in hours after which records may be deleted; -1 means never.',
  ),
  long(
    'log.retention.bytes',
    -1,
    'HIGH',
    'The size in bytes of a partition above which its oldest segments are deleted. -1 means no limit.',
  ),
  long(
    'log.retention.check.interval.ms',
    300000,
    'MEDIUM',
    'The time in ms between two checks for old segments.',
    {
      check: atLeast(1),
    },
  ),
  long(
    'log.initial.task.delay.ms',
    30000,
    'LOW',
    'The time in ms between the start and the first check for old segments.',
    {
      check: atLeast(0),
      internal: true,
      ...INTERNAL,
    },
  ),
  list(
    'log.cleanup.policy',
    'delete',
    'MEDIUM',
    'The treatment of old records: delete removes them, and compact keeps the last one of each key. Both may ' +
      'be given; an empty list keeps everything.',
    {
      check: anyOf('compact', 'delete'),
    },
  ),
  long(
    'log.segment.delete.delay.ms',
    60000,
    'HIGH',
    'The time in ms for which the files of a deleted segment stay on the disk.',
    {
      check: atLeast(0),
    },
  ),
  int('log.index.size.max.bytes', 10485760, 'MEDIUM', 'The maximum size in bytes of an index file.', {
    check: atLeast(4),
  }),
  int(
    'log.index.interval.bytes',
    4096,
    'MEDIUM',
    'An index gets one entry for about this many bytes of records.',
    {
      check: atLeast(0),
    },
  ),
  long(
    'log.flush.interval.messages',
    LONG_MAX,
    'HIGH',
    'A partition is fsynced when it has this many new records.',
    {
      check: atLeast(1),
    },
  ),
  long(
    'log.flush.interval.ms',
    null,
    'HIGH',
    'The longest time in ms before new records are fsynced. The default is log.flush.scheduler.interval.ms.',
  ),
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
    {
      check: atLeast(0),
    },
  ),
  int(
    'log.flush.start.offset.checkpoint.interval.ms',
    60000,
    'HIGH',
    'The time in ms between two writes of the file with the start offsets of all logs.',
    { check: atLeast(0) },
  ),
  boolean('log.preallocate', false, 'MEDIUM', 'Whether a new segment takes its whole size on disk at once.', {
    status: noEffect('segments grow as they are written'),
  }),
  string(
    'log.message.timestamp.type',
    'CreateTime',
    'MEDIUM',
    'Whether a record keeps the time of its producer (CreateTime) or gets that of the broker (LogAppendTime).',
    { check: oneOf('CreateTime', 'LogAppendTime') },
  ),
  long(
    'log.message.timestamp.before.max.ms',
    LONG_MAX,
    'MEDIUM',
    "A record is refused if its timestamp is more than this many ms behind the broker's clock. This applies " +
      'only with CreateTime.',
    { check: atLeast(0) },
  ),
  long(
    'log.message.timestamp.after.max.ms',
    3600000,
    'MEDIUM',
    "A record is refused if its timestamp is more than this many ms ahead of the broker's clock. This " +
      'applies only with CreateTime.',
    { check: atLeast(0) },
  ),
  int(
    'message.max.bytes',
    1048588,
    'HIGH',
    'The maximum size in bytes of a record batch, after compression.',
    {
      check: atLeast(0),
    },
  ),
  int(
    'max.decompressed.message.bytes',
    2147483639,
    'MEDIUM',
    'The maximum decompressed size in bytes of one record in a compressed batch. A larger record is refused ' +
      'with INVALID_RECORD.',
    { check: between(1, 2147483639) },
  ),
  int(
    'batch.decompressed.max.bytes',
    134217728,
    'MEDIUM',
    "The maximum decompressed size in bytes of all records of a batch. The limit protects the broker's " +
      'memory, because it decompresses each batch to check it.',
    { check: between(16777216, 1073741824) },
  ),
  string(
    'compression.type',
    'producer',
    'HIGH',
    'The codec of record batches on the disk. The value producer keeps the codec that the producer has used.',
    { check: oneOf(...COMPRESSION_TYPES) },
  ),
  int(
    'compression.gzip.level',
    -1,
    'MEDIUM',
    "The compression level if compression.type is gzip. -1 means gzip's default.",
    {
      check: betweenOr(1, 9, -1),
    },
  ),
  int('compression.lz4.level', 9, 'MEDIUM', 'The compression level if compression.type is lz4.', {
    check: between(1, 17),
  }),
  int('compression.zstd.level', 3, 'MEDIUM', 'The compression level if compression.type is zstd.', {
    check: between(-131072, 22),
  }),
  int(
    'num.recovery.threads.per.data.dir',
    2,
    'HIGH',
    'The number of threads that load and close the logs of each directory.',
    {
      check: atLeast(1),
      ...THREADS,
    },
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
  long(
    'log.local.retention.ms',
    -2,
    'MEDIUM',
    'The age in ms after which records that are in tiered storage leave the disk. -1 means never, and -2 ' +
      'means the same as the total retention.',
    { check: atLeast(-2) },
  ),
  long(
    'log.local.retention.bytes',
    -2,
    'MEDIUM',
    'The number of bytes of a tiered partition that stay on the disk. -1 means all, and -2 means the same as ' +
      'the total retention.',
    { check: atLeast(-2) },
  ),
  boolean('log.cleaner.enable', true, 'MEDIUM', 'Whether logs with the policy compact are compacted.', {}),
  int(
    'log.cleaner.threads',
    1,
    'MEDIUM',
    'The number of logs that are compacted at the same time. The broker uses at most one worker thread fewer ' +
      'than it has processors.',
    { check: atLeast(0) },
  ),
  long(
    'log.cleaner.backoff.ms',
    15000,
    'MEDIUM',
    'The time in ms that the cleaner waits when there is nothing to compact.',
    {
      check: atLeast(0),
    },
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
    {
      check: atLeast(0),
    },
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
  double(
    'log.cleaner.min.cleanable.ratio',
    '0.5',
    'MEDIUM',
    'A log is compacted when more than this fraction of its bytes has not been compacted yet.',
    {
      check: between(0, 1),
    },
  ),
  long(
    'log.cleaner.delete.retention.ms',
    86400000,
    'MEDIUM',
    'The time in ms that tombstones stay in a compacted log.',
    {
      check: atLeast(0),
    },
  ),
  long(
    'log.cleaner.min.compaction.lag.ms',
    0,
    'MEDIUM',
    'Compaction does not remove a record that is younger than this many ms.',
    {
      check: atLeast(0),
    },
  ),
  long(
    'log.cleaner.max.compaction.lag.ms',
    LONG_MAX,
    'MEDIUM',
    'A log is due for compaction when it has an uncompacted record that is older than this many ms.',
    { check: atLeast(1) },
  ),
  int(
    'producer.id.expiration.ms',
    86400000,
    'LOW',
    'The time in ms without a write after which a producer is forgotten.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'producer.id.expiration.check.interval.ms',
    600000,
    'LOW',
    'The time in ms between two checks for expired producer ids.',
    { check: atLeast(1), internal: true },
  ),
];

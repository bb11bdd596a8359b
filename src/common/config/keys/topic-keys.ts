import {
  boolean,
  double,
  int,
  type KeyDefinition,
  type KeyType,
  LONG_MAX,
  list,
  long,
  noEffect,
  string,
} from './key-definition.ts';
import { anyOf, atLeast, between, betweenOr, oneOf, throttledReplicas } from './validators.ts';

/** A configuration key of a topic. */
export interface TopicKeyDefinition<
  Name extends string = string,
  Type extends KeyType = KeyType,
  Inherits = KeyDefinition | undefined,
> extends KeyDefinition<Name, Type> {
  /** The broker's key that gives the default, if there is one (the strongest, see `brokerKeyFallbacks`). */
  readonly inherits: Inherits;
  /** Apache Kafka does not have the key, and would refuse it. So DescribeConfigs shows it only where it is set. */
  readonly isOdradekOnly: boolean;
  /** A mirror copies the value from its source. False for replication, the tier, the disks and the cluster's state. */
  readonly isMirrored: boolean;
  /** `odradek migrate check` warns of each key of our own that a topic uses. This replaces its general words. */
  readonly wayBack?: WayBack;
}

/** The warning for a topic that relies on a key which Apache Kafka ignores. */
export interface WayBack {
  readonly difference: string;
  /** Continues the sentence "Before a node goes back to Apache Kafka, ". */
  readonly advice: string;
}

/** The flags of a row. A key of Apache Kafka is mirrored by default, and a key of our own must say whether it is. */
type TopicKeyFlags =
  | { readonly isOdradekOnly?: false; readonly isMirrored?: boolean }
  | { readonly isOdradekOnly: true; readonly isMirrored: boolean; readonly wayBack?: WayBack };

const DEFAULT_FLAGS = { isOdradekOnly: false, isMirrored: true } as const;

/** Defines the topic key `name` and its synonym on the broker. They share type, limits, default and documentation. */
function inherited<Name extends string, BrokerName extends string, Type extends KeyType>(
  name: Name,
  brokerKey: KeyDefinition<BrokerName, Type>,
  changes: Partial<Pick<KeyDefinition, 'defaultText' | 'validator' | 'documentation'>> & TopicKeyFlags = {},
): TopicKeyDefinition<Name, Type, KeyDefinition<BrokerName, Type>> {
  const inherits = { ...brokerKey, updateMode: 'cluster-wide' } as const;
  return { ...inherits, importance: 'MEDIUM', ...DEFAULT_FLAGS, ...changes, name, inherits };
}

/** Defines a topic key that has no synonym on the broker. */
function own<Name extends string, Type extends KeyType>(
  key: KeyDefinition<Name, Type>,
  flags: TopicKeyFlags = {},
): TopicKeyDefinition<Name, Type, undefined> {
  return { ...key, ...DEFAULT_FLAGS, ...flags, updateMode: 'cluster-wide', inherits: undefined };
}

export const COMPRESSION_TYPES = ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'] as const;
/** The longest `delivery.delay.ms`: a year. */
export const DELAY_MAX_MS = 365 * 86_400_000;

/** The keys of topics, each under the name of its field in `LogConfig`. Every row needs a default. */
export const TOPIC_TABLE = {
  segmentBytes: inherited(
    'segment.bytes',
    int('log.segment.bytes', 1073741824, 'HIGH', 'The size in bytes of a segment file.', {
      check: atLeast(1048576),
    }),
  ),
  segmentMs: inherited(
    'segment.ms',
    long(
      'log.roll.ms',
      null,
      'HIGH',
      'A new segment begins when the current one is this many ms old. The default is log.roll.hours.',
    ),
    {
      defaultText: '604800000',
      validator: atLeast(1),
      documentation: 'A new segment begins when the current one is this many ms old.',
    },
  ),
  segmentJitterMs: inherited(
    'segment.jitter.ms',
    long(
      'log.roll.jitter.ms',
      null,
      'HIGH',
      'Each segment ends earlier than log.roll.ms by a random time of up to this many ms. The default is ' +
        'log.roll.jitter.hours.',
    ),
    {
      defaultText: '0',
      validator: atLeast(0),
      documentation: 'Each segment ends earlier than segment.ms by a random time of up to this many ms.',
    },
  ),
  maxIndexSize: inherited(
    'segment.index.bytes',
    int('log.index.size.max.bytes', 10485760, 'MEDIUM', 'The maximum size in bytes of an index file.', {
      check: atLeast(4),
    }),
  ),
  flushMessages: inherited(
    'flush.messages',
    long(
      'log.flush.interval.messages',
      LONG_MAX,
      'HIGH',
      'A partition is fsynced when it has this many new records.',
      { check: atLeast(1) },
    ),
    { isMirrored: false },
  ),
  flushMs: inherited(
    'flush.ms',
    long(
      'log.flush.interval.ms',
      null,
      'HIGH',
      'The longest time in ms before new records are fsynced. The default is log.flush.scheduler.interval.ms.',
    ),
    {
      defaultText: '9223372036854775807',
      validator: atLeast(0),
      documentation: 'The longest time in ms before new records are fsynced.',
      isMirrored: false,
    },
  ),
  retentionBytes: inherited(
    'retention.bytes',
    long(
      'log.retention.bytes',
      -1,
      'HIGH',
      'The size in bytes of a partition above which its oldest segments are deleted. -1 means no limit.',
    ),
  ),
  retentionMs: inherited(
    'retention.ms',
    long(
      'log.retention.ms',
      null,
      'HIGH',
      'The age in ms after which records may be deleted; -1 means never. The default is log.retention.minutes.',
    ),
    {
      defaultText: '604800000',
      validator: atLeast(-1),
      documentation: 'The age in ms after which records may be deleted; -1 means never.',
    },
  ),
  localRetentionBytes: inherited(
    'local.retention.bytes',
    long(
      'log.local.retention.bytes',
      -2,
      'MEDIUM',
      'The number of bytes of a tiered partition that stay on the disk. -1 means all, and -2 means the same as ' +
        'the total retention.',
      { check: atLeast(-2) },
    ),
    { isMirrored: false },
  ),
  localRetentionMs: inherited(
    'local.retention.ms',
    long(
      'log.local.retention.ms',
      -2,
      'MEDIUM',
      'The age in ms after which records that are in tiered storage leave the disk. -1 means never, and -2 ' +
        'means the same as the total retention.',
      { check: atLeast(-2) },
    ),
    { isMirrored: false },
  ),
  remoteStorageEnable: own(
    boolean(
      'remote.storage.enable',
      false,
      'MEDIUM',
      'Whether old segments of the topic go to tiered storage.',
    ),
    { isMirrored: false },
  ),
  remoteCopyDisable: own(
    boolean(
      'remote.log.copy.disable',
      false,
      'MEDIUM',
      'Whether copying to tiered storage is stopped. The stored segments are still read, and expire.',
    ),
    { isMirrored: false },
  ),
  remoteDeleteOnDisable: own(
    boolean(
      'remote.log.delete.on.disable',
      false,
      'MEDIUM',
      'Whether the records in tiered storage are deleted while remote.storage.enable is false.',
    ),
    { isMirrored: false },
  ),
  remoteCopyLagMs: inherited(
    'remote.copy.lag.ms',
    long(
      'log.remote.copy.lag.ms',
      0,
      'MEDIUM',
      'A closed segment is copied to the store when it is this many ms old, or earlier if its lag in bytes is ' +
        'reached. 0 means at once, and -1 means the local retention in ms.',
      { check: atLeast(-1) },
    ),
    { isMirrored: false },
  ),
  remoteCopyLagBytes: inherited(
    'remote.copy.lag.bytes',
    long(
      'log.remote.copy.lag.bytes',
      -1,
      'MEDIUM',
      'A closed segment is copied to the store when this many bytes follow it, or earlier if its lag in ms has ' +
        'passed. -1 means the local retention in bytes.',
      { check: atLeast(-1) },
    ),
    { isMirrored: false },
  ),
  maxMessageBytes: inherited(
    'max.message.bytes',
    int(
      'message.max.bytes',
      1048588,
      'HIGH',
      'The maximum size in bytes of a record batch, after compression.',
      { check: atLeast(0) },
    ),
  ),
  maxDecompressedMessageBytes: inherited(
    'max.decompressed.message.bytes',
    int(
      'max.decompressed.message.bytes',
      2147483639,
      'MEDIUM',
      'The maximum decompressed size in bytes of one record in a compressed batch. A larger record is refused ' +
        'with INVALID_RECORD.',
      { check: between(1, 2147483639) },
    ),
  ),
  indexIntervalBytes: inherited(
    'index.interval.bytes',
    int(
      'log.index.interval.bytes',
      4096,
      'MEDIUM',
      'An index gets one entry for about this many bytes of records.',
      { check: atLeast(0) },
    ),
  ),
  fileDeleteDelayMs: inherited(
    'file.delete.delay.ms',
    long(
      'log.segment.delete.delay.ms',
      60000,
      'HIGH',
      'The time in ms for which the files of a deleted segment stay on the disk.',
      { check: atLeast(0) },
    ),
    { isMirrored: false },
  ),
  deleteRetentionMs: inherited(
    'delete.retention.ms',
    long(
      'log.cleaner.delete.retention.ms',
      86400000,
      'MEDIUM',
      'The time in ms that tombstones stay in a compacted log.',
      { check: atLeast(0) },
    ),
  ),
  minCompactionLagMs: inherited(
    'min.compaction.lag.ms',
    long(
      'log.cleaner.min.compaction.lag.ms',
      0,
      'MEDIUM',
      'Compaction does not remove a record that is younger than this many ms.',
      { check: atLeast(0) },
    ),
  ),
  maxCompactionLagMs: inherited(
    'max.compaction.lag.ms',
    long(
      'log.cleaner.max.compaction.lag.ms',
      LONG_MAX,
      'MEDIUM',
      'A log is due for compaction when it has an uncompacted record that is older than this many ms.',
      { check: atLeast(1) },
    ),
  ),
  minCleanableDirtyRatio: inherited(
    'min.cleanable.dirty.ratio',
    double(
      'log.cleaner.min.cleanable.ratio',
      '0.5',
      'MEDIUM',
      'A log is compacted when more than this fraction of its bytes has not been compacted yet.',
      { check: between(0, 1) },
    ),
  ),
  cleanupPolicy: inherited(
    'cleanup.policy',
    list(
      'log.cleanup.policy',
      'delete',
      'MEDIUM',
      'The treatment of old records: delete removes them, and compact keeps the last one of each key. Both may ' +
        'be given; an empty list keeps everything.',
      { check: anyOf('compact', 'delete') },
    ),
  ),
  uncleanLeaderElection: inherited(
    'unclean.leader.election.enable',
    boolean(
      'unclean.leader.election.enable',
      false,
      'HIGH',
      'Whether a replica that is not in sync may become the leader when no other can. That can lose records.',
    ),
    { isMirrored: false },
  ),
  minInsyncReplicas: inherited(
    'min.insync.replicas',
    int(
      'min.insync.replicas',
      1,
      'HIGH',
      'A write with acks=all is refused if fewer replicas than this are in sync. In a cluster that was created ' +
        'without this key, it is 2 for topics with three or more replicas.',
      {
        check: atLeast(1),
        ownDefault: {
          kafka: '1',
          here: '2 for topics with three or more replicas, in a new cluster',
          reason: 'The last replica in sync must not acknowledge alone.',
          isOnlyForNewClusters: true,
        },
      },
    ),
    { isMirrored: false },
  ),
  compressionType: inherited(
    'compression.type',
    string(
      'compression.type',
      'producer',
      'HIGH',
      'The codec of record batches on the disk. The value producer keeps the codec that the producer has used.',
      { check: oneOf(...COMPRESSION_TYPES) },
    ),
  ),
  compressionGzipLevel: inherited(
    'compression.gzip.level',
    int(
      'compression.gzip.level',
      -1,
      'MEDIUM',
      "The compression level if compression.type is gzip. -1 means gzip's default.",
      { check: betweenOr(1, 9, -1) },
    ),
  ),
  compressionLz4Level: inherited(
    'compression.lz4.level',
    int('compression.lz4.level', 9, 'MEDIUM', 'The compression level if compression.type is lz4.', {
      check: between(1, 17),
    }),
  ),
  compressionZstdLevel: inherited(
    'compression.zstd.level',
    int('compression.zstd.level', 3, 'MEDIUM', 'The compression level if compression.type is zstd.', {
      check: between(-131072, 22),
    }),
  ),
  preallocate: inherited(
    'preallocate',
    boolean(
      'log.preallocate',
      false,
      'MEDIUM',
      'Whether a new segment takes its whole size on disk at once.',
      {
        status: noEffect('segments grow as they are written'),
      },
    ),
    { isMirrored: false },
  ),
  messageTimestampType: inherited(
    'message.timestamp.type',
    string(
      'log.message.timestamp.type',
      'CreateTime',
      'MEDIUM',
      'Whether a record keeps the time of its producer (CreateTime) or gets that of the broker (LogAppendTime).',
      { check: oneOf('CreateTime', 'LogAppendTime') },
    ),
  ),
  messageTimestampBeforeMaxMs: inherited(
    'message.timestamp.before.max.ms',
    long(
      'log.message.timestamp.before.max.ms',
      LONG_MAX,
      'MEDIUM',
      "A record is refused if its timestamp is more than this many ms behind the broker's clock. This applies " +
        'only with CreateTime.',
      { check: atLeast(0) },
    ),
  ),
  messageTimestampAfterMaxMs: inherited(
    'message.timestamp.after.max.ms',
    long(
      'log.message.timestamp.after.max.ms',
      3600000,
      'MEDIUM',
      "A record is refused if its timestamp is more than this many ms ahead of the broker's clock. This " +
        'applies only with CreateTime.',
      { check: atLeast(0) },
    ),
  ),
  deliveryDelayMs: own(
    long(
      'delivery.delay.ms',
      0,
      'MEDIUM',
      'Consumers get a record this many ms after its append. Above 0, records get the time of the broker, as with ' +
        'message.timestamp.type=LogAppendTime.',
      { check: between(0, DELAY_MAX_MS) },
    ),
    {
      isOdradekOnly: true,
      isMirrored: true,
      wayBack: {
        difference: 'Odradek delays the records of these topics, and Apache Kafka delivers them at once',
        advice: 'stop their producers, let the records become due, and delete delivery.delay.ms',
      },
    },
  ),
  isFactorChosen: own(
    boolean(
      'replication.factor.chosen',
      false,
      'LOW',
      'The controller sets this when somebody lowers the replication factor of a topic that would get replicas on ' +
        'further brokers. The topic then stays as it is.',
    ),
    {
      isOdradekOnly: true,
      isMirrored: false,
      wayBack: {
        difference:
          'Odradek remembers that somebody has lowered the replication factor, and Apache Kafka has no such key',
        advice: 'remove replication.factor.chosen from these topics when the last broker has moved',
      },
    },
  ),
  restoreMark: own(
    string(
      'backup.restore.in.progress',
      '',
      'LOW',
      "'odradek topic restore' keeps its restore point here, and removes the key when the topic is complete. Until " +
        'then clients cannot read or write the topic, and it is not backed up.',
    ),
    {
      isOdradekOnly: true,
      isMirrored: false,
      wayBack: {
        difference: 'Odradek keeps clients out of topics that are being restored, and Apache Kafka does not',
        advice: 'let the restore finish, or delete these topics',
      },
    },
  ),
  isRetentionPaused: own(
    boolean(
      'backup.retention.paused',
      false,
      'LOW',
      "'odradek topic restore' sets this if retention.ms would soon delete restored records. Delete the key " +
        'to resume retention.',
    ),
    { isOdradekOnly: true, isMirrored: false },
  ),
  mirrorState: own(
    string(
      'odradek.mirror.state',
      '',
      'LOW',
      "The controller sets it on the topics of a mirror, which are read-only. 'odradek mirror promote' removes it.",
    ),
    {
      isOdradekOnly: true,
      isMirrored: false,
      wayBack: {
        difference: 'a mirror fills these topics, and Apache Kafka has no mirrors',
        advice: 'promote the mirror and delete it',
      },
    },
  ),
  leaderReplicationThrottledReplicas: own(
    list(
      'leader.replication.throttled.replicas',
      '',
      'MEDIUM',
      'The replicas whose replication is throttled while they lead.',
      { check: throttledReplicas },
    ),
    { isMirrored: false },
  ),
  followerReplicationThrottledReplicas: own(
    list(
      'follower.replication.throttled.replicas',
      '',
      'MEDIUM',
      'The replicas whose replication is throttled while they follow.',
      { check: throttledReplicas },
    ),
    { isMirrored: false },
  ),
} as const;

/** The ways to name the subject of a key or value, by the classes of Confluent's serializers. */
export const SUBJECT_STRATEGIES = {
  topic: 'io.confluent.kafka.serializers.subject.TopicNameStrategy',
  record: 'io.confluent.kafka.serializers.subject.RecordNameStrategy',
  topicRecord: 'io.confluent.kafka.serializers.subject.TopicRecordNameStrategy',
} as const;

const CHECKS_RECORDS: TopicKeyFlags = {
  isOdradekOnly: true,
  isMirrored: true,
  wayBack: {
    difference:
      'Odradek checks records against the topic _schemas of this cluster, and Apache Kafka checks none',
    advice: "delete the topics' keys for schema validation. Until then, see that _schemas has their schemas",
  },
};

function recordCheckKeys<Part extends 'key' | 'value'>(part: Part) {
  return [
    own(
      boolean(
        `confluent.${part}.schema.validation`,
        false,
        'MEDIUM',
        `Whether each ${part} must name a schema that the registry has under the topic's subject.`,
      ),
      CHECKS_RECORDS,
    ),
    own(
      string(
        `confluent.${part}.subject.name.strategy`,
        SUBJECT_STRATEGIES.topic,
        'MEDIUM',
        `How the subject of a ${part} is named: after the topic, the record's type, or both.`,
        { check: oneOf(...Object.values(SUBJECT_STRATEGIES)) },
      ),
      { isOdradekOnly: true, isMirrored: true },
    ),
    own(
      boolean(
        `${part}.schema.bytes.validation`,
        false,
        'MEDIUM',
        `Whether each ${part} must name a schema of the topic's subject, and its bytes must fit that schema.`,
      ),
      CHECKS_RECORDS,
    ),
  ] as const;
}

export const SCHEMA_CONTEXT_KEY = 'confluent.schema.validation.context.name';

const RECORD_CHECK_KEYS = [
  ...recordCheckKeys('key'),
  ...recordCheckKeys('value'),
  own(
    string(
      SCHEMA_CONTEXT_KEY,
      'default',
      'MEDIUM',
      "The registry context of the topic's schemas. `default` is the default context if it has the subject, " +
        'and otherwise the context that had the subject first.',
      {
        check: {
          allowed: 'default, a context such as .prod, or a dot for the default context',
          accepts: value => /^(default|\.[\w.-]{0,127})$/.test(String(value)),
        },
      },
    ),
    { isOdradekOnly: true, isMirrored: true },
  ),
] as const;

/** The keys by which a topic demands valid records. Apache Kafka does not have them. */
export const RECORD_CHECK_KEY_NAMES: ReadonlySet<string> = new Set(RECORD_CHECK_KEYS.map(({ name }) => name));

/** The keys of topics that have no field in `LogConfig`. */
const KEYS_WITHOUT_FIELD = [
  ...RECORD_CHECK_KEYS,
  own(
    boolean(
      'errors.deadletterqueue.group.enable',
      false,
      'MEDIUM',
      'Whether share groups may use the topic as their dead-letter topic.',
    ),
  ),
  own(
    int(
      'internal.segment.bytes',
      null,
      'MEDIUM',
      'The same as segment.bytes, but without its lower limit. It is meant for tests.',
      { internal: true },
    ),
    { isMirrored: false },
  ),
] as const;

export type TopicKey = (typeof TOPIC_TABLE)[keyof typeof TOPIC_TABLE] | (typeof KEYS_WITHOUT_FIELD)[number];

/** Every configuration key of topics by name, in alphabetical order. */
export const TOPIC_KEYS: ReadonlyMap<string, TopicKey> = new Map(
  [...Object.values(TOPIC_TABLE), ...KEYS_WITHOUT_FIELD]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(key => [key.name, key]),
);

/** The keys of topics that Apache Kafka does not have. */
export const OWN_TOPIC_KEY_NAMES: ReadonlySet<string> = new Set(
  [...KEYS_WITHOUT_FIELD, ...Object.values(TOPIC_TABLE)]
    .filter(key => key.isOdradekOnly)
    .map(({ name }) => name),
);

/** The text that a topic with `own` values has set for a key; `undefined` if it has set none. */
export function topicText(own: ReadonlyMap<string, string>, name: TopicKey['name']): string | undefined {
  return own.get(name);
}

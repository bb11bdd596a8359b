import type { COMPRESSION_TYPES, TOPIC_TABLE } from '../keys/topic-keys.ts';

type Table = typeof TOPIC_TABLE;

interface ValueOfType extends Record<'INT' | 'SHORT' | 'LONG' | 'DOUBLE', number> {
  BOOLEAN: boolean;
  STRING: string;
  LIST: readonly string[];
}

/** The parsed value of each row of the table of topic keys. */
export type TopicValues = { readonly [Field in keyof Table]: ValueOfType[Table[Field]['type']] };

/**
 * The configuration of one log: the topic's own values over the broker's defaults, with a field for each row of
 * {@link TOPIC_TABLE}. Sizes are bytes, durations ms. "Never" is a number past 2^53 (a LONG of Kafka's may be 2^63-1),
 * so compare and subtract, and write none to disk.
 */
export interface LogConfig extends Omit<TopicValues, 'cleanupPolicy'> {
  readonly cleanupPolicy: ReadonlySet<'delete' | 'compact'>;
  readonly compressionType: (typeof COMPRESSION_TYPES)[number];
  readonly messageTimestampType: 'CreateTime' | 'LogAppendTime';
  /**
   * `page-cache`: a write is acknowledged when the operating system has it, as in Kafka. `fsync`: when it is on disk;
   * all writes of one turn share an fsync.
   */
  readonly durability: 'page-cache' | 'fsync';
  /**
   * Whether `retention.ms` is set, for the topic or the broker. Then only timestamps count, as in Kafka. Otherwise a
   * segment also stays that long after its last write.
   */
  readonly isRetentionSet: boolean;
  /** `log.compressed.batch.validation`, or `full` if the topic makes demands on single records. */
  readonly compressedBatchValidation: 'full' | 'header';
  /** `batch.decompressed.max.bytes` */
  readonly maxDecompressedBatchBytes: number;
  /**
   * The topic keys whose stored value cannot be read. While there is one, the log is not compacted, and
   * its total and local retention are -1. An unreadable `cleanup.policy` is empty.
   */
  readonly unreadableKeys: readonly string[];
}

/** Whether the cleaner may compact a log with this configuration. */
export function allowsCompaction({ cleanupPolicy, unreadableKeys, remoteStorageEnable }: LogConfig): boolean {
  return cleanupPolicy.has('compact') && unreadableKeys.length === 0 && !remoteStorageEnable;
}

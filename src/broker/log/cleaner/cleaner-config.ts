import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** The configuration of the log cleaner. It can change at any time. */
export interface CleanerConfig {
  /** The number of logs that are compacted at the same time. */
  readonly threads: number;
  /** The memory for the offset maps of all threads together, in bytes. */
  readonly dedupeBufferSize: number;
  /** The highest share of a map's slots that may be used, up to 1. */
  readonly dedupeBufferLoadFactor: number;
  /** The memory for read and write buffers of all threads together, in bytes. */
  readonly ioBufferSize: number;
  /** The limit for bytes read and written per second, by all threads together. */
  readonly maxBytesPerSecond: number;
  /** The time between two checks when there is nothing to compact. */
  readonly backoffMs: number;
}

export function cleanerConfigOf(config: KafkaConfig): CleanerConfig {
  return {
    threads: config.boolean('log.cleaner.enable') ? config.int('log.cleaner.threads') : 0,
    dedupeBufferSize: config.long('log.cleaner.dedupe.buffer.size'),
    dedupeBufferLoadFactor: config.double('log.cleaner.io.buffer.load.factor'),
    ioBufferSize: config.int('log.cleaner.io.buffer.size'),
    maxBytesPerSecond: config.double('log.cleaner.io.max.bytes.per.second'),
    backoffMs: config.long('log.cleaner.backoff.ms'),
  };
}

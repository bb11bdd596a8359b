import { add64, diff64, type Offset } from '../base/int64.ts';
import { LimitedLogger, type Logger } from '../base/logger.ts';
import { MalformedError } from '../base/byte-reader.ts';
import { Errors, errorName, KafkaError } from '../protocol/errors.ts';
import { batchesOf } from '../record/record-batch.ts';
import { RecordBatchBuilder } from '../record/record-batch-builder.ts';
import type { Runtime } from '../runtime/runtime.ts';
import type { DeadLetterCause } from './record-state.ts';
import type { ShareGroupConfig } from './share-group-config.ts';
import type { ShareLog, ShareTopicPartition } from './share-log.ts';

/** Records that a share group has given up. */
export interface DeadLetters {
  readonly groupId: string;
  readonly source: ShareTopicPartition;
  readonly log: ShareLog;
  readonly firstOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  readonly deliveryCount: number;
  readonly cause: DeadLetterCause;
}

/** A topic to which dead letters are written. */
export interface DeadLetterTopic {
  readonly partitionCount: number;
  /** `errors.deadletterqueue.group.enable` */
  readonly isEnabled: boolean;
  readonly maxMessageBytes: number;
}

/** The topics of the cluster, for dead letters. */
export interface DeadLetterTopics {
  /** `errors.deadletterqueue.topic.name.prefix` */
  readonly namePrefix: string;
  /** `errors.deadletterqueue.auto.create.topics.enable` */
  readonly createsTopics: boolean;
  find(topic: string): DeadLetterTopic | undefined;
  /** Resolves when the topic exists. Rejects with KafkaError. */
  create(topic: string): Promise<void>;
  /** Appends a batch with acks=all. Rejects with KafkaError. */
  append(topic: string, partition: number, records: Buffer): Promise<void>;
  close(): void;
}

const HEADER = '__dlq.errors.';
const MESSAGES: Readonly<Record<DeadLetterCause, string>> = {
  rejected: 'Offset rejected by client.',
  exhausted: 'Offset delivery count exceeded the threshold.',
};

const ATTEMPTS_MAX = 5;
const BACKOFF_MS = 1_000;
const BACKOFF_MAX_MS = 30_000;
const LOG_PERIOD_MS = 10_000;
/** The most data of the source that is read for one batch of dead letters. */
const READ_BYTES = 1024 * 1024;

/** Errors that may pass, for which a batch is sent again. */
const PASSING: ReadonlySet<number> = new Set([
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.LEADER_NOT_AVAILABLE,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
  Errors.NOT_ENOUGH_REPLICAS,
  Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  Errors.THROTTLING_QUOTA_EXCEEDED,
]);

type Copies = ReadonlyMap<Offset, { readonly key: Buffer | null; readonly value: Buffer | null }>;

/**
 * Writes the records that share groups give up to the dead-letter topics of the groups (KIP-1191): one record for each
 * offset, with headers that tell where it comes from, in the partition with the number of the source partition modulo
 * the number of partitions.
 */
export class DeadLetterQueue {
  private readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  private readonly topics: DeadLetterTopics;

  constructor(runtime: Runtime, logger: Logger, topics: DeadLetterTopics) {
    this.runtime = runtime;
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.topics = topics;
  }

  /** Resolves when the records are written, or when they cannot be: the log tells why. */
  async send(letters: DeadLetters, config: ShareGroupConfig): Promise<void> {
    try {
      const topic = await this.topicFor(config.deadLetterTopic);
      const partition = letters.source.partition % topic.partitionCount;
      for (let from = letters.firstOffset; from <= letters.lastOffset; ) {
        const copies = config.copiesDeadLetters ? await copiesOf(letters, from) : new Map();
        const { records, next } = this.batchFrom(letters, from, copies, topic.maxMessageBytes);
        await this.retry(() => this.topics.append(config.deadLetterTopic, partition, records));
        from = next;
      }
    } catch (error) {
      this.logger.error(
        letters.groupId,
        'records of a share group could not be written to its dead-letter topic',
        {
          group: letters.groupId,
          topic: config.deadLetterTopic,
          error: error instanceof KafkaError ? `${errorName(error.code)}: ${error.message}` : String(error),
        },
      );
    }
  }

  close(): void {
    this.topics.close();
  }

  private async topicFor(name: string): Promise<DeadLetterTopic> {
    const { namePrefix, createsTopics } = this.topics;
    const refuse = (message: string) => new KafkaError(Errors.INVALID_CONFIG, message);
    if (name === '') throw refuse('errors.deadletterqueue.topic.name of the group is empty');
    if (name.startsWith('__')) throw refuse('the name of a dead-letter topic must not begin with __');
    if (!name.startsWith(namePrefix)) {
      throw refuse(`errors.deadletterqueue.topic.name.prefix asks for names that begin with ${namePrefix}`);
    }
    if (this.topics.find(name) === undefined) {
      if (!createsTopics) {
        throw refuse(
          'the topic does not exist, and errors.deadletterqueue.auto.create.topics.enable is false',
        );
      }
      await this.retry(() => this.topics.create(name));
    }
    return this.retry(async () => {
      const topic = this.topics.find(name);
      if (topic === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION);
      if (!topic.isEnabled) throw refuse('errors.deadletterqueue.group.enable of the topic is false');
      return topic;
    });
  }

  private async retry<Result>(attempt: () => Promise<Result>): Promise<Result> {
    for (let backoffMs = BACKOFF_MS, attempts = 1; ; attempts++) {
      try {
        return await attempt();
      } catch (error) {
        const mayPass = error instanceof KafkaError && PASSING.has(error.code);
        if (!mayPass || attempts >= ATTEMPTS_MAX) throw error;
      }
      await new Promise<void>(resolve => this.runtime.timers.after(backoffMs, resolve));
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MAX_MS);
    }
  }

  /** A batch with as many dead letters as `maxBytes` allow, one at least. */
  private batchFrom(letters: DeadLetters, from: Offset, copies: Copies, maxBytes: number) {
    const builder = new RecordBatchBuilder();
    const timestamp = this.runtime.clock.wallMs();
    let offset = from;
    for (; offset <= letters.lastOffset; offset = add64(offset, 1)) {
      const copy = copies.get(offset);
      const record = {
        timestamp,
        key: copy?.key ?? null,
        value: copy?.value ?? null,
        headers: headersOf(letters, offset),
      };
      if (builder.count > 0 && builder.sizeInBytes + builder.sizeOf(record) > maxBytes) break;
      builder.append(record);
    }
    return { records: builder.build(), next: offset };
  }
}

function headersOf({ groupId, source, deliveryCount, cause }: DeadLetters, offset: Offset) {
  const values = {
    topic: source.topic,
    partition: source.partition,
    offset,
    group: groupId,
    'delivery.count': deliveryCount,
    message: MESSAGES[cause],
  };
  return Object.entries(values).map(([name, value]) => ({
    key: HEADER + name,
    value: Buffer.from(String(value)),
  }));
}

/** The keys and values of records from `from` on, as far as one read goes. Records that are gone are left out. */
async function copiesOf({ log, lastOffset }: DeadLetters, from: Offset): Promise<Copies> {
  const copies = new Map<Offset, { readonly key: Buffer | null; readonly value: Buffer | null }>();
  try {
    const { slices } = log.read(from, READ_BYTES, 'highWatermark', true);
    for (const slice of slices) {
      for (const batch of batchesOf(await slice.load())) {
        if (batch.isControlBatch || batch.baseOffset > lastOffset) continue;
        for (const { offset, key, value } of batch.records()) {
          if (offset >= from && diff64(offset, lastOffset) <= 0) copies.set(offset, { key, value });
        }
      }
    }
  } catch (error) {
    // The dead letters have their headers in any case.
    if (!(error instanceof KafkaError) && !(error instanceof MalformedError)) throw error;
  }
  return copies;
}

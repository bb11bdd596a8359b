import { groupBy } from '../../base/collections/lists.ts';
import type { Offset } from '../../base/int64.ts';
import type { CompressionType } from '../../compression/compression-type.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { PRODUCE } from '../../protocol/messages/00-produce.ts';
import { INIT_PRODUCER_ID } from '../../protocol/messages/22-init-producer-id.ts';
import {
  incrementSequence,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  type RecordInput,
} from '../../record/record.ts';
import { RecordBatchBuilder } from '../../record/record-batch-builder.ts';
import { type ClusterClient, failOn, RefusedError, topLevel } from '../cluster/cluster-client.ts';
import { partitionForKey } from './partitioner.ts';
import type { ProducerIdentity, ProducerTransaction } from './producer-transaction.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';

export interface ProducerOptions {
  /** -1 (default): a write succeeds when all in-sync replicas have it. 1: when the leader has it. */
  readonly acks?: -1 | 1;
  readonly compression?: CompressionType;
  /** How long a batch is retried. */
  readonly timeoutMs?: number;
  /** If set, records are written in its transactions. The caller commits them. */
  readonly transaction?: ProducerTransaction | undefined;
  /** If set, it is called for each record that is refused for its size or content. The other records are written. */
  readonly onRefused?: ((record: RecordInput, error: KafkaError) => void) | undefined;
  /** If set, it is called for each written batch, and `send` rejects only when all partitions have their result. */
  readonly onWritten?: ((batch: WrittenBatch) => void) | undefined;
}

/** A record with an optional partition. Without one, the key decides. */
export interface RoutedRecord extends RecordInput {
  readonly partition?: number | undefined;
}

/** Records that have been written at consecutive offsets. */
export interface WrittenBatch extends TopicPartition {
  readonly records: readonly RecordInput[];
  /** The offset of the first record; -1 if the broker did not report it. */
  readonly firstOffset: Offset;
}

interface Batch extends TopicPartition {
  readonly records: readonly RecordInput[];
}

/** The uncompressed size of a batch. A batch that exceeds `max.message.bytes` is split in half and sent again. */
const BATCH_BYTES = 128 * 1024;
const RETRY_TIMEOUT_MS = 30_000;
/** Version 13 identifies topics by id. */
const LAST_VERSION_WITH_NAMES = 12;
/** From 12 on the broker adds partitions to a transaction, and expects a new epoch for each (KIP-890). */
const LAST_VERSION_OF_ADDED = 11;
/** Just below the default of `socket.request.max.bytes`: a broker answers a larger request by closing the connection. */
const REQUEST_MAX_BYTES = 100 * 1024 * 1024 - 1024;

const TOO_LARGE: ReadonlySet<number> = new Set([Errors.MESSAGE_TOO_LARGE, Errors.RECORD_LIST_TOO_LARGE]);
/** Errors that a single record of a batch can cause. */
const OF_ONE_RECORD: ReadonlySet<number> = new Set([
  ...TOO_LARGE,
  Errors.INVALID_RECORD,
  Errors.INVALID_TIMESTAMP,
]);

/** Writes records to one topic, in order. It is idempotent if `acks` is -1 and the cluster grants a producer id. */
export class RecordProducer {
  private readonly client: ClusterClient;
  private readonly topic: string;
  private readonly options: ProducerOptions;
  private readonly leaders: TopicLeaders;
  private identity: ProducerIdentity | undefined;
  /** The next sequence by partition. */
  private readonly sequences = new Map<number, number>();
  /** Chooses the partition for records without a key. It advances with each call of {@link send}. */
  private turn: number;

  constructor(client: ClusterClient, topic: string, options: ProducerOptions = {}) {
    this.client = client;
    this.topic = topic;
    this.options = options;
    this.leaders = new TopicLeaders(client, [topic], { mayCreate: true });
    this.turn = client.runtime.random.bytes(4).readUInt32BE();
  }

  /** The number of partitions of the topic, which is created if the brokers do so on demand. */
  async partitionCount(): Promise<number> {
    if (this.identity === undefined) await this.start();
    return this.leaders.partitions.length;
  }

  /** Writes records and resolves to their offsets. Rejects with `KafkaError`; some records may be written then. */
  async send(records: readonly RoutedRecord[]): Promise<WrittenBatch[]> {
    if (this.identity === undefined) await this.start();
    const count = this.leaders.partitions.length;
    const partitions = groupBy(
      records,
      ({ key, partition }) => partition ?? (key === null ? this.turn % count : partitionForKey(key, count)),
    );
    this.turn++;
    await this.options.transaction?.include([...partitions.keys()]);
    const sending = Array.from(partitions, ([partition, own]) => this.sendTo(partition, own));
    for (const result of this.options.onWritten === undefined ? [] : await Promise.allSettled(sending)) {
      // This kind of error comes first, because it leaves open whether records are written.
      if (
        result.status === 'rejected' &&
        result.reason instanceof KafkaError &&
        isRetriable(result.reason.code)
      )
        throw result.reason;
    }
    return (await Promise.all(sending)).flat();
  }

  private async start(): Promise<void> {
    await this.leaders.refresh();
    const { acks, transaction } = this.options;
    this.identity = (await transaction?.start()) ?? { id: NO_PRODUCER_ID, epoch: NO_PRODUCER_EPOCH };
    if (acks === 1 || transaction !== undefined) return;
    try {
      const { producerId, producerEpoch } = await this.client.ask(
        'get a producer id',
        INIT_PRODUCER_ID,
        { transactionalId: null, transactionTimeoutMs: RETRY_TIMEOUT_MS },
        topLevel,
      );
      this.identity = { id: producerId, epoch: producerEpoch };
    } catch (error) {
      // A user who may not get a producer id can still write without idempotence.
      const isRefused = error instanceof KafkaError && !isRetriable(error.code);
      if (!isRefused) throw error;
    }
  }

  private async sendTo(partition: number, records: readonly RecordInput[]): Promise<WrittenBatch[]> {
    const written: WrittenBatch[] = [];
    let first = 0;
    let bytes = 0;
    for (const [index, { key, value }] of records.entries()) {
      const size = (key?.length ?? 0) + (value?.length ?? 0);
      if (index > first && bytes + size > BATCH_BYTES) {
        const full = { topic: this.topic, partition, records: records.slice(first, index) };
        written.push(...(await this.sendBatch(full)));
        first = index;
        bytes = 0;
      }
      bytes += size;
    }
    const rest = { topic: this.topic, partition, records: records.slice(first) };
    return [...written, ...(await this.sendBatch(rest))];
  }

  private async sendBatch(batch: Batch): Promise<WrittenBatch[]> {
    const { records, partition } = batch;
    const bytes = this.encode(batch);
    const retry = new RetryTimer(this.client.runtime, this.options.timeoutMs ?? RETRY_TIMEOUT_MS);
    for (;;) {
      const error = await this.attempt(batch, bytes);
      if (!(error instanceof KafkaError) || error.code === Errors.DUPLICATE_SEQUENCE_NUMBER) {
        this.sequences.set(partition, incrementSequence(this.sequences.get(partition) ?? 0, records.length));
        const written = { ...batch, firstOffset: error instanceof KafkaError ? -1 : error };
        this.options.onWritten?.(written);
        return [written];
      }
      const { onRefused } = this.options;
      const isSkippable = onRefused !== undefined && OF_ONE_RECORD.has(error.code);
      if (isSkippable && records.length === 1) {
        onRefused(records[0]!, error);
        return [];
      }
      if ((isSkippable || TOO_LARGE.has(error.code)) && records.length > 1) {
        const middle = records.length >> 1;
        const before = await this.sendBatch({ ...batch, records: records.slice(0, middle) });
        return [...before, ...(await this.sendBatch({ ...batch, records: records.slice(middle) }))];
      }
      const isLast = retry.isExpired || error.code === Errors.UNKNOWN_TOPIC_OR_PARTITION;
      if (!isRetriable(error.code) || isLast) throw error;
      await retry.pause();
      await this.leaders.refresh();
    }
  }

  /** Encodes a batch once for all attempts, so that the broker can detect a duplicate by its sequence. */
  private encode({ records, partition }: Batch): Buffer {
    const { id, epoch } = this.identity!;
    const isIdempotent = id !== NO_PRODUCER_ID;
    const builder = new RecordBatchBuilder({
      compression: this.options.compression ?? 0,
      producerId: id,
      producerEpoch: epoch,
      isTransactional: this.options.transaction !== undefined,
      baseSequence: isIdempotent ? (this.sequences.get(partition) ?? 0) : NO_SEQUENCE,
    });
    for (const record of records) builder.append(record);
    return builder.build();
  }

  /** Sends a batch once. Resolves to the offset of the first record, or to the error. */
  private async attempt(batch: Batch, bytes: Buffer): Promise<KafkaError | Offset> {
    const leader = this.leaders.leaderOf(batch);
    if (leader === undefined) return this.leaders.noLeaderError(batch);
    const what = `write to ${partitionKey(batch.topic, batch.partition)}`;
    if (bytes.length > REQUEST_MAX_BYTES) {
      return new RefusedError(
        Errors.MESSAGE_TOO_LARGE,
        what,
        `${bytes.length} bytes do not fit into a request`,
      );
    }
    const { acks = -1, transaction } = this.options;
    try {
      const { responses } = await this.client.send(
        what,
        leader,
        PRODUCE,
        {
          transactionalId: transaction?.transactionalId ?? null,
          acks,
          timeoutMs: 10_000,
          topicData: [{ name: batch.topic, partitionData: [{ index: batch.partition, records: bytes }] }],
        },
        {
          minVersion: 3,
          maxVersion: transaction === undefined ? LAST_VERSION_WITH_NAMES : LAST_VERSION_OF_ADDED,
        },
      );
      const answer = responses[0]?.partitionResponses[0];
      if (answer === undefined)
        throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `cannot ${what}: no answer`);
      failOn(what, answer);
      return answer.baseOffset;
    } catch (error) {
      if (error instanceof KafkaError) return error;
      throw error;
    }
  }
}

import type { Offset } from '../../base/int64.ts';
import type { CompressionType } from '../../compression/compression-type.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { PRODUCE } from '../../protocol/messages/00-produce.ts';
import { incrementSequence, NO_PRODUCER_ID, NO_SEQUENCE, type RecordInput } from '../../record/record.ts';
import { RecordBatchBuilder } from '../../record/record-batch-builder.ts';
import { type ClusterClient, failOn, RefusedError } from '../cluster/cluster-client.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import type { TopicLeaders } from '../cluster/topic-leaders.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import type { ProducerIdentity, ProducerTransaction } from './producer-transaction.ts';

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
  /**
   * If set, a batch does not fail when its time is over. It is sent again, with the same sequence, when the promise
   * of this function resolves.
   */
  readonly onStalled?: ((error: KafkaError) => Promise<void>) | undefined;
}

/** Records that have been written at consecutive offsets. */
export interface WrittenBatch extends TopicPartition {
  readonly records: readonly RecordInput[];
  /** The offset of the first record; -1 if the broker did not report it. */
  readonly firstOffset: Offset;
}

type Records = readonly RecordInput[];

interface Queued {
  readonly records: Records;
  resolve(written: WrittenBatch[]): void;
  reject(error: unknown): void;
}

/** The uncompressed size of a batch. A batch that exceeds `max.message.bytes` is split in half and sent again. */
const BATCH_BYTES = 128 * 1024;
export const RETRY_TIMEOUT_MS = 30_000;
/** A broker recognizes a producer's last five batches if they come again. */
export const BATCHES_IN_FLIGHT = 5;
/** A broker that has forgotten a producer takes any sequence. It remembers one that has written this recently. */
const REMEMBERED_MS = 5_000;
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

/**
 * Writes the batches of one partition in order. An idempotent producer sends several at once, because the broker
 * refuses a batch whose predecessor is missing. After an error they are sent again, one at a time.
 */
export class PartitionSender {
  /** Set at the moment at which a batch fails, before its caller hears of it. */
  hasFailed = false;
  private readonly client: ClusterClient;
  private readonly leaders: TopicLeaders;
  private readonly to: TopicPartition;
  private readonly identity: ProducerIdentity;
  private readonly options: ProducerOptions;
  /** The batches without a result, the oldest first. */
  private readonly queue: Queued[] = [];
  /** The sequence of the first record that is not known to be written. */
  private sequence = 0;
  /** Monotonic clock, ms. */
  private writtenMs = Number.NEGATIVE_INFINITY;

  constructor(
    client: ClusterClient,
    leaders: TopicLeaders,
    to: TopicPartition,
    identity: ProducerIdentity,
    options: ProducerOptions,
  ) {
    this.client = client;
    this.leaders = leaders;
    this.to = to;
    this.identity = identity;
    this.options = options;
  }

  /** Writes records behind those of earlier calls. If a batch fails, all that wait behind it fail with it. */
  async send(records: Records): Promise<WrittenBatch[]> {
    const wasIdle = this.queue.length === 0;
    const writing = batchesOf(records).map(
      batch =>
        new Promise<WrittenBatch[]>((resolve, reject) =>
          this.queue.push({ records: batch, resolve, reject }),
        ),
    );
    if (wasIdle) void this.drain();
    return (await Promise.all(writing)).flat();
  }

  private async drain(): Promise<void> {
    const { queue } = this;
    try {
      while (queue.length > 0) {
        const together = this.mayPipeline ? queue.slice(0, BATCHES_IN_FLIGHT) : [];
        const left = together.length > 1 ? await this.sendTogether(together) : 1;
        for (let count = 0; count < left; count++) {
          const written = await this.sendAlone(queue[0]!.records);
          queue.shift()!.resolve(written);
        }
      }
    } catch (error) {
      this.hasFailed = true;
      for (const { reject } of queue.splice(0)) reject(error);
    }
  }

  private get mayPipeline(): boolean {
    const isIdempotent = this.identity.id !== NO_PRODUCER_ID && this.options.transaction === undefined;
    return isIdempotent && this.client.runtime.clock.monotonicMs() < this.writtenMs + REMEMBERED_MS;
  }

  /** Sends the first batches of the queue once. Returns the number of them that must be sent again. */
  private async sendTogether(batches: readonly Queued[]): Promise<number> {
    let { sequence } = this;
    const results = await Promise.all(
      batches.map(({ records }) => {
        const bytes = this.encode(records, sequence);
        sequence = incrementSequence(sequence, records.length);
        return this.attempt(bytes);
      }),
    );
    for (const [index, result] of results.entries()) {
      if (result instanceof KafkaError) {
        // Skipping a refused record changes the sequences of later batches, so none of them may be written already.
        const mayBeWritten = (later: KafkaError | Offset) =>
          !(later instanceof KafkaError) || isRetriable(later.code);
        if (!isRetriable(result.code) && results.slice(index + 1).some(mayBeWritten)) throw result;
        return batches.length - index;
      }
      const { records, resolve } = this.queue[0]!;
      resolve([this.noteWritten(records, result)]);
      this.queue.shift();
    }
    return 0;
  }

  private async sendAlone(records: Records): Promise<WrittenBatch[]> {
    const bytes = this.encode(records, this.sequence);
    let retry = this.newRetryTimer();
    for (;;) {
      const error = await this.attempt(bytes);
      if (!(error instanceof KafkaError)) return [this.noteWritten(records, error)];
      const { onRefused } = this.options;
      const isSkippable = onRefused !== undefined && OF_ONE_RECORD.has(error.code);
      if (isSkippable && records.length === 1) {
        onRefused(records[0]!, error);
        return [];
      }
      if ((isSkippable || TOO_LARGE.has(error.code)) && records.length > 1) {
        const middle = records.length >> 1;
        const before = await this.sendAlone(records.slice(0, middle));
        return [...before, ...(await this.sendAlone(records.slice(middle)))];
      }
      if (!mayPass(error)) throw error;
      retry = await this.awaitRetry(error, retry);
    }
  }

  /** Waits until a batch may be sent again, and returns the timer for that. Throws when the batch is given up. */
  private async awaitRetry(error: KafkaError, retry: RetryTimer): Promise<RetryTimer> {
    try {
      if (retry.isExpired) throw error;
      await retry.pause();
      await this.leaders.refresh();
      return retry;
    } catch (failure) {
      const { onStalled } = this.options;
      if (onStalled === undefined || !(failure instanceof KafkaError && mayPass(failure))) throw failure;
      await onStalled(failure);
      return this.newRetryTimer();
    }
  }

  private newRetryTimer(): RetryTimer {
    return new RetryTimer(this.client.runtime, this.options.timeoutMs ?? RETRY_TIMEOUT_MS);
  }

  private noteWritten(records: Records, firstOffset: Offset): WrittenBatch {
    this.sequence = incrementSequence(this.sequence, records.length);
    this.writtenMs = this.client.runtime.clock.monotonicMs();
    const written = { ...this.to, records, firstOffset };
    this.options.onWritten?.(written);
    return written;
  }

  /** The same records and sequence give the same batch, so that the broker can detect a duplicate. */
  private encode(records: Records, sequence: number): Buffer {
    const { id, epoch } = this.identity;
    const builder = new RecordBatchBuilder({
      compression: this.options.compression ?? 0,
      producerId: id,
      producerEpoch: epoch,
      isTransactional: this.options.transaction !== undefined,
      baseSequence: id === NO_PRODUCER_ID ? NO_SEQUENCE : sequence,
    });
    for (const record of records) builder.append(record);
    return builder.build();
  }

  /** Sends a batch once. Resolves to the offset of the first record, or to the error. */
  private async attempt(bytes: Buffer): Promise<KafkaError | Offset> {
    const leader = this.leaders.leaderOf(this.to);
    if (leader === undefined) return this.leaders.noLeaderError(this.to);
    const what = `write to ${partitionKey(this.to.topic, this.to.partition)}`;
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
          topicData: [{ name: this.to.topic, partitionData: [{ index: this.to.partition, records: bytes }] }],
        },
        {
          minVersion: 3,
          maxVersion: transaction === undefined ? LAST_VERSION_WITH_NAMES : LAST_VERSION_OF_ADDED,
        },
      );
      const answer = responses[0]?.partitionResponses[0];
      if (answer === undefined)
        throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `cannot ${what}: no answer`);
      if (answer.errorCode === Errors.DUPLICATE_SEQUENCE_NUMBER) return -1;
      failOn(what, answer);
      return answer.baseOffset;
    } catch (error) {
      if (error instanceof KafkaError) return error;
      throw error;
    }
  }
}

function mayPass({ code }: KafkaError): boolean {
  return isRetriable(code) && code !== Errors.UNKNOWN_TOPIC_OR_PARTITION;
}

function batchesOf(records: Records): Records[] {
  const batches: Records[] = [];
  let [first, bytes] = [0, 0];
  for (const [index, { key, value }] of records.entries()) {
    const size = (key?.length ?? 0) + (value?.length ?? 0);
    if (index > first && bytes + size > BATCH_BYTES) {
      batches.push(records.slice(first, index));
      [first, bytes] = [index, 0];
    }
    bytes += size;
  }
  return [...batches, records.slice(first)];
}

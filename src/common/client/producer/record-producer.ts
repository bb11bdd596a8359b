import { isRetriable, KafkaError } from '../../protocol/errors.ts';
import { INIT_PRODUCER_ID } from '../../protocol/messages/22-init-producer-id.ts';
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, type RecordInput } from '../../record/record.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import {
  BATCHES_IN_FLIGHT,
  PartitionSender,
  type ProducerOptions,
  RETRY_TIMEOUT_MS,
  type WrittenBatch,
} from './partition-sender.ts';
import { partitionForKey } from './partitioner.ts';
import type { ProducerIdentity } from './producer-transaction.ts';

/** A record with an optional partition. Without one, the key decides. */
export interface RoutedRecord extends RecordInput {
  readonly partition?: number | undefined;
}

/** Writes records to one topic, in order. It is idempotent if `acks` is -1 and the cluster grants a producer id. */
export class RecordProducer {
  private readonly client: ClusterClient;
  private readonly topic: string;
  private readonly options: ProducerOptions;
  private readonly leaders: TopicLeaders;
  private identity: ProducerIdentity | undefined;
  private readonly senders = new Map<number, PartitionSender>();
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
    const partitions = Map.groupBy(
      records,
      ({ key, partition }) => partition ?? (key === null ? this.turn % count : partitionForKey(key, count)),
    );
    this.turn++;
    await this.options.transaction?.include([...partitions.keys()]);
    const sending = Array.from(partitions, ([partition, own]) => this.senderOf(partition).send(own));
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

  /**
   * Writes groups of records as they come, without waiting for each. It rejects as soon as a write fails; a few later
   * groups may then be written to other partitions. If `groups` throws, the earlier groups are written first.
   * Call it only on a producer whose writes have all succeeded.
   */
  async sendAll(groups: AsyncGenerator<readonly RoutedRecord[], void, undefined>): Promise<void> {
    const pending: Promise<unknown>[] = [];
    let hasFailed = false;
    let interrupt = (): void => {};
    try {
      while (!hasFailed) {
        const records = await new Promise<readonly RoutedRecord[] | undefined>((resolve, reject) => {
          interrupt = () => resolve(undefined);
          groups.next().then(({ done, value }) => resolve(done ? undefined : value), reject);
        });
        // No record may be written behind one that has failed.
        if (records === undefined || [...this.senders.values()].some(each => each.hasFailed)) break;
        if (this.identity === undefined) await this.start();
        const sending = this.send(records);
        sending.catch(() => {
          hasFailed = true;
          interrupt();
        });
        // As many groups wait as are under way, so that the next round trip is full too.
        if (pending.push(sending) >= 2 * BATCHES_IN_FLIGHT) await pending.shift();
      }
    } finally {
      // A read may be pending, and this waits for it.
      groups.return().catch(() => {});
      await Promise.allSettled(pending);
      await Promise.all(pending);
    }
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

  private senderOf(partition: number): PartitionSender {
    const { client, leaders, topic, identity, options, senders } = this;
    if (!senders.has(partition))
      senders.set(partition, new PartitionSender(client, leaders, { topic, partition }, identity!, options));
    return senders.get(partition)!;
  }
}

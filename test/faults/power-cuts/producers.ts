import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterClient, topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import { askCoordinator, CoordinatorKind } from '../../../src/common/client/cluster/coordinator.ts';
import { TopicLeaders } from '../../../src/common/client/cluster/topic-leaders.ts';
import { PartitionSender, type WrittenBatch } from '../../../src/common/client/producer/partition-sender.ts';
import { ProducerTransaction } from '../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { ADD_PARTITIONS_TO_TXN } from '../../../src/common/protocol/messages/24-add-partitions-to-txn.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import type { RecordInput } from '../../../src/common/record/record.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { contentOf, type History, type OpenWrite, partitionsOf, type TopicName } from './history.ts';
import type { Load } from './load.ts';

/** A write of more than 128 KiB does not go through the journal. */
const LARGE_BYTES = { min: 129 * 1024, max: 300 * 1024 };
const SMALL_BYTES = { min: 40, max: 4_000 };
const BUSY_KEYS = 10;
/** A sender gives up early, and `Load.persist` sends the same batch with the same sequence again. */
const SENDER_TIMEOUT_MS = 1_000;
/** No transaction times out during a cut, so only its producer ends it. */
const TRANSACTION_TIMEOUT_MS = 600_000;

/** Adds the idempotent and the transactional producers, all with `acks=all`, to a load. */
export class Producers {
  private readonly load: Load;
  private readonly history: History;
  private recordCount = 0;

  constructor(load: Load, history: History) {
    this.load = load;
    this.history = history;
  }

  async addAll(random: SimRandom): Promise<void> {
    for (const topic of ['small', 'mixed', 'mixed', 'moving', 'compacted', 'shared'] as const) {
      const client = this.load.connect();
      for (const { partition } of partitionsOf(topic))
        this.addIdempotent(client, topic, partition, random.fork(topic));
    }
    for (const id of ['first', 'second', 'third']) await this.addTransactional(id, random.fork(id));
  }

  private addIdempotent(client: ClusterClient, topic: TopicName, partition: number, random: SimRandom): void {
    const producer = new RecordProducer(client, topic, { timeoutMs: SENDER_TIMEOUT_MS });
    const hasLarge = topic === 'mixed' || topic === 'moving';
    this.load.add(`a producer of ${topic}-${partition}`, async () => {
      await sleep(random.below(topic === 'small' ? 100 : 40));
      const isLarge = hasLarge && random.chance(0.06);
      const records = isLarge
        ? [this.record(random.between(LARGE_BYTES.min, LARGE_BYTES.max))]
        : this.smallRecords(topic, random);
      const routed = records.map(record => ({ ...record, partition }));
      for (const write of await this.write(topic, partition, records, () => producer.send(routed)))
        write.outcome = 'acknowledged';
      return isLarge ? 'large writes' : 'small writes';
    });
  }

  private async addTransactional(transactionalId: string, random: SimRandom): Promise<void> {
    const [client, topic] = [this.load.connect(), 'transactions'] as const;
    const transaction = new ProducerTransaction(client, transactionalId, topic, TRANSACTION_TIMEOUT_MS);
    const identity = await this.load.persist(() => transaction.start());
    const leaders = new TopicLeaders(client, [topic]);
    await this.load.persist(() => leaders.refresh());
    const options = { transaction, timeoutMs: SENDER_TIMEOUT_MS };
    const senders = partitionsOf(topic).map(
      to => new PartitionSender(client, leaders, to, identity, options),
    );
    const kind = CoordinatorKind.TRANSACTION;
    const begin = (partitions: number[]) =>
      askCoordinator(
        client,
        transactionalId,
        'begin a transaction',
        ADD_PARTITIONS_TO_TXN,
        {
          v3AndBelowTransactionalId: transactionalId,
          v3AndBelowProducerId: identity.id,
          v3AndBelowProducerEpoch: identity.epoch,
          v3AndBelowTopics: [{ name: topic, partitions }],
        },
        // All partitions exist, so they have the same result.
        answer => ({
          errorCode: answer.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode,
        }),
        { kind, maxVersion: 3 },
      );
    const end = (committed: boolean) => {
      const body = { transactionalId, producerId: identity.id, producerEpoch: identity.epoch, committed };
      const what = 'end a transaction';
      return askCoordinator(client, transactionalId, what, END_TXN, body, topLevel, { kind, maxVersion: 4 });
    };
    let isCommitted = false;
    this.load.add(`the transactional producer ${transactionalId}`, async () => {
      // If a cut takes back the end of a transaction, its records get the opposite outcome of the next one.
      isCommitted = !isCommitted;
      const omitted = random.below(senders.length + 1);
      const partitions = [...senders.keys()].filter(partition => partition !== omitted);
      await this.load.persist(() => begin(partitions));
      const writes: OpenWrite[] = [];
      for (const partition of partitions) {
        const records = this.smallRecords(topic, random);
        writes.push(
          ...(await this.write(topic, partition, records, () => senders[partition]!.send(records))),
        );
      }
      await this.load.persist(() => end(isCommitted));
      for (const write of writes) write.outcome = isCommitted ? 'acknowledged' : 'aborted';
      await sleep(random.below(40));
      return isCommitted ? 'committed transactions' : 'aborted transactions';
    });
  }

  /** Sends one batch until it is acknowledged. Returns its writes, whose outcome is still `unknown`. */
  private async write(
    topic: TopicName,
    partition: number,
    records: readonly RecordInput[],
    send: () => Promise<WrittenBatch[]>,
  ): Promise<OpenWrite[]> {
    const writes = records.map(
      (record): OpenWrite => ({ ...contentOf(record), partition, outcome: 'unknown' }),
    );
    this.history.written[topic].push(...writes);
    const firstOffset = Number((await this.load.persist(send))[0]!.firstOffset);
    if (firstOffset >= 0) for (const [index, write] of writes.entries()) write.offset = firstOffset + index;
    return writes;
  }

  private smallRecords(topic: TopicName, random: SimRandom): RecordInput[] {
    return Array.from({ length: random.between(1, 3) }, () => {
      const record = this.record(Math.round(random.scaled(SMALL_BYTES.min, SMALL_BYTES.max)));
      if (topic !== 'compacted') return record;
      if (random.chance(0.2)) return { ...record, key: Buffer.from(`once ${this.recordCount}`) };
      const key = Buffer.from(`busy ${random.below(BUSY_KEYS)}`);
      return { ...record, key, value: random.chance(0.1) ? null : record.value };
    });
  }

  private record(bytes: number): RecordInput {
    const value = Buffer.alloc(bytes, `record ${++this.recordCount}`.padEnd(SMALL_BYTES.min));
    return { timestamp: Date.now(), key: null, value };
  }
}

import type { Int64 } from '../../../src/common/base/int64.ts';
import type { Api } from '../../../src/common/protocol/api.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { DELETE_RECORDS } from '../../../src/common/protocol/messages/21-delete-records.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { ADD_PARTITIONS_TO_TXN } from '../../../src/common/protocol/messages/24-add-partitions-to-txn.ts';
import { ADD_OFFSETS_TO_TXN } from '../../../src/common/protocol/messages/25-add-offsets-to-txn.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import { TXN_OFFSET_COMMIT } from '../../../src/common/protocol/messages/28-txn-offset-commit.ts';
import type { Infer, Input, Message } from '../../../src/common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { type ClusterClient, type KnownPartition, NO_BROKER } from '../clients/cluster-client.ts';
import { createTopic, ifAnswered, TIMEOUT_MS } from '../clients/plain-requests.ts';
import { type BackupOptions, PASSING_TOPIC, type TopicDraft } from './backup-options.ts';
import { INPUT_TOPIC, type Ledger, type LedgerRecord, type Write } from './ledger.ts';

/** The versions of requests in each protocol of transactions. */
const VERSIONS = {
  1: { produce: 11, endTxn: 4, txnOffsetCommit: 4 },
  2: { produce: 13, endTxn: 5, txnOffsetCommit: 5 },
} as const;
const KEY_TYPES = { group: 0, transaction: 1 } as const;
/** After these answers the broker has changed nothing, so the request can be repeated. */
const REFUSED: readonly number[] = [Errors.CONCURRENT_TRANSACTIONS, Errors.COORDINATOR_LOAD_IN_PROGRESS];
const RETRY_MS = 30;
const VALUE_BYTES = 120;

export type ClientOptions = Pick<BackupOptions, 'pace' | 'topics' | 'isRace' | 'keys' | 'tombstones'>;

/**
 * A client that notes in the ledger what it sends and is told. It never repeats a request that may have taken effect, so
 * each record is written at most once.
 */
export abstract class LedgerClient {
  protected readonly cluster: ClusterClient;
  protected readonly ledger: Ledger;
  protected readonly options: ClientOptions;
  protected abstract readonly thinkMs: number;
  private readonly coordinators = new Map<string, number>();
  private isStopping = false;

  constructor(cluster: ClusterClient, ledger: Ledger, options: ClientOptions) {
    this.cluster = cluster;
    this.ledger = ledger;
    this.options = options;
  }

  /** Resolves after {@link stop}, when the work at hand is done. */
  async run(): Promise<void> {
    const { cluster } = this;
    while (!this.isStopping) {
      await cluster.freshMetadata();
      const isDone = await this.work();
      if (!isDone) cluster.forgetMetadata();
      if (!this.isStopping)
        await cluster.sleep(isDone ? this.options.pace * this.thinkMs * 2 * cluster.random.next() : 150);
    }
  }

  stop(): void {
    this.isStopping = true;
  }

  /** Resolves with whether all went well. */
  protected abstract work(): Promise<boolean>;

  protected get nowMs(): number {
    return this.cluster.runtime.clock.wallMs();
  }

  /** The known partitions of these topics. The ledger hears of their topics. */
  protected partitionsOf(topics: readonly TopicDraft[]): KnownPartition[] {
    return topics.flatMap(({ name, isCompacted }) => {
      const partitions = this.cluster.partitionsOf(name);
      if (partitions.length > 0) this.ledger.topic(name, partitions[0]!.topicId, isCompacted, this.nowMs);
      return partitions;
    });
  }

  /** Sends a batch of new records as a part of `write`. Resolves with their number, or with 0 if they are not acknowledged. */
  protected async produce(
    write: Write,
    { topic, topicId, index, leader }: KnownPartition,
    maxVersion: number,
    producer?: { transactionalId?: string; producerId: Int64; producerEpoch: number; baseSequence: number },
  ): Promise<number> {
    const { cluster, ledger, options } = this;
    const { random } = cluster;
    const builder = new RecordBatchBuilder({
      ...producer,
      isTransactional: producer?.transactionalId !== undefined,
    });
    const records = Array.from({ length: random.between(1, 3) }, (): LedgerRecord => {
      const id = ledger.newId();
      // Few keys are hot. A cold key keeps one value for many rounds of the backup.
      const key = `${this.role} ${Math.floor(random.scaled(1, options.keys + 1))}`;
      const value = random.chance(options.tombstones) ? null : id.padEnd(VALUE_BYTES, '.');
      const headers = [{ key: 'id', value: Buffer.from(id) }];
      const timestamp = this.nowMs;
      builder.append({
        timestamp,
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
        headers,
      });
      return { id, topicId, partition: index, key, value, timestamp, offset: undefined };
    });
    write.records.push(...records);
    const body = {
      transactionalId: producer?.transactionalId ?? null,
      acks: -1,
      timeoutMs: TIMEOUT_MS / 2,
      topicData: [{ name: topic, topicId, partitionData: [{ index, records: builder.build() }] }],
    };
    const answer = await ifAnswered(cluster.ask(leader, PRODUCE, () => body, { maxVersion }));
    const result = answer?.responses[0]?.partitionResponses[0];
    if (result?.errorCode !== Errors.NONE) return 0;
    for (const [delta, record] of records.entries()) record.offset = Number(result.baseOffset) + delta;
    return records.length;
  }

  /** Adds an offset of this client's group to `write`, and returns the topics of the request. */
  protected commitIn(write: Write) {
    const commit = { id: this.ledger.newId(), group: this.role, offset: this.position() };
    write.commit = commit;
    const partitions = [{ partitionIndex: 0, committedOffset: commit.offset, committedMetadata: commit.id }];
    return [{ name: INPUT_TOPIC, partitions }];
  }

  /** The offset to commit. */
  protected position(): number {
    return this.ledger.endOf(this.cluster.partitionsOf(INPUT_TOPIC)[0]?.topicId ?? '', 0);
  }

  /** The client's name without that of its cluster: its group, its transactional id, and the start of its keys. */
  protected get role(): string {
    return this.cluster.name.split('/').at(-1)!;
  }

  /** Asks a coordinator. Resolves with the answer if it has no error. */
  protected async call<Req extends Message, Res extends Message>(
    kind: keyof typeof KEY_TYPES,
    api: Api<Req, Res>,
    maxVersion: number,
    body: Input<Req>,
    codeOf: (answer: Infer<Res>) => number | undefined,
  ): Promise<Infer<Res> | undefined> {
    const { cluster, coordinators } = this;
    if (!coordinators.has(kind)) {
      const keys = { keyType: KEY_TYPES[kind], coordinatorKeys: [this.role] };
      const found = (await ifAnswered(cluster.ask(NO_BROKER, FIND_COORDINATOR, () => keys)))?.coordinators[0];
      if (found?.errorCode !== Errors.NONE) return undefined;
      coordinators.set(kind, found.nodeId);
    }
    for (let attempt = 1; attempt < 10; attempt++) {
      const answer = await ifAnswered(cluster.ask(coordinators.get(kind)!, api, () => body, { maxVersion }));
      const code = answer && codeOf(answer);
      if (code === Errors.NONE) return answer;
      if (code === undefined || !REFUSED.includes(code)) break;
      await cluster.sleep(attempt * RETRY_MS);
    }
    coordinators.delete(kind);
    return undefined;
  }
}

/** Writes batches and commits offsets outside of transactions. */
export class PlainWriter extends LedgerClient {
  protected readonly thinkMs = 50;

  protected async work(): Promise<boolean> {
    const { cluster, ledger, options } = this;
    const isKeyed = options.isRace && cluster.random.chance(0.7);
    const topics = options.topics.filter(({ name, writes }) =>
      isKeyed ? name === 'keyed' : writes !== 'transactions',
    );
    const partitions = this.partitionsOf(topics).filter(({ leader }) => leader >= 0);
    if (partitions.length === 0) return false;
    const write = ledger.begin(cluster.name, false);
    write.sentMs = this.nowMs;
    const isDone = cluster.random.chance(0.1)
      ? await this.commit(write)
      : (await this.produce(write, cluster.random.pick(partitions), VERSIONS[2].produce)) > 0;
    if (isDone) write.toldMs = this.nowMs;
    return isDone;
  }

  private async commit(write: Write): Promise<boolean> {
    const body = { groupId: this.role, memberId: '', topics: this.commitIn(write) };
    const answer = await this.call(
      'group',
      OFFSET_COMMIT,
      9,
      body,
      ({ topics }) => topics[0]?.partitions[0]?.errorCode,
    );
    return answer !== undefined;
  }
}

/** Writes transactions over several topics, most of them with an offset. After any failure it takes a new epoch. */
export class TransactionWriter extends LedgerClient {
  protected readonly thinkMs = 110;
  /** The share of the transactions that have an offset. */
  protected readonly offsetShare: number = 0.6;
  private readonly version: 1 | 2;
  private readonly sequences = new Map<string, number>();
  private producer: { transactionalId: string; producerId: Int64; producerEpoch: number } | undefined;

  constructor(cluster: ClusterClient, ledger: Ledger, options: ClientOptions, version: 1 | 2) {
    super(cluster, ledger, options);
    this.version = version;
  }

  protected async work(): Promise<boolean> {
    const { random } = this.cluster;
    const all = this.partitionsOf(this.options.topics.filter(({ writes }) => writes !== 'plain'));
    const usable = all.filter(({ leader }) => leader >= 0);
    if (usable.length === 0 || (this.producer === undefined && !(await this.initialize()))) return false;
    if (!(await this.consume())) return false;
    const chosen = usable.filter(() => random.chance(0.6));
    const isDone = await this.transaction(chosen.length > 0 ? chosen : [random.pick(usable)]);
    if (!isDone) this.producer = undefined;
    return isDone;
  }

  /** Reads the input of the next transaction, and resolves with whether there is any. */
  protected async consume(): Promise<boolean> {
    return true;
  }

  private async initialize(): Promise<boolean> {
    const body = { transactionalId: this.role, transactionTimeoutMs: this.options.pace * 3_000 };
    const answer = await this.call('transaction', INIT_PRODUCER_ID, 5, body, ({ errorCode }) => errorCode);
    if (answer !== undefined) this.become(answer);
    return answer !== undefined;
  }

  private become({ producerId, producerEpoch }: { producerId: Int64; producerEpoch: number }): void {
    this.producer = { transactionalId: this.role, producerId, producerEpoch };
    this.sequences.clear();
  }

  private async transaction(partitions: readonly KnownPartition[]): Promise<boolean> {
    const { cluster, version, sequences } = this;
    const { random } = cluster;
    const producer = this.producer!;
    const write = this.ledger.begin(cluster.name, true);
    if (version === 1 && !(await this.addPartitions(partitions))) return false;
    for (const partition of partitions) {
      const baseSequence = sequences.get(partition.key) ?? 0;
      const count = await this.produce(write, partition, VERSIONS[version].produce, {
        ...producer,
        baseSequence,
      });
      if (count === 0) return false;
      sequences.set(partition.key, baseSequence + count);
    }
    if (random.chance(this.offsetShare) && !(await this.addOffset(write))) return false;
    if (random.chance(0.1)) await cluster.sleep(this.options.pace * random.scaled(20, 800));
    const committed = random.chance(0.85);
    if (committed) write.sentMs = this.nowMs;
    const body = { ...producer, committed };
    const answer = await this.call(
      'transaction',
      END_TXN,
      VERSIONS[version].endTxn,
      body,
      ({ errorCode }) => errorCode,
    );
    if (answer === undefined) return false;
    if (committed) write.toldMs = this.nowMs;
    if (version === 2) this.become(answer);
    return true;
  }

  private async addPartitions(partitions: readonly KnownPartition[]): Promise<boolean> {
    const { transactionalId, producerId, producerEpoch } = this.producer!;
    const body = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [...new Set(partitions.map(({ topic }) => topic))].map(name => ({
        name,
        partitions: partitions.filter(({ topic }) => topic === name).map(({ index }) => index),
      })),
    };
    const answer = await this.call(
      'transaction',
      ADD_PARTITIONS_TO_TXN,
      3,
      body,
      ({ resultsByTopicV3AndBelow: topics }) =>
        Math.max(
          ...topics.flatMap(({ resultsByPartition }) =>
            resultsByPartition.map(each => Math.abs(each.partitionErrorCode)),
          ),
        ),
    );
    return answer !== undefined;
  }

  private async addOffset(write: Write): Promise<boolean> {
    const { version } = this;
    const group = { ...this.producer!, groupId: this.role };
    if (
      version === 1 &&
      !(await this.call('transaction', ADD_OFFSETS_TO_TXN, 3, group, ({ errorCode }) => errorCode))
    )
      return false;
    const body = { ...group, memberId: '', topics: this.commitIn(write) };
    const answer = await this.call(
      'group',
      TXN_OFFSET_COMMIT,
      VERSIONS[version].txnOffsetCommit,
      body,
      ({ topics }) => topics[0]?.partitions[0]?.errorCode,
    );
    return answer !== undefined;
  }
}

/** Creates the topics, deletes {@link PASSING_TOPIC} and creates it again, and deletes old records of the topic `tiered`. */
export class TopicKeeper extends LedgerClient {
  protected readonly thinkMs = 1_200;

  protected async work(): Promise<boolean> {
    const { cluster, ledger, options } = this;
    const isGone = (draft: TopicDraft): boolean => {
      const [first] = this.partitionsOf([draft]);
      return first === undefined || ledger.topics.get(first.topicId)!.deleteSentMs < Infinity;
    };
    const missing = options.topics.filter(isGone);
    await Promise.all(missing.map(draft => this.create(draft)));
    if (missing.some(({ name }) => name !== PASSING_TOPIC)) return false;
    const [passing] = cluster.partitionsOf(PASSING_TOPIC);
    const trimmed = cluster.partitionsOf('tiered');
    if (passing !== undefined && ledger.endOf(passing.topicId, 0) > 20 && cluster.random.chance(0.6))
      await this.delete(passing);
    else if (trimmed.length > 0 && cluster.random.chance(0.25)) await this.trim(cluster.random.pick(trimmed));
    return true;
  }

  private create({ name, partitions, configs }: TopicDraft): Promise<void> {
    return createTopic(this.cluster, {
      name,
      numPartitions: partitions,
      replicationFactor: -1,
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value: String(value) })),
    });
  }

  private async delete({ topicId }: KnownPartition): Promise<void> {
    const topic = this.ledger.topics.get(topicId)!;
    topic.deleteSentMs = Math.min(topic.deleteSentMs, this.nowMs);
    const body = { topics: [{ name: null, topicId }], timeoutMs: TIMEOUT_MS / 2 };
    const answer = await ifAnswered(this.cluster.ask(NO_BROKER, DELETE_TOPICS, () => body));
    if (answer?.responses[0]?.errorCode === Errors.NONE) topic.deletedMs = this.nowMs;
  }

  private async trim({ topic, topicId, index, leader }: KnownPartition): Promise<void> {
    const { cluster, ledger } = this;
    const offset = Math.floor(0.7 * cluster.random.next() * ledger.endOf(topicId, index));
    ledger.topics.get(topicId)!.trims.push({ partition: index, offset, sentMs: this.nowMs });
    const body = {
      topics: [{ name: topic, partitions: [{ partitionIndex: index, offset }] }],
      timeoutMs: TIMEOUT_MS / 2,
    };
    await ifAnswered(cluster.ask(leader, DELETE_RECORDS, () => body));
  }
}

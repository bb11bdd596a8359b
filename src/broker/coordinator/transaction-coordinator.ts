import type { LatencyHistogram } from '../../common/base/metrics/latency-histogram.ts';
import type { ProducerId } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { TopicPartition } from '../log/format/topic-partition.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../common/protocol/errors.ts';
import type { ListTransactionsResponse } from '../../common/protocol/messages/66-list-transactions.ts';
import type { Input } from '../../common/protocol/schema.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { CoordinatorRuntime } from './runtime/coordinator-runtime.ts';
import type { CoordinatorResult } from './runtime/coordinator-shard.ts';
import { Coordinator } from './runtime/coordinator.ts';
import type { PartitionReader, PartitionWriter } from './runtime/partition-writer.ts';
import type { ProducerIdManager } from './transaction/producer-id-manager.ts';
import type { TransactionCoordinatorConfig } from './transaction/transaction-coordinator-config.ts';
import { TransactionCoordinatorShard } from './transaction/transaction-coordinator-shard.ts';
import { TransactionFilter, type TransactionFilters } from './transaction/transaction-filter.ts';
import {
  type AddPartitions,
  type DescribedTransaction,
  type EndTransaction,
  withoutProducer,
  type ListedTransaction,
  type OpenTransaction,
  NEEDS_PRODUCER_ID,
  type NeedsProducerId,
  type ProducerAnswer,
  type TransactionalProducer,
} from './transaction/transaction-manager.ts';
import type { TransactionMarkerWriter } from './transaction/transaction-marker-writer.ts';
import { NO_TRANSACTION_TIMEOUT_MS } from './transaction/transaction-metadata.ts';
import { type TransactionRecord, transactionRecordSerde } from './transaction/transaction-records.ts';

export type ListTransactionsAnswer = Input<typeof ListTransactionsResponse>;

export interface TransactionCoordinatorOptions {
  readonly config: TransactionCoordinatorConfig;
  readonly writer: PartitionWriter;
  readonly reader: PartitionReader;
  readonly markerWriter: TransactionMarkerWriter;
  readonly producerIds: ProducerIdManager;
  /** The number of partitions of `__transaction_state`; `undefined` until the topic exists. */
  readonly partitionCount: () => number | undefined;
  /** The level of the feature `transaction.version`: 0, 1 or 2. */
  readonly transactionVersion: () => number;
}

/** The fields of InitProducerId. */
export interface InitProducerIdInput {
  readonly transactionalId: string | null;
  readonly transactionTimeoutMs: number;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly enable2Pc: boolean;
  readonly keepPreparedTxn: boolean;
}

/** Records are few and small, and a client waits for each. So they linger only until the end of the turn. */
const APPEND_LINGER_MS = -1;
/** `__transaction_state` is not compressed, as in Apache Kafka. */
const UNCOMPRESSED = 0;

/**
 * The transaction coordinator of a broker: every transactional id belongs to one partition of `__transaction_state`,
 * and is served by the leader of that partition.
 *
 * Methods that serve a request submit their operation before they return, and never reject: errors are in the answer.
 * Besides the codes listed for a method, the answer can have `NOT_COORDINATOR`, `COORDINATOR_LOAD_IN_PROGRESS` or
 * `COORDINATOR_NOT_AVAILABLE`, after which the client looks for the coordinator again.
 */
export class TransactionCoordinator extends Coordinator<TransactionCoordinatorShard, TransactionRecord> {
  private readonly config: TransactionCoordinatorConfig;
  private readonly runtime: Runtime;
  private readonly producerIds: ProducerIdManager;
  protected readonly shards: CoordinatorRuntime<TransactionCoordinatorShard, TransactionRecord>;

  constructor(runtime: Runtime, logger: Logger, options: TransactionCoordinatorOptions) {
    super(() => options.partitionCount() ?? options.config.topicPartitions);
    const { config, writer, reader, transactionVersion, markerWriter } = options;
    this.config = config;
    this.runtime = runtime;
    this.producerIds = options.producerIds;
    const nextProducerId = () => this.producerIds.next();
    const shardOptions = { config, markerWriter, transactionVersion, nextProducerId };
    this.shards = new CoordinatorRuntime(runtime, logger.child('transaction-coordinator'), {
      topic: InternalTopic.TRANSACTION_STATE,
      budget: runtime.memory.transactions,
      serde: transactionRecordSerde(transactionVersion),
      shardFactory: context => new TransactionCoordinatorShard(context, shardOptions),
      writer,
      reader,
      appendLingerMs: APPEND_LINGER_MS,
      writeTimeoutMs: config.writeTimeoutMs,
      compression: UNCOMPRESSED,
    });
  }

  // The partitions

  /** For how long partitions took to load. */
  get loadTimes(): LatencyHistogram {
    return this.shards.loadTimes;
  }

  // Producers

  /**
   * Without a transactional id, returns a new producer id. With one, returns its producer id with a new epoch, which
   * fences the previous producer.
   *
   * Errors: `INVALID_REQUEST` for an empty id, `INVALID_TRANSACTION_TIMEOUT`, `PRODUCER_FENCED`, and
   * `CONCURRENT_TRANSACTIONS` while the previous producer's transaction ends. Two-phase commit gets
   * `TRANSACTIONAL_ID_AUTHORIZATION_FAILED` if it is disabled, and `keepPreparedTxn` gets `UNSUPPORTED_VERSION`.
   */
  async initProducerId(request: InitProducerIdInput): Promise<ProducerAnswer> {
    const { transactionalId, enable2Pc, producerId, producerEpoch } = request;
    try {
      if (transactionalId === null) {
        return { errorCode: Errors.NONE, producerId: await this.producerIds.next(), producerEpoch: 0 };
      }
      if (transactionalId === '') return withoutProducer(Errors.INVALID_REQUEST);
      if (enable2Pc && !this.config.twoPhaseCommitEnabled)
        return withoutProducer(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
      if (request.keepPreparedTxn) return withoutProducer(Errors.UNSUPPORTED_VERSION);
      const transactionTimeoutMs = enable2Pc ? NO_TRANSACTION_TIMEOUT_MS : request.transactionTimeoutMs;
      if (!enable2Pc && (transactionTimeoutMs <= 0 || transactionTimeoutMs > this.config.maxTimeoutMs))
        return withoutProducer(Errors.INVALID_TRANSACTION_TIMEOUT);
      const init = { transactionalId, transactionTimeoutMs, producerId, producerEpoch };
      return await this.withProducerId(transactionalId, (shard, id) =>
        shard.manager.initProducerId(init, id, present => this.producerIds.isOutdated(present)),
      );
    } catch (error) {
      return withoutProducer(errorCodeOf(error));
    }
  }

  /**
   * Adds partitions to the producer's transaction. The first partition starts the transaction.
   *
   * Errors: `INVALID_REQUEST` for an empty id, `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED`,
   * `CONCURRENT_TRANSACTIONS` while its last transaction ends.
   */
  async addPartitions(request: AddPartitions): Promise<number> {
    try {
      return await this.write(request.transactionalId, shard => shard.manager.addPartitions(request), isBusy);
    } catch (error) {
      return errorCodeOf(error);
    }
  }

  /** Whether partitions belong to the producer's open transaction: one code for each, in their order. */
  async verifyPartitions(
    producer: TransactionalProducer,
    partitions: readonly TopicPartition[],
  ): Promise<number[]> {
    try {
      const { transactionalId } = producer;
      if (transactionalId === '') throw new KafkaError(Errors.INVALID_REQUEST);
      // A leader that still asks this broker has taken no marker from its successor (R13). That marker will end the
      // verified records too.
      return await this.shards.writeUnconfirmed(this.activePartition(transactionalId), shard =>
        shard.manager.verifyPartitions({ ...producer, partitions }),
      );
    } catch (error) {
      const code = errorCodeOf(error);
      return partitions.map(() => code);
    }
  }

  /**
   * Commits or aborts the producer's transaction. Resolves when the decision is committed; the markers are written
   * later.
   *
   * Errors: `INVALID_REQUEST` for an empty id, `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED`,
   * `CONCURRENT_TRANSACTIONS` while a transaction ends, `INVALID_TXN_STATE`.
   */
  async endTransaction(request: EndTransaction): Promise<ProducerAnswer> {
    try {
      const { transactionalId } = request;
      return await this.withProducerId(transactionalId, (shard, id) =>
        shard.manager.endTransaction(request, id),
      );
    } catch (error) {
      return withoutProducer(errorCodeOf(error));
    }
  }

  // Transactional ids

  /**
   * Confirms that this broker still coordinates the ids, before they are described to a client. Returns the error of
   * each id for which that fails.
   */
  confirm(transactionalIds: readonly string[], arrivedMs?: number): Promise<ReadonlyMap<string, KafkaError>> {
    const valid = transactionalIds.filter(id => id !== '');
    return this.shards.confirmEach(valid, id => this.activePartition(id), arrivedMs);
  }

  /** Errors: `INVALID_REQUEST` for an empty id, `TRANSACTIONAL_ID_NOT_FOUND`. */
  describeTransactions(transactionalIds: readonly string[]): DescribedTransaction[] {
    return transactionalIds.map(transactionalId => {
      try {
        if (transactionalId === '') throw new KafkaError(Errors.INVALID_REQUEST);
        return this.shards.read(this.activePartition(transactionalId), (shard, committedOffset) =>
          shard.manager.describe(transactionalId, committedOffset),
        );
      } catch (error) {
        return { transactionalId, errorCode: errorCodeOf(error) };
      }
    });
  }

  /**
   * Lists the transactional ids of this broker, over several turns of the event loop. Errors:
   * `INVALID_REGULAR_EXPRESSION`.
   */
  async listTransactions(filters: TransactionFilters): Promise<ListTransactionsAnswer> {
    if (this.stopped) return { errorCode: Errors.COORDINATOR_NOT_AVAILABLE };
    if (this.shards.isLoading()) return { errorCode: Errors.COORDINATOR_LOAD_IN_PROGRESS };
    const transactionStates: ListedTransaction[] = [];
    try {
      const filter = new TransactionFilter(filters, this.runtime.clock.wallMs());
      for (const partition of this.shards.activePartitions())
        await this.listPartition(partition, filter, transactionStates);
      return { errorCode: Errors.NONE, unknownStateFilters: filter.unknownStates, transactionStates };
    } catch (error) {
      return { errorCode: errorCodeOf(error) };
    }
  }

  /** The open transactions that this broker coordinates. */
  openTransactions(): OpenTransaction[] {
    return this.shards
      .activePartitions()
      .flatMap(partition => this.shards.read(partition, shard => shard.openTransactions()));
  }

  private async listPartition(
    partition: number,
    filter: TransactionFilter,
    listed: ListedTransaction[],
  ): Promise<void> {
    // If the partition has moved, its new leader lists its ids.
    if (!this.isServed(partition)) return;
    const ids = this.shards.read(partition, shard => shard.manager.transactions.keys());
    const go = () =>
      this.shards.read(partition, (shard, offset) => shard.manager.list(ids, filter, listed, offset));
    while (this.isServed(partition) && !go()) {
      await this.runtime.turns.answers.next();
    }
  }

  private isServed(partition: number): boolean {
    return this.shards.activePartitions().includes(partition);
  }

  /** Runs an operation that may need a new producer id, which only the controller can give. */
  private async withProducerId<T extends ProducerAnswer>(
    transactionalId: string,
    operation: (
      shard: TransactionCoordinatorShard,
      producerId: ProducerId | undefined,
    ) => CoordinatorResult<T | NeedsProducerId, TransactionRecord>,
  ): Promise<T> {
    const isRetried = (answer: T | NeedsProducerId) =>
      answer === NEEDS_PRODUCER_ID || isBusy(answer.errorCode);
    const answer = await this.write(transactionalId, shard => operation(shard, undefined), isRetried);
    if (answer !== NEEDS_PRODUCER_ID) return answer;
    const producerId = await this.producerIds.next();
    const second = await this.write(transactionalId, shard => operation(shard, producerId), isRetried);
    if (second === NEEDS_PRODUCER_ID) throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR);
    return second;
  }

  private async write<T>(
    transactionalId: string,
    operation: (shard: TransactionCoordinatorShard) => CoordinatorResult<T, TransactionRecord>,
    isRetried: (answer: T) => boolean,
  ): Promise<T> {
    if (transactionalId === '') throw new KafkaError(Errors.INVALID_REQUEST);
    return this.shards.write(this.activePartition(transactionalId), operation, isRetried);
  }
}

function isBusy(errorCode: number): boolean {
  return errorCode === Errors.CONCURRENT_TRANSACTIONS;
}

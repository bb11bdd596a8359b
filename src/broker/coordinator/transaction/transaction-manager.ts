import type { Offset, ProducerId, Timestamp } from '../../../common/base/int64.ts';
import type { TimelineMap } from '../../../common/base/collections/timeline-map.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { DescribeTransactionsResponse } from '../../../common/protocol/messages/65-describe-transactions.ts';
import type { ListTransactionsResponse } from '../../../common/protocol/messages/66-list-transactions.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { CoordinatorResult, CoordinatorShardContext } from '../runtime/coordinator-shard.ts';
import type { TransactionCompleter } from './transaction-completer.ts';
import type { TransactionFilter } from './transaction-filter.ts';
import {
  completed,
  fenced,
  isEpochExhausted,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  newTransactionMetadata,
  PRODUCER_EPOCH_MAX,
  prepared,
  supportsEpochBump,
  type TransactionMetadata,
  withAddedPartitions,
  withNewProducerId,
  withNextEpoch,
} from './transaction-metadata.ts';
import { hasPartition } from './transaction-partitions.ts';
import type { TransactionRecord } from './transaction-records.ts';
import { isIdle, isPrepared, TRANSACTION_STATE_NAMES, TransactionState } from './transaction-state.ts';

type Result<T> = CoordinatorResult<T, TransactionRecord>;

/** The producer that sends a request. */
export interface TransactionalProducer {
  readonly transactionalId: string;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
}

/** A validated InitProducerId. `producerId` and `producerEpoch` are the client's current ones, or both -1. */
export interface InitProducerId extends TransactionalProducer {
  readonly transactionTimeoutMs: number;
}

export interface EndTransaction extends TransactionalProducer {
  readonly isCommit: boolean;
  /** The transaction version that the client uses. */
  readonly transactionVersion: number;
}

export interface AddPartitions extends TransactionalProducer {
  readonly partitions: readonly TopicPartition[];
  /** The transaction version that the client uses. */
  readonly transactionVersion: number;
}

/** The producer's new id and epoch. Both are -1 after an error, and for request versions that do not return them. */
export interface ProducerAnswer {
  readonly errorCode: number;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
}

export type DescribedTransaction = Partial<DescribeTransactionsResponse['transactionStates'][number]>;

/** A transaction that has partitions and has not been ended. */
export interface OpenTransaction {
  readonly transactionalId: string;
  /** When its first partition was added, ms since the epoch. */
  readonly startTimestamp: Timestamp;
}

export type ListedTransaction = ListTransactionsResponse['transactionStates'][number];

/** Returned by an operation that has changed nothing and must run again with a new producer id. */
export const NEEDS_PRODUCER_ID = Symbol('needs a producer id');
export type NeedsProducerId = typeof NEEDS_PRODUCER_ID;

/**
 * The transactional ids of a shard and the requests of their producers.
 *
 * Every answer, even an error, is sent only when the state that it is based on is committed. So a producer that gets
 * `PRODUCER_FENCED` stays fenced after a failover.
 */
export class TransactionManager {
  readonly transactions: TimelineMap<string, TransactionMetadata>;
  private readonly context: CoordinatorShardContext<TransactionRecord>;
  private readonly transactionVersion: () => number;
  private readonly completer: TransactionCompleter;
  /**
   * The ids that may have an open transaction. An ended one stays in the set, because a failed append can reopen it.
   */
  private readonly mayBeOpen = new Set<string>();

  /** `transactionVersion` gives the level of the feature `transaction.version`. */
  constructor(
    context: CoordinatorShardContext<TransactionRecord>,
    transactions: TimelineMap<string, TransactionMetadata>,
    completer: TransactionCompleter,
    transactionVersion: () => number,
  ) {
    this.context = context;
    this.transactions = transactions;
    this.completer = completer;
    this.transactionVersion = transactionVersion;
  }

  /**
   * A producer that starts anew does not inherit an id that `isOutdated`.
   *
   * Errors: `CONCURRENT_TRANSACTIONS`, `PRODUCER_FENCED`.
   */
  initProducerId(
    request: InitProducerId,
    newProducerId: ProducerId | undefined,
    isOutdated: (producerId: ProducerId) => boolean,
  ): Result<ProducerAnswer | NeedsProducerId> {
    const { transactionalId, transactionTimeoutMs } = request;
    const present = this.transactions.get(transactionalId);
    if (present === undefined) this.context.memory.admitNew('a new transactional id');
    if (present === undefined && newProducerId === undefined) return unchanged(NEEDS_PRODUCER_ID);
    const now = this.now();
    const metadata = present ?? newTransactionMetadata(newProducerId!, transactionTimeoutMs, now);
    if (isPrepared(metadata.state)) return refused(Errors.CONCURRENT_TRANSACTIONS);
    const isExpected = request.producerId !== NO_PRODUCER_ID;
    if (isExpected && !isKnownProducer(metadata, request)) return refused(Errors.PRODUCER_FENCED);
    if (metadata.state === TransactionState.ONGOING) {
      const fence = this.fence(transactionalId, metadata, newProducerId);
      if (fence === undefined) return unchanged(NEEDS_PRODUCER_ID);
      // The client retries, and gets its epoch once the previous producer's transaction has ended.
      return { ...fence, response: withoutProducer(Errors.CONCURRENT_TRANSACTIONS) };
    }
    const { producerEpoch } = metadata;
    const isExhausted =
      isEpochExhausted(producerEpoch) && (!isExpected || request.producerEpoch === producerEpoch);
    const getsNewId = isExhausted || (!isExpected && present !== undefined && isOutdated(present.producerId));
    if (getsNewId && newProducerId === undefined) return unchanged(NEEDS_PRODUCER_ID);
    try {
      const next = getsNewId
        ? withNewProducerId(metadata, newProducerId!, isExpected, transactionTimeoutMs, now)
        : withNextEpoch(metadata, isExpected ? request.producerEpoch : undefined, transactionTimeoutMs, now);
      return { records: [{ transactionalId, metadata: next }], response: producerOf(next) };
    } catch (error) {
      if (error instanceof KafkaError) return refused(errorCodeOf(error));
      throw error;
    }
  }

  /** Errors: `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED`, `CONCURRENT_TRANSACTIONS`. */
  addPartitions({ partitions, transactionVersion, ...producer }: AddPartitions): Result<number> {
    const { transactionalId, producerId, producerEpoch } = producer;
    const metadata = this.transactions.get(transactionalId);
    if (metadata === undefined) return unchanged(Errors.INVALID_PRODUCER_ID_MAPPING);
    // Checked first: at the end of a transaction the producer may get a new id, and use it before the end is complete.
    if (isPrepared(metadata.state)) return unchanged(Errors.CONCURRENT_TRANSACTIONS);
    if (metadata.producerId !== producerId) return unchanged(Errors.INVALID_PRODUCER_ID_MAPPING);
    if (metadata.producerEpoch !== producerEpoch) return unchanged(Errors.PRODUCER_FENCED);
    const isThere =
      metadata.state === TransactionState.ONGOING &&
      partitions.every(partition => hasPartition(metadata.partitions, partition));
    if (isThere) return unchanged(Errors.NONE);
    this.context.memory.admitGrowth('more partitions in transactions');
    const next = withAddedPartitions(metadata, partitions, transactionVersion, this.now());
    return { records: [{ transactionalId, metadata: next }], response: Errors.NONE };
  }

  /** One code for each partition: `NONE` for those that are in the transaction, else `TRANSACTION_ABORTABLE`. */
  verifyPartitions({ partitions, ...producer }: Omit<AddPartitions, 'transactionVersion'>): Result<number[]> {
    const metadata = this.transactions.get(producer.transactionalId);
    const code = verificationError(metadata, producer);
    return unchanged(
      partitions.map(partition => {
        if (code !== Errors.NONE) return code;
        return hasPartition(metadata!.partitions, partition) ? Errors.NONE : Errors.TRANSACTION_ABORTABLE;
      }),
    );
  }

  /** Errors: `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED`, `CONCURRENT_TRANSACTIONS`, `INVALID_TXN_STATE`. */
  endTransaction(
    request: EndTransaction,
    newProducerId: ProducerId | undefined,
  ): Result<ProducerAnswer | NeedsProducerId> {
    const metadata = this.transactions.get(request.transactionalId);
    if (metadata === undefined) return refused(Errors.INVALID_PRODUCER_ID_MAPPING);
    return supportsEpochBump(request.transactionVersion)
      ? this.endAndBumpEpoch(metadata, request, newProducerId)
      : this.endInSameEpoch(metadata, request);
  }

  /**
   * EndTxn before transaction version 2. The epoch stays, so a retry looks the same as the next transaction's request.
   *
   * | state          | commit                  | abort                   |
   * |----------------|-------------------------|-------------------------|
   * | Empty          | INVALID_TXN_STATE       | INVALID_TXN_STATE       |
   * | Ongoing        | PrepareCommit           | PrepareAbort            |
   * | Prepare...     | CONCURRENT_TRANSACTIONS | CONCURRENT_TRANSACTIONS |
   * | CompleteCommit | NONE                    | INVALID_TXN_STATE       |
   * | CompleteAbort  | INVALID_TXN_STATE       | NONE                    |
   */
  private endInSameEpoch(metadata: TransactionMetadata, request: EndTransaction): Result<ProducerAnswer> {
    const { isCommit } = request;
    if (metadata.producerId !== request.producerId) return refused(Errors.INVALID_PRODUCER_ID_MAPPING);
    if (metadata.producerEpoch !== request.producerEpoch) return refused(Errors.PRODUCER_FENCED);
    const { state } = metadata;
    if (isPrepared(state)) return refused(Errors.CONCURRENT_TRANSACTIONS);
    if (state === TransactionState.ONGOING) {
      const end = { isCommit, transactionVersion: 0, nextProducerId: NO_PRODUCER_ID };
      const next = prepared(metadata, end, this.now());
      return { ...this.decided(request.transactionalId, next), response: withoutProducer(Errors.NONE) };
    }
    const isDone = state === (isCommit ? TransactionState.COMPLETE_COMMIT : TransactionState.COMPLETE_ABORT);
    return refused(isDone ? Errors.NONE : Errors.INVALID_TXN_STATE);
  }

  /**
   * EndTxn with transaction version 2. The request's epoch, e, identifies the transaction (T8):
   *
   * | state          | epoch of the id | commit                  | abort                   |
   * |----------------|-----------------|-------------------------|-------------------------|
   * | Empty          | e               | INVALID_TXN_STATE       | PrepareAbort            |
   * | Ongoing        | e               | PrepareCommit           | PrepareAbort            |
   * | Prepare...     | any             | CONCURRENT_TRANSACTIONS | CONCURRENT_TRANSACTIONS |
   * | CompleteCommit | e + 1: repeated | NONE                    | INVALID_TXN_STATE       |
   * | CompleteCommit | e               | INVALID_TXN_STATE       | PrepareAbort            |
   * | CompleteAbort  | e + 1: repeated | PRODUCER_FENCED         | NONE                    |
   * | CompleteAbort  | e               | INVALID_TXN_STATE       | PrepareAbort            |
   * | any other epoch                  | PRODUCER_FENCED         | PRODUCER_FENCED         |
   *
   * If the epochs were used up, epoch 0 of the next producer id counts as e + 1. If an older client ended the last
   * transaction, e + 1 is that client's epoch, and the request is fenced. Aborting an empty transaction raises the
   * epoch, so that records still in transit are refused.
   *
   * A commit of an aborted transaction has come after its timeout or a fence. Kafka Streams recovers from
   * PRODUCER_FENCED, and not from INVALID_TXN_STATE (KAFKA-20785).
   */
  private endAndBumpEpoch(
    metadata: TransactionMetadata,
    request: EndTransaction,
    newProducerId: ProducerId | undefined,
  ): Result<ProducerAnswer | NeedsProducerId> {
    const { transactionalId, isCommit, transactionVersion } = request;
    const { state, producerEpoch } = metadata;
    if (isPrepared(state)) return refused(Errors.CONCURRENT_TRANSACTIONS);
    // If an older client ended the last transaction, the next epoch is that client's, and this request is not a retry.
    const wasBumpedByEnd = supportsEpochBump(metadata.clientTransactionVersion);
    const isRotated =
      wasBumpedByEnd &&
      metadata.previousProducerId === request.producerId &&
      request.producerEpoch === PRODUCER_EPOCH_MAX - 1 &&
      producerEpoch === 0;
    if (metadata.producerId !== request.producerId && !isRotated)
      return refused(Errors.INVALID_PRODUCER_ID_MAPPING);
    const isComplete =
      state === TransactionState.COMPLETE_COMMIT || state === TransactionState.COMPLETE_ABORT;
    const isBumped = wasBumpedByEnd && producerEpoch === request.producerEpoch + 1;
    const isRepeated = isComplete && (isRotated || isBumped);
    if (isRepeated) {
      const wasCommit = state === TransactionState.COMPLETE_COMMIT;
      if (wasCommit !== isCommit)
        return refused(isCommit ? Errors.PRODUCER_FENCED : Errors.INVALID_TXN_STATE);
      return unchanged(producerOf(metadata));
    }
    if (producerEpoch !== request.producerEpoch) return refused(Errors.PRODUCER_FENCED);
    if (isCommit && state !== TransactionState.ONGOING) return refused(Errors.INVALID_TXN_STATE);
    const needsProducerId = isEpochExhausted(producerEpoch);
    if (needsProducerId && newProducerId === undefined) return unchanged(NEEDS_PRODUCER_ID);
    const nextProducerId = needsProducerId ? newProducerId! : NO_PRODUCER_ID;
    const now = this.now();
    const next = prepared(metadata, { isCommit, transactionVersion, nextProducerId }, now);
    // The client may start its next transaction at once, so it gets the id and epoch that follow the completion.
    return { ...this.decided(transactionalId, next), response: producerOf(completed(next, now)) };
  }

  /**
   * Aborts an open transaction and fences its producer. Returns `undefined` if that needs a new producer id and none is
   * given.
   */
  fence(
    transactionalId: string,
    metadata: TransactionMetadata,
    newProducerId: ProducerId | undefined,
  ): Result<void> | undefined {
    const transactionVersion = this.transactionVersion();
    const needsProducerId = supportsEpochBump(transactionVersion) && isEpochExhausted(metadata.producerEpoch);
    if (needsProducerId && newProducerId === undefined) return undefined;
    const nextProducerId = needsProducerId ? newProducerId! : NO_PRODUCER_ID;
    const next = fenced(metadata, transactionVersion, nextProducerId, this.now());
    return this.decided(transactionalId, next);
  }

  private decided(transactionalId: string, metadata: TransactionMetadata): Result<void> {
    return {
      records: [{ transactionalId, metadata }],
      response: undefined,
      onCompleted: code => this.completer.onPrepared(transactionalId, code),
    };
  }

  replay({ transactionalId, metadata }: TransactionRecord): void {
    if (metadata === null) {
      this.transactions.delete(transactionalId);
      return;
    }
    this.transactions.set(transactionalId, metadata);
    if (metadata.state === TransactionState.ONGOING) this.mayBeOpen.add(transactionalId);
  }

  /** The ids with an open transaction, and those whose transaction is decided and not yet complete. */
  *openTransactions(): Iterable<string> {
    for (const transactionalId of this.mayBeOpen) {
      const metadata = this.transactions.get(transactionalId);
      // The decision of a complete transaction is committed, so no failed append can reopen it.
      if (metadata === undefined || isIdle(metadata.state)) this.mayBeOpen.delete(transactionalId);
      else yield transactionalId;
    }
  }

  /** Throws `TRANSACTIONAL_ID_NOT_FOUND`. */
  describe(transactionalId: string, committedOffset: Offset): DescribedTransaction {
    const metadata = this.transactions.get(transactionalId, committedOffset);
    if (metadata === undefined) throw new KafkaError(Errors.TRANSACTIONAL_ID_NOT_FOUND);
    return {
      errorCode: Errors.NONE,
      transactionalId,
      transactionState: TRANSACTION_STATE_NAMES[metadata.state],
      transactionTimeoutMs: metadata.transactionTimeoutMs,
      transactionStartTimeMs: metadata.startTimestamp,
      producerId: metadata.producerId,
      producerEpoch: metadata.producerEpoch,
      topics: Array.from(metadata.partitions, ([topic, partitions]) => ({
        topic,
        partitions: [...partitions],
      })),
    };
  }

  /**
   * Adds the ids that match `filter` to `listed`, until the turn's time is over. The next call continues `ids`. Returns
   * whether all ids have been checked. Throws `INVALID_REGULAR_EXPRESSION`.
   */
  list(
    ids: Iterator<string>,
    filter: TransactionFilter,
    listed: ListedTransaction[],
    committedOffset: Offset,
  ): boolean {
    const isOver = this.context.runtime.turns.answers.begin();
    do {
      const { done, value: transactionalId } = ids.next();
      if (done === true) return true;
      const metadata = this.transactions.get(transactionalId, committedOffset);
      if (metadata === undefined || !filter.matches(transactionalId, metadata)) continue;
      const { producerId, state } = metadata;
      listed.push({ transactionalId, producerId, transactionState: TRANSACTION_STATE_NAMES[state] });
    } while (!isOver());
    return false;
  }

  private now(): Timestamp {
    return this.context.runtime.clock.wallMs();
  }
}

/**
 * Whether the producer id in an InitProducerId is acceptable. That is the current id, or any id if the transactional id
 * is new. The previous id is acceptable if its epochs are used up: the request may be a retry of the one that rotated
 * it.
 */
function isKnownProducer(
  metadata: TransactionMetadata,
  { producerId, producerEpoch }: InitProducerId,
): boolean {
  return (
    metadata.producerEpoch === NO_PRODUCER_EPOCH ||
    producerId === metadata.producerId ||
    (producerId === metadata.previousProducerId && isEpochExhausted(producerEpoch))
  );
}

function verificationError(
  metadata: TransactionMetadata | undefined,
  { producerId, producerEpoch }: TransactionalProducer,
): number {
  if (metadata === undefined || metadata.producerId !== producerId) return Errors.INVALID_PRODUCER_ID_MAPPING;
  if (metadata.producerEpoch !== producerEpoch) return Errors.PRODUCER_FENCED;
  return isPrepared(metadata.state) ? Errors.CONCURRENT_TRANSACTIONS : Errors.NONE;
}

function producerOf({ producerId, producerEpoch }: TransactionMetadata): ProducerAnswer {
  return { errorCode: Errors.NONE, producerId, producerEpoch };
}

/** An answer without producer id and epoch: an error, or for a request version that does not return them. */
export function withoutProducer(errorCode: number): ProducerAnswer {
  return { errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH };
}

function unchanged<T>(response: T): Result<T> {
  return { records: [], response };
}

function refused(errorCode: number): Result<ProducerAnswer> {
  return unchanged(withoutProducer(errorCode));
}

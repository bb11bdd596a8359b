import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import { TimelineMap } from '../../../common/base/collections/timeline-map.ts';
import type {
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorShardContext,
} from '../runtime/coordinator-shard.ts';
import { TransactionCompleter } from './transaction-completer.ts';
import type { TransactionCoordinatorConfig } from './transaction-coordinator-config.ts';
import { TransactionExpiry } from './transaction-expiry.ts';
import type { TransactionFilter } from './transaction-filter.ts';
import {
  type AddPartitions,
  type DescribedTransaction,
  type EndTransaction,
  type InitProducerId,
  type ListedTransaction,
  type OpenTransaction,
  type NeedsProducerId,
  type ProducerAnswer,
  TransactionManager,
} from './transaction-manager.ts';
import type { TransactionMarkerWriter } from './transaction-marker-writer.ts';
import type { TransactionMetadata } from './transaction-metadata.ts';
import type { TransactionRecord } from './transaction-records.ts';

type Result<T = void> = CoordinatorResult<T, TransactionRecord>;

/** The options that all shards of the coordinator share. */
export interface TransactionShardOptions {
  readonly config: TransactionCoordinatorConfig;
  /** Returns an unused producer id. Asks the controller if necessary. */
  readonly nextProducerId: () => Promise<ProducerId>;
  readonly markerWriter: TransactionMarkerWriter;
  /** The level of the feature `transaction.version`. */
  readonly transactionVersion: () => number;
}

/** The transactional ids of one partition of `__transaction_state`. */
export class TransactionCoordinatorShard implements CoordinatorShard<TransactionRecord> {
  private readonly completer: TransactionCompleter;
  private readonly manager: TransactionManager;
  private readonly expiry: TransactionExpiry;

  constructor(context: CoordinatorShardContext<TransactionRecord>, options: TransactionShardOptions) {
    const transactions = new TimelineMap<string, TransactionMetadata>(context.registry);
    this.completer = new TransactionCompleter(context, transactions, options.markerWriter);
    this.manager = new TransactionManager(context, transactions, this.completer, options.transactionVersion);
    this.expiry = new TransactionExpiry(context, this.manager, options.config, options.nextProducerId);
  }

  initProducerId(
    request: InitProducerId,
    newProducerId: ProducerId | undefined,
  ): Result<ProducerAnswer | NeedsProducerId> {
    return this.manager.initProducerId(request, newProducerId);
  }

  addPartitions(request: AddPartitions): Result<number> {
    return this.manager.addPartitions(request);
  }

  verifyPartitions(request: Omit<AddPartitions, 'transactionVersion'>): Result<number[]> {
    return this.manager.verifyPartitions(request);
  }

  endTransaction(
    request: EndTransaction,
    newProducerId: ProducerId | undefined,
  ): Result<ProducerAnswer | NeedsProducerId> {
    return this.manager.endTransaction(request, newProducerId);
  }

  /** Throws `TRANSACTIONAL_ID_NOT_FOUND`. */
  describeTransaction(transactionalId: string, committedOffset: Offset): DescribedTransaction {
    return this.manager.describe(transactionalId, committedOffset);
  }

  /** All transactional ids. The iterator can be continued in later turns. */
  transactionalIds(): Iterator<string> {
    return this.manager.transactions.keys();
  }

  /** See {@link TransactionManager.list}. */
  listTransactions(
    ids: Iterator<string>,
    filter: TransactionFilter,
    listed: ListedTransaction[],
    committedOffset: Offset,
  ): boolean {
    return this.manager.list(ids, filter, listed, committedOffset);
  }

  openTransactions(): OpenTransaction[] {
    return Array.from(this.manager.openTransactions(), transactionalId => {
      const { startTimestamp } = this.manager.transactions.get(transactionalId)!;
      return { transactionalId, startTimestamp };
    });
  }

  // CoordinatorShard

  replay(record: TransactionRecord): void {
    this.manager.replay(record);
  }

  /** `__transaction_state` has no transactional records. */
  replayEndTransactionMarker(): void {}

  onLoaded(): void {
    this.completer.onLoaded();
    this.expiry.onLoaded();
  }

  onUnloaded(): void {
    this.completer.onUnloaded();
    this.expiry.onUnloaded();
  }
}

import type { ProducerId } from '../../../common/base/int64.ts';
import { TimelineMap } from '../../../common/base/collections/timeline-map.ts';
import type { CoordinatorShard, CoordinatorShardContext } from '../runtime/coordinator-shard.ts';
import { TransactionCompleter } from './transaction-completer.ts';
import type { TransactionCoordinatorConfig } from './transaction-coordinator-config.ts';
import { TransactionExpiry } from './transaction-expiry.ts';
import { type OpenTransaction, TransactionManager } from './transaction-manager.ts';
import type { TransactionMarkerWriter } from './transaction-marker-writer.ts';
import type { TransactionMetadata } from './transaction-metadata.ts';
import type { TransactionRecord } from './transaction-records.ts';
import { textBytesOf } from '../../../common/base/heap-bytes.ts';

/** The memory of a transactional id without its texts and partitions. */
const ID_BYTES = 260;
const TOPIC_BYTES = 250;
const PARTITION_BYTES = 30;

function bytesOf(transactionalId: string, { partitions }: TransactionMetadata): number {
  let bytes = ID_BYTES + textBytesOf(transactionalId);
  for (const [topic, { size }] of partitions)
    bytes += TOPIC_BYTES + textBytesOf(topic) + size * PARTITION_BYTES;
  return bytes;
}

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
  readonly manager: TransactionManager;
  private readonly completer: TransactionCompleter;
  private readonly expiry: TransactionExpiry;

  constructor(context: CoordinatorShardContext<TransactionRecord>, options: TransactionShardOptions) {
    const transactions = new TimelineMap<string, TransactionMetadata>(context.registry, bytesOf);
    this.completer = new TransactionCompleter(context, transactions, options.markerWriter);
    this.manager = new TransactionManager(context, transactions, this.completer, options.transactionVersion);
    this.expiry = new TransactionExpiry(context, this.manager, options.config, options.nextProducerId);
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

import type { ProducerId } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { CoordinatorShard } from './coordinator-shard.ts';

type Shard = Pick<CoordinatorShard<unknown>, 'replayEndTransactionMarker'>;

/**
 * The transactions that are open during the load of a shard. Skipped bytes may have held their markers, and they must
 * not get the outcome of their producers' next ones. So they are aborted, unless a marker is the producer's next batch.
 */
export class OpenTransactions {
  private readonly shard: Shard;
  private readonly open = new Map<ProducerId, { readonly epoch: number; isInDoubt: boolean }>();

  constructor(shard: Shard) {
    this.shard = shard;
  }

  onGap(): void {
    for (const transaction of this.open.values()) transaction.isInDoubt = true;
  }

  /** To be called before the batch is replayed. */
  onBatch(batch: RecordBatch): void {
    if (!batch.isTransactional) return;
    const { producerId, producerEpoch: epoch } = batch;
    if (batch.isControlBatch) {
      this.open.delete(producerId);
      return;
    }
    this.abortIfInDoubt(producerId);
    this.open.set(producerId, { epoch, isInDoubt: false });
  }

  /** To be called at the end of the log. */
  abortDoubtful(): void {
    for (const producerId of this.open.keys()) this.abortIfInDoubt(producerId);
  }

  private abortIfInDoubt(producerId: ProducerId): void {
    const transaction = this.open.get(producerId);
    if (transaction?.isInDoubt === true)
      this.shard.replayEndTransactionMarker(producerId, transaction.epoch, false);
  }
}

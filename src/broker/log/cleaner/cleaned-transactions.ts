import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import { ControlRecordType, controlRecordTypeId } from '../../../common/record/control-records.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';

/** An aborted transaction that has started before the current batch and not ended yet. */
interface OngoingAborted {
  readonly txn: AbortedTxn;
  /** Whether the cleaner has read a batch of it. */
  hasBatches: boolean;
}

/** The state of {@link CleanedTransactions} in a form that can be sent to a worker. */
export interface CleanedTransactionsState {
  /** Aborted transactions that start later in the log, by first offset. */
  readonly aborted: readonly AbortedTxn[];
  readonly ongoingAborted: readonly OngoingAborted[];
  /** The producers with batches of a transaction that is committed or still open. */
  readonly ongoingCommitted: readonly ProducerId[];
}

export const NO_TRANSACTIONS: CleanedTransactionsState = {
  aborted: [],
  ongoingAborted: [],
  ongoingCommitted: [],
};

/** Returns the state with the aborted transactions of the next part of the log. */
export function withAborted(
  state: CleanedTransactionsState,
  aborted: readonly AbortedTxn[],
): CleanedTransactionsState {
  return { ...state, aborted: [...aborted].sort((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1)) };
}

/**
 * Follows the transactions of a log while the cleaner reads its batches in order. Tells which batches belong to an
 * aborted transaction, and which markers are no longer needed.
 */
export class CleanedTransactions {
  /**
   * Aborted transactions whose marker is kept because the log still has batches of them. The new transaction index must
   * list them.
   */
  readonly retained: AbortedTxn[] = [];
  private readonly aborted: readonly AbortedTxn[];
  private next = 0;
  private readonly ongoingAborted = new Map<ProducerId, OngoingAborted>();
  private readonly ongoingCommitted: Set<ProducerId>;

  constructor(state: CleanedTransactionsState) {
    this.aborted = state.aborted;
    for (const ongoing of state.ongoingAborted) this.ongoingAborted.set(ongoing.txn.producerId, ongoing);
    this.ongoingCommitted = new Set(state.ongoingCommitted);
  }

  get state(): CleanedTransactionsState {
    return {
      aborted: this.aborted.slice(this.next),
      ongoingAborted: [...this.ongoingAborted.values()],
      ongoingCommitted: [...this.ongoingCommitted],
    };
  }

  private meetUpTo(offset: Offset): void {
    for (; this.next < this.aborted.length; this.next++) {
      const txn = this.aborted[this.next]!;
      if (txn.firstOffset > offset) return;
      // A transaction that started in an earlier segment is already known.
      if (this.abortedAt(txn.producerId, offset) === undefined)
        this.ongoingAborted.set(txn.producerId, { txn, hasBatches: false });
    }
  }

  /** An aborted transaction ends at the offset of its marker, also if the log has lost that batch. */
  private abortedAt(producerId: ProducerId, offset: Offset): OngoingAborted | undefined {
    const ongoing = this.ongoingAborted.get(producerId);
    return ongoing !== undefined && ongoing.txn.lastOffset >= offset ? ongoing : undefined;
  }

  /** Handles a data batch. Returns whether it belongs to an aborted transaction, so that it can be removed. */
  onDataBatch(batch: RecordBatch): boolean {
    this.meetUpTo(batch.lastOffset);
    if (!batch.isTransactional) return false;
    const { producerId } = batch;
    const ongoing = this.abortedAt(producerId, batch.baseOffset);
    if (ongoing === undefined) {
      this.ongoingCommitted.add(producerId);
      return false;
    }
    ongoing.hasBatches = true;
    return true;
  }

  /** Handles a batch with a control record. Returns whether the log has no more batches that need it. */
  onControlBatch(batch: RecordBatch): boolean {
    this.meetUpTo(batch.lastOffset);
    const [record] = batch.records();
    // An earlier cleaning has removed the record.
    if (record === undefined) return true;
    const { producerId } = batch;
    switch (controlRecordTypeId(record.key)) {
      case ControlRecordType.ABORT: {
        const ongoing = this.abortedAt(producerId, batch.baseOffset);
        this.ongoingAborted.delete(producerId);
        if (ongoing === undefined || !ongoing.hasBatches) return true;
        this.retained.push(ongoing.txn);
        return false;
      }
      case ControlRecordType.COMMIT:
        return !this.ongoingCommitted.delete(producerId);
      default:
        return false;
    }
  }
}

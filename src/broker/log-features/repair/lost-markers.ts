import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { noteSteps, type TransactionStep } from '../../log/audit/transaction-steps.ts';
import type { ProducerStateManager } from '../../log/producers/producer-state-manager.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { NoCopyError } from './copy-source.ts';
import { endsBetween } from '../../log/producers/doubtful-transactions.ts';

/*
 * A gap may stand for a commit marker that every copy has lost. A replay would give those records the outcome of their
 * producer's next transaction. So a repair hides the records before a gap only if the log already does.
 */

export class LostMarkerError extends NoCopyError {
  constructor(offset: Offset) {
    super(`no source is whole, and a new copy could abort a committed transaction at offset ${offset}`);
  }
}

/** Whether `log` knows an open or aborted transaction of the producer that has both offsets. */
async function hides(log: UnifiedLog, producerId: ProducerId, from: Offset, to: Offset): Promise<boolean> {
  if ((log.producerState.activeProducers.get(producerId)?.currentTxnFirstOffset ?? Infinity) <= from)
    return true;
  const aborted = await log.queries.collectAbortedTxns(to, add64(to, 1));
  return aborted.some(each => each.producerId === producerId && each.firstOffset <= from);
}

/** Ends the transactions of a replay that `log` does not continue over its own gap [`from`, `to`). */
export async function endAtGap(
  log: UnifiedLog,
  state: ProducerStateManager,
  from: Offset,
  to: Offset,
): Promise<void> {
  if (state.firstUndecidedOffset === undefined) return;
  for (const { producerId, currentTxnFirstOffset } of [...state.activeProducers.values()]) {
    if (currentTxnFirstOffset !== undefined && !(await hides(log, producerId, add64(from, -1), to)))
      state.endWithoutMarker(producerId, from);
  }
}

/** Follows the transactions of a new copy of a log. Its gaps come from several sources, so it ends none of them. */
export class CopiedTransactions {
  /** The log's own batches that the compacted part of a source lacks. Their segments are set aside. */
  readonly obsolete = new WeakSet<RecordBatch>();
  private readonly log: UnifiedLog;
  /** The first batch with records of each open transaction, and the first one that is not {@link obsolete}. */
  private readonly open = new Map<ProducerId, { readonly first: Offset; needed?: Offset }>();
  private gapEnd: Offset = 0;

  constructor(log: UnifiedLog) {
    this.log = log;
  }

  /** Takes the batches from `offset` on. Resolves with the start of a transaction that they may abort wrongly. */
  async findWrongAbort(offset: Offset, batches: readonly RecordBatch[]): Promise<Offset | undefined> {
    for (const [slot, batch] of batches.entries()) {
      const steps: TransactionStep[] = [];
      noteSteps(steps, batch, batches[slot - 1]?.nextOffset ?? offset);
      for (const step of steps) {
        if (step.kind !== 'gap') this.forgetEnded(step.producerId, step.offset);
        if (step.kind === 'gap') this.onGap(batch.baseOffset);
        else if (step.kind === 'data') {
          const open = this.open.get(step.producerId) ?? { first: step.offset };
          if (!this.obsolete.has(batch)) open.needed ??= step.offset;
          this.open.set(step.producerId, open);
        } else if (step.kind === 'abort' && (await this.isDoubtful(step.producerId, step.offset)))
          return this.open.get(step.producerId)!.first;
        else this.open.delete(step.producerId);
      }
    }
    return undefined;
  }

  /** Resolves with the start of a transaction that a copy up to `endOffset` may leave open wrongly. */
  async findWronglyOpen(endOffset: Offset): Promise<Offset | undefined> {
    for (const [producerId, { first }] of this.open)
      if (await this.isDoubtful(producerId, endOffset)) return first;
    return undefined;
  }

  onGap(endOffset: Offset): void {
    this.gapEnd = endOffset;
  }

  /** The copy inherits the recorded ends, so a later abort does not reach the batches before them. */
  private forgetEnded(producerId: ProducerId, offset: Offset): void {
    const first = this.open.get(producerId)?.first ?? offset;
    if (this.log.local.manifest.doubtful.some(txn => endsBetween(txn, producerId, first, offset)))
      this.open.delete(producerId);
  }

  private async isDoubtful(producerId: ProducerId, offset: Offset): Promise<boolean> {
    const open = this.open.get(producerId);
    // The source decides only about a marker that the log cannot read. The log's index knows the start of any other.
    const first =
      this.log.damage.overlapping(offset, add64(offset, 1)).length > 0 ? open?.needed : open?.first;
    return first !== undefined && first < this.gapEnd && !(await hides(this.log, producerId, first, offset));
  }
}

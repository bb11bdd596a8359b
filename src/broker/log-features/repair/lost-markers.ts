import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { noteSteps, type TransactionStep } from '../../log/audit/transaction-steps.ts';
import type { ProducerStateManager } from '../../log/producers/producer-state-manager.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/*
 * A gap may stand for a commit marker that every copy has lost. A replay would give those records the outcome of their
 * producer's next transaction. So a repair hides the records before a gap only if the log already does.
 */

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
  /** Batches that a source has removed in compaction. They are aborted or superseded, so an abort does no harm. */
  readonly obsolete = new WeakSet<RecordBatch>();
  private readonly log: UnifiedLog;
  /** The first batch with records of each open transaction. */
  private readonly open = new Map<ProducerId, Offset>();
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
        if (step.kind === 'gap') this.onGap(batch.baseOffset);
        else if (step.kind === 'data' && this.obsolete.has(batch)) continue;
        else if (step.kind === 'data')
          this.open.set(step.producerId, this.open.get(step.producerId) ?? step.offset);
        else if (step.kind === 'abort' && (await this.isDoubtful(step.producerId, step.offset)))
          return this.open.get(step.producerId);
        else this.open.delete(step.producerId);
      }
    }
    return undefined;
  }

  /** Resolves with the start of a transaction that a copy up to `endOffset` may leave open wrongly. */
  async findWronglyOpen(endOffset: Offset): Promise<Offset | undefined> {
    for (const [producerId, first] of this.open)
      if (await this.isDoubtful(producerId, endOffset)) return first;
    return undefined;
  }

  onGap(endOffset: Offset): void {
    this.gapEnd = endOffset;
  }

  private async isDoubtful(producerId: ProducerId, offset: Offset): Promise<boolean> {
    const first = this.open.get(producerId);
    return first !== undefined && first < this.gapEnd && !(await hides(this.log, producerId, first, offset));
  }
}

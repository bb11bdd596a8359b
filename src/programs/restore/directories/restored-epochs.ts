import { min64 } from '../../../common/base/int64.ts';
import type { EpochEntry } from '../../../broker/log/state/leader-epoch-file-cache.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';

/**
 * The leader epochs of a restored log. The plan has them from the original's log start up to its end. The others come
 * from the batches: those of deleted records that come back, and those that the restore adds.
 */
export class RestoredEpochs {
  private readonly plan: PartitionPlan;
  private readonly before: EpochEntry[] = [];
  private readonly after: EpochEntry[] = [];

  constructor(plan: PartitionPlan) {
    this.plan = plan;
  }

  /** Call it for each batch of the log, in order. */
  take({ baseOffset: startOffset, partitionLeaderEpoch: epoch }: RecordBatch): void {
    const { epochs, endOffset } = this.plan;
    const isAdded = startOffset >= endOffset;
    if (!isAdded && startOffset >= (epochs[0]?.startOffset ?? endOffset)) return;
    const list = isAdded ? this.after : this.before;
    if (epoch > (list.at(-1)?.epoch ?? -1)) list.push({ epoch, startOffset });
  }

  /** The first entry also covers a hole at the start of the log. */
  entries(): EpochEntry[] {
    const { epochs, baseOffset, leaderEpoch } = this.plan;
    const before = this.before.filter(({ epoch }) => epoch <= (epochs[0]?.epoch ?? leaderEpoch));
    const [first, ...later] = [...before, ...epochs, ...this.after].filter(
      ({ epoch }, slot, all) => epoch !== all[slot - 1]?.epoch,
    );
    return first === undefined
      ? []
      : [{ ...first, startOffset: min64(first.startOffset, baseOffset) }, ...later];
  }
}

import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LeaderEpochFileCache } from '../state/leader-epoch-file-cache.ts';
import type { CorruptRange } from '../segment/corrupt-range.ts';

/** The number of later batches that can contradict an epoch. With one, the later batch could be the corrupt one. */
const LATER_BATCHES = 2;

/**
 * Adds the leader epochs of stored batches to the cache. No checksum covers them, and a wrong entry would hide all
 * later epochs. So nothing is learned from a batch that is out of order, or from a last one that `recorded` contradicts.
 */
export class EpochLearner {
  private readonly epochs: LeaderEpochFileCache;
  private readonly recorded: (offset: Offset) => LeaderEpoch | undefined;
  private readonly onDoubt: (batch: CorruptRange) => void;
  private readonly waiting: (Omit<CorruptRange, 'kind' | 'evidence'> & { epoch: LeaderEpoch })[] = [];
  private previous: LeaderEpoch = 0;

  /** `recorded` returns the epoch of a synced offset in `leader-epoch-checkpoint`. */
  constructor(
    epochs: LeaderEpochFileCache,
    recorded: EpochLearner['recorded'],
    onDoubt: EpochLearner['onDoubt'],
  ) {
    this.epochs = epochs;
    this.recorded = recorded;
    this.onDoubt = onDoubt;
  }

  take(batch: RecordBatch, position: number): void {
    const { partitionLeaderEpoch: epoch, baseOffset: firstOffset, nextOffset: endOffset } = batch;
    const endPosition = position + batch.sizeInBytes;
    if (epoch !== -1) this.waiting.push({ epoch, firstOffset, endOffset, position, endPosition });
    if (this.waiting.length > LATER_BATCHES) this.decide();
  }

  /** To be called after the last batch. */
  finish(): void {
    while (this.waiting.length > 0) this.decide();
  }

  private decide(): void {
    const batch = this.waiting.shift()!;
    const { epoch, firstOffset: startOffset } = batch;
    if (epoch !== this.previous) {
      const stored = this.recorded(startOffset) ?? -1;
      // An old copy of the file may lack all epochs of these batches.
      const recorded = stored >= this.previous && this.epochs.latest !== undefined ? stored : undefined;
      const later = this.waiting.map(each => each.epoch).filter(each => each >= this.previous);
      const fits = later.length > 0 ? epoch <= Math.max(...later) : epoch === (recorded ?? epoch);
      this.previous = Math.max(this.previous, fits ? epoch : (recorded ?? 0));
      if (epoch !== this.previous)
        this.onDoubt({ ...batch, kind: 'epoch', evidence: `the leader epoch ${epoch} is out of order` });
    }
    if (this.previous > (this.epochs.latestEpoch ?? -1)) this.epochs.assign(this.previous, startOffset);
  }
}

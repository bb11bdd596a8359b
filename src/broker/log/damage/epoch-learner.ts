import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { EpochEntry, LeaderEpochFileCache } from '../leader-epoch-file-cache.ts';

/** The number of later batches that can contradict an epoch. With one, the later batch could be the damaged one. */
const WITNESSES = 2;

/**
 * Adds the leader epochs of stored batches to the cache. It leaves out an epoch that is higher than those of the next
 * batches: no checksum covers it, and as an entry it would hide all later epochs.
 */
export class EpochLearner {
  private readonly epochs: LeaderEpochFileCache;
  private readonly waiting: EpochEntry[] = [];

  constructor(epochs: LeaderEpochFileCache) {
    this.epochs = epochs;
  }

  take({ partitionLeaderEpoch: epoch, baseOffset }: RecordBatch): void {
    if (epoch >= 0) this.waiting.push({ epoch, startOffset: baseOffset });
    if (this.waiting.length > WITNESSES) this.decide();
  }

  /** To be called after the last batch. */
  finish(): void {
    while (this.waiting.length > 0) this.decide();
  }

  private decide(): void {
    const { epochs, waiting } = this;
    const { epoch, startOffset } = waiting.shift()!;
    if (epoch <= (epochs.latestEpoch ?? -1)) return;
    if (waiting.length === 0 || waiting.some(later => later.epoch >= epoch))
      epochs.assign(epoch, startOffset);
  }
}

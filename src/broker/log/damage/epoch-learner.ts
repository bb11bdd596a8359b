import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { EpochEntry, LeaderEpochFileCache } from '../leader-epoch-file-cache.ts';

/** The number of later batches that can contradict an epoch. With one, the later batch could be the damaged one. */
const WITNESSES = 2;
/** No partition has this many elections between two of its batches. */
const RISE_MAX = 2 ** 16 - 1;

export interface EpochEvidence {
  /** The entries of `leader-epoch-checkpoint`. They are complete below `recoveryPoint`. */
  readonly stored: readonly EpochEntry[];
  readonly recoveryPoint: Offset;
  /** False for the metadata log, where failed elections can raise the epoch without a limit. */
  readonly isPartition: boolean;
}

/**
 * Adds the leader epochs of stored batches to the cache. No checksum covers them, and a wrong entry would hide all
 * later epochs, or make replicas truncate. So a batch whose epoch cannot be right counts with its probable epoch.
 */
export class EpochLearner {
  /** The epoch in the header of the last batch. */
  lastSeen = -1;
  private readonly epochs: LeaderEpochFileCache;
  private readonly evidence: EpochEvidence;
  private readonly onDoubt: (baseOffset: Offset) => void;
  private readonly waiting: EpochEntry[] = [];
  /** The epoch with which the batch before the waiting ones counts. */
  private previous: LeaderEpoch | undefined;

  constructor(epochs: LeaderEpochFileCache, evidence: EpochEvidence, onDoubt: (baseOffset: Offset) => void) {
    this.epochs = epochs;
    this.evidence = evidence;
    this.onDoubt = onDoubt;
  }

  take({ partitionLeaderEpoch: epoch, baseOffset }: RecordBatch): void {
    this.lastSeen = epoch;
    if (epoch !== -1) this.waiting.push({ epoch, startOffset: baseOffset });
    if (this.waiting.length > WITNESSES) this.decide();
  }

  /** To be called after the last batch. */
  finish(): void {
    while (this.waiting.length > 0) this.decide();
  }

  private decide(): void {
    const batch = this.waiting.shift()!;
    const epoch = batch.epoch === this.previous ? batch.epoch : this.judge(batch);
    if (epoch !== batch.epoch) this.onDoubt(batch.startOffset);
    if (epoch > (this.epochs.latestEpoch ?? -1)) this.epochs.assign(epoch, batch.startOffset);
    this.previous = epoch;
  }

  private judge({ epoch, startOffset }: EpochEntry): LeaderEpoch {
    const { previous, waiting } = this;
    const { stored, recoveryPoint, isPartition } = this.evidence;
    const lowest = previous ?? 0;
    if (epoch < lowest) return epochBeforeFlip(epoch, lowest, Math.max(lowest, waiting[0]?.epoch ?? 0));
    const later = waiting.map(each => each.epoch).filter(each => each >= lowest);
    if (later.length > 0)
      return epoch <= Math.max(...later) ? epoch : epochBeforeFlip(epoch, lowest, Math.min(...later));
    const recorded = stored.findLast(each => each.startOffset <= startOffset)?.epoch;
    if (!isPartition || recorded === epoch) return epoch;
    const isRefuted = startOffset < recoveryPoint && recorded === lowest && differInOneBit(epoch, lowest);
    if (isRefuted) return lowest;
    const highest = (previous ?? recorded ?? Infinity) + RISE_MAX;
    return epoch <= highest ? epoch : epochBeforeFlip(epoch, lowest, highest);
  }
}

/** The epoch in [`lowest`, `highest`] that a header with the impossible `epoch` probably had. */
export function epochBeforeFlip(epoch: LeaderEpoch, lowest: LeaderEpoch, highest: LeaderEpoch): LeaderEpoch {
  const withoutTopBit = epoch ^ (1 << (31 - Math.clz32(epoch)));
  const fits = (each: LeaderEpoch): boolean =>
    each >= lowest && each <= highest && differInOneBit(epoch, each);
  return [lowest, withoutTopBit, highest].find(fits) ?? lowest;
}

function differInOneBit(one: number, other: number): boolean {
  const bits = one ^ other;
  return bits !== 0 && (bits & (bits - 1)) === 0;
}

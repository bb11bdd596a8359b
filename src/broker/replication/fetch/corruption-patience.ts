import { Errors } from '../../../common/protocol/errors.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { Partition } from '../partition/partition.ts';
import type { TargetRead } from './fetch-target.ts';

/** The time for a hand-over or a repair, in ms. */
export const CORRUPTION_PATIENCE_MS = 30_000;

/**
 * Keeps consumers from failing at corruption that is about to be healed. Many programs end at CORRUPT_MESSAGE, but
 * every client retries KAFKA_STORAGE_ERROR and looks for a new leader. So that is the answer at first, if another
 * replica is in sync. Corruption that lasts is answered with CORRUPT_MESSAGE.
 */
export class CorruptionPatience {
  private readonly clock: Clock;
  private readonly isHealed: () => boolean;
  /** When consumers first and last met the corruption of a partition. Monotonic clock, ms. */
  private readonly met = new WeakMap<Partition, { readonly firstMs: number; lastMs: number }>();

  /** `isHealed`: whether repairs are switched on. */
  constructor(clock: Clock, isHealed: () => boolean) {
    this.clock = clock;
    this.isHealed = isHealed;
  }

  /** Returns what a consumer is told of `reads`. */
  soften(reads: readonly TargetRead[]): readonly TargetRead[] {
    if (!reads.some(isCorrupt) || !this.isHealed()) return reads;
    return reads.map(read =>
      isCorrupt(read) && this.mayWait(read.target.partition)
        ? { ...read, result: { ...read.result, errorCode: Errors.KAFKA_STORAGE_ERROR } }
        : read,
    );
  }

  private mayWait(partition: Partition | undefined): boolean {
    if (partition === undefined || partition.partitionState.isr.length < 2) return false;
    const nowMs = this.clock.monotonicMs();
    let met = this.met.get(partition);
    // A consumer that retries rarely must still learn of corruption that is known.
    if (
      met === undefined ||
      (nowMs - met.lastMs > CORRUPTION_PATIENCE_MS && !hasOldCorruption(partition, this.clock))
    )
      this.met.set(partition, (met = { firstMs: nowMs, lastMs: nowMs }));
    met.lastMs = nowMs;
    return nowMs - met.firstMs < CORRUPTION_PATIENCE_MS;
  }
}

function isCorrupt({ result }: TargetRead): boolean {
  return result.errorCode === Errors.CORRUPT_MESSAGE;
}

/** Whether the log has corruption that has outlasted the patience. */
function hasOldCorruption({ log }: Partition, clock: Clock): boolean {
  return (
    log?.corruption.all.some(({ foundMs }) => clock.wallMs() - foundMs > CORRUPTION_PATIENCE_MS) === true
  );
}

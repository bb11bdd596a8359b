import { diff64 } from '../../../common/base/int64.ts';
import {
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';

/** A follower that is this far behind when it asks gets its answer at once, because that answer is worth its cost. */
export const UNPACED_BYTES = 256 * 1024;
/** The share of its time that an event loop may wait for a core on a machine that is not short of cores. */
const USUAL_WAIT_SHARE = 0.05;
/** The interval grows by a hundredth of this for each further percent of waiting, ms. */
const INTERVAL_PER_SHARE_MS = 100;
const INTERVAL_MAX_MS = 15;
/** The waits are averaged over about this time, so that one burst of other work does not slow replication down, ms. */
const AVERAGE_MS = 500;
/** The least time between two looks at the waits, each of which is a system call, ms. */
const SAMPLE_MS = 100;
/** A producer has lingered over a batch if the timestamps of its records span this many ms, and it is not full. */
const LINGERED_MS_MIN = 2;
const LINGERED_BYTES_MAX = 8 * 1024;
/** The least share of such batches. A producer that lingers also sends batches with one record. */
const LINGERED_SHARE_MIN = 1 / 3;

/**
 * Decides when a leader answers its waiting followers. While cores are free, it does so at the end of each turn of the
 * event loop.
 *
 * A round of replication costs about the same for one record as for a hundred, and a faster round only makes the next
 * one smaller. So on a machine that is short of cores, small rounds take all time that is left, and every request
 * queues for a core. There the leader answers all its followers together, at an interval that grows with its own waits
 * for a core. When that has freed the cores, the interval shrinks again.
 *
 * That suits only producers that linger, and send at their own rate. One that waits for each answer, or sends full
 * batches as fast as it may, would lose up to half of its rate. So without lingering producers there is no interval.
 */
export class FollowerPace {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private waiting: (() => void)[] = [];
  private releasedMs = Number.NEGATIVE_INFINITY;
  private sampledMs = Number.NEGATIVE_INFINITY;
  private coreWaitMs = 0;
  private waitShare = 0;
  private intervalMs = 0;
  /** The batches since the last sample. */
  private batches = 0;
  private lingeredBatches = 0;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>) {
    this.runtime = runtime;
  }

  /** Whether the interval since the last answers is still running. */
  get isHolding(): boolean {
    return this.leftMs() > 0;
  }

  /** Call it with the records of each write, before they are validated. */
  noteWrite(records: Buffer): void {
    this.batches++;
    const { length } = records;
    if (length < RECORD_BATCH_OVERHEAD || length > LINGERED_BYTES_MAX || records[MAGIC_POSITION] !== MAGIC_V2)
      return;
    const { maxTimestamp, baseTimestamp } = new RecordBatch(records);
    if (diff64(maxTimestamp, baseTimestamp) >= LINGERED_MS_MIN) this.lingeredBatches++;
  }

  /** Calls `look` with those of all other followers, at the end of this turn of the event loop or of the interval. */
  wait(look: () => void): void {
    if (this.waiting.push(look) > 1) return;
    const { timers } = this.runtime;
    const leftMs = this.leftMs();
    if (leftMs > 0) timers.after(leftMs, this.release);
    else timers.soon(this.release);
  }

  private readonly release = (): void => {
    const { waiting } = this;
    this.waiting = [];
    this.releasedMs = this.runtime.clock.monotonicMs();
    for (const look of waiting) look();
  };

  /** In whole milliseconds, which is all that timers can do. */
  private leftMs(): number {
    const nowMs = this.runtime.clock.monotonicMs();
    if (nowMs - this.sampledMs >= SAMPLE_MS) this.sample(nowMs);
    return Math.floor(this.releasedMs + this.intervalMs - nowMs);
  }

  private sample(nowMs: number): void {
    const coreWaitMs = this.runtime.clock.coreWaitMs?.() ?? 0;
    const periodMs = nowMs - this.sampledMs;
    const share = (coreWaitMs - this.coreWaitMs) / periodMs;
    this.waitShare += (share - this.waitShare) * Math.min(1, periodMs / AVERAGE_MS);
    const intervalMs = Math.min(INTERVAL_MAX_MS, (this.waitShare - USUAL_WAIT_SHARE) * INTERVAL_PER_SHARE_MS);
    this.intervalMs = this.lingeredBatches > LINGERED_SHARE_MIN * this.batches ? intervalMs : 0;
    this.batches = this.lingeredBatches = 0;
    this.sampledMs = nowMs;
    this.coreWaitMs = coreWaitMs;
  }
}

import type { Offset } from '../../../common/base/int64.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { Partition } from '../partition/partition.ts';

/** The longest wait of one answer, in ms. */
const WAIT_MS = 20;
/** All waits together may take this share of the time, and can save up this many ms. */
const SHARE = 0.1;
const CREDIT_MS = 200;
/** When that is used up, nothing waits for this long, in ms. */
const REST_MS = 20_000;

interface Wait {
  readonly offset: Offset;
  readonly end: () => void;
}

/**
 * Lets a record with `acks=1` leave for the followers before its acknowledgement does. A paused leader is replaced
 * sooner than in Apache Kafka, and its successor has only what was sent before the pause.
 *
 * A follower without a waiting fetch is usually about to send one. Waiting for it would slow a busy producer down, so
 * the waits have a budget, and a broker that exceeds it goes without them.
 */
export class HeadStart {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly waits = new Map<Partition, Set<Wait>>();
  /** The time that waits may take, in ms, as of `creditedMs`. That lies in the future during a rest. Monotonic clock. */
  private creditMs = CREDIT_MS;
  private creditedMs = 0;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>) {
    this.runtime = runtime;
  }

  /** Calls `callback` once: when the records below `offset` are sent to the ISR, or cannot be waited for. */
  give(partition: Partition, offset: Offset, callback: () => void): void {
    const { clock, timers } = this.runtime;
    const startMs = clock.monotonicMs();
    if (startMs < this.creditedMs || isSent(partition, offset) || !this.reserve(startMs)) {
      callback();
      return;
    }
    const waits = this.waits.get(partition) ?? new Set();
    const end = (): void => {
      timer.cancel();
      waits.delete(wait);
      if (waits.size === 0) this.waits.delete(partition);
      this.creditMs += Math.max(0, WAIT_MS - (clock.monotonicMs() - startMs));
      timers.soon(callback);
    };
    const wait = { offset, end };
    const timer = timers.after(WAIT_MS, end);
    this.waits.set(partition, waits.add(wait));
  }

  /** Call it when a follower's `sentOffset` has grown. */
  onSent(partition: Partition): void {
    if (this.waits.size === 0) return;
    for (const { offset, end } of this.waits.get(partition) ?? []) if (isSent(partition, offset)) end();
  }

  private reserve(nowMs: number): boolean {
    this.creditMs = Math.min(CREDIT_MS, this.creditMs + (nowMs - this.creditedMs) * SHARE);
    const isEnough = this.creditMs >= WAIT_MS;
    this.creditMs = isEnough ? this.creditMs - WAIT_MS : CREDIT_MS;
    this.creditedMs = isEnough ? nowMs : nowMs + REST_MS;
    return isEnough;
  }
}

function isSent(partition: Partition, offset: Offset): boolean {
  return partition.partitionState.isr.every(id => (partition.replica(id)?.sentOffset ?? offset) >= offset);
}

import type { Offset } from '../../../common/base/int64.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { Partition } from '../partition/partition.ts';

/** The longest wait of an answer, in ms. */
const WAIT_MS = 20;
/** Answers may wait during this share of the time, and can save up this many ms. */
const SHARE = 0.1;
const CREDIT_MS = 200;
/** When that is used up, nothing waits for this long, in ms. */
const REST_MS = 20_000;

interface Wait {
  readonly offset: Offset;
  readonly callback: () => void;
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
  private readonly waits = new Map<Partition, Wait[]>();
  /** Set while any answer waits. */
  private spell: { readonly startMs: number; readonly timer: Timer } | undefined;
  /** The time that waits may take, in ms, as of `creditedMs`. That lies in the future during a rest. Monotonic clock. */
  private creditMs = CREDIT_MS;
  private creditedMs = 0;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>) {
    this.runtime = runtime;
  }

  /** Calls `callback` once: when the records below `offset` are sent to the ISR, or cannot be waited for. */
  give(partition: Partition, offset: Offset, callback: () => void): void {
    const { clock, timers } = this.runtime;
    if (clock.monotonicMs() < this.creditedMs) callback();
    // The followers' waiting fetches are answered until then.
    else timers.soon(() => (isSent(partition, offset) ? callback() : this.wait(partition, offset, callback)));
  }

  private wait(partition: Partition, offset: Offset, callback: () => void): void {
    const { clock, timers } = this.runtime;
    this.spell ??= { startMs: clock.monotonicMs(), timer: timers.after(WAIT_MS, () => this.endSpell()) };
    if (!this.waits.has(partition)) this.waits.set(partition, []);
    this.waits.get(partition)!.push({ offset, callback });
  }

  /** Call it when a follower's `sentOffset` has grown. */
  onSent(partition: Partition): void {
    const waits = this.waits.get(partition);
    if (waits === undefined) return;
    while (waits.length > 0 && isSent(partition, waits[0]!.offset))
      this.runtime.timers.soon(waits.shift()!.callback);
    if (waits.length === 0) this.waits.delete(partition);
    if (this.waits.size === 0) this.endSpell();
  }

  private endSpell(): void {
    const { clock, timers } = this.runtime;
    const { startMs, timer } = this.spell!;
    timer.cancel();
    this.spell = undefined;
    for (const waits of this.waits.values()) for (const { callback } of waits) timers.soon(callback);
    this.waits.clear();
    const nowMs = clock.monotonicMs();
    const earnedMs = Math.min(CREDIT_MS, this.creditMs + Math.max(0, nowMs - this.creditedMs) * SHARE);
    const leftMs = earnedMs - Math.min(WAIT_MS, nowMs - startMs);
    this.creditMs = leftMs < 0 ? CREDIT_MS : leftMs;
    this.creditedMs = Math.max(this.creditedMs, leftMs < 0 ? nowMs + REST_MS : nowMs);
  }
}

function isSent(partition: Partition, offset: Offset): boolean {
  return partition.partitionState.isr.every(id => (partition.replica(id)?.sentOffset ?? offset) >= offset);
}

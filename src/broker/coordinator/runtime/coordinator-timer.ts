import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { CoordinatorTimer, TimerOperation } from './coordinator-shard.ts';

/** The longest delay that a timer of the event loop supports. For a longer one, the timer is armed again. */
const TIMER_MAX_MS = 0x7fff_ffff;

interface Entry<R> {
  dueMs: number;
  operation: TimerOperation<R>;
  /** When `timer` fires, which may be before `dueMs`. */
  firesMs: number;
  timer: Timer;
}

/** Returns a timer's operation when its turn comes; `undefined` if the timer was cancelled or postponed meanwhile. */
export type DueOperation<R> = () => TimerOperation<R> | undefined;

/**
 * A {@link CoordinatorTimer} on the timers of a {@link Runtime}. Every heartbeat postpones a timer, so that only
 * changes its due time. The underlying timer fires early and is then armed for the remaining time.
 */
export class ShardTimers<R> implements CoordinatorTimer<R> {
  private readonly runtime: Runtime;
  private readonly execute: (key: string, due: DueOperation<R>) => void;
  private readonly entries = new Map<string, Entry<R>>();

  /** `execute` runs a due operation, at once or after the operations that wait in the shard. */
  constructor(runtime: Runtime, execute: (key: string, due: DueOperation<R>) => void) {
    this.runtime = runtime;
    this.execute = execute;
  }

  get size(): number {
    return this.entries.size;
  }

  schedule(key: string, delayMs: number, operation: TimerOperation<R>): void {
    const dueMs = this.runtime.clock.monotonicMs() + delayMs;
    const entry = this.entries.get(key);
    if (entry !== undefined && entry.firesMs <= dueMs) {
      entry.dueMs = dueMs;
      entry.operation = operation;
      return;
    }
    entry?.timer.cancel();
    this.entries.set(key, { dueMs, operation, ...this.arm(key, delayMs) });
  }

  run(key: string, operation: TimerOperation<R>): void {
    this.cancel(key);
    this.execute(key, () => operation);
  }

  cancel(key: string): void {
    this.entries.get(key)?.timer.cancel();
    this.entries.delete(key);
  }

  isScheduled(key: string): boolean {
    return this.entries.has(key);
  }

  cancelAll(): void {
    for (const entry of this.entries.values()) entry.timer.cancel();
    this.entries.clear();
  }

  private arm(key: string, delayMs: number): { firesMs: number; timer: Timer } {
    const shortMs = Math.min(delayMs, TIMER_MAX_MS);
    const timer = this.runtime.timers.after(shortMs, () => this.fire(key));
    return { firesMs: this.runtime.clock.monotonicMs() + shortMs, timer };
  }

  private fire(key: string): void {
    const entry = this.entries.get(key);
    if (entry === undefined || this.armAgain(key, entry)) return;
    this.execute(key, () => {
      // A heartbeat that was queued before this operation may have postponed the timer.
      if (this.entries.get(key) !== entry || this.armAgain(key, entry)) return undefined;
      this.entries.delete(key);
      return entry.operation;
    });
  }

  /** Arms a timer that has fired before it is due. Returns false if it is due. */
  private armAgain(key: string, entry: Entry<R>): boolean {
    const leftMs = entry.dueMs - this.runtime.clock.monotonicMs();
    if (leftMs > 0) Object.assign(entry, this.arm(key, leftMs));
    return leftMs > 0;
  }
}

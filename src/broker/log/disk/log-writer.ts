import type { Runtime } from '../../../common/runtime/runtime.ts';

/** The queue of staged appends of one log. */
export interface StagedAppends {
  write(): void;
}

/**
 * Where writes run. `synchronous`: on the event loop, which is the cheapest; appends are then always in their file when
 * `writeStaged` returns. `pooled`: off the event loop. `adaptive`: on the event loop while the log directory is fast,
 * else off it, so that a slow disk delays only its own logs.
 */
export type WriteMode = 'synchronous' | 'pooled' | 'adaptive';

/**
 * Writes the staged appends of all logs of a broker at the end of each turn of the event loop, with one gathered write
 * per log. If that takes too long, the later logs are written in the next turns, in their order.
 */
export class LogWriter {
  readonly mode: WriteMode;
  private readonly runtime: Pick<Runtime, 'timers' | 'turns'>;
  private queues: StagedAppends[] = [];
  private gatherers: (() => void)[] = [];
  private scheduled = false;

  constructor(runtime: Pick<Runtime, 'timers' | 'turns'>, mode: WriteMode = 'synchronous') {
    this.runtime = runtime;
    this.mode = mode;
  }

  /** Calls `queue.write` at the end of this turn of the event loop. */
  schedule(queue: StagedAppends): void {
    this.queues.push(queue);
    this.runSoon();
  }

  /**
   * Calls `append` at the end of this turn of the event loop, before the writes: they include the records that it
   * stages.
   */
  beforeWrites(append: () => void): void {
    this.gatherers.push(append);
    this.runSoon();
  }

  private runSoon(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    this.runtime.timers.soon(() => this.run());
  }

  private run(): void {
    try {
      for (let left = this.gatherers.length; left > 0; left--) this.gatherers.shift()!();
    } finally {
      this.scheduled = false;
      if (this.gatherers.length > 0) this.runSoon();
      this.writeQueues();
    }
  }

  private writeQueues(): void {
    const { queues } = this;
    this.queues = [];
    let done = 0;
    const isOver = this.runtime.turns.beginUrgent();
    try {
      while (done < queues.length && (done === 0 || !isOver())) queues[done++]!.write();
    } finally {
      // Even if a callback throws, the remaining logs come first in the next turn.
      if (done < queues.length) {
        this.queues = queues.slice(done).concat(this.queues);
        this.runSoon();
      }
    }
  }
}

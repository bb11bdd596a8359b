import type { Timers } from '../../../common/runtime/runtime.ts';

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

/** The most logs that are written in one turn. A write that must open its file first takes about 0.1 ms. */
const LOGS_PER_TURN = 250;

/**
 * Writes the staged appends of all logs of a broker at the end of each turn of the event loop, with one gathered write
 * per log. If very many logs wait, the later ones are written in the next turns, in their order.
 */
export class LogWriter {
  readonly mode: WriteMode;
  private readonly timers: Timers;
  private queues: StagedAppends[] = [];
  private gatherers: (() => void)[] = [];
  private scheduled = false;

  constructor(timers: Timers, mode: WriteMode = 'synchronous') {
    this.timers = timers;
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
    this.timers.soon(() => this.run());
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
    try {
      while (done < queues.length && done < LOGS_PER_TURN) queues[done++]!.write();
    } finally {
      // Even if a callback throws, the remaining logs come first in the next turn.
      if (done < queues.length) {
        this.queues = queues.slice(done).concat(this.queues);
        this.runSoon();
      }
    }
  }
}

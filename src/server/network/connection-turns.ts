import type { Runtime } from '../../runtime/runtime.ts';

/** The time for which all connections together start requests in one turn of the event loop, ms. */
const TURN_MS = 20;
/** Less time than this is carried into the next turn, so that a broker with little to do needs no callback. */
const CARRIED_MS_MAX = 4;

/**
 * Limits the time for which the connections of a server start requests in one turn of the event loop: a thousand
 * clients may send at the same moment. A connection that waits here reads nothing, so the queue has each one once.
 */
export class ConnectionTurns {
  private readonly runtime: Runtime;
  private readonly waiting: (() => void)[] = [];
  private spentMs = 0;
  private isScheduled = false;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Whether a connection with new requests must {@link wait}. */
  get isOver(): boolean {
    return this.spentMs >= TURN_MS;
  }

  /** Counts the time for which a connection has started requests. */
  spend(ms: number): void {
    this.spentMs += ms;
    if (this.spentMs < CARRIED_MS_MAX || this.isScheduled) return;
    this.isScheduled = true;
    this.runtime.timers.soon(this.nextTurn);
  }

  /** Calls `start` in a later turn, after the connections that wait already. Only while {@link isOver}. */
  wait(start: () => void): void {
    this.waiting.push(start);
  }

  private readonly nextTurn = (): void => {
    this.isScheduled = false;
    this.spentMs = 0;
    // If this loop leaves connections waiting, `spend` has scheduled the next turn.
    while (this.waiting.length > 0 && !this.isOver) this.waiting.shift()!();
  };
}

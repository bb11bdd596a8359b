import type { Runtime } from '../runtime/runtime.ts';

const TURN_MS = 8;

/** Divides long work into short turns of the event loop. */
export class Turns {
  private readonly runtime: Runtime;
  private endsMs = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  get isOver(): boolean {
    return this.runtime.clock.monotonicMs() >= this.endsMs;
  }

  /** Lets other work run, and starts the next turn. */
  async next(): Promise<void> {
    await new Promise<void>(resolve => this.runtime.timers.soon(resolve));
    this.endsMs = this.runtime.clock.monotonicMs() + TURN_MS;
  }
}

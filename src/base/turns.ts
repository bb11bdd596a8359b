/** The parts of the runtime that {@link Turns} needs. */
interface EventLoop {
  readonly clock: { monotonicMs(): number };
  readonly timers: { soon(callback: () => void): void };
}

/** Divides a long loop into turns of the event loop, each about `turnMs` long. */
export class Turns {
  private readonly loop: EventLoop;
  private readonly turnMs: number;
  private endsMs = 0;

  constructor(loop: EventLoop, turnMs: number) {
    this.loop = loop;
    this.turnMs = turnMs;
  }

  get isOver(): boolean {
    return this.loop.clock.monotonicMs() >= this.endsMs;
  }

  /** Lets other work run, and starts the next turn. */
  async next(): Promise<void> {
    await new Promise<void>(resolve => this.loop.timers.soon(resolve));
    this.endsMs = this.loop.clock.monotonicMs() + this.turnMs;
  }

  /** Starts the next turn if this one is over. */
  readonly pause = async (): Promise<void> => {
    if (this.isOver) await this.next();
  };
}

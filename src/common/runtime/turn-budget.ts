/** The time for all long work of a node in one turn of the event loop, ms. */
const TURN_MS = 20;
/** Less spent time than this is carried into the next turn, so that a node with little to do needs no callback. */
const CARRIED_MS_MAX = 4;
/** The most loops of one kind that continue in one turn. Each costs a callback, also if no time is left for it. */
const LOOPS_MAX = 64;
/** The time that a new loop may run before it needs its share, ms. Short loops therefore never wait. */
const HEAD_START_MS = 1;

/** The parts of the runtime that the budget needs. */
interface EventLoop {
  readonly clock: { monotonicMs(): number };
  readonly timers: { soon(callback: () => void): void };
}

/** The time of one kind of work in a turn, and the queue of its work that waits for a later turn. */
abstract class Share {
  protected readonly loop: EventLoop;
  protected readonly waiting: (() => void)[] = [];
  protected limitMs: number;
  private readonly all: Share[];
  private readonly maxMs: number;
  private isScheduled = false;

  /** `maxMs` is the share's time while it is the only busy one, and its weight among `all` otherwise. */
  constructor(loop: EventLoop, all: Share[], maxMs: number) {
    this.loop = loop;
    this.all = all;
    this.limitMs = this.maxMs = maxMs;
    all.push(this);
  }

  /** Calls `start` when the share has time again, after the work that waits already. */
  wait(start: () => void): void {
    this.waiting.push(start);
    this.schedule();
  }

  protected schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.loop.timers.soon(() => {
      const wantedMs = this.all.reduce((sum, share) => sum + (share.isScheduled ? share.maxMs : 0), 0);
      this.limitMs = this.maxMs * Math.min(1, TURN_MS / wantedMs);
      this.isScheduled = false;
      this.beginTurn();
      if (this.waiting.length > 0) this.schedule();
    });
  }

  protected abstract beginTurn(): void;
}

/** The share of synchronous calls, which measure their own time. It never reads the clock. */
export class CallShare extends Share {
  private spentMs = 0;

  get leftMs(): number {
    return this.limitMs - this.spentMs;
  }

  /** Whether new work must {@link wait}. */
  get isOver(): boolean {
    return this.spentMs >= this.limitMs;
  }

  spend(ms: number): void {
    this.spentMs += ms;
    if (this.spentMs >= CARRIED_MS_MAX) this.schedule();
  }

  protected beginTurn(): void {
    this.spentMs = 0;
    for (let left = this.waiting.length; left > 0 && !this.isOver; left--) this.waiting.shift()!();
  }
}

/** The share of asynchronous loops. All loops of the kind have one deadline, which each turn sets anew. */
export class LoopShare extends Share {
  private readonly loopsMax: number;
  private endMs = 0;
  /** The loops that can continue in the coming turn. */
  private loops = 1;

  constructor(loop: EventLoop, all: Share[], maxMs: number, loopsMax = LOOPS_MAX) {
    super(loop, all, maxMs);
    this.loopsMax = loopsMax;
  }

  /** Whether a loop must wait for {@link next}. */
  get isOver(): boolean {
    return this.loop.clock.monotonicMs() >= this.endMs;
  }

  /** Lets other work run, and resolves when the share has time for the caller. */
  next(): Promise<void> {
    return new Promise(resolve => this.wait(resolve));
  }

  /** Waits for {@link next} if the share's time is over. */
  readonly pause = async (): Promise<void> => {
    if (this.isOver) await this.next();
  };

  /** Begins a loop that is usually short. Returns its test for {@link isOver}, which allows for the head start. */
  begin(): () => boolean {
    const { clock } = this.loop;
    const ownEndMs = clock.monotonicMs() + HEAD_START_MS;
    return () => clock.monotonicMs() >= Math.max(ownEndMs, this.endMs);
  }

  /** Calls `step` for each item, in as many turns as that takes. The first call is made at once. */
  async each<Item>(items: Iterable<Item>, step: (item: Item) => void): Promise<void> {
    let isOver: (() => boolean) | undefined;
    for (const item of items) {
      if (isOver === undefined) isOver = this.begin();
      else if (isOver()) await this.next();
      step(item);
    }
  }

  /** As `Promise.all(items.map(start))`, with the calls spread as by {@link each}. */
  async map<Item, Result>(items: Iterable<Item>, start: (item: Item) => Promise<Result>): Promise<Result[]> {
    const results: Promise<Result>[] = [];
    await this.each(items, item => {
      const result = start(item);
      // The last line reports a rejection. It must not count as unhandled before then.
      result.catch(() => {});
      results.push(result);
    });
    return Promise.all(results);
  }

  protected override schedule(): void {
    super.schedule();
    // A loop continues only after the callback that woke it has returned, so each further loop needs its own callback.
    for (; this.loops < Math.min(this.waiting.length, this.loopsMax); this.loops++) {
      this.loop.timers.soon(() => this.isOver || this.waiting.shift()?.());
    }
  }

  protected beginTurn(): void {
    this.loops = 1;
    this.endMs = this.loop.clock.monotonicMs() + this.limitMs;
    this.waiting.shift()?.();
  }
}

/**
 * Divides {@link TURN_MS} among the kinds of long work that are busy, in proportion to their weights. Each kind
 * continues in every turn, and may exceed its share by one step. Raft, writes to logs and the connections of other
 * nodes never wait here.
 */
export class TurnBudget {
  /** The start of requests, by the kind of their listener. */
  readonly requests: { readonly broker: CallShare; readonly controller: CallShare };
  /** The operations of all coordinators. */
  readonly operations: CallShare;
  /** Consumers' fetches that records or their deadline have woken. */
  readonly fetches: LoopShare;
  /** Requests and searches that take several turns. */
  readonly answers: LoopShare;
  /** The loading of logs and of coordinators' shards, one of them in each turn. */
  readonly loads: LoopShare;
  readonly metrics: LoopShare;
  /** Work that no client waits for: retention, snapshots, the tier and the backup. */
  readonly background: LoopShare;
  private readonly loop: EventLoop;

  constructor(loop: EventLoop) {
    this.loop = loop;
    const all: Share[] = [];
    this.requests = { broker: new CallShare(loop, all, 20), controller: new CallShare(loop, all, 20) };
    this.operations = new CallShare(loop, all, 8);
    this.fetches = new LoopShare(loop, all, 20, 1024);
    this.answers = new LoopShare(loop, all, 8);
    this.loads = new LoopShare(loop, all, 4, 1);
    this.metrics = new LoopShare(loop, all, 4);
    this.background = new LoopShare(loop, all, 2);
  }

  /** Begins work that waits for no share. Returns a test of whether the work must continue in the next turn. */
  beginUrgent(): () => boolean {
    const { clock } = this.loop;
    const endMs = clock.monotonicMs() + TURN_MS;
    return () => clock.monotonicMs() >= endMs;
  }
}

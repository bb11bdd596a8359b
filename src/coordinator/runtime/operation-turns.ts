import type { Runtime } from '../../runtime/runtime.ts';

/** How long the operations of a coordinator run before the event loop does other work, ms. */
const TURN_MS = 8;

/** Runs an operation, or its next steps. Returns false if it has paused and must be called again. Never throws. */
export type Task = () => boolean;

interface Link {
  readonly task: Task;
  next: Link | undefined;
}

/** The waiting tasks of one shard, as a linked list. */
interface Queue {
  first: Link;
  last: Link;
}

/**
 * Spreads the operations of a coordinator's shards over turns of the event loop. An operation runs in the call that
 * submits it until {@link TURN_MS} are used up. Later ones wait for the next turn, where the shards alternate.
 * Operations of one shard run in the order of their submission, and none starts while another one has paused.
 */
export class OperationTurns {
  private readonly runtime: Runtime;
  /** By shard, in the order in which the shards are served. */
  private readonly queues = new Map<object, Queue>();
  /** The run time of tasks since the last pause, ms. It may span several turns, which only makes a pause come early. */
  private spentMs = 0;
  /** When the running task began, monotonic, ms; `undefined` while none runs. */
  private begunMs: number | undefined;
  private isScheduled = false;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Whether the running task must pause. */
  get isOver(): boolean {
    return this.spentMs + this.runtime.clock.monotonicMs() - this.begunMs! >= TURN_MS;
  }

  submit(shard: object, task: Task): void {
    if (this.begunMs !== undefined || this.isScheduled || this.spentMs >= TURN_MS) {
      this.enqueue(shard, task);
    } else if (!this.run(task)) {
      // The task may have submitted others, which run after it.
      const queue = this.queues.get(shard);
      if (queue === undefined) this.enqueue(shard, task);
      else queue.first = { task, next: queue.first };
    }
  }

  private enqueue(shard: object, task: Task): void {
    const link: Link = { task, next: undefined };
    const queue = this.queues.get(shard);
    if (queue === undefined) {
      this.queues.set(shard, { first: link, last: link });
    } else {
      queue.last.next = link;
      queue.last = link;
    }
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.runtime.timers.soon(this.nextTurn);
  }

  private run(task: Task): boolean {
    const { clock } = this.runtime;
    const begunMs = (this.begunMs = clock.monotonicMs());
    try {
      return task();
    } finally {
      this.begunMs = undefined;
      this.spentMs += clock.monotonicMs() - begunMs;
    }
  }

  private readonly nextTurn = (): void => {
    this.spentMs = 0;
    // A shard that is put back into the map is visited again at the end of this loop.
    for (const [shard, queue] of this.queues) {
      if (this.spentMs >= TURN_MS) {
        this.runtime.timers.soon(this.nextTurn);
        return;
      }
      const next = this.run(queue.first.task) ? queue.first.next : queue.first;
      this.queues.delete(shard);
      if (next === undefined) continue;
      queue.first = next;
      this.queues.set(shard, queue);
    }
    this.isScheduled = false;
  };
}

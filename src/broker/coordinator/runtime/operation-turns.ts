import type { Clock, Runtime } from '../../../common/runtime/runtime.ts';
import type { CallShare } from '../../../common/runtime/turn-budget.ts';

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
 * submits it until the share of operations is used up. Later ones wait for a turn, where the shards alternate.
 * Operations of one shard run in the order of their submission, and none starts while another one has paused.
 */
export class OperationTurns {
  private readonly clock: Clock;
  private readonly share: CallShare;
  /** By shard, in the order in which the shards are served. */
  private readonly queues = new Map<object, Queue>();
  /** When the running task began, monotonic, ms; `undefined` while none runs. */
  private begunMs: number | undefined;
  private isScheduled = false;

  constructor({ clock, turns }: Runtime) {
    this.clock = clock;
    this.share = turns.operations;
  }

  /** Whether the running task must pause. */
  get isOver(): boolean {
    return this.clock.monotonicMs() - this.begunMs! >= this.share.leftMs;
  }

  submit(shard: object, task: Task): void {
    if (this.begunMs !== undefined || this.isScheduled || this.share.isOver) {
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
    this.share.wait(this.nextTurn);
  }

  private run(task: Task): boolean {
    const { clock } = this;
    const begunMs = (this.begunMs = clock.monotonicMs());
    try {
      return task();
    } finally {
      this.begunMs = undefined;
      this.share.spend(clock.monotonicMs() - begunMs);
    }
  }

  private readonly nextTurn = (): void => {
    // A shard that is put back into the map is visited again at the end of this loop.
    for (const [shard, queue] of this.queues) {
      if (this.share.isOver) {
        this.share.wait(this.nextTurn);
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

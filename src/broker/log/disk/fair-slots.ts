/** The kinds of operations off the event loop. `other` is mostly fsyncs, and also removals of whole directories. */
export type WorkKind = 'write' | 'change' | 'space' | 'read' | 'bulk' | 'other';

/** These kinds never take the last slot: the system accepts writes during a long fsync. */
const LEAVES_A_SLOT: ReadonlySet<WorkKind> = new Set(['read', 'bulk', 'other']);

/**
 * Lets `limit` operations run at a time. Each kind of work waits in a queue of its own, and a free slot goes to the kind
 * that has not had one for the longest time. So no amount of one kind keeps another from running.
 */
export class FairSlots {
  private readonly limit: number;
  /** The kind that started an operation last is at the end. */
  private readonly waiting = new Map<WorkKind, (() => void)[]>(
    (['read', 'change', 'space', 'other', 'write', 'bulk'] as const).map(kind => [kind, []]),
  );
  private running = 0;
  /** The running operations of {@link LEAVES_A_SLOT}. */
  private runningLimited = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  /** Calls `start` when it has a slot, possibly at once. The caller must {@link release} the slot. */
  take(kind: WorkKind, start: () => void): void {
    this.waiting.get(kind)!.push(start);
    this.startNext();
  }

  release(kind: WorkKind): void {
    this.count(kind, -1);
    this.startNext();
  }

  private startNext(): void {
    if (this.running >= this.limit) return;
    for (const [kind, queue] of this.waiting) {
      if (queue.length === 0) continue;
      if (LEAVES_A_SLOT.has(kind) && this.runningLimited >= Math.max(1, this.limit - 1)) continue;
      this.waiting.delete(kind);
      this.waiting.set(kind, queue);
      this.count(kind, 1);
      queue.shift()!();
      return;
    }
  }

  private count(kind: WorkKind, change: 1 | -1): void {
    this.running += change;
    if (LEAVES_A_SLOT.has(kind)) this.runningLimited += change;
  }
}

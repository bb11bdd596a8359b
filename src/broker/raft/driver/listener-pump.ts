import type { Offset } from '../../../common/base/int64.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { forOneTurn, ListenerContext, readCommitted } from './listener-context.ts';
import type { CommittedBatch, LeaderAndEpoch, RaftListener } from '../raft-client.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';

/** The driver, as {@link ListenerPump} uses it. */
export interface ListenedQuorum {
  /** Listeners are called only while this is true. */
  isRunning(): boolean;
  /** Exclusive; `undefined` after a start, until the replica learns it. */
  highWatermark(): Offset | undefined;
  leaderAndEpoch(): LeaderAndEpoch;
  /** The offset at which the current epoch begins; `undefined` unless this node leads. */
  epochStartOffset(): Offset | undefined;
  /** Stops the driver for good: a listener has thrown, or the log cannot be read. */
  fail(error: unknown): void;
}

/**
 * Gives the committed batches to the listeners, and notifies them of leader changes. Each listener gets a limited
 * number of batches in a turn of the event loop and has a position of its own. Recent batches come from memory, older
 * ones from the log.
 */
export class ListenerPump {
  private readonly timers: Timers;
  private readonly log: ReplicatedLog;
  private readonly quorum: ListenedQuorum;
  private readonly listeners = new Set<ListenerContext>();
  private scheduled = false;
  /** The batches at the end of the log that some listener has not got yet, without a gap. */
  private recent: CommittedBatch[] = [];

  constructor(timers: Timers, log: ReplicatedLog, quorum: ListenedQuorum) {
    this.timers = timers;
    this.log = log;
    this.quorum = quorum;
  }

  register(listener: RaftListener): void {
    this.listeners.add(new ListenerContext(listener));
    this.schedule();
  }

  unregister(listener: RaftListener): void {
    for (const context of this.listeners) {
      if (context.listener !== listener) continue;
      context.removed = true;
      this.listeners.delete(context);
    }
  }

  beginShutdown(): void {
    for (const { listener } of this.listeners) listener.beginShutdown?.();
  }

  get undelivered(): readonly CommittedBatch[] {
    return this.recent;
  }

  // Changes of the log.

  appended(batch: CommittedBatch): void {
    this.recent.push(batch);
  }

  truncatedTo(offset: Offset): void {
    this.recent = this.recent.filter(batch => batch.lastOffset < offset);
  }

  replacedBySnapshot(): void {
    this.recent = [];
  }

  /** Calls the listeners soon, in a later turn of the event loop. */
  schedule(): void {
    if (this.scheduled || !this.quorum.isRunning()) return;
    this.scheduled = true;
    this.timers.soon(() => {
      this.scheduled = false;
      if (!this.quorum.isRunning()) return;
      try {
        for (const context of this.listeners) this.pump(context);
        this.dropHeard();
      } catch (error) {
        this.quorum.fail(error);
      }
    });
  }

  /** Gives a listener its next batches, with at most one read of the log. */
  private pump(context: ListenerContext): void {
    if (context.reading) return;
    context.maybeLoadSnapshot(this.log);
    const highWatermark = this.quorum.highWatermark();
    if (highWatermark !== undefined && context.nextOffset < highWatermark) {
      const from = context.nextOffset;
      const first = this.recent[0];
      if (first !== undefined && first.baseOffset <= from) {
        const due = this.recent.filter(batch => batch.baseOffset >= from && batch.lastOffset < highWatermark);
        context.deliver(forOneTurn(due));
      } else {
        const batches = readCommitted(this.log, from, highWatermark);
        if (Array.isArray(batches)) context.deliver(batches);
        else {
          this.deliverLater(context, batches);
          return;
        }
      }
      if (context.nextOffset < highWatermark && context.nextOffset > from) this.schedule();
    }
    context.maybeTellLeader(this.quorum.leaderAndEpoch(), this.quorum.epochStartOffset());
  }

  private deliverLater(context: ListenerContext, batches: Promise<CommittedBatch[]>): void {
    context.reading = true;
    batches
      .then(read => {
        context.reading = false;
        if (!this.quorum.isRunning() || context.removed) return;
        context.deliver(read);
        this.schedule();
      })
      .catch((error: unknown) => {
        context.reading = false;
        // The batches were removed from the log during the read. The listener gets the snapshot in their place.
        if (context.nextOffset < this.log.startOffset) this.schedule();
        else this.quorum.fail(error);
      });
  }

  private dropHeard(): void {
    let heard: Offset = this.quorum.highWatermark() ?? 0;
    for (const context of this.listeners) if (context.nextOffset < heard) heard = context.nextOffset;
    let count = 0;
    while (count < this.recent.length && this.recent[count]!.lastOffset < heard) count++;
    if (count > 0) this.recent.splice(0, count);
  }
}

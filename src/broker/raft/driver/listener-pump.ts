import type { Offset } from '../../../common/base/int64.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { committedIn, ListenerContext } from './listener-context.ts';
import { RecentBatches } from './recent-batches.ts';
import type { CommittedBatch, LeaderAndEpoch, RaftListener } from '../raft-client.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';

/** The most bytes of one read of the log. */
const CATCH_UP_BYTES = 256 * 1024;

/** The reads that have begun in one turn, by their first offset. Listeners at the same position share one. */
type Reads = Map<Offset, CommittedBatch[] | Promise<CommittedBatch[]>>;

/** The driver, as {@link ListenerPump} uses it. */
export interface ListenedQuorum {
  /** Listeners are called only while this is true. */
  isRunning(): boolean;
  /** Exclusive; `undefined` after a start, until the replica learns it. */
  highWatermark(): Offset | undefined;
  /** As `ReplicatedLog.read`, including the batches that wait for room on the disk. */
  read(startOffset: Offset, maxBytes: number): Buffer | Promise<Buffer>;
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
  private readonly recent = new RecentBatches();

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
    for (const context of this.listeners) if (context.listener === listener) this.listeners.delete(context);
  }

  beginShutdown(): void {
    for (const { listener } of this.listeners) listener.beginShutdown?.();
  }

  get undelivered(): readonly CommittedBatch[] {
    return this.recent.batches;
  }

  // Changes of the log.

  appended(batch: CommittedBatch): void {
    this.recent.add(batch);
  }

  truncatedTo(offset: Offset): void {
    this.recent.truncateTo(offset);
  }

  replacedBySnapshot(): void {
    this.recent.truncateTo(0);
  }

  /** Calls the listeners soon, in a later turn of the event loop. */
  schedule(): void {
    if (this.scheduled || !this.quorum.isRunning()) return;
    this.scheduled = true;
    this.timers.soon(() => {
      this.scheduled = false;
      if (!this.quorum.isRunning()) return;
      try {
        const reads: Reads = new Map();
        for (const context of this.listeners) this.pump(context, reads);
        this.dropHeard();
      } catch (error) {
        this.quorum.fail(error);
      }
    });
  }

  /** Gives a listener its next batches, with at most one read of the log. */
  private pump(context: ListenerContext, reads: Reads): void {
    if (context.reading) return;
    context.maybeLoadSnapshot(this.log);
    const highWatermark = this.quorum.highWatermark();
    if (highWatermark !== undefined && context.nextOffset < highWatermark) {
      const from = context.nextOffset;
      const isRecent = context.readAhead.length === 0 && this.recent.reachesBackTo(from);
      if (!isRecent && context.readAhead.length === 0) {
        const batches = reads.get(from) ?? this.read(from, highWatermark);
        reads.set(from, batches);
        if (!Array.isArray(batches)) {
          this.keepWhenRead(context, batches);
          return;
        }
        context.readAhead = batches;
      }
      context.deliverSome(isRecent ? this.recent.batches : context.readAhead, highWatermark);
      if (context.nextOffset < highWatermark && context.nextOffset > from) this.schedule();
    }
    context.maybeTellLeader(this.quorum.leaderAndEpoch(), this.quorum.epochStartOffset());
  }

  private read(startOffset: Offset, endOffset: Offset): CommittedBatch[] | Promise<CommittedBatch[]> {
    const bytes = this.quorum.read(startOffset, CATCH_UP_BYTES);
    const decode = (read: Buffer): CommittedBatch[] => committedIn(read, startOffset, endOffset);
    return Buffer.isBuffer(bytes) ? decode(bytes) : bytes.then(decode);
  }

  private keepWhenRead(context: ListenerContext, batches: Promise<CommittedBatch[]>): void {
    context.reading = true;
    batches
      .then(read => {
        context.reading = false;
        context.readAhead = read;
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
    this.recent.dropBelow(heard);
  }
}

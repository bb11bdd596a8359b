import { DEFAULT_QUEUE_BYTES } from '../../../common/config/keys/log-keys.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { UserTurns } from './user-turns.ts';
import type { BacklogKind, VolumeUser } from './volume-user.ts';

/**
 * `live` stands for the write-back of records that have arrived anyway. All other transfers form the *backlog*: reads
 * of old records, and the write-back of copies. Their callers wait, so it takes only what the live traffic leaves.
 */
export type BulkUser = 'live' | VolumeUser;

/** A commit waits for several operations of the volume in a row, and each of them behind this share of the queue. */
const BACKLOG_SHARE_BESIDE_SYNCS = 1 / 4;
/** Transfers begin and end at multiples of this, so that no two of them share a page. */
export const BORDER_BYTES = 64 * 1024;
/** A large queue runs more transfers instead of larger ones, since a reader waits for a whole transfer. */
const TRANSFER_BYTES_MAX = 4 * 1024 * 1024;
/** While both wait, the backlog gets one transfer after this many live ones. */
const LIVE_TURNS = 3;

export interface BulkTransfer {
  readonly done: Promise<void>;
  /** Lets the transfer start at a turn of `user` too, so that `user` does not wait behind the backlog of another. */
  shareWith(user: VolumeUser): void;
}

/** The transfers of one kind. A shared transfer counts for the user that has added it. */
export interface BulkCounts {
  waitingBytes: number;
  startedBytes: number;
  startedTransfers: number;
  /** The sum of the waits of the started transfers. */
  waitedMs: number;
}

const noCounts = (): BulkCounts => ({ waitingBytes: 0, startedBytes: 0, startedTransfers: 0, waitedMs: 0 });

interface Waiting {
  readonly bytes: number;
  readonly counts: BulkCounts;
  readonly sinceMs: number;
  readonly start: () => void;
}

/**
 * Limits the bytes that the large transfers of one log directory have in its volume's queue. A write to the page cache
 * can wait for the file system's journal, and each operation of the journal waits behind that queue.
 */
export class BulkQueue {
  /** Whether clients wait for syncs of this directory. */
  hasSyncs: () => boolean = () => false;
  /** Returns the current `log.dirs.queue.bytes`. */
  sizeInBytes: () => number = () => DEFAULT_QUEUE_BYTES;
  readonly counts: Readonly<Record<'live' | BacklogKind, BulkCounts>> = {
    live: noCounts(),
    urgent: noCounts(),
    consumer: noCounts(),
    copy: noCounts(),
    upkeep: noCounts(),
  };
  private readonly clock: Clock;
  private readonly live: Waiting[] = [];
  private readonly backlog = new UserTurns<Waiting>();
  private runningBytes = 0;
  private liveTurns = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The transfers of one user start in the order of the calls. */
  add(user: BulkUser, bytes: number, transfer: () => Promise<void>): BulkTransfer {
    const { backlog } = this;
    const { promise: turn, resolve: start } = Promise.withResolvers<void>();
    const counts = this.counts[user === 'live' ? user : user.kind];
    const waiting = { bytes, counts, sinceMs: this.clock.monotonicMs(), start };
    counts.waitingBytes += bytes;
    if (user === 'live') this.live.push(waiting);
    else backlog.add(user, waiting);
    this.startNext();
    return {
      done: turn.then(transfer).finally(() => {
        this.runningBytes -= bytes;
        this.startNext();
      }),
      shareWith(other) {
        if (backlog.has(waiting)) backlog.add(other, waiting);
      },
    };
  }

  /** Whether a transfer of the backlog waits for its turn. */
  get hasBacklog(): boolean {
    return this.backlog.next !== undefined;
  }

  /** The number of transfers that wait for a turn of `user`. */
  waitingFor(user: VolumeUser): number {
    return this.backlog.countOf(user);
  }

  /** With transfers of this size at least two run at a time, so the volume is not idle between them. */
  transferBytesOf(user: BulkUser): number {
    const bytes = Math.min(TRANSFER_BYTES_MAX, this.limitBytes(user === 'live') / 2);
    return Math.max(BORDER_BYTES, bytes - (bytes % BORDER_BYTES));
  }

  private limitBytes(isLive: boolean): number {
    return this.sizeInBytes() * (!isLive && this.hasSyncs() ? BACKLOG_SHARE_BESIDE_SYNCS : 1);
  }

  private startNext(): void {
    const { live, backlog } = this;
    for (;;) {
      const isLive = !this.hasBacklog || (live.length > 0 && this.liveTurns < LIVE_TURNS);
      const next = isLive ? live[0] : backlog.next;
      if (next === undefined) return;
      if (this.runningBytes > 0 && this.runningBytes + next.bytes > this.limitBytes(isLive)) return;
      (isLive ? live : backlog).shift();
      this.liveTurns = isLive ? this.liveTurns + 1 : 0;
      this.start(next);
    }
  }

  private start({ bytes, counts, sinceMs, start }: Waiting): void {
    this.runningBytes += bytes;
    counts.waitingBytes -= bytes;
    counts.startedBytes += bytes;
    counts.startedTransfers++;
    counts.waitedMs += this.clock.monotonicMs() - sinceMs;
    start();
  }
}

import { DEFAULT_QUEUE_BYTES } from '../../../common/config/keys/log-keys.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { UserTurns } from './user-turns.ts';
import type { BacklogKind, VolumeUser } from './volume-user.ts';

/**
 * `live` stands for the write-back of records that have arrived anyway. All other transfers form the *backlog*: reads
 * of old records, and the write-back of copies. Their callers wait, so the live traffic goes first.
 */
export type BulkUser = 'live' | VolumeUser;

/** A commit waits for several operations of the volume in a row, and each of them behind this share of the queue. */
const BACKLOG_SHARE_BESIDE_SYNCS = 1 / 4;
/** Transfers begin and end at multiples of this, so that no two of them share a page. */
export const BORDER_BYTES = 64 * 1024;
/** A large queue runs more transfers instead of larger ones, since a reader waits for a whole transfer. */
const TRANSFER_BYTES_MAX = 4 * 1024 * 1024;
/** While both wait, the backlog gets this many bytes for each live one: two fifths of the volume. */
const BACKLOG_PER_LIVE_BYTE = 2 / 3;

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
  /** The size of the journal's running write. Small appends can fill the volume too, and do not pass this queue. */
  commitBytes = 0;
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
  /** The bytes that the backlog may start before the next live transfer. */
  private owedBytes = 0;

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
      const isShared = live.length > 0 && this.hasBacklog;
      const isLive = isShared ? this.owedBytes <= 0 : live.length > 0;
      const next = isLive ? live[0] : backlog.next;
      if (next === undefined || !this.hasRoomFor(next.bytes, isLive)) return;
      (isLive ? live : backlog).shift();
      this.owedBytes = isShared ? this.owedBytes + next.bytes * (isLive ? BACKLOG_PER_LIVE_BYTE : -1) : 0;
      this.start(next);
    }
  }

  private hasRoomFor(bytes: number, isLive: boolean): boolean {
    // Commits take their part of the backlog's room, rounded to whole transfers.
    const commits = !isLive && this.hasSyncs() ? Math.round(this.commitBytes / bytes) : 0;
    return this.runningBytes === 0 || this.runningBytes + (1 + commits) * bytes <= this.limitBytes(isLive);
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

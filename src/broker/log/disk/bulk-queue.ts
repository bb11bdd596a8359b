import { UserTurns } from './user-turns.ts';
import type { VolumeUser } from './volume-user.ts';

/**
 * `live` stands for the write-back of records that have arrived anyway. All other transfers form the *backlog*: reads of
 * old records, and the write-back of copies. Their callers wait, so the backlog takes only what the live traffic leaves.
 */
export type BulkUser = 'live' | VolumeUser;

/** A volume of 60 MB/s needs 35 ms for this. One that answers in 2 ms can still deliver 1 GB/s. */
export const BULK_BYTES_MAX = 2 * 1024 * 1024;
/** A commit waits for several operations of the volume in a row, and each of them behind this much of a backlog. */
export const BACKLOG_BYTES_BESIDE_SYNCS = 512 * 1024;
/** While both wait, the backlog gets one transfer after this many live ones. */
const LIVE_TURNS = 3;

export interface BulkTransfer {
  readonly done: Promise<void>;
  /** Lets the transfer start at a turn of `user` too, so that `user` does not wait behind the backlog of another. */
  shareWith(user: VolumeUser): void;
}

interface Waiting {
  readonly bytes: number;
  readonly start: () => void;
}

/**
 * Limits the bytes that the large transfers of one log directory have in its volume's queue. A write to the page cache
 * can wait for the file system's journal, and each operation of the journal waits behind that queue.
 */
export class BulkQueue {
  /** Whether clients wait for syncs of this directory. */
  hasSyncs: () => boolean = () => false;
  private readonly live: Waiting[] = [];
  private readonly backlog = new UserTurns<Waiting>();
  private runningBytes = 0;
  private liveTurns = 0;

  /** The transfers of one user start in the order of the calls. */
  add(user: BulkUser, bytes: number, transfer: () => Promise<void>): BulkTransfer {
    const { backlog } = this;
    const { promise: turn, resolve: start } = Promise.withResolvers<void>();
    const waiting = { bytes, start };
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

  /** With transfers of this size two run at a time, so the volume is not idle between them. */
  transferBytesOf(user: BulkUser): number {
    return this.limitBytes(user === 'live') / 2;
  }

  private limitBytes(isLive: boolean): number {
    return !isLive && this.hasSyncs() ? BACKLOG_BYTES_BESIDE_SYNCS : BULK_BYTES_MAX;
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
      this.runningBytes += next.bytes;
      next.start();
    }
  }
}

/**
 * `live`: the write-back of records that have arrived anyway. `backlog`: reads of old records, and the write-back of a
 * copy. Their callers wait, so a backlog takes only what the live traffic leaves.
 */
export type BulkKind = 'live' | 'backlog';

/** A volume of 60 MB/s needs 35 ms for this. One that answers in 2 ms can still deliver 1 GB/s. */
export const BULK_BYTES_MAX = 2 * 1024 * 1024;
/** A commit waits for several operations of the volume in a row, and each of them behind this much of a backlog. */
export const BACKLOG_BYTES_BESIDE_SYNCS = 512 * 1024;
/** While both kinds wait, a backlog gets one transfer after this many live ones. */
const LIVE_TURNS = 3;

interface Transfer {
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
  private readonly waiting: Record<BulkKind, Transfer[]> = { live: [], backlog: [] };
  private runningBytes = 0;
  private liveTurns = 0;

  /** Transfers of one kind start in the order of the calls. */
  async run(kind: BulkKind, bytes: number, transfer: () => Promise<void>): Promise<void> {
    await new Promise<void>(start => {
      this.waiting[kind].push({ bytes, start });
      this.startNext();
    });
    try {
      await transfer();
    } finally {
      this.runningBytes -= bytes;
      this.startNext();
    }
  }

  /** Whether a transfer of a backlog waits for its turn. */
  get hasBacklog(): boolean {
    return this.waiting.backlog.length > 0;
  }

  /** With transfers of this size two run at a time, so the volume is not idle between them. */
  transferBytesOf(kind: BulkKind): number {
    return this.limitOf(kind) / 2;
  }

  private limitOf(kind: BulkKind): number {
    return kind === 'backlog' && this.hasSyncs() ? BACKLOG_BYTES_BESIDE_SYNCS : BULK_BYTES_MAX;
  }

  private startNext(): void {
    const { live, backlog } = this.waiting;
    for (;;) {
      const queue = backlog.length === 0 || (live.length > 0 && this.liveTurns < LIVE_TURNS) ? live : backlog;
      const next = queue[0];
      if (next === undefined) return;
      const limit = this.limitOf(queue === live ? 'live' : 'backlog');
      if (this.runningBytes > 0 && this.runningBytes + next.bytes > limit) return;
      queue.shift();
      this.liveTurns = queue === live ? this.liveTurns + 1 : 0;
      this.runningBytes += next.bytes;
      next.start();
    }
  }
}

import type { Offset } from '../../../common/base/int64.ts';
import type { MemoryBudget } from '../../../common/runtime/memory-budget.ts';
import type { Disk, Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import { journalPartName, UNBROKEN_PART } from '../format/log-file-names.ts';
import { JournalBatch, type WaitingEntry } from './journal-batch.ts';
import { FRAME_HEADER_BYTES, frameHeader, ID_BYTES, type JournaledBatches } from './journal-format.ts';
import { JournalParts } from './journal-parts.ts';

export interface JournalLimits {
  /** The size of each file. */
  readonly partBytes: number;
  /** With this many parts in use, the journal takes only marks. A checkpoint begins at half of them. */
  readonly parts: number;
  /** The most bytes of one log's write that the journal takes. Well below {@link partBytes}. */
  readonly appendBytes: number;
  /** The time after which the journal gives up its records, however few they are. */
  readonly keepMs: number;
}

const PART_BYTES = 2 * 1024 * 1024;
const PARTS_MIN = 16;
const PARTS_MAX = 64;
/** An fsync of a segment costs a volume about as much as this many bytes do. */
const APPEND_BYTES = 128 * 1024;
const KEEP_MS = { min: 1_000, max: 30_000 };

/**
 * A start after a crash reads a whole journal into memory. A record leaves the journal before a file that is deleted at
 * the same time leaves the disk.
 */
export function journalLimitsOf({ totalBytes }: MemoryBudget, fileDeleteDelayMs: number): JournalLimits {
  return {
    partBytes: PART_BYTES,
    parts: Math.min(PARTS_MAX, Math.max(PARTS_MIN, Math.floor(totalBytes / 3 / PART_BYTES))),
    appendBytes: APPEND_BYTES,
    keepMs: Math.min(KEEP_MS.max, Math.max(KEEP_MS.min, fileDeleteDelayMs / 2)),
  };
}

/** The records that wait in memory fill at most this many parts. */
const WAITING_PARTS_MAX = 2;
/** After a write has found the disk full, the journal takes nothing for this long. */
const ROOM_RETRY_MS = 1_000;
/** A checkpoint syncs one log at a time, and up to this many as the journal fills up. */
const SYNCS_AT_ONCE_MAX = 8;
const NO_BATCHES: JournaledBatches = { baseOffset: 0, position: 0, chunks: [] };
const NO_TOKEN = Buffer.alloc(ID_BYTES);

/** A log whose batches are in a journal. */
export interface JournaledLog {
  readonly topic: string;
  /** Makes the written records durable in the log's own files. Rejects with a `DiskError`. */
  syncFiles(): Promise<void>;
}

/** A log under one token. A replay applies its entries only to a folder that has a file with the token's name. */
export interface JournalMember {
  readonly log: JournaledLog;
  readonly token: Buffer;
  /** The end offset of its last entry on disk. */
  committedOffset?: Offset;
}

/**
 * The write-ahead journal of one log directory, with which the appends of all its logs share one sync. One write is in
 * flight at a time, and has all entries that were added during the one before. STORAGE.md has the design.
 */
export class DirectoryJournal {
  limits: JournalLimits;
  readonly id: Buffer;
  readonly directoryId: string;
  private readonly runtime: Runtime;
  private readonly disk: Disk;
  private readonly dir: LogDirectoryState;
  private readonly parts: JournalParts;
  /** A log has two tokens while it replaces one. */
  private readonly members = new Map<JournaledLog, JournalMember[]>();
  /** The logs whose files may lack batches of the journal. */
  private readonly unsynced = new Set<JournaledLog>();
  private waiting = new JournalBatch();
  private spare = new JournalBatch();
  private committing: Promise<void> | undefined;
  private sequence = 0;
  private firstNeeded = 0;
  /** The next frame must begin a part. */
  private mustBeginPart = false;
  private checkpointing: Promise<void> | undefined;
  /** Set while the journal has records. */
  private purgeTimer: Timer | undefined;
  /** Monotonic clock, ms. `undefined` while the disk has room. */
  private retryMs: number | undefined;
  private isClosed = false;

  constructor(
    runtime: Runtime,
    disk: Disk,
    dir: LogDirectoryState,
    directoryId: string,
    limits: JournalLimits,
  ) {
    this.runtime = runtime;
    this.disk = disk;
    this.dir = dir;
    this.directoryId = directoryId;
    this.limits = limits;
    this.id = runtime.random.bytes(ID_BYTES);
    this.parts = new JournalParts(disk, dir, this.id.toString('hex'), () => this.limits.partBytes);
    dir.lane.bulk.hasSyncs = () => this.purgeTimer !== undefined;
  }

  /** Whether the journal takes marks. Otherwise logs must do without it. */
  get isUsable(): boolean {
    if (this.retryMs !== undefined && this.runtime.clock.monotonicMs() >= this.retryMs)
      this.retryMs = undefined;
    return this.retryMs === undefined && !this.isClosed && !this.dir.isOffline;
  }

  /** Tells the next start that no record has been confirmed before it was durable. Rejects with a `DiskError`. */
  async declareUnbroken(): Promise<void> {
    const path = `${this.dir.path}/${journalPartName(this.id.toString('hex'), UNBROKEN_PART)}`;
    this.disk.openSync(path, 'write').closeSync();
    this.dir.names.onChanged();
    await this.dir.names.sync(this.disk);
  }

  /** Gives `log` a new token. Each checkpoint repeats the token's end offset, until {@link leave}. */
  join(log: JournaledLog): JournalMember {
    const member = { log, token: this.runtime.random.bytes(ID_BYTES) };
    this.members.getOrInsert(log, []).push(member);
    return member;
  }

  /** The tokens of the logs of other topics, in hexadecimal digits. */
  tokensBeside(topic: string): Set<string> {
    const others = this.members.values().flatMap(all => all.filter(({ log }) => log.topic !== topic));
    return new Set(others.map(({ token }) => token.toString('hex')));
  }

  leave(member: JournalMember): void {
    this.members.set(member.log, this.members.get(member.log)?.filter(each => each !== member) ?? []);
    if (this.members.get(member.log)!.length === 0) this.members.delete(member.log);
  }

  /** Forgets a closed log. It has synced its files, or needs them no more. */
  leaveAll(log: JournaledLog): void {
    this.members.delete(log);
    this.unsynced.delete(log);
  }

  /**
   * Adds `size` bytes of batches that end at `endOffset`. The log's earlier records must be durable, or in earlier
   * entries. Returns `false` if the batches are too large, or the journal is full: `onDone` is not called then.
   */
  add(
    member: JournalMember,
    endOffset: Offset,
    batches: JournaledBatches,
    size: number,
    onDone: WaitingEntry['onDone'],
  ): boolean {
    const { appendBytes, parts, partBytes } = this.limits;
    const isFull =
      this.parts.usedCount >= parts || this.waiting.length + size > WAITING_PARTS_MAX * partBytes;
    if (size > appendBytes || isFull || !this.isUsable) return false;
    this.unsynced.add(member.log);
    this.enqueue(member, endOffset, batches, size, onDone);
    return true;
  }

  /** Records that the log is durable up to `endOffset`. Resolves with whether that is on disk. */
  mark(member: JournalMember, endOffset: Offset): Promise<boolean> {
    return new Promise(resolve => {
      if (this.isUsable) this.enqueue(member, endOffset, NO_BATCHES, 0, resolve);
      else resolve(false);
    });
  }

  private enqueue(
    member: Omit<JournalMember, 'log'>,
    endOffset: Offset,
    batches: JournaledBatches,
    size: number,
    onDone: WaitingEntry['onDone'],
  ): void {
    this.waiting.add(member.token, endOffset, batches, size, isCommitted => {
      if (isCommitted && endOffset >= (member.committedOffset ?? 0)) member.committedOffset = endOffset;
      onDone(isCommitted);
    });
    this.committing ??= this.commitAll();
    if (2 * this.parts.usedCount > this.limits.parts) void this.checkpoint();
  }

  // Writing.

  private async commitAll(): Promise<void> {
    // The other logs of this turn add their entries first.
    await Promise.resolve();
    while (this.waiting.entries.length > 0) {
      const batch = this.waiting;
      this.waiting = this.spare;
      this.spare = batch;
      for (let start = 0; batch.entries.length > 0;) {
        const count = this.isUsable ? await this.commitFrame(batch, start) : 0;
        const done = batch.entries.splice(0, count || batch.entries.length);
        start = done.at(-1)!.end;
        for (const { onDone } of done) onDone(count > 0);
      }
    }
    this.dir.lane.bulk.commitBytes = 0;
    this.committing = undefined;
  }

  /** Writes as many entries from `start` on as the part has room for. Resolves with their number; 0 after a failure. */
  private async commitFrame({ bytes, entries }: JournalBatch, start: number): Promise<number> {
    const { parts } = this;
    const fits = ({ end }: WaitingEntry): boolean => FRAME_HEADER_BYTES + end - start <= parts.roomBytes;
    try {
      if (this.mustBeginPart || !fits(entries[0]!)) await this.beginPart();
      const taken = entries.slice(0, entries.findLastIndex(fits) + 1);
      const { sequence, firstNeeded } = this;
      const frame = { sequence, firstNeeded, entries: bytes.subarray(start, taken.at(-1)!.end) };
      const hasRecords = taken.some(entry => entry.hasRecords);
      if (hasRecords) this.purgeLater();
      this.dir.lane.bulk.commitBytes = frame.entries.length;
      await parts.write(frameHeader(this.id, frame), frame.entries, hasRecords);
      this.sequence++;
      return this.dir.isOffline ? 0 : taken.length;
    } catch (error) {
      this.onError(error);
      return 0;
    }
  }

  private async beginPart(): Promise<void> {
    this.mustBeginPart = false;
    await this.parts.beginNext(this.sequence);
  }

  private onError(error: unknown): void {
    if (isNoRoom(error)) this.retryMs = this.runtime.clock.monotonicMs() + ROOM_RETRY_MS;
    else this.dir.fail(error as Error);
  }

  /** Resolves with whether a frame is on disk that follows all entries so far. */
  private barrier(): Promise<boolean> {
    return new Promise(resolve => this.enqueue({ token: NO_TOKEN }, 0, NO_BATCHES, 0, resolve));
  }

  // Checkpoints.

  /** Syncs the logs, and frees the parts that are in use now. Joins a checkpoint that is running. Never rejects. */
  checkpoint(): Promise<void> {
    this.checkpointing ??= this.checkpointNow()
      .catch(error => this.onError(error))
      .finally(() => {
        this.checkpointing = undefined;
      });
    return this.checkpointing;
  }

  private async checkpointNow(): Promise<void> {
    const { parts, dir } = this;
    if (!this.isUsable) return;
    await parts.prepareNext();
    this.mustBeginPart = true;
    if (!(await this.barrier())) return;
    const firstKept = parts.newestSequence;
    const marks = [...this.members.values()]
      .flat()
      .map(each => each.committedOffset === undefined || this.mark(each, each.committedOffset));
    await this.syncLogs();
    // The folder of a deleted log must not come back without the batches that only the old parts have.
    dir.names.onChanged();
    await dir.names.sync(this.disk);
    if (!(await Promise.all(marks)).every(Boolean) || !this.isUsable) return;
    this.firstNeeded = firstKept;
    if (await this.barrier()) parts.release(firstKept);
  }

  private async syncLogs(): Promise<void> {
    const logs = [...this.unsynced];
    while (logs.length > 0 && !this.isClosed && !this.dir.isOffline) {
      const fullness = Math.min(1, Math.max(0, (2 * this.parts.usedCount) / this.limits.parts - 1));
      const next = logs.splice(-Math.max(1, Math.floor(fullness * SYNCS_AT_ONCE_MAX)));
      for (const log of next) this.unsynced.delete(log);
      await Promise.all(next.map(log => log.syncFiles())).catch((error: Error) => this.dir.fail(error));
    }
  }

  /** A record that its log deletes must not stay here. So every record leaves soon, whether it is deleted or not. */
  private purgeLater(): void {
    if (this.isClosed || this.dir.isOffline) return;
    this.purgeTimer ??= this.runtime.timers.after(this.limits.keepMs, () => void this.purge());
  }

  private async purge(): Promise<void> {
    const purgeFree = () =>
      this.isClosed ? undefined : this.parts.purge().catch(error => this.onError(error));
    await this.checkpointing;
    // The checkpoint must go on in a part without old records.
    await purgeFree();
    await this.checkpoint();
    await purgeFree();
    this.purgeTimer = undefined;
    if (this.parts.hasRecords) this.purgeLater();
  }

  /** Ends all work. The files stay. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.purgeTimer?.cancel();
    await this.checkpointing;
    await this.committing;
    await this.parts.close();
  }
}

import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { ALLOCATION_BYTES, VIEW_BYTES } from '../../../common/base/bytes/buffer-overhead.ts';
import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { LogSegment } from './log-segment.ts';

/**
 * A batch is copied if its buffer is at least this many times as large and nothing else in the cache needs that buffer.
 */
const COPY_IF_PINNED_TIMES = 8;

/** A log is not cached after more appends than this without a read, if some of them have left the cache unread. */
const UNREAD_APPENDS_MAX = 64;

/** The memory of a {@link TailEntry} with its view and its reference. */
export const TAIL_ENTRY_BYTES = VIEW_BYTES + 150;

/** Consecutive batches that were appended together. */
export interface TailEntry {
  readonly baseOffset: Offset;
  /** The offset after the last record. */
  readonly nextOffset: Offset;
  readonly segment: LogSegment;
  readonly position: number;
  readonly records: Buffer;
  /** The cache's reference to the memory of `records`. */
  readonly memory: MemoryReference;
  readonly owner: TailCacheOfLog;
  /** The neighbours in the list of all entries, ordered by age. */
  older: TailEntry | undefined;
  newer: TailEntry | undefined;
}

/**
 * Keeps the most recently appended records of all logs in memory, so that consumers that keep up are served without
 * reading files. Entries are usually views of received frames; only small ones are copied. The limit applies to the
 * memory that the entries keep alive, their objects included. A frame that several entries share counts once.
 *
 * All entries are in one list, ordered by age. They can be removed from anywhere in it, because each log also has a
 * limit of its own.
 */
export class TailCache {
  private readonly maxBytes: number;
  private readonly maxBytesPerLog: number;
  private readonly pinned = new Map<ArrayBufferLike, number>();
  private pinnedBytes = 0;
  private oldest: TailEntry | undefined;
  private newest: TailEntry | undefined;

  constructor(maxBytes: number, maxBytesPerLog: number) {
    this.maxBytes = maxBytes;
    this.maxBytesPerLog = maxBytesPerLog;
  }

  /** The memory that the cached entries keep alive, in bytes. */
  get bytes(): number {
    return this.pinnedBytes;
  }

  forLog(): TailCacheOfLog {
    return new TailCacheOfLog(this, this.maxBytesPerLog);
  }

  /** For {@link TailCacheOfLog}: returns `records`, or a copy if they would keep much other memory alive. */
  cacheable(records: Buffer): Buffer {
    const pinsMuch =
      records.length * COPY_IF_PINNED_TIMES < records.buffer.byteLength && !this.pinned.has(records.buffer);
    return pinsMuch || isOfPool(records) ? ownCopy(records) : records;
  }

  /** For {@link TailCacheOfLog}: adds an entry, and drops the oldest ones if the limit is exceeded. */
  admit(entry: TailEntry): void {
    const memory = entry.records.buffer;
    const uses = this.pinned.get(memory) ?? 0;
    this.pinnedBytes += TAIL_ENTRY_BYTES + (uses === 0 ? ALLOCATION_BYTES + memory.byteLength : 0);
    this.pinned.set(memory, uses + 1);
    const { newest } = this;
    entry.older = newest;
    if (newest === undefined) this.oldest = entry;
    else newest.newer = entry;
    this.newest = entry;
    while (this.pinnedBytes > this.maxBytes && this.oldest !== undefined) this.oldest.owner.dropOldest();
  }

  /** For {@link TailCacheOfLog}: removes a dropped entry. */
  release(entry: TailEntry): void {
    const memory = entry.records.buffer;
    const uses = this.pinned.get(memory)!;
    this.pinnedBytes -= TAIL_ENTRY_BYTES;
    if (uses === 1) {
      this.pinned.delete(memory);
      this.pinnedBytes -= ALLOCATION_BYTES + memory.byteLength;
    } else {
      this.pinned.set(memory, uses - 1);
    }
    entry.memory.release();
    const { older, newer } = entry;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
    entry.older = undefined;
    entry.newer = undefined;
  }
}

/**
 * Whether the buffer comes from Node's shared pool for small buffers (`Buffer.allocUnsafe`). Unrelated small buffers of
 * the process use the same memory, so cached records are copied out of it.
 */
function isOfPool(records: Buffer): boolean {
  return records.buffer.byteLength === Buffer.poolSize && records.length < Buffer.poolSize / 2;
}

/**
 * The cached end of one log: consecutive entries in the order of offsets. A log without readers is not cached until it
 * is read again: its records would only evict the records of other logs.
 */
export class TailCacheOfLog {
  private readonly cache: TailCache;
  private readonly maxBytes: number;
  /** The entries. Slots below `head` are `undefined`. */
  private entries: (TailEntry | undefined)[] = [];
  private head = 0;
  private bytes = 0;
  /** The number of appends since the last read. */
  private unread = 0;

  constructor(cache: TailCache, maxBytes: number) {
    this.cache = cache;
    this.maxBytes = maxBytes;
  }

  add(baseOffset: Offset, nextOffset: Offset, segment: LogSegment, position: number, records: Buffer): void {
    if (this.unread > UNREAD_APPENDS_MAX && this.unread > this.entries.length - this.head) {
      this.clear();
      return;
    }
    this.unread++;
    const cached = this.cache.cacheable(records);
    const entry: TailEntry = {
      baseOffset,
      nextOffset,
      segment,
      position,
      records: cached,
      memory: new MemoryReference(cached),
      owner: this,
      older: undefined,
      newer: undefined,
    };
    this.entries.push(entry);
    this.bytes += TAIL_ENTRY_BYTES + records.length;
    this.cache.admit(entry);
    while (this.bytes > this.maxBytes && this.head < this.entries.length) this.dropOldest();
  }

  /**
   * Returns the slot of the entry that contains `offset`, or of the next one; -1 if the cache starts above `offset`.
   */
  find(offset: Offset): number {
    this.unread = 0;
    const { entries } = this;
    let low = this.head;
    if (low >= entries.length || entries[low]!.baseOffset > offset) return -1;
    let high = entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (entries[middle]!.nextOffset <= offset) low = middle + 1;
      else high = middle;
    }
    return low < entries.length ? low : -1;
  }

  at(slot: number): TailEntry | undefined {
    return this.entries[slot];
  }

  dropOldest(): void {
    const entry = this.entries[this.head]!;
    this.entries[this.head] = undefined;
    this.head++;
    this.bytes -= TAIL_ENTRY_BYTES + entry.records.length;
    this.cache.release(entry);
    if (this.head === this.entries.length) {
      this.entries = [];
      this.head = 0;
    } else if (this.head > 256 && this.head * 2 > this.entries.length) {
      this.entries = this.entries.slice(this.head);
      this.head = 0;
    }
  }

  clear(): void {
    while (this.head < this.entries.length) this.dropOldest();
  }

  /** Drops the entries of segments that were replaced by compacted ones, which may lack aborted records. */
  dropReplaced(): void {
    while (this.entries[this.head]?.segment.replaced === true) this.dropOldest();
  }
}

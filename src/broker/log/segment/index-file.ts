import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { Int64, Offset } from '../../../common/base/int64.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { CachedPage, IndexMemory } from './index-memory.ts';
import type { LogFile } from './log-file.ts';
import type { ReadSteps } from './read-steps.ts';

const EMPTY = Buffer.alloc(0);
const INITIAL_ENTRIES = 32;
/** A search guesses this many pages from the keys, which mostly grow evenly. Then it bisects. */
const GUESSES = 4;
const SIZE_PROBE_BYTES = 16 * 1024;

/** An index file has impossible entries. It is rebuilt from the batches. */
export class CorruptIndexError extends Error {
  constructor(path: string, reason: string) {
    super(`${path}: ${reason}`);
    this.name = 'CorruptIndexError';
  }
}

/** The entries of the slots [`first`, `end`), at the start of `bytes`. */
export interface IndexPage {
  readonly first: number;
  readonly end: number;
  readonly bytes: Buffer;
}

/** Reads a field that never decreases from one entry to the next. */
export type KeyReader = (bytes: Buffer, at: number) => Int64;

/**
 * A file with sorted entries of a fixed size. Only its tail is in memory. The other entries are read and checked by
 * page, and {@link IndexMemory} caches the pages.
 *
 *     0                          tail.first          persisted            tail.end
 *     ├──── only in the file ────────┼──── in both ──────┼─── only in memory ──┤
 *
 * After a crash, recovery rebuilds the indexes above the recovery point. All steps throw {@link CorruptIndexError}. If
 * {@link version} has changed since they began, neither their result nor that error means anything.
 */
export abstract class IndexFile<Entry> {
  readonly file: LogFile;
  readonly entryBytes: number;
  /** Changes whenever entries are removed or replaced. */
  version = 0;
  protected tail = { first: 0, end: 0, bytes: EMPTY as Buffer };
  private readonly memory: IndexMemory;
  private pages: Map<number, IndexPage & CachedPage> | undefined;
  private opened: boolean;
  /** The first slot that this process has filled. */
  private firstOwn = 0;
  /** The number of entries that the file has. */
  private persisted = 0;
  /** The length of the file. After a crash of Kafka it has zeros behind the entries. */
  private fileBytes = 0;
  protected unsynced = false;

  constructor(file: LogFile, memory: IndexMemory, entryBytes: number) {
    this.file = file;
    this.memory = memory;
    this.entryBytes = entryBytes;
    this.opened = !file.exists;
  }

  protected abstract entryAt(bytes: Buffer, at: number): Entry;

  /** Whether the entry at `at` is possible, also behind the one before it. `view` reads `bytes` faster. */
  protected abstract isSound(bytes: Buffer, at: number, view: DataView): boolean;

  /** Whether the slot at `at` is one of those that Kafka preallocates, and leaves in the file after a crash. */
  protected abstract isPadding(bytes: Buffer, at: number, slots: number): boolean;

  /** The members below need an open index. */
  get isOpen(): boolean {
    return this.opened;
  }

  get entries(): number {
    return this.tail.end;
  }

  get last(): Entry | undefined {
    return this.entries === 0 ? undefined : this.entryIn(this.tail, this.entries - 1);
  }

  /** Whether this process has made the entry, and has had it in memory since. */
  isOwn(slot: number): boolean {
    return slot >= this.firstOwn && slot >= this.tail.first;
  }

  // Reading.

  /** Counts the entries and reads the last ones, unless the index is open already. */
  *open(): ReadSteps<void> {
    if (this.opened) return;
    const { entryBytes } = this;
    try {
      const size = yield* this.unlessRemoved(sizeOf(this.file));
      if (size % entryBytes !== 0) throw this.corrupt(`${size} bytes are no multiple of ${entryBytes}`);
      const slots = size / entryBytes;
      let tail = yield* this.read(slots - this.memory.keptEntries - 1, slots);
      if (slots > 0 && this.isPadding(tail.bytes, tail.bytes.length - entryBytes, slots)) {
        const used = yield* this.countUsed(slots);
        tail = yield* this.read(used - this.memory.keptEntries - 1, used);
      }
      if (this.opened) return;
      // The first entry was read only to check the second one.
      this.tail = this.from(this.checked(tail), tail.first === 0 ? 0 : tail.first + 1);
      this.firstOwn = this.persisted = tail.end;
      this.fileBytes = size;
      this.opened = true;
    } catch (error) {
      // Another caller may have opened and changed the file meanwhile.
      if (!this.opened || !(error instanceof CorruptIndexError)) throw error;
    } finally {
      // Most indexes are opened only for their last entry, and the number of open files is limited.
      this.file.close();
    }
  }

  private *countUsed(slots: number): ReadSteps<number> {
    let [low, high] = [0, slots];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.isPadding((yield* this.read(middle, middle + 1)).bytes, 0, slots)) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  *entry(slot: number): ReadSteps<Entry> {
    return this.entryIn(this.pageInMemory(slot) ?? (yield* this.page(slot)), slot);
  }

  protected entryIn({ bytes, first }: IndexPage, slot: number): Entry {
    return this.entryAt(bytes, (slot - first) * this.entryBytes);
  }

  /** The number of entries whose key is at most `key`. */
  protected *countUpTo(keyAt: KeyReader, key: Int64): ReadSteps<number> {
    const { entryBytes } = this;
    // The result lies between `low` and `high`. The keys are those of the entries just outside.
    let low = 0;
    let high = this.entries;
    let lowKey = 0;
    let highKey = 0;
    for (let step = 0; low < high; step++) {
      const share = (Number(key) - lowKey) / (highKey - lowKey);
      const guess = step < 2 + GUESSES && share >= 0 && share < 1 ? share : 0.5;
      const slot = step === 0 ? high - 1 : step === 1 ? low : low + Math.floor((high - low) * guess);
      const { first, end, bytes } = this.pageInMemory(slot) ?? (yield* this.page(slot));
      const firstKey = keyAt(bytes, 0);
      const lastKey = keyAt(bytes, (end - first - 1) * entryBytes);
      if (firstKey > key) {
        high = first;
        highKey = Number(firstKey);
      } else if (lastKey <= key) {
        low = end;
        lowKey = Number(lastKey);
      } else return first + countWhile(end - first, each => keyAt(bytes, each * entryBytes) <= key);
    }
    return low;
  }

  private pageInMemory(slot: number): IndexPage | undefined {
    const { tail } = this;
    if (slot >= tail.first && slot < tail.end) return tail;
    const page = this.pages?.get(Math.floor(slot / this.memory.pageEntries));
    if (page === undefined || slot >= page.end) return undefined;
    page.usedLately = true;
    return page;
  }

  /** The entries around `slot`. They are valid until the next step. */
  *page(slot: number): ReadSteps<IndexPage> {
    const known = this.pageInMemory(slot);
    if (known !== undefined) return known;
    if (slot >= this.entries) throw this.corrupt(`it has no entry ${slot}`);
    const { version, memory } = this;
    const { pageEntries } = memory;
    const number = Math.floor(slot / pageEntries);
    // With one entry of each neighbour, every entry of the page is checked against both sides.
    const last = Math.min((number + 1) * pageEntries, this.tail.first);
    const read = this.checked(yield* this.read(number * pageEntries - 1, last + 1));
    if (this.version !== version) throw this.corrupt('it has changed');
    const { first, bytes } = this.from(read, number * pageEntries);
    const pages = (this.pages ??= new Map());
    const page = { first, end: last, bytes, usedLately: false, evict: () => pages.delete(number) };
    const shorter = pages.get(number);
    if (shorter !== undefined) memory.remove(shorter);
    pages.set(number, page);
    memory.add(page);
    return page;
  }

  /** The bytes of all entries. Only for a copy of the index. */
  *content(): ReadSteps<Buffer> {
    const { entries, entryBytes } = this;
    const content = Buffer.allocUnsafeSlow(entries * entryBytes);
    for (let slot = 0; slot < entries;) {
      const { first, end, bytes } = yield* this.page(slot);
      bytes.copy(content, first * entryBytes, 0, (end - first) * entryBytes);
      slot = end;
    }
    return content;
  }

  private *read(from: number, end: number): ReadSteps<IndexPage> {
    const first = Math.max(0, from);
    const length = (end - first) * this.entryBytes;
    if (length === 0) return { first, end, bytes: EMPTY };
    const target = Buffer.allocUnsafeSlow(length);
    const count = yield* this.unlessRemoved(this.file.readSteps(target, first * this.entryBytes));
    if (count < length) throw this.corrupt('it is shorter than it was');
    return { first, end, bytes: target };
  }

  private *unlessRemoved<T>(steps: ReadSteps<T>): ReadSteps<T> {
    const { file } = this;
    try {
      if (file.exists) return yield* steps;
    } catch (error) {
      if (!file.forgetIfRemoved(error)) throw error;
    }
    throw this.corrupt('another program has removed it');
  }

  private from({ first, end, bytes }: IndexPage, slot: number): IndexPage {
    return { first: slot, end, bytes: bytes.subarray((slot - first) * this.entryBytes) };
  }

  private checked(page: IndexPage): IndexPage {
    const { bytes, first, end } = page;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let slot = first; slot < end; slot++)
      if (!this.isSound(bytes, (slot - first) * this.entryBytes, view))
        throw this.corrupt(`entry ${slot} is impossible or out of order`);
    return page;
  }

  protected corrupt(reason: string): CorruptIndexError {
    return new CorruptIndexError(this.file.path, reason);
  }

  /** Frees the cached pages. */
  forgetPages(): void {
    for (const page of this.pages?.values() ?? []) this.memory.remove(page);
    this.pages = undefined;
  }

  // Changing.

  /** Adds an entry. Returns its position in the bytes of {@link tail}, where the caller must write it. */
  protected reserve(): number {
    const { tail, entryBytes } = this;
    const at = (tail.end - tail.first) * entryBytes;
    if (at + entryBytes > tail.bytes.length) {
      const larger = Buffer.alloc(Math.max(INITIAL_ENTRIES * entryBytes, at * 2));
      tail.bytes.copy(larger, 0, 0, at);
      tail.bytes = larger;
    }
    tail.end++;
    return at;
  }

  /** Removes all entries, or takes those of `other`, which has no file and must not be used afterwards. */
  reset(other?: IndexFile<Entry>): void {
    this.replaceTail(other?.tail ?? { first: 0, end: 0, bytes: EMPTY });
    this.opened = true;
    this.firstOwn = this.persisted = 0;
    // A length that is too high makes the next persist cut the file.
    this.fileBytes = this.file.exists ? Number.MAX_SAFE_INTEGER : 0;
  }

  /** The number of entries for offsets below `offset`. */
  abstract countBelow(offset: Offset): ReadSteps<number>;

  /** Removes the entries at or above `offset`. Nothing else may use the index between the steps. */
  *truncateTo(offset: Offset): ReadSteps<void> {
    const count = yield* this.countBelow(offset);
    if (count >= this.entries) return;
    const { first, bytes } = count === 0 ? { first: 0, bytes: EMPTY } : yield* this.page(count - 1);
    this.firstOwn = first < this.tail.first ? count : Math.min(this.firstOwn, count);
    this.persisted = Math.min(this.persisted, count);
    this.replaceTail({ first, end: count, bytes });
  }

  private replaceTail(tail: IndexPage): void {
    this.version++;
    this.forgetPages();
    this.tail = tail;
  }

  // Writing.

  /** Whether the file was written with exactly the current entries. */
  get isStored(): boolean {
    const { entries } = this;
    const isWhole = this.persisted === entries && this.fileBytes === entries * this.entryBytes;
    return this.opened && this.file.exists && isWhole;
  }

  /** Whether it is time to {@link persist} the new entries, so that their memory is freed. */
  get isWriteDue(): boolean {
    return this.tail.end - this.persisted >= (this.memory.pageEntries * 3) / 8;
  }

  /**
   * Writes the new entries and cuts the file to their length. Creates the file even without entries, as Kafka expects.
   */
  persist(): void {
    this.trim();
    if (!this.opened || this.isStored) return;
    const { entryBytes, entries } = this;
    const handle = this.openToWrite();
    if (this.fileBytes > entries * entryBytes) handle.truncateSync(entries * entryBytes);
    // If the write fails, the length of the file is unknown. This value makes the next persist cut it.
    this.fileBytes = Number.MAX_SAFE_INTEGER;
    if (this.persisted < entries)
      handle.writeSync([this.tailFrom(this.persisted)], this.persisted * entryBytes);
    this.unsynced = true;
    this.onStored();
  }

  /** A file that another program has removed is created again. The zeros in front of its tail lead to a rebuild. */
  protected openToWrite(): DiskFile {
    const { file } = this;
    try {
      if (file.exists) return file.open();
    } catch (error) {
      if (!file.forgetIfRemoved(error)) throw error;
    }
    this.persisted = this.tail.first;
    return file.open();
  }

  /** The bytes of the entries from `slot` on, which must be in memory. */
  tailFrom(slot = this.tail.first): Buffer {
    const { first, end, bytes } = this.tail;
    return bytes.subarray((slot - first) * this.entryBytes, (end - first) * this.entryBytes);
  }

  protected onStored(): void {
    this.persisted = this.entries;
    this.fileBytes = this.entries * this.entryBytes;
    this.trim();
  }

  /** Frees the entries that can be read from the file. A read on the event loop would miss a deferred write. */
  trim(): void {
    const first = this.persisted - this.memory.keptEntries;
    if (first < this.tail.first + this.memory.keptEntries || this.file.diskState.isBehind) return;
    const kept = this.tailFrom(first);
    const bytes = Buffer.allocUnsafeSlow(kept.length);
    kept.copy(bytes);
    this.tail = { first, end: this.entries, bytes };
  }

  /** Whether {@link persist} has written entries that are not synced yet. */
  get needsSync(): boolean {
    return this.unsynced;
  }

  /** fsyncs the file if {@link persist} has changed it. */
  async sync(): Promise<void> {
    if (!this.unsynced) return;
    this.unsynced = false;
    await this.file.sync();
  }

  syncSync(): void {
    if (!this.unsynced) return;
    this.unsynced = false;
    this.file.open().syncSync();
  }
}

/** The size of a file. On a slow disk it is found by reads, because only those run off the event loop. */
function* sizeOf(file: LogFile): ReadSteps<number> {
  if (!file.diskState.defers) return file.open().sizeSync();
  const target = Buffer.allocUnsafeSlow(SIZE_PROBE_BYTES);
  let [low, high] = [0, Number.POSITIVE_INFINITY];
  while (low < high) {
    const position = Math.min(low * 8, Math.floor((low + high) / 2));
    const count = yield* file.readSteps(target, position);
    if (count > 0) low = position + count;
    if (count < target.length) high = position + count;
  }
  return low;
}

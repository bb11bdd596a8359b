import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { LogFile } from './log-file.ts';
import type { ReadSteps } from './read-steps.ts';

const EMPTY = Buffer.alloc(0);
const INITIAL_ENTRIES = 32;
/** The first read of a file whose size is not known. */
const FIRST_READ_BYTES = 64 * 1024;

/** An index file has impossible entries. The segment rebuilds it from its batches. */
export class CorruptIndexError extends Error {
  constructor(path: string, reason: string) {
    super(`${path}: ${reason}`);
    this.name = 'CorruptIndexError';
  }
}

/**
 * A file with entries of a fixed size. It is read into memory when it is first needed. New entries are only in memory
 * until {@link persist}; after a crash, recovery rebuilds the indexes above the recovery point.
 */
export class IndexFile {
  readonly file: LogFile;
  readonly entrySize: number;
  private bytes: Buffer = EMPTY;
  private count = 0;
  private loaded: boolean;
  /** The number of entries at the start of the file that are the same as in memory. */
  private persisted = 0;
  /** The length of the file. After a crash of Kafka it has zeros behind the entries. */
  private fileBytes = 0;
  private unsynced = false;
  /** The file is replaced as a whole: a crash in a write could leave one that is incomplete and looks sound. */
  private isFileDamaged = false;

  constructor(file: LogFile, entrySize: number) {
    this.file = file;
    this.entrySize = entrySize;
    this.loaded = !file.exists;
  }

  get isLoaded(): boolean {
    return this.loaded;
  }

  /** Whether the entries are in memory, and the file was written with exactly these. */
  get isStored(): boolean {
    const used = this.count * this.entrySize;
    return this.loaded && this.file.exists && this.persisted === this.count && this.fileBytes === used;
  }

  /** The memory that {@link unload} would free, in bytes. */
  get memoryBytes(): number {
    return this.bytes.length;
  }

  /** The number of entries. Valid only after the file was loaded. */
  get entries(): number {
    return this.count;
  }

  /** The buffer with the entries in its first `entries * entrySize` bytes. */
  get buffer(): Buffer {
    return this.bytes;
  }

  /**
   * Reads the file, unless it is loaded already. `countUsed` returns the number of entries without padding. Returns
   * whether this call has loaded the file; `false` also if another caller did so during the read. Throws
   * {@link CorruptIndexError} if the file is gone, or its size is not a multiple of the entry size.
   */
  *load(countUsed: (bytes: Buffer, slots: number) => number): ReadSteps<boolean> {
    if (this.loaded) return false;
    let bytes: Buffer;
    try {
      bytes = yield* this.readWhole();
    } catch (error) {
      if (!this.file.forgetIfRemoved(error)) throw error;
      if (this.loaded) return false;
      throw new CorruptIndexError(this.file.path, 'another program has removed it');
    }
    if (this.loaded) return false;
    if (bytes.length % this.entrySize !== 0) {
      throw new CorruptIndexError(
        this.file.path,
        `${bytes.length} bytes are no multiple of ${this.entrySize}`,
      );
    }
    this.count = countUsed(bytes, bytes.length / this.entrySize);
    // Keep only the entries in memory, not the padding.
    const used = this.count * this.entrySize;
    this.bytes = used * 2 < bytes.length ? Buffer.from(bytes.subarray(0, used)) : bytes;
    this.fileBytes = bytes.length;
    this.persisted = this.count;
    this.loaded = true;
    return true;
  }

  private *readWhole(): ReadSteps<Buffer> {
    const file = this.file.pin();
    try {
      if (this.file.diskState.defers) return yield* readWithoutSize(file);
      const length = file.sizeSync();
      const target = Buffer.allocUnsafeSlow(length);
      const count = yield { file, target, length, position: 0 };
      return target.subarray(0, count);
    } finally {
      this.file.unpin();
      // Close the file now: it will not be read again soon, and the number of open files is limited.
      this.file.close();
    }
  }

  /** Takes the entries of `other`, which must not be used afterwards. {@link persist} writes them to this file. */
  takeFrom(other: IndexFile): void {
    this.reset();
    this.bytes = other.bytes;
    this.count = other.count;
  }

  /** Removes all entries, before the index is rebuilt. */
  reset(): void {
    this.bytes = EMPTY;
    this.count = 0;
    this.loaded = true;
    this.persisted = 0;
    // A length that is too high makes the next persist cut the file.
    this.fileBytes = this.file.exists ? Number.MAX_SAFE_INTEGER : 0;
  }

  /** As {@link reset}, for a file whose damage must stay visible until all entries are on disk. */
  resetDamaged(): void {
    this.reset();
    this.isFileDamaged = true;
  }

  /** Adds an entry. Returns its position in {@link buffer}, where the caller must write it. */
  reserve(): number {
    const at = this.count * this.entrySize;
    if (at + this.entrySize > this.bytes.length) {
      const larger = Buffer.alloc(Math.max(INITIAL_ENTRIES * this.entrySize, this.bytes.length * 2));
      this.bytes.copy(larger, 0, 0, at);
      this.bytes = larger;
    }
    this.count++;
    return at;
  }

  truncateToEntries(count: number): void {
    if (count >= this.count) return;
    this.count = count;
    this.persisted = Math.min(this.persisted, count);
  }

  /**
   * Writes the new entries and cuts the file to their length. Creates the file even without entries, as Kafka expects.
   */
  persist(): void {
    if (!this.loaded || this.isStored) return;
    const used = this.count * this.entrySize;
    if (this.isFileDamaged) {
      if (!this.file.replace(this.bytes.subarray(0, used))) return;
      this.isFileDamaged = false;
      this.persisted = this.count;
      this.fileBytes = used;
      return;
    }
    const handle = this.file.open();
    if (this.fileBytes > used) handle.truncateSync(used);
    // If the write fails, the length of the file is unknown. This value makes the next persist cut it.
    this.fileBytes = Number.MAX_SAFE_INTEGER;
    if (this.persisted < this.count) {
      const from = this.persisted * this.entrySize;
      handle.writeSync([this.bytes.subarray(from, used)], from);
    }
    this.persisted = this.count;
    this.fileBytes = used;
    this.unsynced = true;
  }

  /** Whether {@link persist} has written entries that are not synced yet. */
  get needsSync(): boolean {
    return this.unsynced;
  }

  /** fsyncs the file if {@link persist} has changed it. */
  async sync(): Promise<void> {
    if (!this.unsynced) return;
    this.unsynced = false;
    const handle = this.file.pin();
    try {
      await handle.sync();
    } finally {
      this.file.unpin();
    }
  }

  syncSync(): void {
    if (!this.unsynced) return;
    this.unsynced = false;
    this.file.open().syncSync();
  }

  /** Frees the memory if all entries are in the file. The next use reads them again. */
  unload(): void {
    if (!this.isStored || this.file.diskState.isBehind) return;
    this.bytes = EMPTY;
    this.count = 0;
    this.persisted = 0;
    this.loaded = false;
  }
}

/** Reads a whole file without asking for its size on the event loop. */
function* readWithoutSize(file: DiskFile): ReadSteps<Buffer> {
  for (let length = FIRST_READ_BYTES; ; length *= 4) {
    const target = Buffer.allocUnsafeSlow(length);
    const count = yield { file, target, length, position: 0 };
    if (count < length) return Buffer.from(target.subarray(0, count));
  }
}

/** The smallest buffers that are worth keeping: an allocation of less is cheap. */
const MIN_BYTES = 2048;
/** Larger buffers are rare, and would fill the pool. */
const MAX_BYTES = 4 * 1024 * 1024;
/** The most memory that is kept for later. */
const FREE_BYTES_MAX = 16 * 1024 * 1024;
/** How long memory is kept that nobody needs, ms. */
const SPARE_MS = 1_000;
/** What {@link MemoryPool.overwritesFreed} writes. */
const NONSENSE = 0xa5;

/** Memory that a {@link MemoryPool} has given out. Buffers of other origin have no `uses`. */
interface Counted extends ArrayBuffer {
  /** How many have taken or retained it and not released it. */
  uses?: number;
  whole?: Buffer;
}

/** Free buffers of one size. */
interface Shelf {
  readonly free: Buffer[];
  /** The lowest length of `free` since the last `trim`: so many were not needed. */
  spare: number;
}

/**
 * Keeps buffers that nobody uses any more for the next who needs one, which saves their allocation and collection.
 *
 * Who takes a buffer has one use of its memory. Who keeps a view for longer than the one before him retains it. When
 * the last use is released, the memory serves others. To release nothing is safe: the garbage collector gets it then.
 * To release it while somebody reads it is not.
 */
class MemoryPool {
  /** Makes it show at once that somebody reads memory that was released; for tests. */
  overwritesFreed = false;
  private readonly shelves = new Map<number, Shelf>();
  private keptBytes = 0;
  private trimmedMs = Number.NEGATIVE_INFINITY;

  /** The memory that is kept for later, bytes. */
  get freeBytes(): number {
    return this.keptBytes;
  }

  take(size: number): Buffer {
    if (size < MIN_BYTES || size > MAX_BYTES) return Buffer.allocUnsafeSlow(size);
    const bytes = roundedUp(size);
    const shelf = this.shelves.get(bytes);
    let whole = shelf?.free.pop();
    if (whole === undefined) {
      whole = Buffer.allocUnsafeSlow(bytes);
      (whole.buffer as Counted).whole = whole;
    } else {
      this.keptBytes -= bytes;
      if (shelf!.free.length < shelf!.spare) shelf!.spare = shelf!.free.length;
    }
    (whole.buffer as Counted).uses = 1;
    return size === bytes ? whole : whole.subarray(0, size);
  }

  /** `whole` has no use any more. */
  put(whole: Buffer): void {
    if (this.overwritesFreed) whole.fill(NONSENSE);
    if (this.keptBytes + whole.length > FREE_BYTES_MAX) return;
    this.keptBytes += whole.length;
    const shelf = this.shelves.get(whole.length);
    if (shelf === undefined) this.shelves.set(whole.length, { free: [whole], spare: 0 });
    else shelf.free.push(whole);
  }

  /** Calls {@link trim} if the last time is long enough ago. Each of the servers of a process calls it now and then. */
  trimSometimes(nowMs: number): void {
    if (Math.abs(nowMs - this.trimmedMs) < SPARE_MS) return;
    this.trimmedMs = nowMs;
    this.trim();
  }

  /** Gives back what was not needed since the last call. */
  trim(): void {
    for (const [bytes, shelf] of this.shelves) {
      this.keptBytes -= bytes * shelf.spare;
      shelf.free.splice(0, shelf.spare);
      shelf.spare = shelf.free.length;
      if (shelf.spare === 0) this.shelves.delete(bytes);
    }
  }
}

/** At most a quarter more than `size`, so that buffers of similar sizes can take each other's place. */
function roundedUp(size: number): number {
  const step = 1 << (29 - Math.clz32(size - 1));
  return Math.ceil(size / step) * step;
}

/** The memory of frames, and of records that were read from disk, of the whole process. */
export const memoryPool = new MemoryPool();

/** Adds a use of the memory behind `view`, if it is of {@link memoryPool}. */
export function retainMemory(view: Buffer): void {
  const memory = view.buffer as Counted;
  if (memory.uses !== undefined) memory.uses++;
}

/** Ends a use of the memory behind `view`, if it is of {@link memoryPool}. */
export function releaseMemory(view: Buffer): void {
  const memory = view.buffer as Counted;
  if (memory.uses !== undefined && --memory.uses === 0) memoryPool.put(memory.whole!);
}

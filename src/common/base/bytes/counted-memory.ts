import { invariant } from '../assert.ts';

/** The smallest buffers that are worth keeping: an allocation of less is cheap. */
const MIN_BYTES = 2048;
/** Larger buffers are rare, and would fill the pool. */
const MAX_BYTES = 4 * 1024 * 1024;
/** Small frames share blocks, and each keeps its block alive. The 64 KiB of Node's own pool are too much for that. */
const BLOCK_BYTES = 8 * 1024;
/** How long unused memory stays in the pool, in ms. */
const SPARE_MS = 1_000;
/** The fill byte of {@link MemoryPool.overwritesFreed}. */
const NONSENSE = 0xa5;

/** The `uses` of memory that is back in the pool. */
const FREE = -1;

/** Memory that a {@link MemoryPool} has given out. Buffers of other origin have no `uses`. */
interface Counted extends ArrayBuffer {
  /** The number of references that are not released; {@link FREE} when the last one was. */
  uses?: number;
  whole?: Buffer;
}

/** Free buffers of one size. */
interface Shelf {
  readonly free: Buffer[];
  /** The lowest length of `free` since the last `trim`: the number of buffers that were not needed. */
  spare: number;
}

/**
 * Keeps buffers for reuse, which saves their allocation and collection. A buffer comes back when the last
 * {@link MemoryReference} to it is released.
 */
class MemoryPool {
  /** Overwrites released memory, so that tests notice a use after release at once. */
  overwritesFreed = false;
  /** The most memory that is kept for later. */
  freeBytesMax = 16 * 1024 * 1024;
  private readonly shelves = new Map<number, Shelf>();
  private keptBytes = 0;
  private block = Buffer.alloc(0);
  private blockFilled = 0;
  private trimmedMs = Number.NEGATIVE_INFINITY;

  /** The memory that is kept for later, bytes. */
  get freeBytes(): number {
    return this.keptBytes;
  }

  /** Returns the first reference to `size` bytes with any content. */
  take(size: number): MemoryReference {
    if (size < MIN_BYTES || size > MAX_BYTES) return new MemoryReference(Buffer.allocUnsafeSlow(size));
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
    (whole.buffer as Counted).uses = 0;
    return new MemoryReference(size === bytes ? whole : whole.subarray(0, size));
  }

  /** As {@link take}, for a few bytes. They are part of a block that only the garbage collector frees. */
  takeShared(size: number): MemoryReference {
    if (this.blockFilled + size > this.block.length) {
      this.block = Buffer.allocUnsafeSlow(Math.max(size, BLOCK_BYTES));
      this.blockFilled = 0;
    }
    const start = this.blockFilled;
    this.blockFilled += (size + 7) & ~7;
    return new MemoryReference(this.block.subarray(start, start + size));
  }

  /** For {@link MemoryReference}: takes back a buffer after its last reference was released. */
  put(whole: Buffer): void {
    (whole.buffer as Counted).uses = FREE;
    if (this.overwritesFreed) whole.fill(NONSENSE);
    if (this.keptBytes + whole.length > this.freeBytesMax) return;
    this.keptBytes += whole.length;
    const shelf = this.shelves.get(whole.length);
    if (shelf === undefined) this.shelves.set(whole.length, { free: [whole], spare: 0 });
    else shelf.free.push(whole);
  }

  /** Calls {@link trim} if enough time has passed. Each server in the process calls this periodically. */
  trimSometimes(nowMs: number): void {
    if (Math.abs(nowMs - this.trimmedMs) < SPARE_MS) return;
    this.trimmedMs = nowMs;
    this.trim();
  }

  /** Frees the buffers that were not needed since the last call. */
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

/**
 * One user's hold on memory. The pool reuses a buffer only after every reference to it is released, and a user can
 * release no reference but its own. So each user that reads the bytes later than the current call makes a reference.
 *
 * | mistake                                         | result                                                     |
 * |-------------------------------------------------|------------------------------------------------------------|
 * | a second release, or `bytes` after the release  | `InvariantError`; the other users keep the memory          |
 * | a new reference to memory that is in the pool   | `InvariantError`                                           |
 * | no release                                      | the memory is never reused: the garbage collector frees it |
 */
export class MemoryReference {
  private view: Buffer | undefined;
  /** Defined if the memory is the pool's. Kept here because `view.buffer` is a slow call into V8. */
  private counted: Counted | undefined;

  /** `view` is any buffer. If its memory is the pool's, another reference must hold it during this call. */
  constructor(view: Buffer) {
    const memory = view.buffer as Counted;
    if (memory.uses !== undefined) {
      invariant(memory.uses !== FREE, 'memory', 'memory is referenced after its last release');
      memory.uses++;
      this.counted = memory;
    }
    this.view = view;
  }

  /** The bytes. They and all views of them are valid until {@link release}. */
  get bytes(): Buffer {
    invariant(this.view !== undefined, 'memory', 'a reference is used after its release');
    return this.view;
  }

  release(): void {
    invariant(this.view !== undefined, 'memory', 'a reference is used after its release');
    const { counted } = this;
    this.view = undefined;
    this.counted = undefined;
    if (counted !== undefined && --counted.uses! === 0) memoryPool.put(counted.whole!);
  }
}

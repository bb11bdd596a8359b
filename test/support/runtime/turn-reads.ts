/**
 * The most bytes that code on a `MemoryDisk` may read synchronously in one turn of the event loop: the allowance of a
 * log directory, and as much again for the few reads that cannot wait.
 */
export const TURN_READ_BYTES_MAX = 4 * 1024 * 1024;

let bytes = 0;
let isOffLoop = false;
let overrun: Error | undefined;

/** Fails a turn of the unit tests' runtime or of the simulator that reads more than {@link TURN_READ_BYTES_MAX}. */
export const turnReads = {
  beginTurn(): void {
    bytes = 0;
  },

  count(path: string, count: number): void {
    if (isOffLoop) return;
    bytes += count;
    if (bytes <= TURN_READ_BYTES_MAX) return;
    overrun ??= new Error(`one turn of the event loop has read ${bytes} bytes, the last from ${path}`);
    throw overrun;
  },

  /** Runs work that stands for another thread. */
  offLoop<T>(work: () => T): T {
    const before = isOffLoop;
    isOffLoop = true;
    try {
      return work();
    } finally {
      isOffLoop = before;
    }
  },

  /** Throws the first overrun since the last call, which the code under test may have caught. */
  check(): void {
    const error = overrun;
    overrun = undefined;
    bytes = 0;
    if (error !== undefined) throw error;
  },
};

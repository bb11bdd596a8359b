const MIB = 1024 * 1024;

/** One event loop cannot receive and write batches faster than four workers check them. */
const URGENT_WORKERS_MAX = 4;
/** An urgent worker has its program, and the buffers for batches of up to 4 MiB. */
const URGENT_WORKER_BYTES = 20 * MIB;
/** A background worker may hold a batch of the default `batch.decompressed.max.bytes`. */
const BACKGROUND_WORKER_BYTES = 128 * MIB;

/** The most worker threads of each kind. */
export interface WorkerCounts {
  /** 0 on a single core, where short tasks gain nothing from a worker. A task that needs one still gets one. */
  readonly urgent: number;
  /** At least 1. */
  readonly background: number;
}

/**
 * The workers of a process with `cores` and `totalBytes` for them. Each kind leaves a core to the event loop.
 * Together with the worker for transfers they fit into that memory, unless that is too small for one of each kind.
 */
export function workerCountsOf(cores: number, totalBytes: number): WorkerCounts {
  const fitting = (bytes: number, eachBytes: number): number => Math.max(1, Math.floor(bytes / eachBytes));
  // Urgent workers get their memory first, because they carry the usual compressed batches.
  const sharedBytes = totalBytes - URGENT_WORKER_BYTES;
  const urgent = Math.min(
    URGENT_WORKERS_MAX,
    cores - 1,
    fitting(sharedBytes - BACKGROUND_WORKER_BYTES, URGENT_WORKER_BYTES),
  );
  const leftBytes = sharedBytes - Math.max(1, urgent) * URGENT_WORKER_BYTES;
  return {
    urgent,
    background: Math.min(Math.max(1, cores - 1), fitting(leftBytes, BACKGROUND_WORKER_BYTES)),
  };
}

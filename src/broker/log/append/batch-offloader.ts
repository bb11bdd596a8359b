import { CompressionType } from '../../../common/compression/compression-type.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import {
  codecOfBatch,
  keepScan,
  LARGE_BYTES,
  type Recompression,
  recompressionOf,
  type ScannedBatch,
  scanBatch,
} from './large-batches.ts';
import type { ValidatorConfig } from './validated-append.ts';

/** The name under which {@link scanBatches} is registered with `Executor.run`. */
export const SCAN_BATCHES_TASK = 'scan-batches';

/** The location from which a worker imports the task. */
export const SCAN_BATCHES_TASK_LOCATION = {
  module: import.meta.url,
  export: 'scanBatches',
  isUrgent: true,
} as const;

/** Smaller batches are always checked on the event loop: their results cost more to send than to compute. */
export const OFFLOADED_BYTES_MIN = 2048;

/**
 * The CPU time of each codec for one compressed byte, in nanoseconds. Measured on x86-64 with JSON records, which
 * compress {@link TYPICAL_RATIO} to one. The figures only decide where a batch is checked.
 */
const NANOS_PER_BYTE: Readonly<Record<CompressionType, { decompress: number; compress: number }>> = {
  [CompressionType.NONE]: { decompress: 0, compress: 0 },
  [CompressionType.GZIP]: { decompress: 9, compress: 80 },
  [CompressionType.SNAPPY]: { decompress: 2, compress: 5 },
  [CompressionType.LZ4]: { decompress: 2, compress: 5 },
  [CompressionType.ZSTD]: { decompress: 6, compress: 16 },
};
const TYPICAL_RATIO = 4;

/** The least work in one request that is worth a trip to a worker, which costs about 0.05 ms of CPU time. */
const WORK_MS_MIN = 0.15;
/**
 * Workers take over when the estimated work is more than this share of the event loop's idle time. On a slow machine
 * the estimates are too low: a share of all time would not be reached even when the event loop has no time left.
 */
const IDLE_SHARE_MAX = 0.25;
/**
 * Workers take over only after the time above {@link IDLE_SHARE_MAX} adds up to this much, so a broker with little load
 * starts no worker.
 */
const EXCESS_MS_MAX = 20;

/** The size of the shared memory that carries the batches of one request to a worker. */
const SLOT_BYTES = 2 * 1024 * 1024;
/** A worker leaves the remaining batches of a request to the event loop after it has decompressed this many bytes. */
const TASK_BYTES_MAX = 32 * 1024 * 1024;

/** A batch that a worker could check. */
export interface BatchJob {
  readonly records: Buffer;
  readonly target: Recompression | undefined;
  /** The estimated CPU time. */
  readonly workMs: number;
}

export interface ScanBatchesInput {
  readonly memory: SharedArrayBuffer;
  readonly batches: readonly { start: number; size: number; target: Recompression | undefined }[];
}

interface WaitingRequest {
  readonly jobs: readonly BatchJob[];
  /** Without a scan, the event loop checks the batches. */
  readonly resolve: (scan?: Promise<void>) => void;
}

/** The job for a batch that goes to a topic with `config`; `undefined` if no codec has to run for it. */
export function batchJob(records: Buffer, config: ValidatorConfig): BatchJob | undefined {
  const codec = codecOfBatch(records);
  // The validator refuses a batch that is too large before it looks at the records.
  if (codec === undefined || records.length > Math.min(SLOT_BYTES, config.maxMessageBytes)) return undefined;
  const target = recompressionOf(codec, config);
  if (codec === CompressionType.NONE && target === undefined) return undefined;
  const compressedBytes = codec === CompressionType.NONE ? records.length / TYPICAL_RATIO : records.length;
  const nanos =
    NANOS_PER_BYTE[codec].decompress + NANOS_PER_BYTE[target?.type ?? CompressionType.NONE].compress;
  return { records, target, workMs: (compressedBytes * nanos) / 1e6 };
}

/**
 * Moves the decompression, the scan and the recompression of produced batches to worker threads while the event loop is
 * busy with such work. The validator finds the results with `scannedBatch`. A worker only confirms valid batches: the
 * validator checks every other batch itself, so its answer does not depend on the load.
 *
 * While the workers are full, requests wait in a queue, and the event loop takes one of them in each of its turns.
 * Short turns let it refill the workers in time, so all cores stay busy.
 */
export class BatchOffloader {
  private readonly runtime: Pick<Runtime, 'clock' | 'executor' | 'process' | 'timers'>;
  private readonly freeSlots: Uint8Array<SharedArrayBuffer>[] = [];
  private slotsInUse = 0;
  private readonly waiting: WaitingRequest[] = [];
  private isTurnScheduled = false;
  /** The estimated work beyond {@link IDLE_SHARE_MAX} of the idle time. */
  private excessMs = 0;
  private idleMs = 0;

  constructor(runtime: Pick<Runtime, 'clock' | 'executor' | 'process' | 'timers'>) {
    this.runtime = runtime;
  }

  /**
   * Sends the batches of one request to a worker, or returns `undefined` if the event loop should check them. The
   * Promise rejects if the worker fails; the validator then checks the batches.
   */
  offload(jobs: readonly BatchJob[]): Promise<void> | undefined {
    const { parallelTasks = 0 } = this.runtime.executor;
    if (parallelTasks === 0) return undefined;
    let workMs = 0;
    for (const job of jobs) workMs += job.workMs;
    if (workMs < WORK_MS_MIN) return undefined;
    this.addWork(workMs);
    if (this.excessMs <= EXCESS_MS_MAX) {
      // Near the limit the work changes sides often, and the slots are needed again.
      if (this.excessMs === workMs) this.freeSlots.length = 0;
      return undefined;
    }
    if (this.slotsInUse < parallelTasks) return this.scanInWorker(jobs);
    return new Promise(resolve => {
      this.waiting.push({ jobs, resolve });
      this.scheduleTurn();
    });
  }

  private scheduleTurn(): void {
    if (this.isTurnScheduled || this.waiting.length === 0) return;
    this.isTurnScheduled = true;
    this.runtime.timers.soon(() => {
      this.isTurnScheduled = false;
      this.waiting.shift()?.resolve();
      this.scheduleTurn();
    });
  }

  private addWork(workMs: number): void {
    const { clock, process } = this.runtime;
    const idleMs = process?.eventLoop().idleMs ?? clock.monotonicMs();
    const remainingMs = Math.max(0, this.excessMs - (idleMs - this.idleMs) * IDLE_SHARE_MAX);
    // The cap ends the use of workers soon after the load has ended.
    this.excessMs = Math.min(remainingMs + workMs, 10 * EXCESS_MS_MAX);
    this.idleMs = idleMs;
  }

  private async scanInWorker(jobs: readonly BatchJob[]): Promise<void> {
    // The worker reads a copy, because frames are not in shared memory.
    const slot = this.freeSlots.pop() ?? new Uint8Array(new SharedArrayBuffer(SLOT_BYTES));
    const batches: ScanBatchesInput['batches'][number][] = [];
    let start = 0;
    for (const { records, target } of jobs) {
      // V8 copies into shared memory byte by byte unless source and target have the same alignment.
      start += (records.byteOffset - start) & 7;
      if (start + records.length > SLOT_BYTES) break;
      slot.set(records, start);
      batches.push({ start, size: records.length, target });
      start += records.length;
    }
    this.slotsInUse++;
    try {
      const input: ScanBatchesInput = { memory: slot.buffer, batches };
      const results = (await this.runtime.executor.run(SCAN_BATCHES_TASK, input)) as ScannedBatch[];
      for (const [index, scanned] of results.entries()) keepScan(jobs[index]!.records, scanned);
      this.freeSlots.push(slot);
    } finally {
      this.slotsInUse--;
      const next = this.waiting.shift();
      next?.resolve(this.scanInWorker(next.jobs));
    }
  }
}

/** Scans the batches in order. Returns the results up to the first batch that is not plainly valid, or is too large. */
export function scanBatches({ memory, batches }: ScanBatchesInput): ScannedBatch[] {
  const results: ScannedBatch[] = [];
  let plainBytes = 0;
  for (const { start, size, target } of batches) {
    const records = new Uint8Array(memory, start, size);
    const scanned = scanBatch({ records, maxDecompressedBytes: LARGE_BYTES, target, checksCrc: false });
    if (scanned?.scan === undefined) break;
    results.push(scanned);
    plainBytes += scanned.plainBytes;
    if (plainBytes > TASK_BYTES_MAX) break;
  }
  return results;
}

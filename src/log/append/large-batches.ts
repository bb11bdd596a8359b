import { MalformedError } from '../../base/byte-reader.ts';
import { prepareCodecs } from '../../compression/codecs.ts';
import { CompressionType, isCompressionType } from '../../compression/compression-type.ts';
import { outputBound } from '../../compression/output-bound.ts';
import {
  ATTRIBUTES_POSITION,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../record/record-batch.ts';
import { type RecordScan, scanRecords } from '../../record/record-scan.ts';
import type { Executor } from '../../runtime/runtime.ts';

/*
 * Compressed batches with very much data are checked in a worker thread, so that decompression does not block the event
 * loop.
 */

/** The name under which {@link scanBatch} is registered with `Executor.run`. */
export const SCAN_BATCH_TASK = 'scan-batch';

/** The location from which a worker imports the task. */
export const SCAN_BATCH_TASK_LOCATION = { module: import.meta.url, export: 'scanBatchInWorker' } as const;

/**
 * Batches that may be larger than this after decompression are scanned in a worker. Decompressing 4 MiB takes about 10
 * ms.
 */
const LARGE_BYTES = 4 * 1024 * 1024;

export interface ScanBatchInput {
  readonly records: Uint8Array;
  readonly maxDecompressedBytes: number;
}

/** The result of scanning a batch in a worker. */
export interface ScannedBatch {
  /** The size of the decompressed records in bytes. */
  readonly plainBytes: number;
  /** Summary of the records; `undefined` if they may be invalid. The validator then finds out the reason. */
  readonly scan?: RecordScan;
  /** The reason why the records cannot be decompressed. */
  readonly problem?: string;
}

/** The results of finished scans, by the buffer that starts with the batch. */
const scannedBatches = new WeakMap<Buffer, ScannedBatch>();

/** Whether the batch at the start of `records` must be scanned with {@link scanLargeBatch} before it is appended. */
export function isLargeBatch(records: Buffer): boolean {
  if (records.length <= RECORD_BATCH_OVERHEAD || records[MAGIC_POSITION] !== MAGIC_V2) return false;
  const codec = records[ATTRIBUTES_POSITION + 1]! & 7;
  if (codec === CompressionType.NONE || !isCompressionType(codec)) return false;
  return outputBound(codec, records.subarray(RECORD_BATCH_OVERHEAD)) > LARGE_BYTES;
}

/** Scans the batch in `records` in a worker. The validator gets the result from {@link scannedBatch}. */
export async function scanLargeBatch(
  executor: Executor,
  records: Buffer,
  maxDecompressedBytes: number,
): Promise<void> {
  // Copy the batch: a view would send the whole memory behind it to the worker, with all batches of the request.
  const input: ScanBatchInput = { records: new Uint8Array(records), maxDecompressedBytes };
  const scanned = (await executor.run(SCAN_BATCH_TASK, input)) as ScannedBatch | undefined;
  if (scanned !== undefined) scannedBatches.set(records, scanned);
}

/** The result of {@link scanLargeBatch} for the batch at the start of `records`, if it was scanned. */
export function scannedBatch(records: Buffer): ScannedBatch | undefined {
  return scannedBatches.get(records);
}

/** The task that a worker runs: loads the codecs, then calls {@link scanBatch}. */
export async function scanBatchInWorker(input: ScanBatchInput): Promise<ScannedBatch | undefined> {
  await prepareCodecs();
  return scanBatch(input);
}

/**
 * Decompresses and scans the records of one batch. Returns `undefined` if the bytes are not a valid batch. The codecs
 * must be loaded.
 */
export function scanBatch({ records, maxDecompressedBytes }: ScanBatchInput): ScannedBatch | undefined {
  try {
    const batch = RecordBatch.at(Buffer.from(records.buffer, records.byteOffset, records.byteLength), 0);
    if (batch === undefined || !batch.isValid()) return undefined;
    const cursor = batch.cursor(maxDecompressedBytes);
    const plainBytes = cursor.end - cursor.position;
    const scan: RecordScan = { maxTimestampDelta: 0, minTimestampDelta: 0, nullKeys: false };
    return scanRecords(cursor, batch.count, scan) ? { plainBytes, scan } : { plainBytes };
  } catch (error) {
    if (error instanceof MalformedError) return { plainBytes: 0, problem: error.message };
    throw error;
  }
}

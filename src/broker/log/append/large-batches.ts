import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { TooLargeError } from '../../../common/compression/codec.ts';
import { compress, withDecompressed } from '../../../common/compression/codecs.ts';
import { CompressionType, isCompressionType } from '../../../common/compression/compression-type.ts';
import { outputBound } from '../../../common/compression/output-bound.ts';
import {
  ATTRIBUTES_POSITION,
  COMPRESSION_MASK,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { RecordCursor } from '../../../common/record/record-cursor.ts';
import { type RecordScan, scanRecords } from '../../../common/record/record-scan.ts';
import type { Executor } from '../../../common/runtime/runtime.ts';
import { targetCompression, targetLevel } from './batch-rewriter.ts';
import type { ValidatorConfig } from './validated-append.ts';

/*
 * Compressed batches with very much data are checked in a worker thread, so that decompression does not block the event
 * loop.
 */

/** The name under which {@link scanBatch} is registered with `Executor.run`. */
export const SCAN_BATCH_TASK = 'scan-batch';

/** The location from which a worker imports the task. */
export const SCAN_BATCH_TASK_LOCATION = { module: import.meta.url, export: 'scanBatch' } as const;

/**
 * Batches that may be larger than this after decompression are scanned in a worker. Decompressing 4 MiB takes about 10
 * ms.
 */
export const LARGE_BYTES = 4 * 1024 * 1024;

/** The compression that a topic requires for a batch that came with another one. */
export interface Recompression {
  readonly type: CompressionType;
  readonly level: number | undefined;
}

export interface ScanBatchInput {
  readonly records: Uint8Array;
  readonly maxDecompressedBytes: number;
  readonly target?: Recompression | undefined;
  /**
   * Default true, which saves the decompression of a corrupt batch. The validator verifies the checksum in any case.
   */
  readonly checksCrc?: boolean;
}

/** The result of scanning a batch in a worker. */
export interface ScannedBatch {
  /** The size of the decompressed records in bytes. */
  readonly plainBytes: number;
  /** Summary of the records; `undefined` if they may be invalid. The validator then finds out the reason. */
  readonly scan?: RecordScan;
  /** Set if some clients may be unable to read the compressed bytes, so that they must not be stored as they are. */
  readonly isUncommon?: true;
  /** The records, compressed as the input's `target` asks, or again with their own codec if they are uncommon. */
  readonly recompressed?: Recompression & { readonly records: Uint8Array };
  /** The reason why the records cannot be decompressed. */
  readonly problem?: string;
  /** Set if the `problem` is their size. */
  readonly isTooLarge?: boolean;
}

/** The results of finished scans, by the buffer that starts with the batch. */
const scannedBatches = new WeakMap<Buffer, ScannedBatch>();

/** The codec of the v2 batch at the start of `records`; `undefined` for other bytes. */
export function codecOfBatch(records: Buffer): CompressionType | undefined {
  if (records.length <= RECORD_BATCH_OVERHEAD || records[MAGIC_POSITION] !== MAGIC_V2) return undefined;
  const codec = records[ATTRIBUTES_POSITION + 1]! & COMPRESSION_MASK;
  return isCompressionType(codec) ? codec : undefined;
}

/** How a topic with `config` compresses a client's batch of `codec` again; `undefined` if it keeps the batch. */
export function recompressionOf(codec: CompressionType, config: ValidatorConfig): Recompression | undefined {
  const type = targetCompression(config, codec, false);
  return type === codec ? undefined : { type, level: targetLevel(config, type) };
}

/** Whether the batch at the start of `records` must be scanned with {@link scanLargeBatch} before it is appended. */
export function isLargeBatch(records: Buffer): boolean {
  const codec = codecOfBatch(records);
  if (codec === undefined || codec === CompressionType.NONE) return false;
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
  if (scanned !== undefined) keepScan(records, scanned);
}

/** Keeps the result of a worker for the validator, which will get the same `records` object. */
export function keepScan(records: Buffer, scanned: ScannedBatch): void {
  scannedBatches.set(records, scanned);
}

/** The result of a worker for the batch at the start of `records`, if it was scanned. */
export function scannedBatch(records: Buffer): ScannedBatch | undefined {
  return scannedBatches.get(records);
}

/**
 * Decompresses and scans the records of one batch, and compresses them again if `target` is set. Returns `undefined` if
 * the bytes are not a valid batch. The codecs must be loaded.
 */
export function scanBatch({
  records,
  maxDecompressedBytes,
  target,
  checksCrc = true,
}: ScanBatchInput): ScannedBatch | undefined {
  try {
    const batch = RecordBatch.at(Buffer.from(records.buffer, records.byteOffset, records.byteLength), 0);
    if (batch === undefined || (checksCrc && !batch.isValid())) return undefined;
    return withDecompressed(batch.compressionType, batch.payload, maxDecompressedBytes, (plain, isCommon) => {
      const plainBytes = plain.length;
      const scan: RecordScan = { maxTimestampDelta: 0, minTimestampDelta: 0, nullKeys: false };
      if (!scanRecords(new RecordCursor(plain), batch.count, scan)) return { plainBytes };
      if (target === undefined && isCommon) return { plainBytes, scan };
      const { type, level } = target ?? { type: batch.compressionType, level: undefined };
      // Copy the result: it may be a view of the scratch buffer, or of much more memory.
      const compressed = new Uint8Array(compress(type, plain, level));
      const scanned = { plainBytes, scan, recompressed: { type, level, records: compressed } };
      return isCommon ? scanned : { ...scanned, isUncommon: true };
    });
  } catch (error) {
    if (error instanceof MalformedError)
      return { plainBytes: 0, problem: error.message, isTooLarge: error instanceof TooLargeError };
    throw error;
  }
}

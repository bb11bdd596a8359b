import { readInt8, readInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import { type Offset, readInt64 } from '../../../common/base/int64.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { isLegacyMagic, storedBatchAt } from '../../../common/record/stored-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { type ReadSteps, runNow } from './read-steps.ts';

const EMPTY = Buffer.alloc(0);
const FIRST_CHUNK_BYTES = 16 * 1024;
/** The size of a read. Processing its batches blocks the event loop for about a millisecond. */
const CHUNK_BYTES = 256 * 1024;

/**
 * How a scan ended. `end`: at the end of the range; `stopped`: the visitor returned `false`; `incomplete`: the last
 * batch extends past the range; `malformed`: the data is not a batch.
 */
export type ScanOutcome = 'end' | 'stopped' | 'incomplete' | 'malformed';

export interface ScanResult {
  readonly outcome: ScanOutcome;
  /** The start position of the first batch that was not accepted, or the end of the range. */
  readonly position: number;
}

/** Returns whether to go on. `successor` is the base offset of the next batch; `undefined` at the end of the range. */
export type BatchVisitor = (batch: RecordBatch, position: number, successor: Offset | undefined) => boolean;

/**
 * Reads the batches of a file between two positions in bytes, and passes each to `visit` until it returns `false`.
 * Checks only the framing. The buffer is used again, so the visitor must copy what it keeps. Reads `chunkBytes` at a
 * time, more for a larger batch.
 */
export function scanBatches(
  file: DiskFile,
  from: number,
  to: number,
  visit: BatchVisitor,
  chunkBytes = CHUNK_BYTES,
): ScanResult {
  return runNow(scanSteps(file, from, to, visit, chunkBytes));
}

/** As {@link scanBatches}, with a pause at each read. */
export function* scanSteps(
  file: DiskFile,
  from: number,
  to: number,
  visit: BatchVisitor,
  chunkBytes = CHUNK_BYTES,
): ReadSteps<ScanResult> {
  const chunk = new Chunk(file, to, chunkBytes);
  let position = from;
  try {
    while (position < to) {
      if (
        position + HEADER_SIZE_UP_TO_MAGIC > chunk.end &&
        !(yield* chunk.read(position, HEADER_SIZE_UP_TO_MAGIC))
      )
        return { outcome: 'incomplete', position };
      const at = position - chunk.start;
      const length = readInt32BE(chunk.bytes, at + BATCH_LENGTH_POSITION);
      const magic = readInt8(chunk.bytes, at + MAGIC_POSITION);
      const size = length + LOG_OVERHEAD;
      const isLegacy = isLegacyMagic(magic);
      if (isLegacy ? size < HEADER_SIZE_UP_TO_MAGIC : magic !== MAGIC_V2 || size < RECORD_BATCH_OVERHEAD)
        return { outcome: 'malformed', position };
      if (size > to - position) return { outcome: 'incomplete', position };
      const withSuccessor = Math.min(size + LOG_OVERHEAD, to - position);
      if (position + withSuccessor > chunk.end) yield* chunk.read(position, withSuccessor);
      if (position + size > chunk.end) return { outcome: 'incomplete', position };
      const start = position - chunk.start;
      const batch = isLegacy ? legacyBatchAt(chunk.bytes, start) : new RecordBatch(chunk.bytes, start);
      if (batch === undefined) return { outcome: 'malformed', position };
      const successor =
        position + size + LOG_OVERHEAD <= chunk.end ? readInt64(chunk.bytes, start + size) : undefined;
      if (!visit(batch, position, successor)) return { outcome: 'stopped', position };
      position += size;
    }
    return { outcome: 'end', position };
  } finally {
    chunk.release();
  }
}

/** The bytes [`start`, `end`) of a file. Its reads grow, since most scans end after a few batches. */
class Chunk {
  bytes: Buffer = EMPTY;
  start = 0;
  end = 0;
  private readonly file: DiskFile;
  private readonly to: number;
  private readonly maxBytes: number;
  private nextBytes: number;
  private memory: MemoryReference | undefined;

  constructor(file: DiskFile, to: number, maxBytes: number) {
    this.file = file;
    this.to = to;
    this.maxBytes = maxBytes;
    this.nextBytes = Math.min(FIRST_CHUNK_BYTES, maxBytes);
  }

  /** Reads at least `size` bytes at `position`. Returns `false` at the end of the file. */
  *read(position: number, size: number): ReadSteps<boolean> {
    const length = Math.min(Math.max(size, this.nextBytes), this.to - position);
    if (length < size) return false;
    const { bytes, memory } = this;
    if (bytes.length < length) {
      this.memory = memoryPool.take(length);
      this.bytes = this.memory.bytes;
    }
    // The start of the batch has been read already.
    const kept =
      position < this.end ? bytes.copy(this.bytes, 0, position - this.start, this.end - this.start) : 0;
    if (memory !== this.memory) memory?.release();
    this.nextBytes = Math.min(this.nextBytes * 4, this.maxBytes);
    this.start = position;
    this.end = position + kept;
    const target = kept === 0 ? this.bytes : this.bytes.subarray(kept);
    this.end += yield { file: this.file, target, length: length - kept, position: this.end };
    return position + size <= this.end;
  }

  release(): void {
    this.memory?.release();
  }
}

/** Returns `undefined` if the bytes are not a message of the format v0 or v1. */
function legacyBatchAt(chunk: Buffer, position: number): RecordBatch | undefined {
  try {
    return storedBatchAt(chunk, position);
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

/** Whether the header fields of a batch are consistent. A scan checks this without reading the records (S1). */
export function isConsistent(batch: RecordBatch): boolean {
  const { count, lastOffsetDelta } = batch;
  return lastOffsetDelta >= 0 && count >= 0 && count <= lastOffsetDelta + 1 && batch.baseOffset >= 0;
}

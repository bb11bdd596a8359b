import { crc32 } from '../../base/crc32c.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../record/record-batch.ts';
import type { DiskFile } from '../../runtime/runtime.ts';
import { type ReadSteps, runNow } from './read-steps.ts';

const FIRST_CHUNK_BYTES = 16 * 1024;
/** The size of a read. Processing its batches blocks the event loop for about a millisecond. */
const CHUNK_BYTES = 256 * 1024;
/** The position of the checksum in a v0 or v1 message. It covers all bytes after it. */
const OLD_CRC_POSITION = 12;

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

/** A segment has complete messages of format v0 or v1, which this broker cannot read from disk. */
export class OldMessageFormatError extends Error {
  constructor(path: string, position: number, magic: number) {
    super(
      `${path} holds messages of the format v${magic} (at byte ${position}), and only v2 is read from disk, which Kafka ` +
        'writes since 0.11. Nothing was changed. Start Apache Kafka on this directory, and copy the topic to a new one ' +
        'there, or wait until retention has deleted the old segments. If other replicas have the records, or nobody ' +
        'needs them, remove the directory of the partition instead',
    );
    this.name = 'OldMessageFormatError';
  }
}

/**
 * Reads the batches of a file between two positions in bytes, and passes each to `visit` until it returns `false`.
 * Checks only the framing. The buffer is used again, so the visitor must copy what it keeps. Reads `chunkBytes` at a
 * time, more for a larger batch.
 */
export function scanBatches(
  file: DiskFile,
  from: number,
  to: number,
  visit: (batch: RecordBatch, position: number) => boolean,
  chunkBytes = CHUNK_BYTES,
): ScanResult {
  return runNow(scanSteps(file, from, to, visit, chunkBytes));
}

/** As {@link scanBatches}, with a pause at each read. */
export function* scanSteps(
  file: DiskFile,
  from: number,
  to: number,
  visit: (batch: RecordBatch, position: number) => boolean,
  chunkBytes = CHUNK_BYTES,
): ReadSteps<ScanResult> {
  let position = from;
  let chunk = Buffer.alloc(0);
  let chunkStart = from;
  let chunkEnd = from;
  let nextChunkBytes = Math.min(FIRST_CHUNK_BYTES, chunkBytes);

  // Makes the bytes [position, position + size) available; returns false at the end of the file.
  function* read(size: number): ReadSteps<boolean> {
    const wanted = Math.min(Math.max(size, nextChunkBytes), to - position);
    if (wanted < size) return false;
    if (chunk.length < wanted) chunk = Buffer.allocUnsafeSlow(wanted);
    nextChunkBytes = Math.min(nextChunkBytes * 4, chunkBytes);
    chunkStart = position;
    chunkEnd = position + (yield { file, target: chunk, length: wanted, position });
    return position + size <= chunkEnd;
  }

  while (position < to) {
    if (position + HEADER_SIZE_UP_TO_MAGIC > chunkEnd && !(yield* read(HEADER_SIZE_UP_TO_MAGIC)))
      return { outcome: 'incomplete', position };
    const at = position - chunkStart;
    const length = chunk.readInt32BE(at + BATCH_LENGTH_POSITION);
    const magic = chunk.readInt8(at + MAGIC_POSITION);
    const size = length + LOG_OVERHEAD;
    if (magic === 0 || magic === 1) {
      const isWhole = length >= 14 && size <= to - position;
      if (isWhole && (position + size <= chunkEnd || (yield* read(size))))
        refuseOldFormat(file, chunk, position, chunkStart, size);
      return { outcome: 'malformed', position };
    }
    if (magic !== MAGIC_V2 || size < RECORD_BATCH_OVERHEAD) return { outcome: 'malformed', position };
    if (size > to - position || (position + size > chunkEnd && !(yield* read(size))))
      return { outcome: 'incomplete', position };
    if (!visit(new RecordBatch(chunk, position - chunkStart), position))
      return { outcome: 'stopped', position };
    position += size;
  }
  return { outcome: 'end', position };
}

/**
 * Throws {@link OldMessageFormatError} if the message has a valid checksum. It is data then, and recovery must not cut
 * it.
 */
function refuseOldFormat(
  file: DiskFile,
  chunk: Buffer,
  position: number,
  chunkStart: number,
  size: number,
): void {
  const at = position - chunkStart;
  if (chunk.readUInt32BE(at + OLD_CRC_POSITION) !== crc32(chunk, at + MAGIC_POSITION, at + size)) return;
  throw new OldMessageFormatError(file.path, position, chunk.readInt8(at + MAGIC_POSITION));
}

/** Whether the header fields of a batch are consistent. A scan checks this without reading the records (S1). */
export function isConsistent(batch: RecordBatch): boolean {
  const { count, lastOffsetDelta } = batch;
  return lastOffsetDelta >= 0 && count >= 0 && count <= lastOffsetDelta + 1 && batch.baseOffset >= 0;
}

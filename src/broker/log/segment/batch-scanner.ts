import { readInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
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
import type { Fault } from './corrupt-range.ts';
import { FileWindow } from './file-window.ts';
import type { ReadSteps } from './read-steps.ts';

/** The smallest message of the format v0. */
export const LEGACY_BYTES_MIN = 26;

const UNREADABLE: Fault = { kind: 'unreadable', evidence: 'the disk returns EIO for these bytes' };
const MISSING: Fault = { kind: 'missing', evidence: 'the file is shorter than it was' };
const MALFORMED: Fault = { kind: 'framing', evidence: 'the length or the magic of a batch is wrong' };
/** A batch extends past the end of the range. */
const INCOMPLETE: Fault = { ...MALFORMED };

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
 * Passes the batches between two positions to `visit` until it returns `false`. Checks only the framing, for callers
 * that need the headers of corrupt batches too. All others use `readBatches`. The visitor must copy what it keeps.
 */
export function* scanSteps(
  file: DiskFile,
  from: number,
  to: number,
  visit: BatchVisitor,
): ReadSteps<ScanResult> {
  const window = new FileWindow(file, { to });
  let position = from;
  try {
    while (position < to) {
      const batch = loadedBatch(window, position) ?? (yield* framedBatch(window, position));
      if (!(batch instanceof RecordBatch))
        return { outcome: batch === MALFORMED ? 'malformed' : 'incomplete', position };
      if (!visit(batch, position, successorOf(batch))) return { outcome: 'stopped', position };
      position += batch.sizeInBytes;
    }
    return { outcome: 'end', position };
  } finally {
    window.release();
  }
}

/**
 * The batch at `position` if its framing is right. Its buffer also has the next header, if that is readable. A batch
 * above `trustedBytes` is read only if a header follows it.
 */
export function* framedBatch(
  window: FileWindow,
  position: number,
  trustedBytes = Infinity,
): ReadSteps<RecordBatch | Fault> {
  const left = window.to - position;
  const header = yield* window.bytes(position, HEADER_SIZE_UP_TO_MAGIC);
  if (header === undefined) return UNREADABLE;
  if (header.length < HEADER_SIZE_UP_TO_MAGIC) return header.length < left ? MISSING : INCOMPLETE;
  const size = sizeAt(header, 0, Infinity);
  if (size === undefined) return MALFORMED;
  if (size > left) return INCOMPLETE;
  if (size > trustedBytes && !(yield* mayBeginBatch(window, position + size))) return MALFORMED;
  const bytes =
    (yield* window.bytes(position, size + RECORD_BATCH_OVERHEAD)) ?? (yield* window.bytes(position, size));
  if (bytes === undefined) return UNREADABLE;
  try {
    return storedBatchAt(bytes, 0) ?? MISSING;
  } catch (error) {
    if (error instanceof MalformedError) return MALFORMED;
    throw error;
  }
}

/** The fast path of {@link framedBatch}, for a batch of the format v2 that is in memory. */
export function loadedBatch(window: FileWindow, position: number): RecordBatch | undefined {
  const { buffer, start, to } = window;
  const at = position - start;
  const size = at >= 0 && buffer[at + MAGIC_POSITION] === MAGIC_V2 && sizeAt(buffer, at, to - position);
  return size && window.has(position, size + RECORD_BATCH_OVERHEAD) ? new RecordBatch(buffer, at) : undefined;
}

/** Whether `position` is the end, or has the length and magic of a batch. */
export function* mayBeginBatch(window: FileWindow, position: number): ReadSteps<boolean> {
  if (position === window.to) return true;
  const header = yield* window.bytes(position, HEADER_SIZE_UP_TO_MAGIC);
  return header === undefined || sizeAt(header, 0, window.to - position) !== undefined;
}

/** The size of the batch at `at`, if its magic is known and its length fits into `left` bytes. */
export function sizeAt(bytes: Buffer, at: number, left: number): number | undefined {
  const magic = bytes[at + MAGIC_POSITION];
  if (magic !== MAGIC_V2 && !isLegacyMagic(magic)) return undefined;
  const size = readInt32BE(bytes, at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
  return size >= (magic === MAGIC_V2 ? RECORD_BATCH_OVERHEAD : LEGACY_BYTES_MIN) && size <= left
    ? size
    : undefined;
}

/** The unchecked base offset behind `batch` in its buffer. */
export function successorOf({ buffer, end }: RecordBatch): Offset | undefined {
  return end + LOG_OVERHEAD <= buffer.length ? readInt64(buffer, end) : undefined;
}

/** Whether the header fields of a batch are consistent. A scan checks this without reading the records (S1). */
export function isConsistent(batch: RecordBatch): boolean {
  const { count, lastOffsetDelta } = batch;
  return lastOffsetDelta >= 0 && count >= 0 && count <= lastOffsetDelta + 1 && batch.baseOffset >= 0;
}

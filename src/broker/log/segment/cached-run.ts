import type { Offset } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';

/** A shorter run is cheaper to copy than to send from its file. */
export const RUN_BYTES_MIN = 64 * 1024;
/** Each header is one system call. With batches below this average size, one read of all bytes costs as much. */
const BATCH_BYTES_MIN = 8 * 1024;
/** The number of headers that are read whatever the size of their batches. */
const FREE_HEADERS = 4;

/** The part of a segment in which a read looks for its batches, and the limits of that read. */
export interface RunSearch {
  /** The start of a batch, at or before the one that holds `startOffset`. */
  readonly position: number;
  /** No batch may end behind this position. */
  readonly end: number;
  /** The lowest base offset that the batch at `position` may have. */
  readonly expected: Offset;
  readonly startOffset: Offset;
  readonly maxBytes: number;
  readonly maxOffset: Offset;
  /** A further check of each header. */
  isSound(header: RecordBatch): boolean;
}

/** Consecutive whole batches in a file. */
export interface Run {
  readonly position: number;
  readonly length: number;
  readonly nextOffset: Offset;
}

/** Holds the header that was read last. */
const header = new RecordBatch(Buffer.allocUnsafeSlow(RECORD_BATCH_OVERHEAD));

/**
 * Finds the batches of a read by their headers alone, and checks their framing and the order of their offsets.
 * `undefined` if the bytes are not in the page cache, if the batches are few or small, and for damage, an old format or
 * a gap at `startOffset`. A read into memory handles those cases. Throws `DiskError`.
 */
export function findCachedRun(file: DiskFile, search: RunSearch): Run | undefined {
  const { position, end, startOffset, maxBytes, maxOffset } = search;
  if (file.isCached?.(position, end - position) !== true) return undefined;
  const order = new OffsetOrder(search.expected);
  let nextOffset = search.expected;
  let from: number | undefined;
  let at = position;
  for (let count = 0; end - at >= RECORD_BATCH_OVERHEAD; count++) {
    if ((count - FREE_HEADERS) * BATCH_BYTES_MIN > at - position) return undefined;
    if (file.readCached?.(header.buffer, at) !== true) return undefined;
    const { sizeInBytes, baseOffset } = header;
    const isFramed = header.magic === MAGIC_V2 && sizeInBytes >= RECORD_BATCH_OVERHEAD;
    if (!isFramed || !order.admit(header) || !search.isSound(header)) return undefined;
    if (sizeInBytes > end - at) break;
    const { lastOffset } = header;
    if (lastOffset >= startOffset) {
      if (from === undefined && at > position && baseOffset > startOffset) return undefined;
      from ??= at;
      if (lastOffset >= maxOffset || at + sizeInBytes - from > maxBytes) break;
    }
    nextOffset = order.expected;
    at += sizeInBytes;
  }
  // A batch behind a gap is confirmed only by a later header.
  const isInDoubt = order.followsGap && order.expected === nextOffset;
  if (from === undefined || isInDoubt || at - from < RUN_BYTES_MIN) return undefined;
  return { position: from, length: at - from, nextOffset };
}

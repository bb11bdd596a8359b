import { INT64_MAX, max64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { DamagedRange } from '../segment/damaged-range.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { batchBeforeFlip } from './flipped-bit.ts';
import { type CheckPlace, judgeSteps } from './segment-check.ts';

const SECTOR_BYTES = 512;
/** A larger range is not searched for a flipped bit or for torn sectors. */
const EXAMINED_BYTES_MAX = 4 * 1024 * 1024;

/** The state of a recovery that has met a bad batch. */
export interface Recovery {
  readonly recoveryPoint: Offset;
  /** From the checkpoint. */
  readonly highWatermark: Offset;
  /** The base offset of the next segment; `undefined` in the last one. */
  readonly nextSegmentOffset: Offset | undefined;
  readonly hasOpenTransactions: boolean;
}

export interface KeptDamage {
  readonly range: DamagedRange;
  /** The range as it was, if it is one batch with one flipped bit. */
  readonly batch: RecordBatch | undefined;
}

/**
 * Decides whether a recovery keeps the bad bytes at `place` as damage. `cut`: they are a torn write, or the log cannot
 * be continued behind them. `sound`: a second read finds no fault. The first row that fits decides:
 *
 * | the bad bytes                                                        |      |
 * |----------------------------------------------------------------------|------|
 * | are neither below the recovery point nor below the high watermark    | cut  |
 * | are one batch with one flipped bit                                   | kept |
 * | may hold the marker of an open transaction                           | cut  |
 * | are the end of the log                                               | cut  |
 * | are below the recovery point                                         | kept |
 * | end a segment, or have a sector that ends with a zero, as torn ones  | cut  |
 * | are any others                                                       | kept |
 */
export function* judgeInRecovery(
  segment: LogSegment,
  place: CheckPlace,
  recovery: Recovery,
): ReadSteps<KeptDamage | 'cut' | 'sound'> {
  const { recoveryPoint, highWatermark, nextSegmentOffset } = recovery;
  if (place.offset >= max64(recoveryPoint, highWatermark)) return 'cut';
  const end = segment.writtenBytes;
  const file = segment.log.pin();
  try {
    const log = { file, end, endOffset: nextSegmentOffset ?? INT64_MAX, epochAt: () => undefined };
    const [range] = (yield* judgeSteps(log, place, place.position + 1)).ranges;
    if (range === undefined) return 'sound';
    const isAtEnd = range.endPosition === end;
    const bytes = yield* bytesOf(file, range);
    const batch = bytes && batchBeforeFlip(bytes, range.kind === 'offset' ? place.offset : undefined);
    if (batch !== undefined && batch.baseOffset >= place.offset && batch.nextOffset <= range.endOffset) {
      const endOffset = isAtEnd && nextSegmentOffset === undefined ? batch.nextOffset : range.endOffset;
      return { range: { ...range, endOffset }, batch };
    }
    if (recovery.hasOpenTransactions || (isAtEnd && nextSegmentOffset === undefined)) return 'cut';
    const isSynced = isAtEnd ? range.endOffset <= recoveryPoint : range.firstOffset < recoveryPoint;
    const mayBeTorn = isAtEnd || bytes === undefined || hasSectorEndingInZero(bytes, range.position);
    return isSynced || !mayBeTorn ? { range, batch: undefined } : 'cut';
  } finally {
    segment.log.unpin();
  }
}

function* bytesOf(file: DiskFile, { position, endPosition }: DamagedRange): ReadSteps<Buffer | undefined> {
  const length = endPosition - position;
  if (length > EXAMINED_BYTES_MAX) return undefined;
  const target = Buffer.alloc(length);
  yield { file, target, length, position };
  return target;
}

/** A power failure leaves zeros in place of an unwritten sector, or of its unwritten end. */
function hasSectorEndingInZero(bytes: Buffer, position: number): boolean {
  for (let at = SECTOR_BYTES - 1 - (position % SECTOR_BYTES); at < bytes.length; at += SECTOR_BYTES)
    if (bytes[at] === 0) return true;
  return false;
}

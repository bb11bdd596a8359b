import {
  add64,
  INT64_MAX,
  type LeaderEpoch,
  max64,
  type Offset,
  readInt64,
  writeInt64,
} from '../../../common/base/int64.ts';
import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { type DamagedRange, isFramed } from '../segment/damaged-range.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { batchBeforeFlip, CERTAIN_FLIP_BYTES } from './flipped-bit.ts';
import { type CheckPlace, judgeSteps } from './segment-check.ts';

const SECTOR_BYTES = 512;
/** A larger range is not searched for a flipped bit or for torn sectors. */
const EXAMINED_BYTES_MAX = 4 * 1024 * 1024;
/** Fewer zeros at the end of a sector are common in records. */
const TORN_ZEROS_MIN = 16;
/** The size of a batch with a transaction marker. */
const MARKER_BYTES = 78;

/** The zeros at the end of a sector, by their positions in a damaged range. `to` is exclusive. */
interface Zeros {
  readonly from: number;
  readonly to: number;
}

/** The state of a recovery that has met a bad batch. */
export interface Recovery {
  readonly recoveryPoint: Offset;
  /** From the checkpoint. */
  readonly highWatermark: Offset;
  /** The base offset of the next segment; `undefined` in the last one. */
  readonly nextSegmentOffset: Offset | undefined;
  /** The true end of the bad batch, if {@link endBeforeMove} has refused it. */
  readonly endBeforeMove: Offset | undefined;
}

export interface KeptDamage {
  readonly range: DamagedRange;
  /** The range as it was, if it is one batch with one flipped bit or a raised base offset. */
  readonly batch: RecordBatch | undefined;
  readonly mayHideMarker: boolean;
}

/**
 * Decides whether a recovery keeps the bad bytes at `place` as damage. `cut`: they are a torn write, or the log cannot
 * be continued behind them. `sound`: a second read finds no fault. The first row that fits decides:
 *
 * | the bad bytes                                                        |      |
 * |----------------------------------------------------------------------|------|
 * | are neither below the recovery point nor below the high watermark    | cut  |
 * | begin with a valid batch whose base offset is known to be too high   | kept |
 * | are one batch with one flipped bit, which no torn sector explains    | kept |
 * | are the end of the log                                               | cut  |
 * | end at or below the recovery point                                   | kept |
 * | end a segment, or reach the zeros at the end of a sector             | cut  |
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
    const logEnd = nextSegmentOffset ?? recovery.endBeforeMove ?? INT64_MAX;
    const log = { file, end, endOffset: logEnd, epochAt: () => undefined };
    const [range] = (yield* judgeSteps(log, place, place.position + 1)).ranges;
    if (range === undefined) return 'sound';
    const isAtEnd = range.endPosition === end;
    const isLogEnd = isAtEnd && nextSegmentOffset === undefined;
    const sectors = yield* sectorsOf(file, range, end);
    const bytes = sectors?.subarray(0, range.endPosition - range.position);
    const raised =
      bytes && raisedBatchOf(bytes, range, isLogEnd ? [recoveryPoint, highWatermark] : [range.endOffset]);
    if (raised !== undefined) return raised;
    const zeros = sectors === undefined ? [] : zeroEndsOf(sectors, range);
    const batch = bytes && batchBeforeFlip(bytes, range.kind === 'offset' ? place.offset : undefined);
    if (batch !== undefined && batch.baseOffset >= place.offset && batch.nextOffset <= range.endOffset) {
      const endOffset = isLogEnd ? batch.nextOffset : range.endOffset;
      if (batch.nextOffset <= recoveryPoint || !mayExplainFlip(zeros, bytes!, batch.bytes))
        return { range: { ...range, endOffset }, batch, mayHideMarker: false };
    }
    if (isLogEnd) return 'cut';
    const mayBeTorn = isAtEnd || sectors === undefined || zeros.length > 0;
    if (mayBeTorn && range.endOffset > recoveryPoint) return 'cut';
    return { range, batch: undefined, mayHideMarker: mayHoldMarker(range, bytes) };
  } finally {
    segment.log.unpin();
  }
}

/**
 * The first batch of a range, if its base offset is too high, and the batch behind it or one of `ends` says where it
 * belongs. No torn write raises an offset.
 */
function raisedBatchOf(bytes: Buffer, range: DamagedRange, ends: readonly Offset[]): KeptDamage | undefined {
  if (range.kind !== 'offset' || bytes[MAGIC_POSITION] !== MAGIC_V2) return undefined;
  const { baseOffset, lastOffsetDelta, sizeInBytes } = new RecordBatch(bytes);
  const endOffset = add64(range.firstOffset, lastOffsetDelta + 1);
  const successors = sizeInBytes + LOG_OVERHEAD <= bytes.length ? [readInt64(bytes, sizeInBytes)] : ends;
  if (baseOffset <= range.firstOffset || !successors.includes(endOffset)) return undefined;
  const original = Buffer.from(bytes.subarray(0, sizeInBytes));
  writeInt64(original, 0, range.firstOffset);
  const endPosition = range.position + sizeInBytes;
  return {
    range: { ...range, endPosition, endOffset },
    batch: new RecordBatch(original),
    mayHideMarker: false,
  };
}

/**
 * For the last batch of a log, whose base offset no successor can confirm. If it has probably moved up from `expected`,
 * returns the offset at which it would end there. The evidence is a checkpoint at that offset. In a log without gaps
 * the gap itself is the evidence, unless a checkpoint reaches the batch's end.
 */
export function endBeforeMove(
  batch: RecordBatch,
  expected: Offset,
  { recoveryPoint, highWatermark }: Pick<Recovery, 'recoveryPoint' | 'highWatermark'>,
  mayHaveGaps: boolean,
): Offset | undefined {
  if (batch.magic !== MAGIC_V2 || batch.baseOffset <= expected) return undefined;
  if (max64(recoveryPoint, highWatermark) >= batch.nextOffset) return undefined;
  const end = add64(expected, batch.lastOffsetDelta + 1);
  return end === recoveryPoint || end === highWatermark || !mayHaveGaps ? end : undefined;
}

/** A range has no marker if its lengths lead from batch to batch, and no batch has the size or the flag of one. */
function mayHoldMarker({ kind, firstOffset, endOffset }: DamagedRange, bytes: Buffer | undefined): boolean {
  if (bytes === undefined || !isFramed(kind)) return true;
  let at = 0;
  let offset = firstOffset;
  while (at + RECORD_BATCH_OVERHEAD <= bytes.length) {
    const size = bytes.readInt32BE(at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
    if (size < RECORD_BATCH_OVERHEAD || size === MARKER_BYTES || at + size > bytes.length) return true;
    const { isControlBatch, lastOffsetDelta } = new RecordBatch(bytes, at);
    if (isControlBatch) return true;
    offset = add64(offset, lastOffsetDelta + 1);
    at += size;
  }
  // A wrong length may reach exactly over a marker. Its offset would be left over.
  return at !== bytes.length || offset !== endOffset;
}

/**
 * Judges the last segment of a cleanly stopped log. Returns its damage if sound batches follow it up to `endOffset`,
 * the end that the stop has recorded. No write was torn then, and the stored transactions and producers are right, so
 * a recovery could only make them worse.
 */
export function* damageBeforeEnd(
  segment: LogSegment,
  endOffset: Offset,
): ReadSteps<readonly DamagedRange[] | undefined> {
  const end = segment.writtenBytes;
  const file = segment.log.pin();
  try {
    const log = { file, end, endOffset, epochAt: () => undefined };
    const { ranges, next } = yield* judgeSteps(log, { position: 0, offset: segment.baseOffset }, end);
    return ranges.length > 0 && ranges.at(-1)!.endPosition < end && next.offset === endOffset
      ? ranges
      : undefined;
  } finally {
    segment.log.unpin();
  }
}

/**
 * Whether a valid batch at `position` may have lost its leader epoch, which no checksum covers, with the end of a
 * sector. `epochBefore` is that of the batch before.
 */
export function hasTornEpoch(batch: RecordBatch, position: number, epochBefore: LeaderEpoch): boolean {
  const { partitionLeaderEpoch: epoch, magic, bytes } = batch;
  if (epoch >= epochBefore || magic !== MAGIC_V2) return false;
  const last = SECTOR_BYTES - 1 - (position % SECTOR_BYTES);
  return last >= LOG_OVERHEAD && last < MAGIC_POSITION && bytes[last] === 0;
}

/** Reads a range and the rest of its last sector. */
function* sectorsOf(file: DiskFile, range: DamagedRange, end: number): ReadSteps<Buffer | undefined> {
  const { position, endPosition } = range;
  const length = Math.min(end, Math.ceil(endPosition / SECTOR_BYTES) * SECTOR_BYTES) - position;
  if (length > EXAMINED_BYTES_MAX) return undefined;
  const target = Buffer.alloc(length);
  yield { file, target, length, position };
  return target;
}

/** A power failure leaves zeros in place of an unwritten sector, or of its unwritten end. */
function zeroEndsOf(sectors: Buffer, { position, endPosition }: DamagedRange): Zeros[] {
  const found: Zeros[] = [];
  for (let start = -(position % SECTOR_BYTES); start < sectors.length; start += SECTOR_BYTES) {
    const to = Math.min(start + SECTOR_BYTES, sectors.length);
    let from = to;
    while (from > start && sectors[from - 1] === 0) from--;
    if (from < to && from < endPosition - position) found.push({ from, to });
  }
  return found;
}

/** Whether the flipped bit lies in `zeros`, or the checksum of a large torn batch may point to a bit by chance. */
function mayExplainFlip(zeros: readonly Zeros[], bytes: Buffer, unflipped: Buffer): boolean {
  const at = bytes.findIndex((byte, slot) => byte !== unflipped[slot]);
  const isLarge = bytes.length > CERTAIN_FLIP_BYTES;
  return zeros.some(({ from, to }) => (from <= at && at < to) || (isLarge && to - from >= TORN_ZEROS_MIN));
}

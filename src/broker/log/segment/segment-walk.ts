import { add64, INT64_MAX, type Offset } from '../../../common/base/int64.ts';
import { MAGIC_V2, type RecordBatch } from '../../../common/record/record-batch.ts';
import { readBatches, type ScanPlace } from './batch-reader.ts';
import { isConsistent } from './batch-scanner.ts';
import type { CorruptRange } from './corrupt-range.ts';
import type { LogSegment } from './log-segment.ts';
import type { LogSegments } from './log-segments.ts';
import type { ReadSteps } from './read-steps.ts';

/** The most scans of the same bytes, while a check finds no fault in them. */
const SCANS_MAX = 3;

export interface SegmentWalk {
  /** The positions of the first batch, and of the end. Default: the whole segment. */
  readonly from?: number;
  readonly to?: number;
  /** The offset after the last batch, if the next segment or the manifest shows it. */
  readonly endOffset: Offset | undefined;
  /** Whether the last batch of the log cannot follow a gap. It would end at `lowestEnd` without one. */
  refutesGap?(batch: RecordBatch, lowestEnd: Offset): boolean;
  /** Gets each sound batch. Returns `false` if that is to count as a bad range. */
  take(batch: RecordBatch, position: number): boolean;
  /** Returns whether to go on behind a bad range. Its end offset is `INT64_MAX` if nothing shows where it ends. */
  keeps(range: CorruptRange): boolean;
}

/**
 * Divides a segment into sound batches and bad ranges. Bad bytes count when a second read finds them too. Returns the
 * end of the walk, or the start of a range that is not kept.
 */
export function* walkSegment(segment: LogSegment, walk: SegmentWalk): ReadSteps<ScanPlace> {
  const { from = 0, to = segment.writtenBytes, endOffset = INT64_MAX } = walk;
  let [position, offset] = [from, segment.baseOffset];
  for (let scans = 1; position < to; scans++) {
    const known = segment.corruption.find(each => each.endPosition > position);
    const end = yield* segment.readSteps({
      from: { position, offset },
      to,
      endOffset: walk.endOffset,
      refutesGap: (batch, lowestEnd) => batch.magic === MAGIC_V2 && !!walk.refutesGap?.(batch, lowestEnd),
      take: (batch, at) => isConsistent(batch) && segment.canHold(batch.lastOffset) && walk.take(batch, at),
    });
    if (end.position > position) [position, offset, scans] = [end.position, end.offset, 1];
    if (position === to) break;
    const isKnown = known !== undefined && known.position <= position;
    let range = isKnown ? known : yield* rangeAt(segment, { position, offset }, endOffset);
    if (range === undefined && scans < SCANS_MAX) continue;
    const { refused = { endPosition: to, endOffset } } = end;
    const kind = refused.endOffset === INT64_MAX ? 'framing' : 'offset';
    range ??= { ...refused, kind, position, firstOffset: offset, evidence: 'a batch is out of order' };
    if (!walk.keeps(range)) break;
    [position, offset, scans] = [range.endPosition, range.endOffset, 0];
  }
  return { position, offset };
}

/** Reads the range that begins at `place`, or else the whole segment, also where it is known to be corrupt. */
export function* judgeSegment(
  segment: LogSegment,
  endOffset: Offset,
  place?: ScanPlace,
): ReadSteps<{ ranges: CorruptRange[]; next: ScanPlace }> {
  const ranges: CorruptRange[] = [];
  const file = segment.log.pin();
  try {
    const next = yield* readBatches(file, {
      from: place ?? { position: 0, offset: segment.baseOffset },
      until: (place?.position ?? Infinity) + 1,
      to: segment.writtenBytes,
      endOffset,
      passesBadBlocks: true,
      passes: range => ranges.push(range) > 0,
    });
    return { ranges, next };
  } finally {
    segment.log.unpin();
  }
}

/** Valid batches at the end of a log with contradicting offsets are judged by their lowest possible end. */
function* rangeAt(
  segment: LogSegment,
  place: ScanPlace,
  endOffset: Offset,
): ReadSteps<CorruptRange | undefined> {
  const [range] = (yield* judgeSegment(segment, endOffset, place)).ranges;
  if (range?.kind !== 'offset' || range.endOffset !== INT64_MAX) return range;
  let lowestEnd = place.offset;
  yield* segment.scanSteps(place.position, range.endPosition, batch => {
    if (batch.isValid()) lowestEnd = add64(lowestEnd, batch.lastOffsetDelta + 1);
    return true;
  });
  return (yield* judgeSegment(segment, lowestEnd, place)).ranges[0];
}

/**
 * The offset after the last batch of `segment`. No checksum covers it, so it reaches into later segments only if those
 * have the same batch, which compaction may have thinned or given a delete horizon. If they have no batch there,
 * another fact must show the overlap. `isMixed` is one: the manifest lists only one of `segment` and `next`.
 */
export function* confirmedEnd(
  segments: LogSegments,
  segment: LogSegment,
  next: LogSegment,
  isMixed: boolean,
): ReadSteps<Offset> {
  let own = { crc: 0, count: 0, hasDeleteHorizon: false, baseOffset: segment.baseOffset };
  const take = (batch: RecordBatch): boolean => {
    own = {
      crc: batch.crc,
      count: batch.count,
      hasDeleteHorizon: batch.hasDeleteHorizon,
      baseOffset: batch.baseOffset,
    };
    return batch.isValid();
  };
  const end = yield* segment.nextOffsetSteps(take, next.writtenBytes === 0 ? next.baseOffset : undefined);
  if (end.isOutOfOrder || end.nextOffset <= next.baseOffset || own.baseOffset < next.baseOffset)
    return next.baseOffset;
  const other = segments.floor(own.baseOffset)!;
  let isConfirmed =
    isMixed ||
    segments.floor(end.nextOffset)!.baseOffset === end.nextOffset ||
    segments.overlapping(next.baseOffset, end.nextOffset).every(each => each.writtenBytes === 0);
  // The batch before the last one may already reach the next segment.
  yield* segment.scanSteps(0, segment.writtenBytes, (batch, _, successor) => {
    isConfirmed ||=
      successor !== undefined && batch.baseOffset < successor && batch.nextOffset >= next.baseOffset;
    return !isConfirmed;
  });
  yield* other.scanSteps(0, other.writtenBytes, batch => {
    if (batch.baseOffset < own.baseOffset && batch.nextOffset <= own.baseOffset) return true;
    const isSame = batch.crc === own.crc || batch.count > own.count || own.hasDeleteHorizon;
    if (batch.baseOffset < end.nextOffset)
      isConfirmed = isSame && batch.baseOffset === own.baseOffset && batch.nextOffset === end.nextOffset;
    return false;
  });
  return isConfirmed ? end.nextOffset : next.baseOffset;
}

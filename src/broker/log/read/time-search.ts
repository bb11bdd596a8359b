import { countWhile } from '../../../common/base/collections/count-while.ts';
import { INT64_MAX, max64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { unreadableBatchOf } from '../../../common/record/unreadable-batch.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { UnreadableBatches } from '../state/unreadable-batches.ts';
import type { TimestampAndOffset } from './timestamp-and-offset.ts';

/** A span has at least this many bytes, so a segment of 1 GiB has at most 1,024 spans. */
const SPAN_BYTES = 1024 * 1024;

/** The highest timestamp in some batch headers. The first batch that has it is the first one from `offset` on. */
interface Peak {
  timestamp: Timestamp;
  offset: Offset;
}

/** Consecutive batches that a search has read, from the one with offset `from` up to `to` (exclusive). */
interface Span extends Peak {
  readonly from: Offset;
  to: Offset;
}

/** A local or remote segment, as a search reads it. */
export interface TimedSegment {
  /** The spans are kept as long as this object lives, and `version` stays the same. */
  readonly identity: object;
  readonly version: number;
  readonly unreadable: UnreadableBatches;
  /** An offset below which all records have lower timestamps than `target`, according to the time index. */
  offsetBefore(target: Timestamp): ReadSteps<Offset>;
  /** Passes the batches that end at or above `from` to `take`, until it returns false. */
  scan(from: Offset, take: (batch: RecordBatch) => boolean): ReadSteps<void>;
}

/** The first offset of a segment, and a timestamp that none of its visible records exceeds. */
export interface SegmentPeak {
  readonly startOffset: Offset;
  readonly maxTimestamp: Timestamp;
}

const knownSpans = new WeakMap<object, { readonly version: number; readonly spans: Span[] }>();

/**
 * Finds records by their timestamps in one segment.
 *
 * The time index has the highest timestamp so far. If DeleteRecords or compaction has removed the record with that
 * timestamp, the index says nothing about the batches behind it, and they must be read. So a search remembers the
 * highest timestamp of each span that it has read, and later searches read only the spans that can have their record.
 */
export class TimeSearch {
  private readonly segment: TimedSegment;
  /** Ascending, and without overlaps. */
  private readonly spans: Span[];

  constructor(segment: TimedSegment) {
    const { identity, version } = segment;
    if (knownSpans.get(identity)?.version !== version) knownSpans.set(identity, { version, spans: [] });
    this.segment = segment;
    this.spans = knownSpans.get(identity)!.spans;
  }

  /** The first record whose timestamp is >= `target`, from offset `from` on, in the batches below `to`. */
  *first(target: Timestamp, from: Offset, to: Offset = INT64_MAX): ReadSteps<TimestampAndOffset | undefined> {
    let found: TimestampAndOffset | undefined;
    yield* this.walk(
      max64(from, yield* this.segment.offsetBefore(target)),
      to,
      span => span.timestamp < target,
      batch => {
        if (batch.maxTimestamp >= target) found = this.recordOf(batch, from, target);
        return found === undefined;
      },
    );
    return found;
  }

  /** The first record with the highest timestamp, from offset `from` on, in the batches below `to`. */
  *greatest(from: Offset, to: Offset): ReadSteps<TimestampAndOffset | undefined> {
    const peak: Peak = { timestamp: -1, offset: from };
    yield* this.walk(
      from,
      to,
      (span, next) => {
        const isVisible = span.offset > from && span.offset >= next && span.to <= to;
        if (isVisible) raise(peak, span.timestamp, span.offset);
        return isVisible;
      },
      (batch, offset) => {
        // The header of the first batch may have the timestamp of a deleted record.
        raise(peak, offset > from ? timeOf(batch) : (this.recordOf(batch, from)?.timestamp ?? -1), offset);
        return true;
      },
    );
    if (peak.timestamp < 0) return undefined;
    let found: TimestampAndOffset | undefined;
    yield* this.segment.scan(peak.offset, batch => {
      found = this.recordOf(batch, from);
      return false;
    });
    return found;
  }

  /**
   * Passes the batches from `from` up to `to` to `take`, until it returns false. Each comes with the offset after the batch
   * before it, or with `from`. A known span is not read if `skips` returns true for it and the offset that the walk has reached.
   */
  private *walk(
    from: Offset,
    to: Offset,
    skips: (span: Span, next: Offset) => boolean,
    take: (batch: RecordBatch, offset: Offset) => boolean,
  ): ReadSteps<void> {
    const { spans } = this;
    for (let next = from; next < to;) {
      const known = spans[this.slotAfter(next)];
      const isKnown = known !== undefined && known.from <= next;
      if (isKnown && skips(known, next)) {
        next = known.to;
        continue;
      }
      const border = isKnown ? known.to : (known?.from ?? INT64_MAX);
      const span: Span = { from: next, to: next, timestamp: -1, offset: next };
      let bytes = 0;
      let goesOn = false;
      yield* this.segment.scan(next, batch => {
        if (batch.lastOffset >= to || !take(batch, span.to)) return false;
        raise(span, timeOf(batch), span.to);
        span.to = batch.nextOffset;
        bytes += batch.sizeInBytes;
        goesOn = bytes >= SPAN_BYTES || span.to >= border;
        return !goesOn;
      });
      if (!goesOn) return;
      // Another search may have added spans meanwhile.
      const slot = this.slotAfter(span.from);
      if (bytes >= SPAN_BYTES && span.to <= (spans[slot]?.from ?? INT64_MAX)) spans.splice(slot, 0, span);
      next = span.to;
    }
  }

  /** The slot of the first span that ends above `offset`. */
  private slotAfter(offset: Offset): number {
    return countWhile(this.spans.length, slot => this.spans[slot]!.to <= offset);
  }

  /**
   * The first record of `batch` from offset `from` on that reaches `target`; without a target, the first one with the highest
   * timestamp. If the batch is unreadable, the result is its first offset, so that the caller skips no record unawares.
   */
  private recordOf(batch: RecordBatch, from: Offset, target?: Timestamp): TimestampAndOffset | undefined {
    const { unreadable } = this.segment;
    const leaderEpoch = batch.partitionLeaderEpoch;
    let found: TimestampAndOffset | undefined;
    try {
      for (const { offset, timestamp } of batch.records(unreadable.maxBytes)) {
        if (offset < from) continue;
        if (target === undefined) {
          if (timestamp > (found?.timestamp ?? -1)) found = { timestamp, offset, leaderEpoch };
        } else if (timestamp >= target) return { timestamp, offset, leaderEpoch };
      }
      return found;
    } catch (error) {
      unreadable.report(unreadableBatchOf(error));
      return { timestamp: batch.maxTimestamp, offset: max64(batch.baseOffset, from), leaderEpoch };
    }
  }
}

/**
 * The first record with the highest timestamp, from offset `from` on, in the batches below `to`. It searches only the
 * segments that can beat the best record so far, which is usually one. `segments` must be ascending.
 */
export function* greatestRecord<Segment extends SegmentPeak>(
  segments: readonly Segment[],
  searchOf: (segment: Segment) => TimeSearch,
  [from, to]: readonly [Offset, Offset],
): ReadSteps<TimestampAndOffset | undefined> {
  let best: TimestampAndOffset | undefined;
  const beats = (timestamp: Timestamp, offset: Offset): boolean =>
    best === undefined
      ? timestamp >= 0
      : timestamp > best.timestamp || (timestamp === best.timestamp && offset < best.offset);
  for (let left = segments; ;) {
    left = left.filter(({ maxTimestamp, startOffset }) => beats(maxTimestamp, startOffset));
    if (left.length === 0) return best;
    const top = left.reduce((one, other) => (other.maxTimestamp > one.maxTimestamp ? other : one));
    const search = searchOf(top);
    const start = max64(from, top.startOffset);
    const found = (yield* search.first(top.maxTimestamp, start, to)) ?? (yield* search.greatest(start, to));
    if (found !== undefined && beats(found.timestamp, found.offset)) best = found;
    left = left.filter(segment => segment !== top);
  }
}

/** Compaction can leave a batch without records, which keeps the timestamp in its header. */
function timeOf(batch: RecordBatch): Timestamp {
  return batch.count === 0 ? -1 : batch.maxTimestamp;
}

function raise(peak: Peak, timestamp: Timestamp, offset: Offset): void {
  if (timestamp <= peak.timestamp) return;
  peak.timestamp = timestamp;
  peak.offset = offset;
}

import { add64, diff64, max64, min64, type Offset, type Timestamp } from '../../common/base/int64.ts';
import { TimestampType } from '../../common/record/record.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { lookUpFrom, maxTimestampOf } from '../log/read/log-offset-lookup.ts';
import type { LogSegment } from '../log/segment/log-segment.ts';
import type { ReadSteps } from '../log/segment/read-steps.ts';
import { SegmentGoneError } from '../log/segment/segment-indexes.ts';
import type { UnifiedLog } from '../log/unified-log.ts';

/** The result of {@link searchDue}. */
export interface DueEnd {
  /** The batches below this offset are due. */
  readonly offset: Offset;
  /** The timestamp of the batch that waits there; `undefined` at the end of the range, and at corruption. */
  readonly timestamp?: Timestamp | undefined;
}

/** Whether a broker has given the batch its timestamp. Any other batch was appended while the topic had no delay. */
export function isStamped(batch: RecordBatch): boolean {
  return batch.timestampType === TimestampType.LOG_APPEND_TIME;
}

/**
 * Finds the first local batch in [`from`, `to`) that a broker has stamped with a time after `latestMs`. The time index
 * passes over all but a few of the earlier batches. Corrupt bytes count as due only if the index or a later batch
 * shows it.
 * Throws `SegmentGoneError`, or the error of a read.
 */
export function* searchDue(log: UnifiedLog, from: Offset, to: Offset, latestMs: number): ReadSteps<DueEnd> {
  let offset = from;
  for (const segment of log.segments.overlapping(from, to)) {
    const end = min64(to, log.segments.endOf(segment, log.logEndOffset));
    if (segment.writtenBytes === 0) {
      if (offset >= segment.baseOffset) offset = end;
    } else if ((yield* maxTimestampOf(segment)).timestamp <= latestMs) offset = end;
    else {
      // Due records can be deleted, so the entry is confirmed.
      const indexed = yield* segment.indexes.timeUntil(latestMs, true);
      if (indexed.timestamp >= 0) offset = max64(offset, min64(add64(indexed.offset, 1), end));
      const found = yield* searchSegment(log, segment, offset, end, latestMs);
      if (found.timestamp !== undefined) return found;
      offset = found.offset;
    }
  }
  return { offset };
}

function* searchSegment(
  log: UnifiedLog,
  segment: LogSegment,
  from: Offset,
  to: Offset,
  latestMs: number,
): ReadSteps<DueEnd> {
  let offset = from;
  for (;;) {
    let timestamp: Timestamp | undefined;
    let isUnstamped = false;
    const isSound = yield* scan(log, segment, offset, to, batch => {
      isUnstamped = !isStamped(batch);
      if (!isUnstamped && batch.maxTimestamp > latestMs) timestamp = batch.maxTimestamp;
      else offset = min64(batch.nextOffset, to);
      return !isUnstamped && timestamp === undefined;
    });
    if (timestamp !== undefined) return { offset, timestamp };
    if (!isUnstamped)
      return { offset: isSound && log.corruption.overlapping(offset, to).length === 0 ? to : offset };
    offset = yield* skipUnstamped(log, segment, offset, to);
  }
}

/**
 * Bisects for the end of the batches from before the delay. The time index cannot skip them, since they have the
 * timestamps of their producers. When such a batch was appended, all earlier ones were visible too.
 */
function* skipUnstamped(log: UnifiedLog, segment: LogSegment, from: Offset, to: Offset): ReadSteps<Offset> {
  let [low, high] = [from, to];
  for (let probe = add64(to, -1); low < high; probe = add64(low, Math.floor(diff64(high, low) / 2))) {
    let next: Offset | undefined;
    yield* scan(log, segment, probe, to, batch => {
      if (!isStamped(batch)) next = min64(batch.nextOffset, to);
      return false;
    });
    if (next === undefined) high = probe;
    else low = next;
  }
  return low;
}

/** Passes the verified batches in [`from`, `to`) to `visit`, until it returns `false`. Returns `false` for new corruption. */
function* scan(
  log: UnifiedLog,
  segment: LogSegment,
  from: Offset,
  to: Offset,
  visit: (batch: RecordBatch) => boolean,
): ReadSteps<boolean> {
  if (from >= to) return true;
  if (segment.deleted) throw new SegmentGoneError();
  let isSound = true;
  yield* segment.readSteps({
    ...lookUpFrom(log, segment, yield* segment.indexes.floorSteps(from)),
    take: batch => batch.lastOffset < from || (batch.baseOffset < to && visit(batch)),
    passes(range) {
      if (segment.corruption.some(each => each === range)) return true;
      log.corruption.suspect(segment, range.position, 'lookup');
      isSound &&= range.endOffset <= from || range.firstOffset >= to;
      return true;
    },
  });
  return isSound;
}

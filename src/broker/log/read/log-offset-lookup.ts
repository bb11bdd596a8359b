import { INT64_MAX, max64, min64, type Offset, sub64, type Timestamp } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { BatchRead } from '../segment/batch-reader.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { SegmentGoneError } from '../segment/segment-indexes.ts';
import type { TimestampOffset } from '../segment/time-index.ts';
import type { LogState } from '../state/log-state.ts';
import type { TimestampAndOffset } from './timestamp-and-offset.ts';
import { greatestRecord, type SegmentPeak, TimeSearch } from './time-search.ts';

export type { TimestampAndOffset } from './timestamp-and-offset.ts';

/** The special timestamps of ListOffsets. */
export const ListOffsetsTimestamp = {
  LATEST: -1,
  EARLIEST: -2,
  MAX_TIMESTAMP: -3,
  EARLIEST_LOCAL: -4,
  LATEST_TIERED: -5,
  EARLIEST_PENDING_UPLOAD: -6,
} as const;

/** Whether records must be read to find the offset. */
export function readsRecords(timestamp: Timestamp): boolean {
  return timestamp >= 0 || timestamp === ListOffsetsTimestamp.MAX_TIMESTAMP;
}

/**
 * See {@link UnifiedLog.fetchOffsetByTimestamp}. `bound` is the exclusive upper bound of the offsets that the reader
 * may see. If the log changes between two steps, throws {@link SegmentGoneError}, or any error of a failed read.
 */
export function* offsetByTimestamp(
  log: LogState,
  target: Timestamp,
  bound: Offset,
): ReadSteps<TimestampAndOffset | undefined> {
  const { leaderEpochCache } = log;
  const visibleEnd = log.upperBound('highWatermark');
  const hidesRecords = visibleEnd < log.highWatermark && bound <= visibleEnd;
  switch (target) {
    case ListOffsetsTimestamp.LATEST: {
      // Clients order positions by their epochs, so the epoch must not be above that of the next record.
      const epoch = hidesRecords ? leaderEpochCache.epochForOffset(bound) : leaderEpochCache.latestEpoch;
      return { timestamp: -1, offset: bound, leaderEpoch: epoch ?? -1 };
    }
    case ListOffsetsTimestamp.EARLIEST:
    case ListOffsetsTimestamp.EARLIEST_LOCAL: {
      const offset = target === ListOffsetsTimestamp.EARLIEST ? log.logStartOffset : log.localLogStartOffset;
      return { timestamp: -1, offset, leaderEpoch: leaderEpochCache.epochForOffset(offset) ?? -1 };
    }
    case ListOffsetsTimestamp.LATEST_TIERED:
    case ListOffsetsTimestamp.EARLIEST_PENDING_UPLOAD:
      return { timestamp: -1, offset: -1, leaderEpoch: -1 };
  }
  if (target === ListOffsetsTimestamp.MAX_TIMESTAMP) {
    refuseLossBefore(log, hidesRecords ? bound : log.logEndOffset);
    return yield* offsetOfMaxTimestamp(log, bound);
  }
  const found = yield* firstFrom(log, target);
  return found !== undefined && found.offset < bound ? found : undefined;
}

/** Whether a look-up has found a record that was deleted between two of its steps. It must start again then. */
export function isDeleted(
  found: TimestampAndOffset | undefined,
  log: Pick<LogState, 'logStartOffset'>,
): boolean {
  return found !== undefined && found.timestamp >= 0 && found.offset < log.logStartOffset;
}

/** Returns the first record at or above the log start offset whose timestamp is >= `target`. */
function* firstFrom(log: LogState, target: Timestamp): ReadSteps<TimestampAndOffset | undefined> {
  // The index of a corrupt segment may lack the time of its last records. That matters if no older record follows them.
  let doubted: LogSegment | undefined;
  for (const segment of [...log.segments.all]) {
    if (segment.writtenBytes === 0) continue;
    const { indexes } = segment;
    if (!indexes.knowsMaxTimestamp) yield* indexes.lookUp();
    if (indexes.maxTimestampSoFar().timestamp < target) {
      doubted = indexes.loadedEnd === 'corrupt' || segment.corruption.length > 0 ? segment : undefined;
      continue;
    }
    const found = yield* searchOf(log, segment).first(target, log.logStartOffset);
    if (found === undefined) continue;
    if (doubted !== undefined && found.offset === segment.baseOffset)
      yield* searchOf(log, doubted).first(target, log.logStartOffset);
    refuseLossBefore(log, found.offset);
    return found;
  }
  const found = doubted && (yield* searchOf(log, doubted).first(target, log.logStartOffset));
  refuseLossBefore(log, found?.offset ?? log.logEndOffset);
  return found;
}

/** Throws CORRUPT_MESSAGE if the records just below `offset` are lost, since no index may have their times. */
function refuseLossBefore(log: LogState, offset: Offset): void {
  const lost = log.corruption.overlapping(log.logStartOffset, offset).at(-1);
  if (offset === log.logStartOffset || lost?.kind !== 'missing' || lost.endOffset !== offset) return;
  const offsets = `${lost.firstOffset} to ${sub64(lost.endOffset, 1)}`;
  throw new KafkaError(Errors.CORRUPT_MESSAGE, `the offsets ${offsets} are lost on this disk`);
}

export function* maxTimestampOf(segment: LogSegment): ReadSteps<TimestampOffset> {
  if (segment.deleted) throw new SegmentGoneError();
  if (!segment.indexes.knowsMaxTimestamp) yield* segment.indexes.lookUp();
  return segment.indexes.maxTimestampSoFar();
}

/** The search throws CORRUPT_MESSAGE at corruption that may hold the record. */
function searchOf(log: LogState, segment: LogSegment): TimeSearch {
  // No generator methods here: V8 would give each of them a new prototype in each call, which is slow.
  return new TimeSearch({
    identity: segment,
    version: segment.truncations,
    unreadable: log.unreadable,
    offsetBefore: target => indexedOffset(log, segment, target),
    scan: (from, take) => scanFrom(log, segment, from, take),
  });
}

function* indexedOffset(log: LogState, segment: LogSegment, target: Timestamp): ReadSteps<Offset> {
  const { offset } = yield* segment.indexes.timeUntil(target);
  // A rebuilt index can have the corrupt offset of the segment's last batch.
  return min64(offset, sub64(log.segments.endOf(segment, log.logEndOffset), 1));
}

function* scanFrom(
  log: LogState,
  segment: LogSegment,
  from: Offset,
  take: (batch: RecordBatch) => boolean,
): ReadSteps<void> {
  const { fault, position } = yield* segment.readSteps({
    take: batch => batch.lastOffset < from || take(batch),
    passes: ({ firstOffset, endOffset }) => endOffset <= max64(from, firstOffset),
    ...lookUpFrom(log, segment, yield* segment.indexes.floorSteps(from)),
  });
  if (fault === undefined) return;
  log.corruption.suspect(segment, position, 'lookup');
  if (segment.deleted) throw new SegmentGoneError();
  const message = `${segment.log.path} is corrupt at position ${position}: ${fault.evidence}`;
  throw new KafkaError(Errors.CORRUPT_MESSAGE, message);
}

/** The bounds of a read from an index entry on. Written batches may lie beyond the log end offset. */
export function lookUpFrom(
  log: Pick<LogState, 'segments' | 'logEndOffset'>,
  segment: LogSegment,
  position: number,
): Partial<BatchRead> {
  const endOffset = log.segments.endOf(segment, log.logEndOffset);
  return { from: { position, offset: segment.baseOffset }, endOffset, limit: INT64_MAX };
}

/** Only the records from the log start offset up to `bound` count. */
function* offsetOfMaxTimestamp(log: LogState, bound: Offset): ReadSteps<TimestampAndOffset | undefined> {
  const { logStartOffset } = log;
  if (bound <= logStartOffset) return undefined;
  const peaks: (SegmentPeak & { readonly segment: LogSegment })[] = [];
  for (const segment of [...log.segments.all]) {
    if (segment.baseOffset >= bound) break;
    const endOffset = (): Offset => log.segments.endOf(segment, log.stagedEndOffset);
    if (segment.writtenBytes === 0 || (segment.baseOffset < logStartOffset && endOffset() <= logStartOffset))
      continue;
    let peak = yield* maxTimestampOf(segment);
    if (peak.offset >= bound && endOffset() > bound) peak = yield* segment.indexes.maxTimestampBelow(bound);
    peaks.push({ segment, startOffset: segment.baseOffset, maxTimestamp: peak.timestamp });
  }
  return yield* greatestRecord(peaks, ({ segment }) => searchOf(log, segment), [logStartOffset, bound]);
}

/**
 * The result of ListOffsets v0: the base offsets of the segments that were last modified at or before `timestamp`,
 * newest first. For LATEST the end for consumers comes before them.
 */
export function legacyFetchOffsetsBefore(log: LogState, timestamp: Timestamp, maxOffsets: number): Offset[] {
  const visibleEnd = log.upperBound('highWatermark');
  const places: { offset: Offset; modifiedMs: number }[] = [];
  // The remote part counts as one segment that is as old as the first local one.
  if (log.logStartOffset < log.localLogStartOffset)
    places.push({ offset: log.logStartOffset, modifiedMs: log.segments.first!.lastWrittenMs });
  for (const segment of log.segments.all) {
    const offset = max64(segment.baseOffset, log.logStartOffset);
    places.push({ offset, modifiedMs: segment.lastWrittenMs });
  }
  if (log.segments.active.writtenBytes > 0)
    places.push({ offset: visibleEnd, modifiedMs: Number.POSITIVE_INFINITY });
  let last = places.length - 1;
  if (timestamp === ListOffsetsTimestamp.EARLIEST) last = 0;
  else if (timestamp !== ListOffsetsTimestamp.LATEST)
    while (last >= 0 && places[last]!.modifiedMs > timestamp) last--;
  const offsets: Offset[] = [];
  for (let slot = last; slot >= 0 && offsets.length < maxOffsets; slot--) {
    const { offset } = places[slot]!;
    if (offset <= visibleEnd && offset !== offsets.at(-1)) offsets.push(offset);
  }
  return offsets;
}

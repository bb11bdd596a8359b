import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { diff64, type LeaderEpoch, max64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import { NO_TIMESTAMP } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { firstOffsetOf, storedBatchAt, storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { MAX_RELATIVE_OFFSET } from '../segment/log-segment.ts';
import type { AppendedRecords } from './pending-append.ts';

export interface ReplicatedRecords {
  /** The bytes of the complete, valid batches at the start of the received records. */
  readonly records: Buffer;
  readonly batches: readonly RecordBatch[];
}

/** Complete batches that are appended to the same segment. */
export interface ReplicatedRun extends AppendedRecords {
  readonly batches: readonly RecordBatch[];
  /** The leader epoch of the last batch. */
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * Checks the records that a follower has fetched: framing, checksums (S2), and offsets that increase from `firstOffset`
 * on. The result ends before the first corrupt batch. Throws CORRUPT_MESSAGE if that is the very first one, and
 * INVALID_RECORD if offsets are out of order.
 */
export function validateReplicated(records: Buffer, firstOffset: Offset): ReplicatedRecords {
  const batches: RecordBatch[] = [];
  const order = new OffsetOrder(firstOffset);
  let end = 0;
  try {
    for (const batch of storedBatchesOf(records)) {
      if (!batch.isValid()) {
        if (end > 0) break;
        throw new KafkaError(
          Errors.CORRUPT_MESSAGE,
          `the batch at offset ${batch.baseOffset} has a wrong checksum`,
        );
      }
      // A compressed message of an old format begins below the offset in its header.
      if ((end === 0 && firstOffsetOf(batch) < firstOffset) || !order.admit(batch)) {
        throw new KafkaError(
          Errors.INVALID_RECORD,
          `the batch at offset ${firstOffsetOf(batch)} starts below ${order.expected}, where it should go on`,
        );
      }
      end = batch.end;
      batches.push(batch);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    if (end === 0) throw new KafkaError(Errors.CORRUPT_MESSAGE, error.message);
  }
  return { records: end === records.length ? records : records.subarray(0, end), batches };
}

/**
 * Splits the batches into runs of at most `segmentBytes`, since a fetch can return more than fits into one segment. A
 * single larger batch is accepted as a run of its own, because the leader has accepted it.
 */
export function runsOf({ records, batches }: ReplicatedRecords, segmentBytes: number): ReplicatedRun[] {
  const runs: ReplicatedRun[] = [];
  let from = 0;
  while (from < batches.length) {
    const first = batches[from]!;
    const firstOffset = firstOffsetOf(first);
    let last = first;
    let recordCount = 0;
    let maxTimestamp: Timestamp = NO_TIMESTAMP;
    let to = from;
    for (; to < batches.length; to++) {
      const batch = batches[to]!;
      const isTooLarge = batch.end - first.position > segmentBytes;
      const isTooFar = diff64(batch.lastOffset, firstOffset) > MAX_RELATIVE_OFFSET;
      if (to > from && (isTooLarge || isTooFar)) break;
      last = batch;
      recordCount += batch.count;
      maxTimestamp = max64(maxTimestamp, batch.maxTimestamp);
    }
    const isAll = from === 0 && to === batches.length;
    runs.push({
      records: isAll ? records : records.subarray(first.position, last.end),
      batches: isAll ? batches : batches.slice(from, to),
      firstOffset,
      lastOffset: last.lastOffset,
      leaderEpoch: last.partitionLeaderEpoch,
      maxTimestamp,
      // The leader has already written its timestamp into the records.
      logAppendTime: NO_TIMESTAMP,
      recordCount,
    });
    from = to;
  }
  return runs;
}

/**
 * Returns the first offset of the first batch of `records`, if that batch starts below `startOffset` and contains it.
 * Leaders return such a batch after DeleteRecords has moved the log start offset into it.
 */
export function startOfBatchAround(records: Buffer, startOffset: Offset): Offset | undefined {
  try {
    const first = storedBatchAt(records, 0);
    if (first === undefined || first.lastOffset < startOffset) return undefined;
    const firstOffset = firstOffsetOf(first);
    return firstOffset < startOffset ? firstOffset : undefined;
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

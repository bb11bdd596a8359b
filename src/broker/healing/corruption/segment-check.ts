import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { readBatches, type ScanPlace } from '../../log/segment/batch-reader.ts';
import type { CorruptRange } from '../../log/segment/corrupt-range.ts';
import { WINDOW_BYTES } from '../../log/segment/file-window.ts';
import type { ReadSteps } from '../../log/segment/read-steps.ts';
import { hasOddEpoch } from '../../log/segment/batch-check.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { TimestampOffset } from '../../log/segment/time-index.ts';
import type { OffsetCheck } from './offset-check.ts';

/** A .log, or the part of it that was written when the check began. */
export interface CheckedLog {
  readonly file: DiskFile;
  readonly end: number;
  /** The offset that follows the bytes up to `end`. */
  readonly endOffset: Offset;
  /** The leader epoch that the log has recorded for an offset; `undefined` if it is not known. */
  epochAt(offset: Offset): LeaderEpoch | undefined;
  /** No other copy exists, so a valid batch is served whatever its leader epoch is. */
  readonly isOnlyCopy?: boolean;
  readonly movedRange: LogSegment['movedRange'];
  readonly offsets: OffsetCheck | undefined;
}

/** The start of a segment, or the end of a sound batch. */
export interface CheckPlace extends ScanPlace {
  /** The leader epoch of the batch before, if it contradicts the recorded ones. */
  readonly oddEpoch?: LeaderEpoch | undefined;
}

export interface Judgement {
  readonly ranges: readonly CorruptRange[];
  readonly next: CheckPlace;
  /** Several batches in a row contradict the recorded leader epochs. So those are wrong, and not the batches. */
  readonly hasOddEpochs: boolean;
  /** The last offset and the timestamp of each batch that has a higher timestamp than those before it in this read. */
  readonly peaks: readonly TimestampOffset[];
}

/** As `readBatches`, and also compares the leader epochs with the recorded ones. Throws every `DiskError` but EIO. */
export function* judgeSteps(log: CheckedLog, from: CheckPlace, until: number): ReadSteps<Judgement> {
  const ranges: CorruptRange[] = [];
  const peaks: TimestampOffset[] = [];
  let { oddEpoch } = from;
  let hasOddEpochs = false;
  const { position, offset } = yield* readBatches(log.file, {
    from,
    until,
    to: log.end,
    endOffset: log.endOffset,
    readBytes: WINDOW_BYTES,
    passesBadBlocks: true,
    faultOf(batch, at) {
      const { movedRange, offsets } = log;
      offsets?.add(batch, at);
      if (movedRange !== undefined && movedRange.position <= at && at < movedRange.endPosition)
        return { kind: 'offset', evidence: 'a base offset contradicts the checksum in the manifest' };
      const followsOdd = oddEpoch !== undefined;
      oddEpoch = hasOddEpoch(batch, log) ? batch.partitionLeaderEpoch : undefined;
      if (oddEpoch === undefined || followsOdd || log.isOnlyCopy || isNextOdd(batch, log)) return undefined;
      const epochs = `${oddEpoch}, not ${log.epochAt(batch.baseOffset)}`;
      return {
        kind: 'epoch',
        evidence: `the batch at offset ${batch.baseOffset} has the leader epoch ${epochs}`,
      };
    },
    take({ maxTimestamp: timestamp, lastOffset }) {
      if (timestamp > (peaks.at(-1)?.timestamp ?? -1)) peaks.push({ timestamp, offset: lastOffset });
      hasOddEpochs ||= oddEpoch !== undefined;
      return true;
    },
    passes: range => ranges.push(range) > 0,
  });
  return { ranges, next: { position, offset, oddEpoch }, hasOddEpochs, peaks };
}

/** As {@link hasOddEpoch}, for the unchecked header behind a batch in its buffer. */
function isNextOdd({ buffer, end }: RecordBatch, log: CheckedLog): boolean {
  const next = new RecordBatch(buffer, end);
  return buffer.length - end >= RECORD_BATCH_OVERHEAD && next.magic === MAGIC_V2 && hasOddEpoch(next, log);
}

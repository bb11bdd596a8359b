import type { Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { ReadReplicaResponse } from '../../../common/protocol/messages/30006-read-replica.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import { removalsOf } from '../../log/state/removal-history.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** A read gives no records if the log changes meanwhile, or if it only starts a download from the tier. */
const ATTEMPTS_MAX = 3;

export interface ReplicaRead {
  readonly offset: Offset;
  readonly maxBytes: number;
  /** The reads of one connection share a limit on their downloads from the tier. */
  readonly connectionId: string | undefined;
  /** The longest wait for one download. */
  readonly tierWaitMs: number;
}

export type ReplicaAnswer = Partial<ReadReplicaResponse>;

/**
 * Reads a log for the repair of another replica, up to its log end. `currentLog` is called for each attempt, because a
 * move or a repair may replace the log. Rejects with the errors of `UnifiedLog.read` and of the disk.
 */
export async function readForRepair(
  timers: Timers,
  currentLog: () => UnifiedLog,
  { offset, maxBytes, connectionId, tierWaitMs }: ReplicaRead,
): Promise<ReplicaAnswer> {
  for (let attempt = 1; ; attempt++) {
    const log = currentLog();
    const from = firstReadable(log, offset);
    if (typeof from === 'object') return from;
    const { highWatermark, logStartOffset: startOffset, logEndOffset } = log;
    const removals = removalsOf(log);
    const data = log.read(from, maxBytes, 'logEnd', true, connectionId);
    const records = await copyOf(data);
    // After a removal the records may come from the new segment, which `removals` does not describe.
    if (removalsOf(log).count !== removals.count) continue;
    const answer = { highWatermark, startOffset, removals, records };
    if (records.length > 0 || from >= logEndOffset || attempt >= ATTEMPTS_MAX) return answer;
    const download = data.pending?.then(() => true);
    if (download !== undefined && !(await within(timers, tierWaitMs, download))) return answer;
  }
}

/** Returns the offset at which a read of `offset` begins, or the answer that refuses it. */
function firstReadable(log: UnifiedLog, offset: Offset): Offset | ReplicaAnswer {
  const { logStartOffset, logEndOffset } = log;
  if (offset < logStartOffset || offset > logEndOffset)
    return { errorCode: Errors.OFFSET_OUT_OF_RANGE, startOffset: logStartOffset };
  const [range] = log.corruption.overlapping(offset, logEndOffset);
  if (range === undefined || range.firstOffset > offset) return offset;
  if (range.position < range.endPosition) return { errorCode: Errors.CORRUPT_MESSAGE };
  // A repair gets the records behind lost ones, or only their offset if it could take the gap for compaction.
  if (range.endOffset < logEndOffset && !log.mayBeCompacted) return range.endOffset;
  return { errorCode: Errors.CORRUPT_MESSAGE, startOffset: range.endOffset };
}

/** Returns the records in memory of their own, and releases the slices. */
async function copyOf({ slices }: FetchDataInfo): Promise<Buffer> {
  try {
    return Buffer.concat(
      await Promise.all(slices.map(slice => slice.load({ kind: 'copy', name: 'repair' }))),
    );
  } finally {
    for (const slice of slices) slice.release();
  }
}

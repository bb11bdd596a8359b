import { add64, diff64, max64, min64, type Offset, type Timestamp } from '../../common/base/int64.ts';
import { storedBatch } from '../../common/record/stored-batch.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { type DueEnd, isStamped } from './due-search.ts';

/**
 * Finds the first remote batch in [`from`, `to`) that a broker has stamped with a time after `latestMs`; `undefined` if
 * there is none. Rejects if the tier cannot be read.
 */
export async function searchRemoteDue(
  log: UnifiedLog,
  from: Offset,
  to: Offset,
  latestMs: number,
): Promise<DueEnd | undefined> {
  const later = await log.fetchOffsetByTimestamp(Math.max(0, latestMs + 1), 'logEnd');
  if (later === undefined) return undefined;
  // The record that the look-up finds may be from before the delay, with the time of its producer. A bisection finds
  // the end of such records. Its first two probes are at the likely places: the start and the end.
  let [low, high] = [max64(from, later.offset), to];
  let timestamp: Timestamp | undefined;
  for (let probes = 0; low < high; probes++) {
    const middle = add64(low, Math.floor(diff64(high, low) / 2));
    const probe = probes === 0 ? low : probes === 1 ? add64(high, -1) : middle;
    const batch = await headerFrom(log, probe);
    if (batch !== undefined && (!batch.isStamped || batch.maxTimestamp <= latestMs)) {
      low = min64(batch.nextOffset, to);
    } else {
      high = probe;
      timestamp = batch?.maxTimestamp;
    }
  }
  return timestamp === undefined ? undefined : { offset: low, timestamp };
}

async function headerFrom(log: UnifiedLog, offset: Offset) {
  let data = log.read(offset, 1, 'logEnd', true);
  for (; data.pending !== undefined; data = log.read(offset, 1, 'logEnd', true)) await data.pending;
  try {
    const bytes = await data.slices[0]?.load();
    if (bytes === undefined || bytes.length === 0) return undefined;
    const batch = storedBatch(bytes, 0);
    return { isStamped: isStamped(batch), maxTimestamp: batch.maxTimestamp, nextOffset: batch.nextOffset };
  } finally {
    for (const slice of data.slices) slice.release();
  }
}

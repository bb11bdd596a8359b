import { add64, max64, type Offset, type Timestamp } from '../../base/int64.ts';
import type { AbortedTransaction } from '../../log/read/fetch-data-info.ts';
import { firstRecord, type TimestampAndOffset } from '../../log/read/log-offset-lookup.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { abortedFrom, offsetBelowTimestamp } from './remote-indexes.ts';
import { CHUNK_BYTES, type RemoteReader } from './remote-reader.ts';
import { SegmentCursor } from './segment-cursor.ts';

/** The first record of `segment` at or above `from` whose timestamp is >= `target`. */
export async function firstInSegment(
  reader: RemoteReader,
  segment: RemoteSegment,
  target: Timestamp,
  from: Offset,
): Promise<TimestampAndOffset | undefined> {
  const times = await reader.index(segment, 'times');
  const start = max64(
    from,
    times === undefined ? segment.startOffset : offsetBelowTimestamp(times, segment, target),
  );
  const cursor = await SegmentCursor.before(reader, segment, start);
  for (
    let read = await cursor.next(CHUNK_BYTES / 16);
    read !== undefined;
    read = await cursor.next(CHUNK_BYTES)
  ) {
    try {
      for (const batch of read.batches) {
        if (batch.maxTimestamp < target || batch.lastOffset < from) continue;
        const found = firstRecord(batch, target, from);
        if (found !== undefined) return found;
      }
    } finally {
      read.memory.release();
    }
  }
  return undefined;
}

/**
 * The aborted transactions that overlap [`from`, `to`), where `from` is in the tier. Their markers may be in any later
 * segment, remote or local. `segmentWith` rejects if the tier lacks an offset: markers may be missing with it.
 */
export async function abortedTransactionsOf(
  reader: RemoteReader,
  log: Pick<UnifiedLog, 'localLogStartOffset' | 'readTransactionIndexes' | 'collectAbortedTxns'>,
  segmentWith: (offset: Offset) => RemoteSegment | Promise<RemoteSegment>,
  [from, to]: readonly [Offset, Offset],
): Promise<AbortedTransaction[]> {
  const found: AbortedTransaction[] = [];
  // The local start can rise during each wait.
  for (let next = from; ; ) {
    if (next >= log.localLogStartOffset) {
      const reading = log.readTransactionIndexes(next, to);
      if (reading === undefined) {
        const local = log.collectAbortedTxns(next, to);
        return found.concat(local.map(({ producerId, firstOffset }) => ({ producerId, firstOffset })));
      }
      await reading;
      continue;
    }
    const known = segmentWith(next);
    const segment = known instanceof Promise ? await known : known;
    const index = segment.isTxnIndexEmpty ? undefined : await reader.index(segment, 'transactions');
    for (const { producerId, firstOffset, lastStableOffset } of index === undefined
      ? []
      : abortedFrom(index, next)) {
      if (firstOffset < to) found.push({ producerId, firstOffset });
      if (lastStableOffset >= to) return found;
    }
    next = add64(segment.endOffset, 1);
  }
}

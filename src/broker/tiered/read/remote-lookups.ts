import { add64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { AbortedTransaction } from '../../log/read/fetch-data-info.ts';
import { TimeSearch } from '../../log/read/time-search.ts';
import { awaited } from '../../log/segment/read-steps.ts';
import { CorruptSnapshotError, ProducerSnapshotFile } from '../../log/producers/producer-snapshot-file.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { StoreError } from '../store/object-store.ts';
import { abortedFrom, endsBelow, offsetBelowTimestamp } from './remote-indexes.ts';
import { CHUNK_BYTES } from './range-cache.ts';
import type { RemoteReader } from './remote-reader.ts';
import { SegmentCursor } from './segment-cursor.ts';
import type { UnreadableBatches } from '../../log/state/unreadable-batches.ts';

/** The search for records by their timestamps in `segment`. Its steps throw `StoreError`. */
export function searchOf(
  reader: RemoteReader,
  segment: RemoteSegment,
  unreadable: UnreadableBatches,
): TimeSearch {
  return new TimeSearch({
    identity: segment,
    version: 0,
    unreadable,
    offsetBefore: target => awaited(() => offsetBelowTimestamp(reader, segment, target)),
    scan: (from, take) => awaited(() => scan(reader, segment, from, take)),
  });
}

async function scan(
  reader: RemoteReader,
  segment: RemoteSegment,
  from: Offset,
  take: (batch: RecordBatch) => boolean,
): Promise<void> {
  const cursor = await SegmentCursor.before(reader, segment, from);
  for (
    let read = await cursor.next(CHUNK_BYTES / 16);
    read !== undefined;
    read = await cursor.next(CHUNK_BYTES)
  ) {
    try {
      if (!read.batches.every(batch => batch.lastOffset < from || take(batch))) return;
    } finally {
      read.memory.release();
    }
    await reader.pause();
  }
}

/**
 * The aborted transactions that overlap [`from`, `to`), where `from` is in the tier. Their markers may be in any later
 * segment, remote or local. `segmentWith` may pass over segments without aborts, and rejects if the tier lacks an offset:
 * markers may be missing with it. That does no harm if all transactions of the range have ended before that offset.
 */
export async function abortedTransactionsOf(
  reader: RemoteReader,
  log: UnifiedLog,
  segmentWith: (offset: Offset) => RemoteSegment | Promise<RemoteSegment>,
  [from, to]: readonly [Offset, Offset],
): Promise<AbortedTransaction[]> {
  const found: AbortedTransaction[] = [];
  // The local start can rise during each wait.
  let last: RemoteSegment | undefined;
  for (let next = from; ;) {
    if (next >= log.localLogStartOffset) {
      const local = await log.queries.collectAbortedTxns(next, to);
      if (next >= log.localLogStartOffset)
        return found.concat(local.map(({ producerId, firstOffset }) => ({ producerId, firstOffset })));
    }
    let segment: RemoteSegment;
    try {
      const known = segmentWith(next);
      segment = known instanceof Promise ? await known : known;
    } catch (error) {
      if (
        error instanceof StoreError &&
        last !== undefined &&
        next >= to &&
        (await hasEndedAll(reader, last, to))
      )
        return found;
      throw error;
    }
    last = segment;
    const pages = segment.isTxnIndexEmpty ? [] : reader.pagesFrom(segment, 'transactions', endsBelow(next));
    for await (const page of pages) {
      for (const { producerId, firstOffset, lastStableOffset } of abortedFrom(page, next)) {
        if (firstOffset < to) found.push({ producerId, firstOffset });
        if (lastStableOffset >= to) return found;
      }
    }
    next = add64(segment.endOffset, 1);
  }
}

/** Whether the producer snapshot of `segment` shows that no transaction from below `offset` is open at its end. */
async function hasEndedAll(reader: RemoteReader, segment: RemoteSegment, offset: Offset): Promise<boolean> {
  const snapshot = await reader.index(segment, 'producerSnapshot');
  if (snapshot === undefined || snapshot.length === 0) return false;
  try {
    return ProducerSnapshotFile.parse(snapshot).every(
      each => (each.currentTxnFirstOffset ?? offset) >= offset,
    );
  } catch (error) {
    if (error instanceof CorruptSnapshotError) return false;
    throw error;
  }
}

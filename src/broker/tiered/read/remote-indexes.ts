import { countWhile } from '../../../common/base/collections/count-while.ts';
import { add64, diff64, type Offset, readInt64, type Timestamp } from '../../../common/base/int64.ts';
import { OFFSET_INDEX_ENTRY_BYTES } from '../../log/segment/offset-index.ts';
import { TIME_INDEX_ENTRY_BYTES } from '../../log/segment/time-index.ts';
import { ABORTED_TXN_BYTES, type AbortedTxn, abortedTxnAt } from '../../log/segment/transaction-index.ts';
import type { IndexKind } from '../layout/segment-store.ts';
import type { RemoteSegment } from '../remote-segment.ts';

/* Look-ups in the indexes of a remote segment. The classes of `log/segment/` describe their layouts. */

export const INDEX_ENTRY_BYTES = {
  offsets: OFFSET_INDEX_ENTRY_BYTES,
  times: TIME_INDEX_ENTRY_BYTES,
  transactions: ABORTED_TXN_BYTES,
} as const;

/** The indexes that have sorted entries of one size. */
export type SearchedKind = keyof typeof INDEX_ENTRY_BYTES;

/** Tests the entry at position `at`. It must be true for the leading entries of an index, and false for the rest. */
export type EntryTest = (entries: Buffer, at: number) => boolean;

export interface IndexPages {
  /** Yields the verified pages of an index, from the one with the last entry that passes `isBefore`, or the first. */
  pagesFrom(segment: RemoteSegment, kind: SearchedKind, isBefore: EntryTest): AsyncIterable<Buffer>;
}

/** Whether entries of an index can belong to `segment`. Segments that Apache Kafka has stored have no checksum. */
export function isPlausibleIndex(kind: IndexKind, index: Buffer, segment: RemoteSegment): boolean {
  const lastRelative = diff64(segment.endOffset, segment.startOffset);
  const view = new DataView(index.buffer, index.byteOffset, index.length);
  const rise = (at: number, entryBytes: number): number =>
    at < entryBytes ? 1 : view.getUint32(at) - view.getUint32(at - entryBytes);
  const isInSegment = (at: number): boolean => view.getUint32(at) <= lastRelative;
  const isRising64 = (at: number, entryBytes: number): boolean =>
    (rise(at, entryBytes) || rise(at + 4, entryBytes)) > 0;
  switch (kind) {
    case 'offsets':
      return everyEntry(index, OFFSET_INDEX_ENTRY_BYTES, at => {
        const isOrdered = rise(at + 4, OFFSET_INDEX_ENTRY_BYTES) > 0;
        return isOrdered && view.getUint32(at + 4) < segment.sizeInBytes && isInSegment(at);
      });
    case 'times':
      return everyEntry(
        index,
        TIME_INDEX_ENTRY_BYTES,
        at => isRising64(at, TIME_INDEX_ENTRY_BYTES) && isInSegment(at + 8),
      );
    case 'transactions':
      return everyEntry(index, ABORTED_TXN_BYTES, at => {
        const { firstOffset, lastOffset } = abortedTxnAt(index, at);
        const isOrdered = at === 0 || lastOffset > abortedTxnAt(index, at - ABORTED_TXN_BYTES).lastOffset;
        return (
          index.readInt16BE(at) === 0 &&
          isOrdered &&
          firstOffset <= lastOffset &&
          lastOffset <= segment.endOffset
        );
      });
    default:
      return true;
  }
}

function everyEntry(index: Buffer, entryBytes: number, holds: (at: number) => boolean): boolean {
  if (index.length % entryBytes !== 0) return false;
  for (let at = 0; at < index.length; at += entryBytes) if (!holds(at)) return false;
  return true;
}

/** The size in bytes of the leading entries that pass `isBefore`. */
function bytesBefore(entries: Buffer, entryBytes: number, isBefore: EntryTest): number {
  return countWhile(entries.length / entryBytes, slot => isBefore(entries, slot * entryBytes)) * entryBytes;
}

/** The int32 at the end of the last entry that passes `isBefore`; 0 if no entry does. */
async function lastValue(
  source: IndexPages,
  segment: RemoteSegment,
  kind: 'offsets' | 'times',
  isBefore: EntryTest,
): Promise<number> {
  for await (const page of source.pagesFrom(segment, kind, isBefore)) {
    const end = bytesBefore(page, INDEX_ENTRY_BYTES[kind], isBefore);
    return end === 0 ? 0 : page.readInt32BE(end - 4);
  }
  return 0;
}

/** The position of a batch that ends below `offset`, as near to it as the index allows; 0 if it has none. */
export function positionBelow(source: IndexPages, segment: RemoteSegment, offset: Offset): Promise<number> {
  const relative = diff64(offset, segment.startOffset);
  return lastValue(source, segment, 'offsets', (entries, at) => entries.readInt32BE(at) < relative);
}

/** An offset below which all records of the segment have timestamps lower than `target`. */
export async function offsetBelowTimestamp(
  source: IndexPages,
  segment: RemoteSegment,
  target: Timestamp,
): Promise<Offset> {
  const isBefore: EntryTest = (entries, at) => readInt64(entries, at) < target;
  return add64(segment.startOffset, await lastValue(source, segment, 'times', isBefore));
}

/** The test for the aborted transactions whose markers are below `offset`. */
export function endsBelow(offset: Offset): EntryTest {
  return (entries, at) => abortedTxnAt(entries, at).lastOffset < offset;
}

/** The aborted transactions whose markers are at or above `offset`, in the order of the markers. */
export function* abortedFrom(entries: Buffer, offset: Offset): Generator<AbortedTxn> {
  const start = bytesBefore(entries, ABORTED_TXN_BYTES, endsBelow(offset));
  for (let at = start; at < entries.length; at += ABORTED_TXN_BYTES) yield abortedTxnAt(entries, at);
}

import { countWhile } from '../../../common/base/collections/count-while.ts';
import { add64, diff64, type Offset, readInt64, type Timestamp } from '../../../common/base/int64.ts';
import { OFFSET_INDEX_ENTRY_BYTES } from '../../log/segment/offset-index.ts';
import { TIME_INDEX_ENTRY_BYTES } from '../../log/segment/time-index.ts';
import { ABORTED_TXN_BYTES, type AbortedTxn, abortedTxnAt } from '../../log/segment/transaction-index.ts';
import type { IndexKind } from '../layout/segment-store.ts';
import type { RemoteSegment } from '../remote-segment.ts';

/* Look-ups in the downloaded indexes of a remote segment. The classes of `log/segment/` describe their layouts. */

/** Whether an index can belong to `segment`. Segments that Apache Kafka has stored have no checksum for it. */
export function isPlausibleIndex(kind: IndexKind, index: Buffer, segment: RemoteSegment): boolean {
  const lastRelative = diff64(segment.endOffset, segment.startOffset);
  const isInSegment = (at: number): boolean => index.readUInt32BE(at) <= lastRelative;
  const isRising = (at: number, entryBytes: number, length: number): boolean =>
    at < entryBytes || index.compare(index, at - entryBytes, at - entryBytes + length, at, at + length) > 0;
  switch (kind) {
    case 'offsets':
      return everyEntry(index, OFFSET_INDEX_ENTRY_BYTES, at => {
        const position = index.readUInt32BE(at + 4);
        const isOrdered = at === 0 || position > index.readUInt32BE(at - 4);
        return isOrdered && position < segment.sizeInBytes && isInSegment(at);
      });
    case 'times':
      return everyEntry(
        index,
        TIME_INDEX_ENTRY_BYTES,
        at => isRising(at, TIME_INDEX_ENTRY_BYTES, 8) && isInSegment(at + 8),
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

/** The size in bytes of the leading entries for which `holds` is true. It must be false for all entries after them. */
function bytesWhile(index: Buffer, entryBytes: number, holds: (at: number) => boolean): number {
  return countWhile(index.length / entryBytes, slot => holds(slot * entryBytes)) * entryBytes;
}

/** The position of a batch that ends below `offset`, as near to it as the index allows; 0 if it has none. */
export function positionBelow(offsets: Buffer, { startOffset }: RemoteSegment, offset: Offset): number {
  const relative = diff64(offset, startOffset);
  const end = bytesWhile(offsets, OFFSET_INDEX_ENTRY_BYTES, at => offsets.readInt32BE(at) < relative);
  return end === 0 ? 0 : offsets.readInt32BE(end - 4);
}

/** An offset below which all records of the segment have timestamps lower than `target`. */
export function offsetBelowTimestamp(
  times: Buffer,
  { startOffset }: RemoteSegment,
  target: Timestamp,
): Offset {
  const end = bytesWhile(times, TIME_INDEX_ENTRY_BYTES, at => readInt64(times, at) < target);
  return end === 0 ? startOffset : add64(startOffset, times.readInt32BE(end - 4));
}

/** The aborted transactions whose markers are at or above `offset`, in the order of the markers. */
export function* abortedFrom(transactions: Buffer, offset: Offset): Generator<AbortedTxn> {
  const start = bytesWhile(
    transactions,
    ABORTED_TXN_BYTES,
    at => abortedTxnAt(transactions, at).lastOffset < offset,
  );
  for (let at = start; at < transactions.length; at += ABORTED_TXN_BYTES)
    yield abortedTxnAt(transactions, at);
}

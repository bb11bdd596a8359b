import { add64, type Int64, readInt64 } from '../../../../common/base/int64.ts';
import {
  CorruptSnapshotError,
  ProducerSnapshotFile,
} from '../../../../broker/log/producers/producer-snapshot-file.ts';
import { OFFSET_INDEX_ENTRY_BYTES } from '../../../../broker/log/segment/offset-index.ts';
import { TIME_INDEX_ENTRY_BYTES } from '../../../../broker/log/segment/time-index.ts';
import { decrementSequence } from '../../../../common/record/record.ts';
import { RecordBatch } from '../../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../../common/runtime/runtime.ts';
import { batchesInFile } from '../common/log-file-reader.ts';
import { UnreadableBatchError } from '../../../../common/record/unreadable-batch.ts';

/** An index file and the log file of its segment. */
export interface IndexInput {
  readonly bytes: Buffer;
  readonly baseOffset: Int64;
  readonly log: DiskFile;
}

export interface OffsetEntry {
  readonly offset: Int64;
  readonly position: number;
  /** The last offset of the batch at the entry's position; `undefined` if there is no batch. */
  readonly found: Int64 | undefined;
}

/** Yields the entries of an offset index. The zeros at the end of a preallocated file are not entries. */
export function* offsetEntries({
  bytes,
  baseOffset,
  log,
}: IndexInput): Generator<OffsetEntry, void, undefined> {
  for (const { offset, position } of rawOffsetEntries(bytes, baseOffset)) {
    const [first] = take(batchesInFile(log, position), 1);
    yield { offset, position, found: first && lastOffsetOf(first.batch) };
  }
}

function* rawOffsetEntries(
  bytes: Buffer,
  baseOffset: Int64,
): Generator<{ readonly offset: Int64; readonly position: number }, void, undefined> {
  for (let at = 0; at + OFFSET_INDEX_ENTRY_BYTES <= bytes.length; at += OFFSET_INDEX_ENTRY_BYTES) {
    const relative = bytes.readInt32BE(at);
    if (relative === 0 && at > 0) return;
    yield { offset: add64(baseOffset, relative), position: bytes.readInt32BE(at + 4) };
  }
}

function lastOffsetOf(batch: RecordBatch | { readonly offset: Int64 }): Int64 {
  return batch instanceof RecordBatch ? batch.lastOffset : batch.offset;
}

function take<T>(items: Iterable<T>, count: number): T[] {
  const taken: T[] = [];
  for (const item of items) {
    if (taken.length >= count) break;
    taken.push(item);
    if (taken.length >= count) break;
  }
  return taken;
}

export interface TimeEntry {
  readonly timestamp: Int64;
  readonly offset: Int64;
  /** The last offset of the first batch that reaches the entry's offset; -1 if there is none. */
  readonly foundOffset: Int64;
  /** The largest timestamp of the batch at `foundOffset`. */
  readonly foundTimestamp: Int64;
}

/** The entries of a time index. `offsets` is the offset index of the same segment, which says where to look. */
export function* timeEntries(input: IndexInput, offsets: Buffer): Generator<TimeEntry, void, undefined> {
  const { bytes, baseOffset, log } = input;
  const places = [...rawOffsetEntries(offsets, baseOffset)];
  for (let at = 0; at + TIME_INDEX_ENTRY_BYTES <= bytes.length; at += TIME_INDEX_ENTRY_BYTES) {
    const relative = bytes.readInt32BE(at + 8);
    if (relative === 0 && at > 0) return;
    const offset = add64(baseOffset, relative);
    const start = places.findLast(place => place.offset <= offset)?.position ?? 0;
    let found: { readonly offset: Int64; readonly timestamp: Int64 } | undefined;
    for (const { batch } of batchesInFile(log, start)) {
      const last = lastOffsetOf(batch);
      if (last < offset) continue;
      const timestamp = batch instanceof RecordBatch ? latestOf(batch) : batch.timestamp;
      found = { offset: last, timestamp };
      break;
    }
    const { offset: foundOffset = -1, timestamp: foundTimestamp = -1 } = found ?? {};
    yield { timestamp: readInt64(bytes, at), offset, foundOffset, foundTimestamp };
  }
}

function latestOf(batch: RecordBatch): Int64 {
  let latest: Int64 = -1;
  try {
    for (const { timestamp } of batch.records()) if (timestamp > latest) latest = timestamp;
  } catch (error) {
    if (!(error instanceof UnreadableBatchError)) throw error;
    // The index was built from the header.
    return batch.maxTimestamp;
  }
  return latest;
}

const ABORTED_BYTES = 34;

/** The lines for a file of aborted transactions. */
export function* abortedLines(bytes: Buffer): Generator<string, void, undefined> {
  for (let at = 0; at + ABORTED_BYTES <= bytes.length; at += ABORTED_BYTES) {
    const [producerId, first, last, stable] = [2, 10, 18, 26].map(place => readInt64(bytes, at + place));
    yield `version: ${bytes.readInt16BE(at)} producerId: ${producerId} firstOffset: ${first} lastOffset: ${last} ` +
      `lastStableOffset: ${stable}`;
  }
}

/** Returns the lines for a producer snapshot, or the reason why it cannot be read. */
export function producerLines(bytes: Buffer): {
  readonly lines: readonly string[];
  readonly problem?: string;
} {
  try {
    const lines = ProducerSnapshotFile.parse(bytes).map(entry => {
      const { producerId, producerEpoch, coordinatorEpoch, currentTxnFirstOffset: first, lastBatch } = entry;
      const open = first === undefined ? 'OptionalLong.empty' : `OptionalLong[${first}]`;
      const state =
        `producerId: ${producerId} producerEpoch: ${producerEpoch} coordinatorEpoch: ${coordinatorEpoch} ` +
        `currentTxnFirstOffset: ${open} lastTimestamp: ${entry.lastTimestamp} `;
      if (lastBatch === undefined) return state;
      const { lastSequence, lastOffset, offsetDelta, timestamp } = lastBatch;
      const firstSequence = decrementSequence(lastSequence, offsetDelta);
      return (
        `${state}firstSequence: ${firstSequence} lastSequence: ${lastSequence} lastOffset: ${lastOffset} ` +
        `offsetDelta: ${offsetDelta} timestamp: ${timestamp}`
      );
    });
    return { lines };
  } catch (error) {
    if (!(error instanceof CorruptSnapshotError)) throw error;
    return { lines: [], problem: error.message };
  }
}

import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import {
  ATTRIBUTES_POSITION,
  BATCH_LENGTH_POSITION,
  COMPRESSION_MASK,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
  RECORD_COUNT_POSITION,
  RecordBatch,
} from '../../common/record/record-batch.ts';
import type { Executor } from '../../common/runtime/runtime.ts';
import { type UnreadableBatch, UnreadableBatchError } from '../../common/record/unreadable-batch.ts';
import { plainBytes } from './record-keys.ts';
import type { ShareLog } from './share-log.ts';

/** The name under which {@link selectRecords} is registered with `Executor.run`. */
export const SELECT_RECORDS_TASK = 'select-records';

/** The location from which a worker imports the task. */
export const SELECT_RECORDS_TASK_LOCATION = {
  module: import.meta.url,
  export: 'selectRecords',
} as const;

/** One selector decompresses at most this much on the event loop, bytes. Further batches go to a worker. */
const INLINE_BYTES = 1024 * 1024;

/** Offsets relative to the base offset of a batch. Both ends are inclusive. */
export interface DeltaRange {
  readonly first: number;
  readonly last: number;
}

interface Selection {
  readonly batch: Uint8Array;
  readonly ranges: readonly DeltaRange[];
  readonly maxBytes: number;
  /** The most bytes to which the batch is decompressed. */
  readonly maxBatchBytes: number;
}

/** The bytes of the copy; `undefined` if the batch is corrupt. */
type Selected = Uint8Array | UnreadableBatch | undefined;

/** Copies single records out of the batches of one read. */
export class RecordSelector {
  private readonly executor: Executor;
  private readonly unreadable: ShareLog['unreadable'];
  private decompressedBytes = 0;

  constructor(executor: Executor, { unreadable }: Pick<ShareLog, 'unreadable'>) {
    this.executor = executor;
    this.unreadable = unreadable;
  }

  /**
   * Returns an uncompressed copy of `batch` with only the records in `ranges`, which ascend; `undefined` if the batch is
   * corrupt or unreadable. Offsets, timestamps and sequences stay, as in a compacted batch. If the records exceed `maxBytes`, the copy
   * ends with the record that reaches this size, and so does its `lastOffset`.
   */
  async select(
    batch: RecordBatch,
    ranges: readonly DeltaRange[],
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<RecordBatch | undefined> {
    if (batch.isCompressed) this.decompressedBytes += plainBytes(batch);
    const isInline = !batch.isCompressed || this.decompressedBytes <= INLINE_BYTES;
    // The worker gets a copy, because a view would send its whole underlying buffer.
    const selected = isInline
      ? selectRecords({ batch: batch.bytes, ranges, maxBytes, maxBatchBytes: INLINE_BYTES })
      : ((await this.executor.run(SELECT_RECORDS_TASK, {
          batch: new Uint8Array(batch.bytes),
          ranges,
          maxBytes,
          maxBatchBytes: this.unreadable.maxBytes,
        })) as Selected);
    if (selected instanceof Uint8Array) return batchIn(selected);
    if (selected !== undefined) this.unreadable.report(selected);
    return undefined;
  }
}

/** See {@link RecordSelector.select}. The codecs must be loaded. */
export function selectRecords({ batch: bytes, ranges, maxBytes, maxBatchBytes }: Selection): Selected {
  const batch = batchIn(bytes);
  // The copy gets a new checksum, which would hide the corruption.
  if (!batch.isValid()) return undefined;
  const parts = [batch.buffer.subarray(0, RECORD_BATCH_OVERHEAD)];
  let size = RECORD_BATCH_OVERHEAD;
  let { lastOffsetDelta } = batch;
  try {
    const cursor = batch.cursor(maxBatchBytes);
    for (let at = 0; !cursor.done && at < ranges.length;) {
      cursor.next();
      while (at < ranges.length && ranges[at]!.last < cursor.offsetDelta) at++;
      if (at === ranges.length || cursor.offsetDelta < ranges[at]!.first) continue;
      parts.push(cursor.buffer.subarray(cursor.start, cursor.position));
      size += cursor.position - cursor.start;
      if (size < maxBytes) continue;
      lastOffsetDelta = cursor.offsetDelta;
      break;
    }
  } catch (error) {
    if (error instanceof UnreadableBatchError) return error.batch;
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
  const copy = Buffer.concat(parts, size);
  copy.writeInt32BE(size - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
  copy.writeInt16BE(batch.attributes & ~COMPRESSION_MASK, ATTRIBUTES_POSITION);
  copy.writeInt32BE(lastOffsetDelta, LAST_OFFSET_DELTA_POSITION);
  copy.writeInt32BE(parts.length - 1, RECORD_COUNT_POSITION);
  new RecordBatch(copy).updateCrc();
  return copy;
}

function batchIn(bytes: Uint8Array): RecordBatch {
  return new RecordBatch(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
}

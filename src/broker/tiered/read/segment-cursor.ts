import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { add64, type Offset } from '../../../common/base/int64.ts';
import { isConsistent, successorOf } from '../../log/segment/batch-scanner.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  type RecordBatch,
} from '../../../common/record/record-batch.ts';
import { storedBatchAt } from '../../../common/record/stored-batch.ts';
import { epochAt } from '../lineage.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { StoreError } from '../store/object-store.ts';
import { positionBelow } from './remote-indexes.ts';
import type { RemoteReader } from './remote-reader.ts';

/** A larger length counts as corruption, so that a flipped bit allocates no gigabyte. */
const BATCH_BYTES_MAX = 256 * 1024 * 1024;

/** Fewer bytes are not worth a request of their own. An offset can be this far behind its index entry. */
export const STEP_BYTES_MIN = 64 * 1024;

/** The start of a batch in a remote segment. */
export interface SegmentPlace {
  readonly position: number;
  /** The lowest base offset that the batch may have. */
  readonly offset: Offset;
}

/** Consecutive batches that have passed all checks. */
export interface CheckedBatches {
  /** Holds the batches. The caller releases it. */
  readonly memory: MemoryReference;
  /** The position in the segment of the first byte of `memory`. */
  readonly position: number;
  /** At least one. */
  readonly batches: readonly RecordBatch[];
}

/** Provides the bytes of a segment, and the error that names it as corrupt. */
type SegmentSource = Pick<RemoteReader, 'bytesOf' | 'corrupt'>;

/** Reads the batches of one remote segment in order, and checks each. Methods reject with `StoreError`. */
export class SegmentCursor {
  private readonly reader: SegmentSource;
  private readonly segment: RemoteSegment;
  private place: SegmentPlace;

  constructor(reader: SegmentSource, segment: RemoteSegment, place?: SegmentPlace) {
    this.reader = reader;
    this.segment = segment;
    this.place = place ?? { position: 0, offset: segment.startOffset };
  }

  /**
   * Returns a cursor a little before `offset`. If the index is of no use, the cursor is at the start of the segment.
   */
  static async before(reader: RemoteReader, segment: RemoteSegment, offset: Offset): Promise<SegmentCursor> {
    try {
      const position = offset > segment.startOffset ? await positionBelow(reader, segment, offset) : 0;
      if (position === 0) return new SegmentCursor(reader, segment);
      // One request gets the header of the batch and, if the batch is small, its records.
      (
        await reader.bytesOf(segment, position, Math.min(STEP_BYTES_MIN, segment.sizeInBytes - position))
      ).release();
      // No checksum covers the base offset of the batch at `position`. It is not served, and it vouches for the next
      // one.
      const cursor = new SegmentCursor(reader, segment, { position, offset: segment.startOffset });
      (await cursor.next(0))?.memory.release();
      if (cursor.place.offset <= offset) return cursor;
      reader.forget(segment);
    } catch (error) {
      if (!(error instanceof StoreError) || error.failure !== 'corrupt') throw error;
    }
    return new SegmentCursor(reader, segment);
  }

  /**
   * Returns the whole batches among the next `bytes`, or else the next batch; `undefined` at the end of the segment. If
   * one is corrupt, it returns those before it, and the next call rejects.
   */
  async next(bytes: number): Promise<CheckedBatches | undefined> {
    const { reader, segment } = this;
    const { position } = this.place;
    const left = segment.sizeInBytes - position;
    if (left <= 0) return undefined;
    for (let wanted = bytes; ;) {
      // The base offset of the following batch helps to check the last one.
      const memory = await reader.bytesOf(
        segment,
        position,
        Math.min(wanted + HEADER_SIZE_UP_TO_MAGIC, left),
      );
      const batches: RecordBatch[] = [];
      try {
        this.check(memory.bytes, memory.bytes.length === left, batches);
        if (batches.length === 0) wanted = sizeOfFirst(memory.bytes, wanted, left);
      } catch (error) {
        if (!(error instanceof MalformedError)) throw error;
        if (batches.length === 0)
          throw await reader.corrupt(segment, `at position ${position}, ${error.message}`);
      }
      const last = batches.at(-1);
      if (last !== undefined) {
        this.place = { position: position + last.end, offset: last.nextOffset };
        return { memory, position, batches };
      }
      memory.release();
    }
  }

  /** Adds the batches of `bytes` to `checked`. Throws `MalformedError` at the first corrupt one. */
  private check(bytes: Buffer, isToEnd: boolean, checked: RecordBatch[]): void {
    const { endOffset, epochs } = this.segment;
    const end = isToEnd ? bytes.length : bytes.length - HEADER_SIZE_UP_TO_MAGIC;
    const order = new OffsetOrder(this.place.offset, add64(endOffset, 1));
    for (
      let batch = storedBatchAt(bytes, 0, end);
      batch !== undefined;
      batch = storedBatchAt(bytes, batch.end, end)
    ) {
      if (!batch.isValid()) throw new MalformedError('the checksum of a batch is wrong');
      // The checksum covers neither the base offset nor the leader epoch.
      const { baseOffset, partitionLeaderEpoch: epoch } = batch;
      if (!isConsistent(batch) || !order.accept(batch, successorOf(batch)))
        throw new MalformedError(`a batch has the offset ${baseOffset}, which is out of order`);
      // A batch with a lower epoch is served: a log that has lost its file of epochs can have one.
      if (epoch < -1 || epoch > (epochAt(epochs, baseOffset) ?? epoch))
        throw new MalformedError(`the batch at offset ${baseOffset} has the wrong leader epoch ${epoch}`);
      checked.push(batch);
    }
  }
}

/**
 * The size of the batch at the start of `bytes`, which did not fit into `tried` bytes. The segment has `left` bytes.
 */
function sizeOfFirst(bytes: Buffer, tried: number, left: number): number {
  const size = left < HEADER_SIZE_UP_TO_MAGIC ? 0 : bytes.readInt32BE(BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
  if (size > tried && size <= Math.min(left, BATCH_BYTES_MAX) && bytes.length < left) return size;
  throw new MalformedError(`a batch of ${size} bytes does not fit into the segment, which has ${left} left`);
}

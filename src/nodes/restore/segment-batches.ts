import { MalformedError } from '../../base/byte-reader.ts';
import type { Offset } from '../../base/int64.ts';
import { BATCH_LENGTH_POSITION, LOG_OVERHEAD, type RecordBatch } from '../../record/record-batch.ts';
import { storedBatchAt } from '../../record/stored-batch.ts';
import type { SegmentStore } from '../../tiered/layout/segment-store.ts';
import { epochAt } from '../../tiered/lineage.ts';
import type { RemoteSegment } from '../../tiered/remote-segment.ts';
import { StoreError } from '../../tiered/store/object-store.ts';

const READ_BYTES = 4 * 1024 * 1024;

/**
 * Downloads all batches of a remote segment, and checks their checksums, offsets and leader epochs. The batches stay
 * valid. Rejects with `StoreError`, whose failure is `damaged` if a check fails.
 */
export async function* checkedBatchesOf(
  store: SegmentStore,
  segment: RemoteSegment,
): AsyncGenerator<RecordBatch, void, undefined> {
  const { sizeInBytes } = segment;
  const open = await store.open(segment);
  let nextOffset = segment.startOffset;
  let position = 0;
  try {
    for (let wanted = READ_BYTES; position < sizeInBytes; ) {
      const bytes = Buffer.allocUnsafeSlow(Math.min(wanted, sizeInBytes - position));
      await open.read(bytes, position);
      let end = 0;
      for (let batch = storedBatchAt(bytes, 0); batch !== undefined; batch = storedBatchAt(bytes, end)) {
        check(batch, segment, nextOffset);
        yield batch;
        nextOffset = batch.nextOffset;
        position += batch.sizeInBytes;
        end = batch.end;
      }
      wanted = end > 0 ? READ_BYTES : sizeOfLargeBatch(bytes, sizeInBytes - position);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw new StoreError('damaged', `${open.name} is damaged at byte ${position}: ${error.message}`);
  }
}

/** The size of the batch that `start` has only a part of. */
function sizeOfLargeBatch(start: Buffer, bytesLeft: number): number {
  const size = start.length < LOG_OVERHEAD ? 0 : LOG_OVERHEAD + start.readInt32BE(BATCH_LENGTH_POSITION);
  if (size <= start.length || size > bytesLeft)
    throw new MalformedError('a batch does not fit into the segment');
  return size;
}

/** The checksum of a batch covers neither its offset nor its leader epoch. */
function check(batch: RecordBatch, { endOffset, epochs }: RemoteSegment, nextOffset: Offset): void {
  if (!batch.isValid()) throw new MalformedError('the checksum of a batch is wrong');
  const { baseOffset, lastOffset, partitionLeaderEpoch: epoch } = batch;
  if (baseOffset < nextOffset || lastOffset > endOffset)
    throw new MalformedError(`a batch has the offset ${baseOffset}, which is out of order`);
  if (epoch !== -1 && epoch !== (epochAt(epochs, lastOffset) ?? epoch))
    throw new MalformedError(`the batch at offset ${baseOffset} has the wrong leader epoch ${epoch}`);
}

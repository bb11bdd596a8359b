import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { SegmentStore } from '../../../broker/tiered/layout/segment-store.ts';
import { epochAt } from '../../../broker/tiered/lineage.ts';
import { SegmentCursor } from '../../../broker/tiered/read/segment-cursor.ts';
import type { RemoteSegment } from '../../../broker/tiered/remote-segment.ts';
import { StoreError } from '../../../broker/tiered/store/object-store.ts';

const READ_BYTES = 4 * 1024 * 1024;

/**
 * Downloads all batches of a remote segment, and checks their checksums, offsets and leader epochs. The batches stay
 * valid. Rejects with `StoreError`, whose failure is `corrupt` if a check fails.
 */
export async function* checkedBatchesOf(
  store: SegmentStore,
  segment: RemoteSegment,
): AsyncGenerator<RecordBatch, void, undefined> {
  const open = await store.open(segment);
  const corrupt = async (_: RemoteSegment, problem: string): Promise<StoreError> =>
    new StoreError('corrupt', `${open.name} is corrupt: ${problem}`);
  const bytesOf = async (_: RemoteSegment, position: number, length: number): Promise<MemoryReference> => {
    const bytes = Buffer.allocUnsafeSlow(length);
    await open.read(bytes, position);
    return new MemoryReference(bytes);
  };
  const cursor = new SegmentCursor({ bytesOf, corrupt }, segment);
  for (let read = await cursor.next(READ_BYTES); read !== undefined; read = await cursor.next(READ_BYTES)) {
    for (const batch of read.batches) {
      // The cursor lets a lower epoch pass, so that consumers get the records. A restore reports it.
      const { baseOffset, lastOffset, partitionLeaderEpoch: epoch } = batch;
      if (epoch !== -1 && epoch !== (epochAt(segment.epochs, lastOffset) ?? epoch))
        throw await corrupt(segment, `the batch at offset ${baseOffset} has the wrong leader epoch ${epoch}`);
      yield batch;
    }
  }
}

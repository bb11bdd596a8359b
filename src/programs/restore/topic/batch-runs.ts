import { RESTORE_BATCHES_MAX } from '../../../common/protocol/messages/30003-restore-partition.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';

/** The simulator lowers it, so that its small logs take many requests. */
export const runSize = { bytes: 1024 * 1024 };

/** Divides batches into runs that fit into one request each. */
export async function* batchRuns(batches: AsyncIterable<RecordBatch>): AsyncGenerator<RecordBatch[]> {
  let run: RecordBatch[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    if (run.length === RESTORE_BATCHES_MAX || (run.length > 0 && bytes + batch.sizeInBytes > runSize.bytes)) {
      yield run;
      [run, bytes] = [[], 0];
    }
    run.push(batch);
    bytes += batch.sizeInBytes;
  }
  if (run.length > 0) yield run;
}

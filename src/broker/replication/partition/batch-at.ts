import type { Offset } from '../../../common/base/int64.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** Reads the batch that has `offset`, or the next one. Rejects with the errors of `UnifiedLog.read`. */
export async function batchAt(log: UnifiedLog, offset: Offset): Promise<RecordBatch | undefined> {
  for (;;) {
    const { slices, pending } = log.read(offset, 1, 'logEnd', true);
    if (pending !== undefined) await pending;
    else return slices[0] && RecordBatch.at(await slices[0].load({ kind: 'urgent', name: 'batch' }), 0);
  }
}

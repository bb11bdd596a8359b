import type { Int64 } from '../../../src/common/base/int64.ts';
import type { FetchResponse } from '../../../src/common/protocol/messages/01-fetch.ts';
import type { Infer } from '../../../src/common/protocol/schema.ts';
import { ControlRecordType, controlRecordTypeId } from '../../../src/common/record/control-records.ts';
import type { RecordBatch } from '../../../src/common/record/record-batch.ts';

export type FetchedPartition = Infer<typeof FetchResponse>['responses'][number]['partitions'][number];

/** Returns a function that takes the batches of one response in order, and tells whether an application gets each. */
export function committedFilter(
  transactions: FetchedPartition['abortedTransactions'],
): (batch: RecordBatch) => boolean {
  const aborted = [...(transactions ?? [])].sort((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1));
  const abortedProducers = new Set<Int64>();
  return batch => {
    while (aborted.length > 0 && aborted[0]!.firstOffset <= batch.lastOffset)
      abortedProducers.add(aborted.shift()!.producerId);
    if (!batch.isControlBatch) return !batch.isTransactional || !abortedProducers.has(batch.producerId);
    if (isAbort(batch)) abortedProducers.delete(batch.producerId);
    return false;
  };
}

function isAbort(batch: RecordBatch): boolean {
  for (const { key } of batch.records()) return controlRecordTypeId(key) === ControlRecordType.ABORT;
  return false;
}

import { groupRecordSerde } from '../../../broker/coordinator/group/records/group-records.ts';
import { topicPartitionKey } from '../../../broker/log/format/topic-partition.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import { CLOCK_SKEW_MS } from './transaction-cut.ts';

/**
 * Finds the transactions that have read records which the restore lacks, by the consumer offsets in them. Their results
 * must not stay: the input's producer may send those records again.
 */
export class LostInputs {
  private readonly inputs: ReadonlyMap<string, PartitionPlan>;
  private readonly serde = groupRecordSerde(() => 0);

  /** The cut does not go back for partitions whose backup is from before `oldestMs`. */
  constructor(plans: readonly PartitionPlan[], oldestMs: number) {
    const current = plans.filter(
      ({ coverage, capturedMs }) => coverage === 'covered' && capturedMs >= oldestMs,
    );
    this.inputs = new Map(current.map(plan => [plan.name, plan]));
  }

  /** Whether a batch of the partition `offsets` of `__consumer_offsets` commits an offset beyond a restored end. */
  isAhead(offsets: PartitionPlan, batch: RecordBatch): boolean {
    if (!batch.isTransactional || batch.isControlBatch) return false;
    for (const { key, value } of batch.records()) {
      const record = key === null ? undefined : this.serde.deserialize(key, value);
      if (record?.type !== 'offset-commit' || record.value === null) continue;
      const input = this.inputs.get(topicPartitionKey(record.key));
      // One round captures its partitions at one moment. There such an offset is only the application's choice.
      if (input === undefined || input.capturedMs === offsets.capturedMs) continue;
      if (record.value.offset > input.endOffset && batch.maxTimestamp >= input.capturedMs - CLOCK_SKEW_MS)
        return true;
    }
    return false;
  }
}

import { add64, diff64, min64, type Offset, writeInt64 } from '../../../../common/base/int64.ts';
import { ToolError } from '../../../../common/base/tool-error.ts';
import {
  RESTORE_BATCHES_MAX,
  RESTORE_OFFSETS_MAX,
} from '../../../../common/protocol/messages/30003-restore-partition.ts';
import {
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  TimestampType,
} from '../../../../common/record/record.ts';
import {
  ATTRIBUTES_POSITION,
  BASE_SEQUENCE_POSITION,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RecordBatch,
  TRANSACTIONAL_MASK,
} from '../../../../common/record/record-batch.ts';
import { ControlRecordType, encodeControlRecord } from '../../../../common/record/control-records.ts';
import { RecordBatchBuilder } from '../../../../common/record/record-batch-builder.ts';
import { inFormatV2 } from '../../../../common/record/stored-batch.ts';
import { REGISTRY_PRODUCER_ID } from '../../../../common/schemas/topic/topic-records.ts';

/** The simulator lowers it, so that its small logs take many requests. */
export const runSize = { bytes: 1024 * 1024 };

/** The batches of a restored log in [`from`, `to`), in runs that fit into one request each. */
export async function* batchRuns(
  committed: AsyncIterable<RecordBatch>,
  from: Offset,
  to: Offset,
): AsyncGenerator<RecordBatch[]> {
  let run: RecordBatch[] = [];
  let bytes = 0;
  for await (const batch of withoutGaps(committed, from, to)) {
    const isFull = run.length === RESTORE_BATCHES_MAX || bytes + batch.sizeInBytes > runSize.bytes;
    if (run.length > 0 && (isFull || diff64(batch.nextOffset, run[0]!.baseOffset) > RESTORE_OFFSETS_MAX)) {
      yield run;
      [run, bytes] = [[], 0];
    }
    run.push(batch);
    bytes += batch.sizeInBytes;
  }
  if (run.length > 0) yield run;
}

/**
 * Covers the offsets without a record, because a broker would take a gap in an uncompacted log for corruption. Each
 * filler ends with a commit marker of no producer: kafkajs does not get past a response that has only an empty batch.
 */
async function* withoutGaps(
  committed: AsyncIterable<RecordBatch>,
  from: Offset,
  to: Offset,
): AsyncGenerator<RecordBatch> {
  let next = from;
  let last: RecordBatch | undefined;
  function* fillUpTo(end: Offset): Generator<RecordBatch> {
    // In a topic with a delay, a batch with CreateTime would make all earlier ones due.
    const timestampType = last?.timestampType ?? TimestampType.LOG_APPEND_TIME;
    const timestamp = last?.maxTimestamp ?? NO_TIMESTAMP;
    while (next < end) {
      const baseOffset = next;
      next = min64(end, add64(next, RESTORE_OFFSETS_MAX));
      const options = { baseOffset, timestampType, logAppendTime: timestamp, isControlBatch: true };
      const marker = encodeControlRecord({ type: ControlRecordType.COMMIT, coordinatorEpoch: 0 });
      yield new RecordBatch(
        new RecordBatchBuilder(options).append({ timestamp, ...marker }, add64(next, -1)).build(),
      );
    }
  }
  for await (const stored of committed) {
    if (stored.lastOffset < next) continue;
    const batch = withoutProducer(inFormatV2(stored));
    if (batch.baseOffset < next) throw new ToolError(`the backup has overlapping batches at offset ${next}`);
    yield* fillUpTo(batch.baseOffset);
    yield batch;
    [last, next] = [batch, batch.nextOffset];
  }
  yield* fillUpTo(to);
}

/**
 * A copy that belongs to no producer or transaction. A running producer with the same id, also one of another cluster,
 * would have its records refused or taken for duplicates. The registry's id stays, because its readers need the sequences.
 */
function withoutProducer(batch: RecordBatch): RecordBatch {
  const bytes = Buffer.from(batch.bytes);
  const copy = new RecordBatch(bytes);
  if (!batch.hasProducerId || batch.producerId === REGISTRY_PRODUCER_ID) return copy;
  if (!batch.isValid())
    throw new ToolError(`the batch at offset ${batch.baseOffset} is corrupt in the backup`);
  bytes.writeInt16BE(batch.attributes & ~TRANSACTIONAL_MASK, ATTRIBUTES_POSITION);
  writeInt64(bytes, PRODUCER_ID_POSITION, NO_PRODUCER_ID);
  bytes.writeInt16BE(NO_PRODUCER_EPOCH, PRODUCER_EPOCH_POSITION);
  bytes.writeInt32BE(NO_SEQUENCE, BASE_SEQUENCE_POSITION);
  copy.updateCrc();
  return copy;
}

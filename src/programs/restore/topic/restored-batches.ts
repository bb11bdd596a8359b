import { add64, diff64, type Offset, writeInt64 } from '../../../common/base/int64.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { foreignProducerId } from '../../../common/record/foreign-producer.ts';
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from '../../../common/record/record.ts';
import {
  BASE_SEQUENCE_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { inFormatV2 } from '../../../common/record/stored-batch.ts';
import { REGISTRY_PRODUCER_ID } from '../../../common/schemas/topic/topic-records.ts';
import { foreignMarker, type Producer, stamped } from '../../../common/record/transaction-marker.ts';
import { afterCut } from '../cut/cut-markers.ts';
import type { PartitionCut } from '../cut/transaction-cut.ts';

const OFFSET_DELTA_MAX = 0x7fff_fffe;

/** How the restored partition differs from its backup. */
export interface CopyRules {
  readonly cut: PartitionCut | undefined;
  /** See {@link foreignProducerId}. */
  readonly producerMask: number;
  /** The time of added markers. It comes from the backup, so that every run writes the same bytes. */
  readonly timeMs: number;
  readonly isDelayed: boolean;
}

/** The batches that continue a restored log at `from`. The last one ends at `to`. None is added, so gaps stay gaps. */
export async function* restoredBatches(
  backedUp: AsyncIterable<RecordBatch>,
  from: Offset,
  to: Offset,
  { cut, producerMask }: CopyRules,
): AsyncGenerator<RecordBatch> {
  let last: RecordBatch | undefined;
  for await (const stored of backedUp) {
    // Earlier releases have filled the gaps of restored topics with markers of no producer.
    if (stored.isControlBatch && !stored.hasProducerId) continue;
    if (!stored.isValid())
      throw new ToolError(`the batch at offset ${stored.baseOffset} is corrupt in the backup`);
    const batch = withOtherProducer(afterCut(inFormatV2(stored), cut), producerMask);
    if (batch.baseOffset < (last?.nextOffset ?? from) || batch.nextOffset > to)
      throw new ToolError(`the backup has overlapping batches at offset ${batch.baseOffset}`);
    if (last !== undefined) yield last;
    last = batch;
  }
  if (last !== undefined) yield endingAt(last, to);
}

/** The markers that end the open transactions of a restored log, from its end offset on. */
export function closingMarkers(
  open: readonly Producer[],
  endOffset: Offset,
  { cut, producerMask, timeMs, isDelayed }: CopyRules,
): RecordBatch[] {
  const commits = new Map(
    [...(cut?.commits ?? [])].map(([id, epoch]) => [foreignProducerId(id, producerMask), epoch]),
  );
  return open.map((producer, slot) => {
    const bytes = foreignMarker(
      producer,
      commits.get(producer.producerId) === producer.producerEpoch,
      timeMs,
    );
    const batch = new RecordBatch(isDelayed ? stamped(bytes) : bytes);
    batch.setBaseOffset(add64(endOffset, slot));
    return batch;
  });
}

/**
 * A copy that no running producer can take for its own. Only a transaction needs a producer id. The registry's id
 * stays, because its readers need the sequences.
 */
function withOtherProducer(batch: RecordBatch, mask: number): RecordBatch {
  const bytes = Buffer.from(batch.bytes);
  const copy = new RecordBatch(bytes);
  if (!batch.hasProducerId || batch.producerId === REGISTRY_PRODUCER_ID) return copy;
  if (batch.isTransactional)
    writeInt64(bytes, PRODUCER_ID_POSITION, foreignProducerId(batch.producerId, mask));
  else {
    writeInt64(bytes, PRODUCER_ID_POSITION, NO_PRODUCER_ID);
    bytes.writeInt16BE(NO_PRODUCER_EPOCH, PRODUCER_EPOCH_POSITION);
    bytes.writeInt32BE(NO_SEQUENCE, BASE_SEQUENCE_POSITION);
  }
  copy.updateCrc();
  return copy;
}

/**
 * If the backup lacks the last records, their offsets must not be given to new ones. So the last batch covers them, as
 * it would after their compaction. A marker has only one offset, and moves to the end.
 */
function endingAt(batch: RecordBatch, end: Offset): RecordBatch {
  if (batch.nextOffset === end) return batch;
  const lastOffset = add64(end, -1);
  const delta = diff64(lastOffset, batch.baseOffset);
  if (batch.isControlBatch) batch.setBaseOffset(lastOffset);
  else if (delta > OFFSET_DELTA_MAX)
    throw new ToolError(
      `the backup has no records from offset ${batch.nextOffset} to ${lastOffset}: restore an earlier point with --until`,
    );
  else {
    batch.bytes.writeInt32BE(delta, LAST_OFFSET_DELTA_POSITION);
    batch.updateCrc();
  }
  return batch;
}

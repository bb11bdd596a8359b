import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import { RecordBatchBuilder, emptyBatch } from '../../../common/record/record-batch-builder.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { epochAt } from '../../../broker/tiered/lineage.ts';
import type { OffsetCorrections } from './offset-corrections.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import type { ReplicaFiles } from './replica-files.ts';
import { foreignMarker, stamped } from '../../../common/record/transaction-marker.ts';
import { afterCut } from '../cut/cut-markers.ts';
import type { PartitionCut } from '../cut/transaction-cut.ts';
import { outcomeOf } from '../cut/transaction-history.ts';

const CORRECTIONS_PER_BATCH = 200;

export interface LogInput {
  readonly reader: PieceReader;
  readonly cut: PartitionCut | undefined;
  readonly corrections: OffsetCorrections | undefined;
  /** The time of the added batches. It comes from the backup, so that all machines write the same bytes. */
  readonly timeMs: number;
  /** The topic has a delay. A broker takes a batch with CreateTime for proof that all earlier ones are due. */
  readonly isDelayed?: boolean;
  onBytes(count: number): void;
}

/** Identifies a batch, for a comparison with the original. */
export interface BatchSample {
  readonly offset: Offset;
  readonly crc: number;
}

/**
 * Writes the records of a partition with the changes of the cut, ends all open transactions, and adds the corrections
 * of offsets. Resolves with the last batch of the original's records. Nothing is added to the copy of a mirror.
 */
export async function writeRestoredLog(
  plan: PartitionPlan,
  files: ReplicaFiles,
  { reader, cut, corrections, timeMs, isDelayed, onBytes }: LogInput,
): Promise<BatchSample | undefined> {
  /** The producer epochs of the open transactions. */
  const open = new Map<ProducerId, number>(
    plan.producers.flatMap(each =>
      each.currentTxnFirstOffset === undefined ? [] : [[each.producerId, each.producerEpoch]],
    ),
  );
  const added = (batch: Buffer): Buffer => (isDelayed ? stamped(batch) : batch);
  let last: BatchSample | undefined;
  for (const piece of plan.pieces) {
    for (const stored of storedBatchesOf(await reader.read(plan.name, piece, open.size > 0))) {
      if (stored.lastOffset < files.nextOffset) continue;
      const { producerId, producerEpoch } = stored;
      const batch = afterCut(stored, cut);
      files.add(batch);
      if (outcomeOf(batch) !== undefined) open.delete(producerId);
      else if (batch.isTransactional && !batch.isControlBatch) open.set(producerId, producerEpoch);
      if (!batch.isControlBatch) last = { offset: batch.lastOffset, crc: batch.crc };
      corrections?.take(batch);
    }
    await files.flush();
    onBytes(piece.sizeInBytes);
  }
  if (plan.isCopy) return last;
  if (files.nextOffset < plan.endOffset) {
    // The last records were compacted or are corrupt. Their offsets must not be given to new records.
    const lastOffset = add64(plan.endOffset, -1);
    files.append(
      added(emptyBatch({}, 0, timeMs)),
      lastOffset,
      epochAt(files.epochs.entries(), lastOffset) ?? 0,
    );
  }
  for (const [producerId, producerEpoch] of open) {
    const isCommit = cut?.commits.get(producerId) === producerEpoch;
    const batch = files.append(added(foreignMarker({ producerId, producerEpoch }, isCommit, timeMs)));
    corrections?.take(batch);
  }
  const records = corrections?.records() ?? [];
  while (records.length > 0) {
    const builder = new RecordBatchBuilder();
    for (const { key, value } of records.splice(0, CORRECTIONS_PER_BATCH))
      builder.append({ timestamp: timeMs, key, value });
    files.append(builder.build());
  }
  return last;
}

import type { Offset, ProducerId } from '../../../../common/base/int64.ts';
import type { RecordBatch } from '../../../../common/record/record-batch.ts';
import type { PartitionCut } from '../cut/transaction-cut.ts';
import { outcomeOf } from '../cut/transaction-history.ts';

/** The batches of a partition in the backup that end at or after an offset, in order. */
export type BatchSource = (from: Offset) => AsyncGenerator<RecordBatch>;

/**
 * The batches that a consumer with `read_committed` would get from the restored partition. A partition with
 * transactions is read twice, once ahead for the markers, so that no transaction has to fit into memory.
 */
export async function* committedBatches(
  source: BatchSource,
  from: Offset,
  cut: PartitionCut | undefined,
): AsyncGenerator<RecordBatch> {
  let outcomes: Outcomes | undefined;
  try {
    for await (const batch of source(from)) {
      if (batch.isControlBatch) continue;
      if (batch.isTransactional) {
        outcomes ??= new Outcomes(source(batch.baseOffset), cut);
        if (!(await outcomes.isCommitted(batch))) continue;
      }
      yield batch;
    }
  } finally {
    await outcomes?.close();
  }
}

interface Marker {
  readonly offset: Offset;
  readonly isCommit: boolean;
  next?: Marker;
}

/** Finds the marker that ends the transaction of a batch. Batches must be asked for in order. */
class Outcomes {
  private readonly ahead: ReturnType<BatchSource>;
  private readonly cut: PartitionCut | undefined;
  /** For each producer, a linked list of the markers that were read ahead. */
  private readonly markers = new Map<ProducerId, { first: Marker; last: Marker }>();

  constructor(ahead: ReturnType<BatchSource>, cut: PartitionCut | undefined) {
    this.ahead = ahead;
    this.cut = cut;
  }

  async isCommitted({ producerId, producerEpoch, baseOffset }: RecordBatch): Promise<boolean> {
    do {
      const list = this.markers.get(producerId);
      if (list === undefined || list.last.offset < baseOffset) continue;
      while (list.first.offset < baseOffset) list.first = list.first.next!;
      return list.first.isCommit;
    } while (await this.readAhead());
    return this.cut?.commits.get(producerId) === producerEpoch;
  }

  async close(): Promise<void> {
    await this.ahead.return(undefined);
  }

  /** Reads up to the next marker. Returns false at the end of the partition. */
  private async readAhead(): Promise<boolean> {
    for (let read = await this.ahead.next(); !read.done; read = await this.ahead.next()) {
      const batch = read.value;
      const outcome = outcomeOf(batch);
      if (outcome === undefined) continue;
      const { producerId, baseOffset: offset } = batch;
      const marker = { offset, isCommit: outcome === 'commit' && this.cut?.aborts.has(offset) !== true };
      const list = this.markers.get(producerId);
      if (list !== undefined) list.last.next = marker;
      this.markers.set(producerId, { first: list?.first ?? marker, last: marker });
      return true;
    }
    return false;
  }
}

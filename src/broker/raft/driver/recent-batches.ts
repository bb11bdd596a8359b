import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { CommittedBatch } from '../raft-client.ts';

/** The most memory of the batches. It has room for the largest batch that a controller writes. */
const BYTES_MAX = 16 * 1024 * 1024;
/** The memory of a decoded batch, and of the view of a record's value, beside their encoded bytes. */
const BATCH_OVERHEAD_BYTES = 400;
const RECORD_OVERHEAD_BYTES = 120;

/**
 * The decoded batches at the end of the log that some listener has not got yet, without a gap. If they need too much
 * memory, the oldest ones are dropped, and the listeners read those from the log. The newest one is never dropped for
 * that.
 */
export class RecentBatches {
  private kept: CommittedBatch[] = [];
  private bytes = 0;

  get batches(): readonly CommittedBatch[] {
    return this.kept;
  }

  /** Whether the batches begin at or below `offset`. */
  reachesBackTo(offset: Offset): boolean {
    return this.kept.length > 0 && this.kept[0]!.baseOffset <= offset;
  }

  add(batch: CommittedBatch): void {
    this.kept.push(batch);
    this.bytes += memoryOf(batch);
    // Dropping half of them at a time keeps the cost of an append constant.
    while (this.bytes > BYTES_MAX && this.kept.length > 1) this.remove(0, this.kept.length >> 1);
  }

  /** Removes the batches from `offset` on. */
  truncateTo(offset: Offset): void {
    this.remove(this.countBelow(offset), this.kept.length);
  }

  dropBelow(offset: Offset): void {
    this.remove(0, this.countBelow(offset));
  }

  private countBelow(offset: Offset): number {
    const { kept } = this;
    return countWhile(kept.length, slot => kept[slot]!.lastOffset < offset);
  }

  private remove(start: number, end: number): void {
    if (start < end) for (const batch of this.kept.splice(start, end - start)) this.bytes -= memoryOf(batch);
  }
}

function memoryOf({ sizeInBytes, records }: CommittedBatch): number {
  return sizeInBytes + BATCH_OVERHEAD_BYTES + records.length * RECORD_OVERHEAD_BYTES;
}

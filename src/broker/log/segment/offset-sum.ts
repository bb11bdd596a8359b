import { readInt32BE } from '../../../common/base/bytes/big-endian.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';

/**
 * A checksum of the base offsets of the first batches of a segment. No CRC covers a base offset, and one that has moved
 * within a gap contradicts no neighbour. All sums wrap at 32 bits.
 *
 * The checksum also identifies the batches that it describes. So an outdated one, from before the segment was
 * rewritten, is never taken for corruption.
 */
export interface OffsetSum {
  /** The batches end at this position. */
  bytes: number;
  /** The sum of the batches' weights, which are hashes of their CRCs and positions. */
  weights: number;
  /** The sum of the base offsets. */
  offsets: number;
  /** The sum of each base offset times its batch's weight. It shows which batch has moved. */
  products: number;
}

export function emptyOffsetSum(): OffsetSum {
  return { bytes: 0, weights: 0, offsets: 0, products: 0 };
}

function weightOf({ crc }: RecordBatch, position: number): number {
  const hash = Math.imul(crc ^ Math.imul(position, 0x9e37_79b1), 0x85eb_ca6b);
  return hash ^ (hash >>> 15);
}

/** Adds the batch at `position` to `sum`. Does nothing unless the batches of `sum` end there. */
export function addToOffsetSum(sum: OffsetSum, batch: RecordBatch, position: number): void {
  if (position !== sum.bytes) return;
  const weight = weightOf(batch, position);
  const offset = readInt32BE(batch.buffer, batch.position) ^ readInt32BE(batch.buffer, batch.position + 4);
  sum.bytes += batch.sizeInBytes;
  sum.weights = (sum.weights + weight) | 0;
  sum.offsets = (sum.offsets + offset) | 0;
  sum.products = (sum.products + Math.imul(offset, weight)) | 0;
}

/** `moved`: both sums describe the same batches, with different base offsets. `unrelated`: the batches differ. */
export function compareOffsetSums(one: OffsetSum, other: OffsetSum): 'same' | 'moved' | 'unrelated' {
  if (one.bytes !== other.bytes || one.weights !== other.weights) return 'unrelated';
  return one.offsets === other.offsets && one.products === other.products ? 'same' : 'moved';
}

/** Whether a move of the batch at `position` alone would turn the sum `recorded` into `found`. */
export function explainsMove(
  recorded: OffsetSum,
  found: OffsetSum,
  batch: RecordBatch,
  position: number,
): boolean {
  const product = Math.imul(found.offsets - recorded.offsets, weightOf(batch, position));
  return product === ((found.products - recorded.products) | 0);
}

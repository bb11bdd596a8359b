import type { RecordBatch } from '../../common/record/record-batch.ts';
import type { AcquiredRange } from './in-flight-records.ts';
import type { LogBatches } from './log-batches.ts';
import type { DeltaRange, RecordSelector } from './record-selector.ts';

/** Without key order, a batch is cut only if it has at least this size, bytes. */
const CUT_MIN_BYTES = 16_384;
/** Without key order, a batch is cut only if the fetch acquired less than this share of its offsets. */
const CUT_BELOW_SHARE = 0.25;

/**
 * Returns the batches to send for `acquired`. A partly acquired batch is cut down to the acquired records: always with
 * key order, and otherwise if that saves much. Whole batches are not copied, and adjacent ones stay in one buffer.
 */
export async function acquiredBytes(
  { batches, fetched }: LogBatches,
  acquired: readonly AcquiredRange[],
  ordersKeys: boolean,
  selector: RecordSelector,
): Promise<Buffer[]> {
  const sent: RecordBatch[] = [];
  let at = 0;
  for (let index = 0; index < batches.length; index++) {
    const batch = batches[index]!;
    const { first, last } = fetched[index]!;
    while (at < acquired.length && acquired[at]!.last < first) at++;
    const ranges: DeltaRange[] = [];
    let count = 0;
    for (let next = at; next < acquired.length && acquired[next]!.first <= last; next++) {
      const from = Math.max(acquired[next]!.first, first);
      const to = Math.min(acquired[next]!.last, last);
      ranges.push({ first: from - first, last: to - first });
      count += to - from + 1;
    }
    if (count === 0) continue;
    const share = count / (last - first + 1);
    const isCut = ordersKeys ? share < 1 : share < CUT_BELOW_SHARE && batch.sizeInBytes >= CUT_MIN_BYTES;
    // The records are acquired already. If the worker fails, the whole batch delivers them as well.
    const part = isCut ? await selector.select(batch, ranges).catch(() => undefined) : undefined;
    // The part is not compressed, so it can be larger than the whole batch.
    sent.push(part !== undefined && part.sizeInBytes < batch.sizeInBytes ? part : batch);
  }
  return joinNeighbours(sent);
}

function joinNeighbours(batches: readonly RecordBatch[]): Buffer[] {
  const chunks: { readonly buffer: Buffer; readonly start: number; end: number }[] = [];
  for (const { buffer, position, end } of batches) {
    const open = chunks.at(-1);
    if (open?.buffer === buffer && open.end === position) open.end = end;
    else chunks.push({ buffer, start: position, end });
  }
  return chunks.map(({ buffer, start, end }) => buffer.subarray(start, end));
}

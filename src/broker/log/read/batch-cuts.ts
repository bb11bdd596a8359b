import type { Offset } from '../../../common/base/int64.ts';
import { storedBatch } from '../../../common/record/stored-batch.ts';

/** The position in `records` of the first batch whose last offset is >= `offset`. */
export function skipBelow(records: Buffer, offset: Offset): number {
  let at = 0;
  while (at < records.length) {
    const batch = storedBatch(records, at);
    if (batch.lastOffset >= offset) return at;
    at = batch.end;
  }
  return at;
}

/**
 * The end position of the batches of `records` from `from` on that fit into `maxBytes` and whose last offset is below
 * `maxOffset`. With `firstWhole` the first batch may be larger than `maxBytes`.
 */
export function cutAt(
  records: Buffer,
  from: number,
  maxBytes: number,
  maxOffset: Offset,
  firstWhole: boolean,
): number {
  let end = from;
  while (end < records.length) {
    const batch = storedBatch(records, end);
    if (batch.lastOffset >= maxOffset) return end;
    if (batch.end - from > maxBytes && !(firstWhole && end === from)) return end;
    end = batch.end;
  }
  return end;
}

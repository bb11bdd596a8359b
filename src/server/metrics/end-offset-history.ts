import { diff64, type Offset } from '../../base/int64.ts';

const SAMPLES_MAX = 32;

interface Sample {
  readonly atMs: number;
  readonly endOffset: Offset;
}

/**
 * How far a partition was at some moments, so that an offset tells a time. Old samples are thinned out: the longer ago
 * something was, the less exactly is it known.
 */
export class EndOffsetHistory {
  private samples: Sample[] = [];

  get latest(): Offset | undefined {
    return this.samples.at(-1)?.endOffset;
  }

  /** Takes note of the end offset of the partition. `atMs`: a clock that does not go back. */
  add(endOffset: Offset, atMs: number): void {
    const { samples } = this;
    const last = samples.at(-1);
    // The log was cut.
    if (last !== undefined && endOffset < last.endOffset) samples.length = 0;
    // Of a time without new records the begin and the end are enough.
    else if (last?.endOffset === endOffset && samples.at(-2)?.endOffset === endOffset) samples.pop();
    samples.push({ atMs, endOffset });
    if (samples.length > SAMPLES_MAX)
      this.samples = samples.filter((_, index) => index % 2 === 0 || index > SAMPLES_MAX / 2);
  }

  /**
   * Returns when the record at `offset` was appended, at the earliest: the time of the first sample if that is not known.
   * `undefined` if the last sample does not have it.
   */
  appendedMs(offset: Offset): number | undefined {
    const { samples } = this;
    const index = samples.findIndex(({ endOffset }) => endOffset > offset);
    if (index < 0) return undefined;
    const after = samples[index]!;
    const before = samples[index - 1];
    if (before === undefined) return after.atMs;
    const share = diff64(offset, before.endOffset) / diff64(after.endOffset, before.endOffset);
    return before.atMs + share * (after.atMs - before.atMs);
  }
}

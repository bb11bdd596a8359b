import { diff64, type Offset } from '../../../common/base/int64.ts';

const SAMPLES_MAX = 32;

interface Sample {
  readonly atMs: number;
  readonly endOffset: Offset;
}

/**
 * Samples of a partition's end offset over time, used to estimate when an offset was appended. Old samples are thinned
 * out, so older estimates are less exact.
 */
export class EndOffsetHistory {
  private samples: Sample[] = [];

  get latest(): Offset | undefined {
    return this.samples.at(-1)?.endOffset;
  }

  /** Records the end offset of the partition. `atMs` must not decrease. */
  add(endOffset: Offset, atMs: number): void {
    const { samples } = this;
    const last = samples.at(-1);
    // The log was truncated.
    if (last !== undefined && endOffset < last.endOffset) samples.length = 0;
    // For a period without new records, the first and the last sample are enough.
    else if (last?.endOffset === endOffset && samples.at(-2)?.endOffset === endOffset) samples.pop();
    samples.push({ atMs, endOffset });
    if (samples.length > SAMPLES_MAX)
      this.samples = samples.filter((_, index) => index % 2 === 0 || index > SAMPLES_MAX / 2);
  }

  /**
   * Estimates when the record at `offset` was appended, by interpolating between two samples. Returns the time of the
   * first sample for an older record, and `undefined` for a record that is newer than the last sample.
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

/** Each power of two has this many buckets, so that a quantile is off by 3 percent at most. */
const STEPS = 16;
const STEP_BITS = 4;
const LONGEST_US = 0x7fff_ffff;
const LONGEST_MS = LONGEST_US / 1_000 - 1;
const BUCKETS = bucketOf(LONGEST_US) + 1;
/** The time after which a new window begins. Quantiles are those of the last one or two windows. */
const WINDOW_MS = 60_000;

/** The distribution of durations: the count and the sum of all, and quantiles of the last minute or two. */
export class LatencyHistogram {
  count = 0;
  /** In ms. */
  sum = 0;
  private window = new Uint32Array(BUCKETS);
  private windowCount = 0;
  private previous: Uint32Array | undefined;
  private begunMs = 0;

  /** Adds a duration in ms. Negative ones count as 0. */
  record(ms: number): void {
    this.count++;
    this.windowCount++;
    // Most parts of a request take no time.
    if (!(ms > 0)) {
      this.window[0]!++;
      return;
    }
    this.sum += ms;
    this.window[bucketOf(ms < LONGEST_MS ? (ms * 1_000 + 0.5) | 0 : LONGEST_US)]!++;
  }

  /**
   * Returns the durations in ms, below which the `shares` (0 to 1, ascending) of the recent durations are; 0 if there
   * never was one. `nowMs`: the monotonic clock. While nothing is recorded the last window stays.
   */
  quantiles(shares: readonly number[], nowMs: number): number[] {
    const { window, previous } = this;
    let total = 0;
    const counts = previous === undefined ? window : window.map((count, index) => count + previous[index]!);
    for (const count of counts) total += count;
    if (nowMs - this.begunMs > WINDOW_MS && this.windowCount > 0) {
      this.previous = window;
      this.window = new Uint32Array(BUCKETS);
      this.windowCount = 0;
      this.begunMs = nowMs;
    }
    let index = 0;
    let below = counts[0]!;
    return shares.map(share => {
      if (total === 0) return 0;
      while (below < share * total && index < BUCKETS - 1) below += counts[++index]!;
      return middleOf(index) / 1_000;
    });
  }

  /** The mean and the longest of the recent durations in ms, from the same windows as {@link quantiles}. */
  recent(nowMs: number): { readonly mean: number; readonly max: number } {
    let total = 0;
    let sumUs = 0;
    for (const counts of [this.window, this.previous ?? []]) {
      for (const [bucket, count] of counts.entries()) {
        total += count;
        sumUs += count * middleOf(bucket);
      }
    }
    return { mean: total === 0 ? 0 : sumUs / total / 1_000, max: this.quantiles([1], nowMs)[0]! };
  }
}

/**
 * The bucket of a duration in us: 0 to 15 have one each, above that a power of two has {@link STEPS}.
 */
function bucketOf(us: number): number {
  if (us < STEPS) return us;
  const exponent = 31 - Math.clz32(us);
  return ((exponent - STEP_BITS + 1) << STEP_BITS) + ((us >> (exponent - STEP_BITS)) & (STEPS - 1));
}

/** The middle of a bucket, in us. */
function middleOf(bucket: number): number {
  if (bucket < STEPS) return bucket;
  const width = 2 ** ((bucket >> STEP_BITS) - 1);
  return (STEPS + (bucket & (STEPS - 1)) + 0.5) * width - 0.5;
}

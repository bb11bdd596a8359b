/** A rate holds if the p99 of its trial is below this. */
export const P99_MS_MAX = 100;
/** A p99 above this shows a growing queue, and not a few stalls. */
const OVERLOAD_MS = 1_000;

export interface Trial {
  /** In records a second. */
  readonly rate: number;
  readonly p99Ms: number;
}

/** Rates in records a second. */
export interface SearchRange {
  readonly lowest: number;
  readonly first: number;
  readonly highest: number;
  /** The search ends when a rate has failed that is at most this many times a rate that has held. */
  readonly precision: number;
}

export interface Search<T extends Trial> {
  readonly trials: readonly T[];
  /** The highest rate that has held, if any has. */
  readonly held: T | undefined;
  /** The next higher rate that was tried. If there is none, the capacity lies beyond the range. */
  readonly failed: T | undefined;
}

const holds = ({ p99Ms }: Trial): boolean => p99Ms < P99_MS_MAX;

/**
 * Finds the highest rate that holds. It doubles the rate, and then bisects. Latency need not rise with the rate, because
 * batches grow and stalls come by chance, so the doubling ends only at an overload or at two failures in a row.
 */
export async function searchCapacity<T extends Trial>(
  { lowest, first, highest, precision }: SearchRange,
  tryRate: (rate: number) => Promise<T>,
): Promise<Search<T>> {
  const trials: T[] = [];
  for (let rate = first, failures = 0; rate <= highest && failures < 2; rate *= 2) {
    const trial = await tryRate(rate);
    trials.push(trial);
    if (trial.p99Ms > OVERLOAD_MS) break;
    failures = holds(trial) ? 0 : failures + 1;
  }
  for (let rate = first / 2; rate >= lowest && !trials.some(holds); rate /= 2)
    trials.push(await tryRate(Math.round(rate)));
  for (;;) {
    trials.sort((a, b) => a.rate - b.rate);
    const held = trials.filter(holds).at(-1);
    const failed = trials.find(({ rate }) => rate > (held?.rate ?? 0));
    if (!held || !failed || failed.rate <= Math.ceil(held.rate * precision)) return { trials, held, failed };
    trials.push(await tryRate(Math.round(Math.sqrt(held.rate * failed.rate))));
  }
}

/** What one process used at one moment. */
export interface ResourceSample {
  /** Since the process began to serve. */
  readonly seconds: number;
  /** The TLS connections that clients have made to the process so far: the measure of its work. */
  readonly connections: number;
  readonly residentBytes: number;
  /** The heap and the buffers that are left once all garbage is collected. Only some samples have it. */
  readonly liveBytes?: number;
  /** Malloc's bytes at the same moment, without the buffers. OpenSSL and the addons keep their memory there. */
  readonly nativeBytes?: number;
  readonly openFiles: number;
  /** The longest that a request had to wait which costs nothing itself, since the sample before. */
  readonly delayMs: number;
}

type Resource = Exclude<keyof ResourceSample, 'seconds' | 'connections'>;

/**
 * How much more of a resource, at the end of what is looked at, is still no slope: what comes and goes with the load.
 * Resident memory goes up and down over some six minutes, with the garbage that is not collected yet, and malloc keeps
 * what it once had: only live and native memory say whether something leaks.
 */
const LIMITS: Readonly<Record<Resource, { share: number; amount: number }>> = {
  residentBytes: { share: 0.35, amount: 24e6 },
  liveBytes: { share: 0.1, amount: 5e6 },
  nativeBytes: { share: 0.1, amount: 3e6 },
  openFiles: { share: 0.2, amount: 10 },
  delayMs: { share: 0.5, amount: 10 },
};

/**
 * Requests under way and the garbage of worker threads add up to 10 MB to a look at these. A leak raises their floor, so
 * the lowest value of a part counts.
 */
const IN_USE: ReadonlySet<Resource> = new Set(['liveBytes', 'nativeBytes']);

/** Code is compiled, and retention comes to delete for the first time. */
const WARM_UP_SECONDS = 120;
/** The tail caches and the journal of causes need this long to fill their 9 MB of live memory. */
const CACHES_FULL_SECONDS = 1_800;
const WARM_UP_SHARE_MAX = 0.4;
/** In a shorter life, the other work of the machine decides how the delay changes. */
const DELAY_JUDGED_FROM_SECONDS = 900;
/** This many parts are compared: a single sample says little. */
const PARTS = 12;

export interface Trend {
  readonly resource: Resource;
  /** The median of all that was looked at. */
  readonly usual: number;
  /** What the slope adds from the first part to the last. */
  readonly growth: number;
  readonly perHour: number;
  readonly perConnection: number;
  /** `undefined` if the life was too short to judge this resource. */
  readonly isSteady: boolean | undefined;
}

/** The samples after the warm-up. */
export function afterWarmUp(samples: readonly ResourceSample[], seconds = WARM_UP_SECONDS): ResourceSample[] {
  const from = Math.min(seconds, (samples.at(-1)?.seconds ?? 0) * WARM_UP_SHARE_MAX);
  return samples.filter(sample => sample.seconds >= from);
}

/** Where each resource goes in one life of a process, warm-up left out. */
export function trendsOf(samples: readonly ResourceSample[]): Trend[] {
  return (Object.keys(LIMITS) as Resource[]).map(resource => {
    const looked = afterWarmUp(samples, resource === 'liveBytes' ? CACHES_FULL_SECONDS : WARM_UP_SECONDS);
    const known = looked.filter(sample => sample[resource] !== undefined);
    if (known.length < PARTS) throw new Error(`${known.length} samples are too few to tell a slope`);
    const values = partsOf(known, resource, IN_USE.has(resource) ? lowest : median);
    const connections = partsOf(known, 'connections');
    const usual = median(values);
    const perConnection = slopeOf(connections, values);
    // The slope is over the work, which a busy machine spreads unevenly over the time.
    const growth = perConnection * (connections.at(-1)! - connections[0]!);
    const perHour = 3600 * slopeOf(partsOf(known, 'seconds'), values);
    const { share, amount } = LIMITS[resource];
    const isJudged = resource !== 'delayMs' || known.at(-1)!.seconds >= DELAY_JUDGED_FROM_SECONDS;
    const isSteady = isJudged ? growth <= Math.max(amount, share * usual) : undefined;
    return { resource, usual, growth, perHour, perConnection, isSteady };
  });
}

/** One value of a field for each of {@link PARTS} consecutive parts of the samples. */
function partsOf(samples: readonly ResourceSample[], field: keyof ResourceSample, pick = median): number[] {
  const values = samples.map(sample => sample[field]!);
  const startOf = (part: number): number => Math.floor((part * values.length) / PARTS);
  return Array.from({ length: PARTS }, (_, part) => pick(values.slice(startOf(part), startOf(part + 1))));
}

/** The median of the slopes between all pairs (Theil and Sen): a few outliers do not move it. */
function slopeOf(xs: readonly number[], ys: readonly number[]): number {
  const slopes: number[] = [];
  for (let right = 1; right < xs.length; right++) {
    for (let left = 0; left < right; left++) {
      const run = xs[right]! - xs[left]!;
      if (run > 0) slopes.push((ys[right]! - ys[left]!) / run);
    }
  }
  return median(slopes);
}

function lowest(values: readonly number[]): number {
  return Math.min(...values);
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

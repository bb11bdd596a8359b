import { type Figures, percentiles, say, type WarmCase } from './bench-case.ts';
import { P99_MS_MAX, type Search, searchCapacity, type Trial } from './capacity-search.ts';
import type { CaseResult, Side } from './results.ts';
import { BUSY_CLUSTER, checkRetention } from './service-cases.ts';
import { type Services, serviceClients, steadySchedule } from './service-load.ts';

export const BUSY_SERVICES = {
  producers: 4,
  lingerMs: 20,
  valueBytes: 1_000,
  groups: [0, 1].map(() => ({ topics: [0], members: 2 })),
} as const satisfies Services;

/** Segments roll by time, so that every rate has as many rolls and deletions. */
const TOPIC = {
  partitions: 12,
  configs: { 'retention.ms': '20000', 'segment.ms': '10000', 'segment.jitter.ms': '5000' },
};
/** Retention begins to delete in the first phase of a full trial, which is not measured. */
const SEARCHES = {
  full: { seconds: [30, 60], lowest: 1_250, first: 10_000, highest: 320_000, precision: 1.05 },
  quick: { seconds: [1, 1], lowest: 1_000, first: 1_000, highest: 2_000, precision: 1.5 },
};
const TRIAL_FIGURE = /^p99 at (\d+) records\/s$/;

interface MeasuredTrial extends Trial {
  readonly cpu: number;
  readonly clientCpu: number;
}

export function figuresOfSearch({ trials, held, failed }: Search<MeasuredTrial>): Figures {
  return {
    capacity: held?.rate ?? 0,
    ...(failed && { 'next rate, which failed': failed.rate }),
    ...(held && {
      'p99 at capacity': held.p99Ms,
      'broker CPU at capacity': held.cpu,
      'client CPU at capacity': held.clientCpu,
    }),
    ...Object.fromEntries(trials.map(({ rate, p99Ms }) => [`p99 at ${rate} records/s`, p99Ms])),
  };
}

/** Returns the function that lists the rates which all rounds of a side have tried, from the lowest. */
export function trialsIn({ figures }: Pick<CaseResult, 'figures'>): (side: Side) => Trial[] {
  return side =>
    Object.entries(figures)
      .flatMap(([name, result]) => {
        const [rate, p99Ms] = [TRIAL_FIGURE.exec(name)?.[1], result[side]?.[0]];
        return rate === undefined || p99Ms === undefined ? [] : { rate: Number(rate), p99Ms };
      })
      .sort((a, b) => a.rate - b.rate);
}

export const capacity: WarmCase = {
  name: 'capacity',
  about: `the highest rate at which three brokers with TLS keep the p99 below ${P99_MS_MAX} ms`,
  setup: BUSY_CLUSTER,
  isSustained: true,
  warmUpSeconds: 120,
  figures: {
    capacity: { unit: 'records/s', better: 'more', barRatio: 2 },
    'next rate, which failed': { unit: 'records/s' },
    'p99 at capacity': { unit: 'ms' },
    'broker CPU at capacity': { unit: '% of a core' },
    'client CPU at capacity': { unit: '% of a core' },
  },
  chartFigures: TRIAL_FIGURE,
  async prepare(brokers, scale) {
    const { seconds, ...range } = SEARCHES[scale.name];
    const run = await serviceClients(brokers, BUSY_SERVICES);
    const tryRate = (rate: number): Promise<MeasuredTrial> =>
      brokers.withTopic(TOPIC, async topic => {
        const { cpu, clientCpu, endToEndMs } = (
          await run([topic], steadySchedule(BUSY_SERVICES, rate, seconds))
        )[0]!;
        if (scale.name === 'full') checkRetention(brokers, topic);
        const [p99Ms] = percentiles(endToEndMs, [0.99]);
        const shares = `brokers ${cpu.toFixed(0)} % and clients ${clientCpu.toFixed(0)} % of a core`;
        say(`capacity, ${brokers.name} at ${rate} records/s: p99 ${p99Ms.toFixed(1)} ms, ${shares}`);
        return { rate, p99Ms, cpu, clientCpu };
      });
    let lastHeld = range.first;
    return async warmUpSecondsLeft => {
      // A warm-up and a profile need only one rate.
      const oneRate = { ...range, lowest: lastHeld, first: lastHeld, highest: lastHeld };
      const search = await searchCapacity(
        warmUpSecondsLeft !== undefined || brokers.isObserved ? oneRate : range,
        tryRate,
      );
      lastHeld = search.held?.rate ?? lastHeld;
      return figuresOfSearch(search);
    };
  },
};

import type { BrokerProcess } from '../support/processes/broker-process.ts';
import type { Properties } from './modes.ts';
import type { Setup, WarmBrokers } from './warm-brokers.ts';

/** How long and how much: `full` for figures that count, `quick` to see that everything runs. */
export interface Scale {
  readonly name: 'full' | 'quick';
  /** Multiplies record counts and byte counts. */
  readonly share: number;
  /** The measured time of a round with prebuilt requests. */
  readonly roundSeconds: number;
  /** The measured time of a round that must reach the disk. */
  readonly sustainedSeconds: number;
  /** No round of a warm-up begins later than this, unless the case, a new broker or a JVM needs more. */
  readonly warmUpSecondsMax: number;
  readonly partitionsPerTopic: number;
  readonly idleConnections: number;
  readonly settleMs: number;
}

export const FULL: Scale = {
  name: 'full',
  share: 1,
  roundSeconds: 2,
  sustainedSeconds: 35,
  warmUpSecondsMax: 40,
  partitionsPerTopic: 1_000,
  idleConnections: 5_000,
  settleMs: 5_000,
};

export const QUICK: Scale = {
  name: 'quick',
  share: 0.02,
  roundSeconds: 0.3,
  sustainedSeconds: 1,
  warmUpSecondsMax: 0,
  partitionsPerTopic: 20,
  idleConnections: 100,
  settleMs: 500,
};

/** What one figure means, so that the table can say whether more is better. */
export interface FigureInfo {
  readonly unit: string;
  /** Absent for a figure that only describes the run. */
  readonly better?: 'more' | 'less';
  /** The target, as a ratio to Apache Kafka. */
  readonly barRatio?: number;
  /** The target, as a value. */
  readonly barValue?: number;
  /** The target, as a ratio to the floor. */
  readonly barFloor?: number;
  /** One of the figure's targets is enough. */
  readonly needsOneBar?: boolean;
}

/** A figure of which less is better. */
export function cost(unit: string, barRatio?: number): FigureInfo {
  return { unit, better: 'less', ...(barRatio === undefined ? {} : { barRatio }) };
}

export type Figures = Record<string, number>;

export interface BenchContext {
  readonly broker: BrokerProcess;
  readonly scale: Scale;
  /** Milliseconds from the start of the process to the first Metadata answer. */
  readonly startMs: number;
  /** Runs `load`. Returns the longest turn of Odradek's event loop in ms if the case says `looksAtTurns`, else NaN. */
  longestTurnOf(load: () => Promise<unknown>): Promise<number>;
}

interface CaseInfo {
  readonly name: string;
  readonly about: string;
  /** A part of Apache Kafka that takes the place of its broker in the comparison. It works with a broker of Odradek. */
  readonly rival?: string;
  /** The case compares Odradek with itself, so Apache Kafka runs only if an option names it. */
  readonly isAboutOdradek?: boolean;
  /** A round takes at least `sustainedSeconds`, and counts as three rounds. */
  readonly isSustained?: boolean;
  readonly figures: Readonly<Record<string, FigureInfo>>;
  /** Matches further figures, whose names depend on the run. They are stored for a chart, and are in no table. */
  readonly chartFigures?: RegExp;
}

/** One round of a {@link WarmCase}. Only a round of the warm-up has an argument. */
export type WarmRound = (warmUpSecondsLeft?: number) => Promise<Figures>;

/** Takes a function that runs after the last round of a case, also after a failure. */
export type AtEnd = (close: () => unknown) => void;

/** A case of brokers that keep running from round to round. The warm-up watches the first of its figures. */
export interface WarmCase extends CaseInfo {
  readonly setup: Setup;
  /** Settings that Apache Kafka does not have. Odradek gets new brokers for them, and earlier releases do not run. */
  readonly odradekProperties?: Readonly<Record<string, string>>;
  /**
   * A warm-up of this length, instead of one that ends when the figure is steady. A JVM gets a multiple of it. The rounds of
   * earlier cases on the same brokers count towards it.
   */
  readonly warmUpSeconds?: number;
  /** For a light load, whose first figure is CPU time in percent of a core: compilers need minutes for it, and get them. */
  readonly warmsUntilCpuSettles?: boolean;
  /** Makes what all rounds need. */
  prepare(brokers: WarmBrokers, scale: Scale, atEnd: AtEnd): WarmRound | Promise<WarmRound>;
  /** The same for a floor, if there is one for the load. */
  prepareFloor?(scale: Scale, atEnd: AtEnd): Promise<WarmRound>;
}

/** A case of one broker that is started anew for each round. */
export interface BenchCase extends CaseInfo {
  /** Of the broker, alike for both kinds. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Has a probe loaded into the broker, which costs some of its time to start. */
  readonly looksAtTurns?: boolean;
  run(context: BenchContext): Promise<Figures>;
}

/** A case of Odradek alone, which starts its brokers itself. */
export interface PartCase extends CaseInfo {
  /** `properties` select the mode of the measured brokers. */
  runPart(scale: Scale, properties: Properties): Figures | Promise<Figures>;
}

export type AnyBenchCase = WarmCase | BenchCase | PartCase;

export function median(values: readonly number[]): number | undefined {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle];
  if (upper === undefined) return undefined;
  return sorted.length % 2 === 1 ? upper : (upper + (sorted[middle - 1] ?? upper)) / 2;
}

/** Nearest-rank percentiles: for few values, the 99th percentile is the largest. NaN where there is no value. */
export function percentiles<const Shares extends readonly number[]>(
  values: readonly number[],
  shares: Shares,
): { -readonly [Index in keyof Shares]: number } {
  const sorted = Float64Array.from(values).sort();
  const at = (share: number) => sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? Number.NaN;
  return shares.map(at) as { -readonly [Index in keyof Shares]: number };
}

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

export function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

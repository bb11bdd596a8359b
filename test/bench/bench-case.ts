import type { BrokerProcess } from '../support/broker-process.ts';
import type { ClusterProcess } from '../support/cluster-process.ts';
import type { Floor } from './floor.ts';
import type { Setup, WarmBrokers } from './warm-brokers.ts';

/** How long and how much: `full` for figures that count, `quick` to see that everything runs. */
export interface Scale {
  readonly name: 'full' | 'quick';
  /** Multiplies record counts and byte counts. */
  readonly share: number;
  /** The measured time of a round with prebuilt requests. Rounds with other clients take a multiple of it. */
  readonly roundSeconds: number;
  /** The measured time of a round that must reach the disk. */
  readonly sustainedSeconds: number;
  /** No round of a warm-up begins later than this, unless the case or a new broker needs more. */
  readonly warmUpSecondsMax: number;
  /** The measured time and the warm-up of a case that starts its own brokers. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly partitionsPerTopic: number;
  readonly idleConnections: number;
  readonly settleMs: number;
  /** How often a broker is killed for each figure of a failover. */
  readonly failovers: number;
}

export const FULL: Scale = {
  name: 'full',
  share: 1,
  roundSeconds: 2,
  sustainedSeconds: 35,
  warmUpSecondsMax: 120,
  seconds: 15,
  warmUpSeconds: 5,
  partitionsPerTopic: 1_000,
  idleConnections: 5_000,
  settleMs: 5_000,
  failovers: 2,
};

export const QUICK: Scale = {
  name: 'quick',
  share: 0.02,
  roundSeconds: 0.3,
  sustainedSeconds: 1,
  warmUpSecondsMax: 0,
  seconds: 2,
  warmUpSeconds: 1,
  partitionsPerTopic: 20,
  idleConnections: 100,
  settleMs: 500,
  failovers: 1,
};

/** What one figure means, so that the table can say whether more is better. */
export interface FigureInfo {
  readonly unit: string;
  readonly better: 'more' | 'less';
  /** The bar of the project: the ratio to Apache Kafka that is wanted; or an absolute value. */
  readonly barRatio?: number;
  readonly barValue?: number;
  /** The ratio to the floor that is wanted. */
  readonly barFloor?: number;
}

export type Figures = Record<string, number>;

/** What every round has, whatever is started for it. */
interface Round {
  readonly scale: Scale;
  /** A folder that is removed after the round. */
  readonly workDirectory: string;
  /** Milliseconds from the start of the process to the first Metadata answer; of a cluster, to its last node's. */
  readonly startMs: number;
}

export interface BenchContext extends Round {
  readonly broker: BrokerProcess;
  /** Memory that the broker uses once all garbage is collected; for a case that says `looksAtLiveMemory`. */
  liveBytes(): Promise<number>;
  /** Runs `load`. Returns the longest turn of Odradek's event loop in ms if the case says `looksAtTurns`, else NaN. */
  longestTurnOf(load: () => Promise<unknown>): Promise<number>;
}

export interface ClusterBenchContext extends Round {
  /** Three nodes, each broker and controller. */
  readonly cluster: ClusterProcess;
}

interface CaseInfo {
  readonly name: string;
  readonly about: string;
  /** Replaces `about` with the sizes at a share of the full scale. Only such a case can be stored with `--share`. */
  aboutAt?(share: number): string;
  /** A round takes `sustainedSeconds`, and counts as three rounds. */
  readonly isSustained?: boolean;
  readonly figures: Readonly<Record<string, FigureInfo>>;
}

/** One round of a {@link WarmCase}. It leaves no data behind. */
export type WarmRound = (isWarmUp?: boolean) => Promise<Figures>;

/** A case of brokers that keep running from round to round. The warm-up watches the first of its figures. */
export interface WarmCase extends CaseInfo {
  readonly setup: Setup;
  /** The least warm-up, for a load so light that compilers need long. */
  readonly warmUpSeconds?: number;
  /** No round of the warm-up begins later than this. */
  readonly warmUpSecondsMax?: number;
  /** Makes what all rounds need. `atEnd` takes functions that run after the last round, also after a failure. */
  prepare(
    brokers: WarmBrokers,
    scale: Scale,
    atEnd: (close: () => unknown) => void,
  ): WarmRound | Promise<WarmRound>;
  /** The same for the floor, if the floor can serve the load. */
  prepareFloor?(floor: Floor, scale: Scale): Promise<WarmRound>;
}

/** A case of one broker that is started anew for each round. */
export interface BenchCase extends CaseInfo {
  /** Of the broker, alike for both kinds. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Has a probe loaded into the broker, which costs some of its time to start. */
  readonly looksAtLiveMemory?: boolean;
  /** Has another probe loaded instead, at the same cost. */
  readonly looksAtTurns?: boolean;
  run(context: BenchContext): Promise<Figures>;
}

/** A case of three brokers that are started anew for each round. */
export interface ClusterBenchCase extends CaseInfo {
  /** Of every node, alike for both kinds of broker. */
  readonly properties?: Readonly<Record<string, string>>;
  runOnCluster(context: ClusterBenchContext): Promise<Figures>;
}

/** A case of this broker alone: of a part in the process of the bench, or of processes that it starts itself. */
export interface PartCase extends CaseInfo {
  runPart(scale: Scale): Figures | Promise<Figures>;
}

export type AnyBenchCase = WarmCase | BenchCase | ClusterBenchCase | PartCase;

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

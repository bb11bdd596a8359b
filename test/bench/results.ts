import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/project.ts';
import { type AnyBenchCase, type FigureInfo, type Figures, median } from './bench-case.ts';
import type { RoundsByBroker } from './rounds.ts';

export const RESULTS_FOLDER: string = join(projectRoot, '.bench/results');

/** The rounds of one case, and the conditions under which they ran. */
export interface CaseResult {
  /** Cores, processor and Node version. */
  readonly machine: string;
  /** `full`, `quick`, or a share of `full`. */
  readonly scale: string;
  readonly rounds: RoundsByBroker;
}

export type Spread = readonly [least: number, most: number];

/** One figure of a case: the medians of the rounds, and the ratio of ours to the other broker's. */
export interface FigureRow extends FigureInfo {
  readonly case: string;
  readonly figure: string;
  readonly odradek?: number;
  readonly apacheKafka?: number;
  readonly release?: number;
  readonly odradekSpread?: Spread;
  readonly otherSpread?: Spread;
  readonly ratio?: number;
  /** Whether the bar is met; undefined where there is none. */
  readonly met?: boolean;
}

export function storeResult(name: string, result: CaseResult): void {
  mkdirSync(RESULTS_FOLDER, { recursive: true });
  writeFileSync(join(RESULTS_FOLDER, `${name}.json`), `${JSON.stringify(result, null, 2)}\n`);
}

export function storedResult(name: string): CaseResult | undefined {
  const file = join(RESULTS_FOLDER, `${name}.json`);
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as CaseResult) : undefined;
}

export function rowsOf(bench: AnyBenchCase, { rounds }: CaseResult): FigureRow[] {
  const other = Object.keys(rounds).find(name => name !== 'odradek') ?? '';
  const isKafka = other.startsWith('apache-kafka');
  return Object.entries(bench.figures).map(([figure, info]) => {
    const ours = summaryOf(rounds['odradek'], figure);
    const theirs = summaryOf(rounds[other], figure);
    const ratio = ours && theirs && theirs.median !== 0 ? ours.median / theirs.median : undefined;
    // The bars of ratios are about Apache Kafka.
    const met = meetsBars(info, ours?.median, isKafka ? ratio : undefined);
    return {
      case: bench.name,
      figure,
      ...info,
      ...(ours && { odradek: ours.median, odradekSpread: ours.spread }),
      ...(theirs && { [isKafka ? 'apacheKafka' : 'release']: theirs.median, otherSpread: theirs.spread }),
      ...(ratio === undefined ? {} : { ratio }),
      ...(met === undefined ? {} : { met }),
    };
  });
}

function summaryOf(
  rounds: readonly Figures[] | undefined,
  figure: string,
): { median: number; spread: Spread } | undefined {
  const values = (rounds ?? []).map(figures => figures[figure] ?? Number.NaN);
  const middle = median(values);
  return middle === undefined
    ? undefined
    : { median: middle, spread: [Math.min(...values), Math.max(...values)] };
}

function meetsBars(
  info: FigureInfo,
  ours: number | undefined,
  ratio: number | undefined,
): boolean | undefined {
  const results: boolean[] = [];
  const holds = (value: number, bar: number) => (info.better === 'more' ? value >= bar : value <= bar);
  if (info.barRatio !== undefined && ratio !== undefined) results.push(holds(ratio, info.barRatio));
  if (info.barValue !== undefined && ours !== undefined) results.push(holds(ours, info.barValue));
  return results.length === 0 ? undefined : results.every(Boolean);
}

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/checkout/project.ts';
import { type AnyBenchCase, type FigureInfo, median } from './bench-case.ts';
import type { Installation } from './installations.ts';
import type { RoundsByBroker } from './rounds.ts';

/** One file for each case. The tables of the manual are written from these files. */
export const RESULTS_FOLDER: string = join(projectRoot, 'test/bench/results');

type Broker = 'apacheKafka' | 'release' | 'odradek';

/** A broker's name alone stands for its mode `page-cache`. The floor never syncs. */
export type Side = Broker | `${Broker}Fsync` | 'floor';

/** One figure of one side over all rounds. */
export type Summary = readonly [median: number, lowest?: number, highest?: number];

export type FigureResult = { readonly [Name in Side]?: Summary } & {
  /** Odradek's median divided by Apache Kafka's, both with the page cache, before they were rounded. */
  readonly ratio?: number;
};

/** The figures of one case, and the conditions under which they were measured. */
export interface CaseResult {
  /** The commit that was measured. */
  readonly commit: string;
  /** Cores, processor and Node version. */
  readonly machine: string;
  readonly installation: Installation;
  /** Set if `--warm-up` has limited the warm-up. */
  readonly warmUpSecondsMax?: number;
  readonly rounds: number;
  /** Where Odradek's CPU time went, if `--profile` was given and a target was missed. */
  readonly profile?: string;
  readonly figures: Readonly<Record<string, FigureResult>>;
}

/** A bar of a figure. `met` is undefined if the run lacks the side that the bar is about. */
export interface Target {
  readonly bar: string;
  readonly met: boolean | undefined;
}

export interface FigureRow extends FigureInfo, FigureResult {
  readonly case: string;
  readonly figure: string;
  readonly targets: readonly Target[];
}

/** Writes one line for each figure. */
export function storeResult(name: string, { figures, ...conditions }: CaseResult): void {
  const lines = (fields: object, indent: string): string =>
    Object.entries(fields)
      .map(([key, value]) => `${indent}${JSON.stringify(key)}: ${JSON.stringify(value)}`)
      .join(',\n');
  const text = `{\n${lines(conditions, '  ')},\n  "figures": {\n${lines(figures, '    ')}\n  }\n}\n`;
  writeFileSync(join(RESULTS_FOLDER, `${name}.json`), text);
}

export function storedResult(name: string): CaseResult | undefined {
  const file = join(RESULTS_FOLDER, `${name}.json`);
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as CaseResult) : undefined;
}

function sideOf(name: string): Side {
  if (name === 'floor') return name;
  const ofOdradek = name.startsWith('odradek-') ? 'release' : 'odradek';
  const broker = name.startsWith('apache-kafka') ? 'apacheKafka' : ofOdradek;
  return name.endsWith('+fsync') ? `${broker}Fsync` : broker;
}

const rounded = (value: number): number => (value >= 1000 ? Math.round(value) : Number(value.toPrecision(4)));

const ratioOf = (ours: number | undefined, theirs: number | undefined): number | undefined =>
  ours === undefined || !theirs ? undefined : rounded(ours / theirs);

/** The median of one side divided by that of another. Undefined if the result lacks one of them. */
export function ratioIn(result: FigureResult, ours: Side, theirs: Side): number | undefined {
  if (ours === 'odradek' && theirs === 'apacheKafka') return result.ratio;
  return ratioOf(result[ours]?.[0], result[theirs]?.[0]);
}

/** The side that the targets judge: Odradek with the page cache, unless it has run only with fsync. */
export function judgedSide(results: readonly FigureResult[]): Side {
  const has = (side: Side) => results.some(result => result[side]);
  return has('odradekFsync') && !has('odradek') ? 'odradekFsync' : 'odradek';
}

/** Sums up the rounds. A side has no summary of a figure for which one of its rounds has no number. */
export function summaryOf(bench: AnyBenchCase, rounds: RoundsByBroker): CaseResult['figures'] {
  const resultOf = (figure: string): FigureResult => {
    const summaries: { [Name in Side]?: Summary } = {};
    const medians: { [Name in Side]?: number } = {};
    for (const [name, all] of Object.entries(rounds)) {
      const values = all.map(figures => figures[figure] ?? Number.NaN);
      if (!values.every(Number.isFinite)) continue;
      const middle = median(values)!;
      medians[sideOf(name)] = middle;
      summaries[sideOf(name)] = [rounded(middle), rounded(Math.min(...values)), rounded(Math.max(...values))];
    }
    const ratio = ratioOf(medians.odradek, medians.apacheKafka);
    return ratio === undefined ? summaries : { ...summaries, ratio };
  };
  const measured = Object.values(rounds).flatMap(([first]) => Object.keys(first ?? {}));
  const names = [...Object.keys(bench.figures), ...measured.filter(name => bench.chartFigures?.test(name))];
  return Object.fromEntries(names.map(figure => [figure, resultOf(figure)]));
}

export function missesTarget({ needsOneBar, targets }: FigureRow): boolean {
  const isMissed = targets.some(({ met }) => met === false);
  return isMissed && !(needsOneBar && targets.some(({ met }) => met));
}

/** One row for each figure of the case, also if the result lacks the figure. */
export function rowsOf(bench: AnyBenchCase, { figures }: Pick<CaseResult, 'figures'>): FigureRow[] {
  const ours = judgedSide(Object.values(figures));
  return Object.entries(bench.figures).map(([figure, info]) => {
    const result = figures[figure] ?? {};
    const kafkaRatio = ratioIn(result, ours, result.apacheKafka ? 'apacheKafka' : 'apacheKafkaFsync');
    const target = (bar: number | undefined, unit: string, value: number | undefined): Target[] => {
      if (bar === undefined) return [];
      const isMore = info.better === 'more';
      const met = value === undefined ? undefined : isMore ? value >= bar : value <= bar;
      return [{ bar: `${isMore ? '≥' : '≤'} ${bar} ${unit}`, met }];
    };
    const targets = [
      ...target(info.barRatio, `× ${bench.rival ?? 'Apache Kafka'}`, kafkaRatio),
      ...target(info.barFloor, '× the floor', ratioIn(result, ours, 'floor')),
      ...target(info.barValue, info.unit, result[ours]?.[0]),
    ];
    return { case: bench.name, figure, ...info, ...result, targets };
  });
}

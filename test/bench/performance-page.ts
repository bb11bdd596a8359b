import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { projectRoot } from '../support/checkout/project.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { capacity, trialsIn } from './capacity-case.ts';
import { P99_MS_MAX } from './capacity-search.ts';
import { casesNamed, GROUPS } from './cases.ts';
import { barChart, latencyChart, PROMISES } from './chart.ts';
import { HEADLINES, type Place } from './headlines.ts';
import { type FigureRow, rowsOf, storedResult } from './results.ts';
import { conditions, figureTable, formatNumber, type Measured, markdown } from './tables.ts';

/** The pages with blocks that are written from the stored results. */
export const PAGES: readonly string[] = [
  'README.md',
  'docs/reference/PERFORMANCE.md',
  'docs/reference/BENCHMARKS.md',
];
const CHART = 'docs/reference/performance.svg';
const CAPACITY_CHART = 'docs/reference/capacity.svg';
const BLOCK = /(<!-- bench: ([a-z-]+) -->\n).*?(<!-- end -->)/gs;

/** The figures of a place. Throws unless each is stored for all of {@link PROMISES}. */
function headlines(place: Place): (Measured & { label: string; row: FigureRow })[] {
  return HEADLINES.flatMap(([name, label, figures]) =>
    measuredOf(casesNamed(name)).flatMap(({ bench, result }) =>
      Object.entries(figures)
        .filter(([, places]) => place === 'performance' || places.includes(place))
        .map(([figure]) => {
          const row = rowsOf(bench, result).find(each => each.figure === figure);
          if (!row || !PROMISES.every(([side]) => row[side]))
            throw new Error(
              `the stored result of ${name} lacks "${figure}" in a mode. Store it without --mode`,
            );
          return { bench, result, label, row };
        }),
    ),
  );
}

function headlineTable(place: Place): string {
  const cells = headlines(place).map(({ label, row }, index, all) => [
    label === all[index - 1]?.label ? '' : label,
    `${row.figure}, ${row.unit}`,
    ...PROMISES.map(([side]) => formatNumber(row[side]![0])),
  ]);
  return markdown(['load', 'figure', ...PROMISES.map(([, name]) => name)], 2, cells);
}

/** The images of the stored results, by their paths. */
export function charts(): Record<string, string> {
  const searched = storedResult(capacity.name);
  return {
    [CHART]: barChart('Latency, CPU time, memory and the start (less is better)', headlines('chart')),
    ...(searched && { [CAPACITY_CHART]: latencyChart(trialsIn(searched), P99_MS_MAX) }),
  };
}

function measuredOf(cases: readonly AnyBenchCase[]): Measured[] {
  return cases.flatMap(bench => {
    const result = storedResult(bench.name);
    return result === undefined ? [] : [{ bench, result }];
  });
}

function textOf(block: string): string {
  if (block === 'headlines')
    return `${headlineTable('readme')}\n\n![Bars of the latency, the CPU time, the memory and the start of both brokers](${CHART})`;
  if (block === 'performance')
    return `${headlineTable('performance')}\n\n${conditions(measuredOf(casesNamed('headlines')))}`;
  if (block === 'capacity-chart')
    return CAPACITY_CHART in charts()
      ? `![The p99 latency of each broker at each rate](${basename(CAPACITY_CHART)})`
      : '';
  const cases = GROUPS[block];
  if (cases === undefined)
    throw new Error(`a page has a block for "${block}", which is no group of the bench`);
  const measured = measuredOf(cases);
  const table = figureTable(measured);
  const missing = cases.filter(bench => !measured.some(each => each.bench === bench));
  if (missing.length === 0) return table;
  const note = `- Not measured: ${missing.map(({ name }) => `\`${name}\``).join(', ')}.`;
  return measured.length === 0 ? note : `${table}\n${note}`;
}

/** Returns the text of a page with the stored results between its markers. */
export function withStoredResults(page: string): string {
  return page.replace(
    BLOCK,
    (_, start: string, block: string, end: string) => `${start}${textOf(block)}\n${end}`,
  );
}

export function writeTables(): void {
  for (const [path, image] of Object.entries(charts())) writeFileSync(join(projectRoot, path), image);
  for (const file of PAGES.map(page => join(projectRoot, page)))
    writeFileSync(file, withStoredResults(readFileSync(file, 'utf8')));
}

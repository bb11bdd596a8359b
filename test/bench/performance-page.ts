import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/project.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { CASES, casesNamed, GROUPS } from './cases.ts';
import { barChart } from './chart.ts';
import { rowsOf, storedResult } from './results.ts';
import {
  figureTable,
  formatNumber,
  installationTable,
  loadTable,
  type Measured,
  markdown,
  placeOf,
  slowerList,
  targetTable,
} from './tables.ts';

/** The pages with blocks that are written from the stored results. */
export const PAGES: readonly string[] = [
  'docs/reference/PERFORMANCE.md',
  'docs/reference/BENCHMARKS.md',
  'docs/contributors/SPEED.md',
  'README.md',
];
export const CHART = 'docs/reference/performance.svg';
const BLOCK = /(<!-- bench: ([a-z-]+) -->\n).*?(<!-- end -->)/gs;
/** The groups that have only loads of Produce requests. */
const LOAD_GROUPS = ['requests', 'codecs'];

/** The cases of the README's table and of the chart, each with its figures in the table. */
const HEADLINES: readonly (readonly [name: string, label: string, ...figures: string[]])[] = [
  [
    'production',
    'three brokers with TLS, 10,000 records/s, two groups',
    'broker CPU',
    'produce p99',
    'produce p99.9',
    'resident memory',
  ],
  ['sustained-produce', 'uncompressed, 160 × 100 B a request, for 35 s', 'rate'],
  ['sustained-wide', '50 partitions a request, for 35 s', 'rate'],
  ['single-records', 'one record a request, for 2 s', 'rate', 'resident memory'],
  ['lz4-small-franz-go', 'lz4, 160 × 100 B a request, for 2 s', 'rate'],
  ['lz4-large-franz-go', 'lz4, 500 × 1 KB a request, for 2 s', 'rate'],
  ['zstd-large-franz-go', 'zstd, 500 × 1 KB a request, for 2 s', 'rate'],
  ['raw-fetch', 'consumers that catch up on recent records, for 2 s', 'throughput'],
  ['start', 'startup', 'first Metadata answer', 'resident memory, idle'],
];

/** Leaves out the cases that were not measured on the same machine and installation as the first one. */
function headlines() {
  const all = HEADLINES.flatMap(([name, label, ...figures]) =>
    measuredOf(casesNamed(name)).map(({ bench, result }) => ({
      label,
      figures,
      place: placeOf(result),
      rows: rowsOf(bench, result),
    })),
  );
  return all.filter(({ place }) => place === all[0]!.place);
}

function headlineTable(): string {
  const all = headlines();
  const cells = all.flatMap(({ label, figures, rows }) =>
    figures.map((figure, index) => {
      const row = rows.find(each => each.figure === figure);
      if (!row?.apacheKafka || !row.odradek)
        throw new Error(`the README needs "${figure}" of "${label}", which is not stored`);
      return [
        index === 0 ? label : '',
        `${figure}, ${row.unit}`,
        formatNumber(row.apacheKafka[0]),
        formatNumber(row.odradek[0]),
      ];
    }),
  );
  return `${markdown(['load', 'figure', 'Apache Kafka', 'Odradek'], 2, cells)}\n\nMeasured on ${all[0]!.place}.`;
}

export function headlineChart(): string {
  const bars = headlines().flatMap(({ label, rows }) =>
    rows.filter(({ figure }) => figure === 'broker CPU').map(row => ({ label, row })),
  );
  return barChart('Broker CPU time for the same work (less is better)', bars);
}

function measuredOf(cases: readonly AnyBenchCase[]): Measured[] {
  return cases.flatMap(bench => {
    const result = storedResult(bench.name);
    return result === undefined ? [] : [{ bench, result }];
  });
}

function textOf(block: string): string {
  if (block === 'headlines') return headlineTable();
  if (block === 'slower') return slowerList(measuredOf(CASES));
  if (block === 'installations') return installationTable(measuredOf(CASES));
  if (block === 'targets') return targetTable(measuredOf(casesNamed('headlines')));
  const cases = GROUPS[block];
  if (cases === undefined)
    throw new Error(`a page has a block for "${block}", which is no group of the bench`);
  const measured = measuredOf(cases);
  const table = (LOAD_GROUPS.includes(block) ? loadTable : figureTable)(measured);
  const missing = cases.filter(bench => !measured.some(each => each.bench === bench));
  if (missing.length === 0) return table;
  const note = `Not measured: ${missing.map(({ name }) => `\`${name}\``).join(', ')}.`;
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
  writeFileSync(join(projectRoot, CHART), headlineChart());
  for (const file of PAGES.map(page => join(projectRoot, page)))
    writeFileSync(file, withStoredResults(readFileSync(file, 'utf8')));
}

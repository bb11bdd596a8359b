import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { projectRoot } from '../support/checkout/project.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { capacity, trialsIn } from './capacity-case.ts';
import { P99_MS_MAX } from './capacity-search.ts';
import { casesNamed, GROUPS } from './cases.ts';
import { barChart, latencyChart } from './chart.ts';
import { INSTALLATIONS } from './installations.ts';
import { type FigureRow, rowsOf, storedResult } from './results.ts';
import { figureTable, formatNumber, type Measured, markdown } from './tables.ts';

/** The pages with blocks that are written from the stored results. */
export const PAGES: readonly string[] = [
  'README.md',
  'docs/reference/PERFORMANCE.md',
  'docs/reference/BENCHMARKS.md',
];
const CHART = 'docs/reference/performance.svg';
const CAPACITY_CHART = 'docs/reference/capacity.svg';
const BLOCK = /(<!-- bench: ([a-z-]+) -->\n).*?(<!-- end -->)/gs;

/** Where a figure is shown. PERFORMANCE.md has all headlines; the README and its chart have those that name them. */
type Place = 'performance' | 'readme' | 'chart';

const HEADLINES: readonly (readonly [
  name: string,
  label: string,
  figures: Record<string, readonly Place[]>,
])[] = [
  ['capacity', 'capacity at a p99 below 100 ms', { capacity: ['readme'] }],
  ['latency-3', 'single records, three replicas', { median: ['readme'], 'p99.9': ['readme'] }],
  ['latency-1', 'single records, one replica', { median: [], 'p99.9': [] }],
  [
    'volume-replay',
    'live traffic beside a replay, on a cloud volume',
    { 'live p99': ['readme'], 'rate of the backlog': [] },
  ],
  [
    'volume-new-replica',
    'live traffic beside new replicas, on a cloud volume',
    { 'live p99': ['readme'], 'rate of the backlog': [] },
  ],
  [
    'volume-reboot',
    'reboot with 1,000 partitions, on a cloud volume',
    { start: ['readme'], 'start after kill -9': [], stop: [] },
  ],
  ['production', 'production traffic', { 'broker CPU': ['readme'], 'end-to-end p99.9': ['readme'] }],
  [
    'everyday',
    'everyday traffic',
    {
      'CPU at 100 records/s': ['readme', 'chart'],
      'p99 at 100 records/s': [],
      'CPU at 500 records/s': [],
      'p99 at 500 records/s': [],
      'resident memory': ['readme'],
    },
  ],
  ['sustained-produce', 'sustained writes', { throughput: ['readme'], 'broker CPU': ['chart'] }],
  ['lz4-large-franz-go', 'large lz4 batches', { rate: ['readme'], 'broker CPU': ['chart'] }],
  ['zstd-large-franz-go', 'large zstd batches', { rate: [] }],
  ['raw-fetch', 'reads of new records', { throughput: ['readme'], 'broker CPU': [] }],
  ['first-fetch', 'reads of old records', { throughput: ['readme'], 'broker CPU': ['chart'] }],
  ['tls-first-fetch', 'reads of old records over TLS', { throughput: [], 'broker CPU': [] }],
  ['old-requests', 'CPU with 2.4 TB', { produce: [], 'offset by time': [] }],
  [
    'start',
    'start of an empty broker',
    { 'first Metadata answer': ['readme', 'chart'], 'resident memory, idle': ['readme', 'chart'] },
  ],
];

/** The figures of a place. A case without a stored result has none. */
function headlines(place: Place): (Measured & { label: string; row: FigureRow })[] {
  return HEADLINES.flatMap(([name, label, figures]) =>
    measuredOf(casesNamed(name)).flatMap(({ bench, result }) =>
      Object.entries(figures)
        .filter(([, places]) => place === 'performance' || places.includes(place))
        .map(([figure]) => {
          const row = rowsOf(bench, result).find(each => each.figure === figure);
          if (!row?.apacheKafka || !row.odradek)
            throw new Error(`the stored result of ${name} lacks "${figure}"`);
          return { bench, result, label, row };
        }),
    ),
  );
}

const FEW_ROUNDS: Readonly<Record<number, string>> = { 1: ' (one round)', 2: ' (two rounds)' };

function headlineTable(place: Place): string {
  const cells = headlines(place).map(({ label, row, result }, index, all) => [
    label === all[index - 1]?.label ? '' : label + (FEW_ROUNDS[result.rounds] ?? ''),
    row.figure,
    row.unit,
    formatNumber(row.apacheKafka![0]),
    formatNumber(row.odradek![0]),
  ]);
  return markdown(['load', 'figure', 'unit', 'Apache Kafka, page cache', 'Odradek, page cache'], 3, cells);
}

function headlineConditions(): string {
  const all = headlines('performance').map(
    ({ result }) =>
      `at commit ${result.commit} on ${result.machine}, with ${INSTALLATIONS[result.installation]}`,
  );
  return `Measured ${[...new Set(all)].join(', and ')}.`;
}

/** The images of the stored results, by their paths. */
export function charts(): Record<string, string> {
  const searched = storedResult(capacity.name);
  return {
    [CHART]: barChart(
      'CPU time, start and memory, both with the page cache (less is better)',
      headlines('chart'),
    ),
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
    return `${headlineTable('readme')}\n\n![Bars of the CPU time, the start and the memory of both brokers](${CHART})`;
  if (block === 'performance') return `${headlineTable('performance')}\n\n${headlineConditions()}`;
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

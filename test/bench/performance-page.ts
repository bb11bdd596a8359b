import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/project.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { CASES, GROUPS } from './cases.ts';
import { storedResult } from './results.ts';
import { figureTable, formatNumber, loadTable, type Measured, markdown, slowerList } from './tables.ts';

/** The pages with blocks that are written from the stored results. */
export const PAGES: readonly string[] = ['docs/reference/PERFORMANCE.md', 'README.md'];
const BLOCK = /(<!-- bench: ([a-z-]+) -->\n).*?(<!-- end -->)/gs;
/** The groups that have only loads of Produce requests. */
const LOAD_GROUPS = ['requests', 'codecs'];

/** The rows of the README's table. */
const HEADLINES: readonly (readonly [label: string, name: string, figure: string])[] = [
  ['uncompressed, 160 records of 100 B a request, requests/s', 'raw-produce', 'rate'],
  ['broker CPU for it, µs a request', 'raw-produce', 'broker CPU'],
  ['resident memory under it, MB', 'raw-produce', 'resident memory'],
  ['the same records with lz4, as the Java client sends them, requests/s', 'lz4-small-java', 'rate'],
  ['zstd, 500 records of 1 KB a request, requests/s', 'zstd-large-java', 'rate'],
  ['100 consumers that follow the same partitions, MB/s', 'followers', 'delivered'],
  ['consumers that catch up from the page cache, MB/s', 'raw-fetch', 'throughput'],
  ['transactions of the Java client, per second', 'transactions', 'transactions per second'],
  ['from the start to the first answer, ms', 'start', 'first Metadata answer'],
  ['resident memory when idle, MB', 'start', 'resident memory, idle'],
];

function headlineTable(): string {
  const rows = HEADLINES.map(([label, name, figure]) => {
    const { apacheKafka, odradek } = storedResult(name)?.figures[figure] ?? {};
    if (!apacheKafka || !odradek)
      throw new Error(`the README needs "${figure}" of ${name}, which is not stored`);
    return [label, formatNumber(apacheKafka[0]), formatNumber(odradek[0])];
  });
  return markdown(['', 'Apache Kafka', 'Odradek'], 1, rows);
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
  for (const file of PAGES.map(page => join(projectRoot, page)))
    writeFileSync(file, withStoredResults(readFileSync(file, 'utf8')));
}

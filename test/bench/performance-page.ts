import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/project.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { CASES, GROUPS } from './cases.ts';
import { storedResult } from './results.ts';
import { say } from './rounds.ts';
import { figureTable, loadTable, type Measured, slowerTable } from './tables.ts';

const PAGE = 'docs/reference/PERFORMANCE.md';
const BLOCK = /(<!-- bench: ([a-z-]+) -->\n).*?(<!-- end -->)/gs;
/** The groups that have only loads of Produce requests. */
const LOAD_GROUPS = ['requests', 'codecs'];

function measuredOf(cases: readonly AnyBenchCase[]): Measured[] {
  return cases.flatMap(bench => {
    const result = storedResult(bench.name);
    return result === undefined ? [] : [{ bench, result }];
  });
}

/** The table of a block of the page, or undefined if none of its cases has a stored result. */
function tableOf(block: string): string | undefined {
  const cases = block === 'slower' ? CASES : GROUPS[block];
  if (cases === undefined)
    throw new Error(`${PAGE} has a block for "${block}", which is no group of the bench`);
  const measured = measuredOf(cases);
  if (measured.length === 0) return undefined;
  if (block === 'slower') return slowerTable(measured);
  const table = (LOAD_GROUPS.includes(block) ? loadTable : figureTable)(measured);
  const missing = cases.filter(bench => !measured.some(each => each.bench === bench));
  return missing.length === 0
    ? table
    : `${table}\nNot measured: ${missing.map(({ name }) => `\`${name}\``).join(', ')}.`;
}

/** Replaces the tables between the markers of docs/reference/PERFORMANCE.md with those of the stored results. */
export function writeTables(): void {
  const file = join(projectRoot, PAGE);
  const page = readFileSync(file, 'utf8').replace(BLOCK, (old, start: string, block: string, end: string) => {
    const table = tableOf(block);
    say(`${block}: ${table === undefined ? 'no stored result, left as it is' : 'written'}`);
    return table === undefined ? old : `${start}${table}\n${end}`;
  });
  writeFileSync(file, page);
}

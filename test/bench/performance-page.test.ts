import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { PartCase } from './bench-case.ts';
import { CASES, GROUPS } from './cases.ts';
import { HEADLINE_CASES } from './headlines.ts';
import { charts, PAGES, withStoredResults } from './performance-page.ts';
import { missesTarget, RESULTS_FOLDER, rowsOf, storedResult, summaryOf } from './results.ts';
import { figureTable, type Measured, terminalTable } from './tables.ts';
import { projectRoot } from '../support/checkout/project.ts';

const textOf = (page: string): string => readFileSync(join(projectRoot, page), 'utf8');

test.each(PAGES)('the tables of %s are those that `npm run bench -- --tables` writes', page => {
  expect(textOf(page)).toContain('<!-- bench: ');
  expect(textOf(page)).toBe(withStoredResults(textOf(page)));
});

test('the headlines are from one commit and one machine', () => {
  const origins = HEADLINE_CASES.map(name => `${storedResult(name)!.commit} ${storedResult(name)!.machine}`);
  expect([...new Set(origins)]).toHaveLength(1);
});

test('the charts show the stored results', () => {
  for (const [path, image] of Object.entries(charts())) expect(textOf(path)).toBe(image);
});

test('every group of the bench has a table, and every stored result has a case', () => {
  const page = textOf('docs/reference/BENCHMARKS.md');
  expect(Object.keys(GROUPS).filter(group => !page.includes(`<!-- bench: ${group} -->`))).toEqual([]);
  const files = CASES.map(({ name }) => `${name}.json`);
  expect(readdirSync(RESULTS_FOLDER).filter(file => !files.includes(file))).toEqual([]);
});

function example(): Measured {
  const bench: PartCase = {
    name: 'example',
    about: 'a load',
    figures: {
      rate: { unit: '1/s', better: 'more' },
      CPU: { unit: 'µs', better: 'less', barRatio: 0.6, barFloor: 1.5 },
      memory: { unit: 'MB', better: 'less', barRatio: 3, barFloor: 1.5, needsOneBar: true },
    },
    runPart: () => ({}),
  };
  const figures = summaryOf(bench, {
    'apache-kafka-4.4.0': [{ rate: 200, CPU: 80, memory: 10 }],
    'odradek-1234567': [{ rate: 150, CPU: 50, memory: 50 }],
    floor: [{ rate: 400, CPU: 20, memory: 1 }],
    odradek: [{ rate: 180, CPU: 40, memory: 25 }],
  });
  return {
    bench,
    result: { commit: 'abcdef01', machine: 'a machine', installation: 'tarball', rounds: 1, figures },
  };
}

test("a table marks every figure that is worse than Apache Kafka's, also without a target", () => {
  const [, , rate, cpu, memory] = figureTable([example()]).split('\n');
  expect(rate).toContain('| 0.90 (worse) |');
  expect(cpu).toContain('| 0.50 |');
  expect(memory).toContain('| 2.50 (worse) |');
});

test('a table names the commit and the machine of each result', () => {
  expect(figureTable([example()])).toContain('Commit abcdef01, one round on a machine');
});

test('a figure needs all of its targets, unless it says that one is enough', () => {
  const { bench, result } = example();
  expect(rowsOf(bench, result).map(missesTarget)).toEqual([false, true, false]);
  expect(terminalTable(example())).toContain('≤ 3 × Apache Kafka, met; or ≤ 1.5 × the floor, missed');
});

test('the terminal judges each target of a figure by itself', () => {
  expect(terminalTable(example())).toContain('≤ 0.6 × Apache Kafka, met; ≤ 1.5 × the floor, missed');
});

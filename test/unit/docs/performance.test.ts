import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { PartCase } from '../../bench/bench-case.ts';
import { CASES, GROUPS } from '../../bench/cases.ts';
import { CHART, headlineChart, PAGES, withStoredResults } from '../../bench/performance-page.ts';
import { RESULTS_FOLDER, summaryOf } from '../../bench/results.ts';
import { installationTable, type Measured, slowerList, terminalTable } from '../../bench/tables.ts';
import { projectRoot } from '../../support/project.ts';

const textOf = (page: string): string => readFileSync(join(projectRoot, page), 'utf8');

test.each(PAGES)('the tables of %s are those that `npm run bench -- --tables` writes', page => {
  expect(textOf(page)).toContain('<!-- bench: ');
  expect(textOf(page)).toBe(withStoredResults(textOf(page)));
});

test('the chart shows the stored results', () => {
  expect(textOf(CHART)).toBe(headlineChart());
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
      memory: { unit: 'MB', better: 'less' },
    },
    runPart: () => ({}),
  };
  const figures = summaryOf(bench, {
    'apache-kafka-4.4.0': [{ rate: 200, CPU: 80, memory: 10 }],
    clone: [{ rate: 150, CPU: 50, memory: 25 }],
    floor: [{ rate: 400, CPU: 20, memory: 1 }],
    odradek: [{ rate: 180, CPU: 40, memory: 25 }],
  });
  return { bench, result: { machine: 'a machine', installation: 'tarball', share: 1, rounds: 1, figures } };
}

test("every figure that is worse than Apache Kafka's is listed, also without a target", () => {
  expect(slowerList([example()]).split('\n').slice(2)).toEqual([
    '- `example` (a load): **rate**, 10 % less (180 against 200 1/s).',
    '- `example` (a load): **memory**, 2.5 times as much (25.0 against 10.0 MB).',
  ]);
});

test('a further installation has a column beside the tarball', () => {
  const [head, , rate] = installationTable([example()]).split('\n');
  expect(head).toBe('| case | figure | Apache Kafka | tarball | clone |');
  expect(rate).toBe('| `example` | rate, 1/s | 200 | 180 | 150 |');
});

test('the terminal judges each target of a figure by itself', () => {
  expect(terminalTable(example())).toContain('≤ 0.6 × Apache Kafka, met; ≤ 1.5 × the floor, missed');
});

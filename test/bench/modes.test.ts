import { expect, test } from 'vitest';
import type { BrokerLaunch } from '../support/processes/broker-process.ts';
import type { PartCase } from './bench-case.ts';
import { inModes } from './modes.ts';
import { summaryOf } from './results.ts';
import { terminalTable } from './tables.ts';

const launchOf = (name: string): BrokerLaunch => ({
  name,
  format: async () => {},
  command: () => ({ file: name, args: [] }),
});

const contendersOf = (...choices: string[]) => [
  ...inModes(launchOf('apache-kafka-4.4.0'), 'apacheKafka', choices),
  ...inModes(launchOf('odradek'), 'odradek', choices),
];

const CPU: Readonly<Record<string, number>> = {
  'apache-kafka-4.4.0+page-cache': 80,
  'apache-kafka-4.4.0+fsync': 200,
  'odradek+page-cache': 40,
  'odradek+fsync': 60,
};

/** The cells of the terminal's table, by the heads of their columns. */
function reportOf(...choices: string[]): Record<string, string> {
  const bench: PartCase = {
    name: 'example',
    about: 'a load',
    figures: { CPU: { unit: 'µs', better: 'less', barRatio: 0.6 } },
    runPart: () => ({}),
  };
  const rounds = Object.fromEntries(
    contendersOf(...choices).map(({ name }) => [name, [{ CPU: CPU[name]! }]]),
  );
  const conditions = { commit: '', machine: '', installation: 'tarball', rounds: 1 } as const;
  const table = terminalTable({ bench, result: { ...conditions, figures: summaryOf(bench, rounds) } });
  const [heads, cells] = table
    .trim()
    .split('\n')
    .slice(1)
    .map(line => line.trim().split(/ {2,}/));
  return Object.fromEntries(heads!.map((head, column) => [head, cells![column + 1]!]));
}

test('each broker runs once in each chosen mode, with the settings of that mode', () => {
  const all = contendersOf('defaults', 'page-cache', 'fsync');
  expect(all.map(({ name, properties, isOurs }) => [name, properties, isOurs])).toEqual([
    ['apache-kafka-4.4.0+fsync', { 'log.flush.interval.messages': '1' }, false],
    ['apache-kafka-4.4.0+page-cache', {}, false],
    ['odradek+fsync', { 'log.durability': 'fsync' }, true],
    ['odradek+page-cache', { 'log.durability': 'page-cache' }, true],
  ]);
});

test('a report of four modes names the mode of each column, and judges the page cache', () => {
  expect(reportOf('page-cache', 'fsync')).toEqual({
    'Apache Kafka, page cache': '80.0',
    'Apache Kafka, fsync': '200',
    'Odradek, page cache': '40.0',
    'Odradek, fsync': '60.0',
    '× Apache Kafka, page cache': '0.50',
    '× Apache Kafka, fsync': '0.30',
    'fsync × Apache Kafka with page cache': '0.75',
    'fsync × own page cache': '1.50',
    'target, page cache': '≤ 0.6 × Apache Kafka, met',
  });
});

test("a report of the defaults judges Odradek's fsync beside Apache Kafka's page cache", () => {
  expect(reportOf('defaults')).toEqual({
    'Apache Kafka, page cache': '80.0',
    'Odradek, fsync': '60.0',
    'fsync × Apache Kafka with page cache': '0.75',
    'target, fsync': '≤ 0.6 × Apache Kafka, missed',
  });
});

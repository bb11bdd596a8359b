import type { AnyBenchCase } from './bench-case.ts';
import { type CaseResult, type FigureRow, rowsOf, type Spread } from './results.ts';

/** Results as tables: for the terminal, and for docs/reference/PERFORMANCE.md. */

export interface Measured {
  readonly bench: AnyBenchCase;
  readonly result: CaseResult;
}

function formatNumber(value: number | undefined): string {
  if (value === undefined || !Number.isFinite(value)) return '-';
  if (value >= 100) return Math.round(value).toLocaleString('en');
  return value.toFixed(value >= 10 ? 1 : 2);
}

function withSpread(value: number | undefined, spread: Spread | undefined): string {
  if (spread === undefined || spread[0] === spread[1]) return formatNumber(value);
  return `${formatNumber(value)} (${spread.map(formatNumber).join('–')})`;
}

function formatTarget(row: FigureRow, missed: string): string {
  const sign = row.better === 'more' ? '≥' : '≤';
  const bars: string[] = [];
  if (row.barRatio !== undefined) bars.push(`${sign} ${row.barRatio}`);
  if (row.barValue !== undefined) bars.push(`${sign} ${row.barValue} ${row.unit}`);
  return bars.join(' and ') + (row.met === undefined ? '' : `, ${row.met ? 'met' : missed}`);
}

/** The other broker, Odradek, the ratio and the target. */
function cellsOf(row: FigureRow, missed = '**missed**'): string[] {
  return [
    withSpread(row.apacheKafka ?? row.release, row.otherSpread),
    withSpread(row.odradek, row.odradekSpread),
    row.ratio?.toFixed(2) ?? '-',
    formatTarget(row, missed),
  ];
}

export function terminalTable({ bench, result }: Measured): string {
  const rows = rowsOf(bench, result);
  const other = rows.some(({ release }) => release !== undefined) ? 'last release' : 'Apache Kafka';
  const table = [
    ['', other, 'Odradek', 'ratio', 'target'],
    ...rows.map(row => [`${row.figure} (${row.unit})`, ...cellsOf(row, 'missed')]),
  ];
  const pad = (cell: string, column: number) => {
    const width = Math.max(...table.map(cells => cells[column]!.length));
    return column === 0 || column === 4 ? cell.padEnd(width) : cell.padStart(width);
  };
  const lines = table.map(cells => `  ${cells.map(pad).join('  ').trimEnd()}`);
  return `\n${bench.name}: ${bench.about}\n${lines.join('\n')}\n`;
}

function markdown(head: readonly string[], alignments: string, rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  const rule = `|${[...alignments].map(side => (side === 'r' ? '--:' : '---')).join('|')}|`;
  return [line(head), rule, ...rows.map(line)].join('\n');
}

const caseCell = ({ name, about }: AnyBenchCase): string => `\`${name}\`: ${about}`;

/** One row for each figure. */
export function figureTable(all: readonly Measured[]): string {
  const rows = all.flatMap(({ bench, result }) =>
    rowsOf(bench, result).map((row, index) => [
      index === 0 ? caseCell(bench) : '',
      `${row.figure}, ${row.unit}`,
      ...cellsOf(row),
    ]),
  );
  return `${markdown(['case', 'figure', 'Apache Kafka', 'Odradek', 'ratio', 'target'], 'llrrrl', rows)}\n\n${conditions(all)}`;
}

/** One row for each load of Produce requests, with its rate and its CPU time. */
export function loadTable(all: readonly Measured[]): string {
  const rows = all.map(({ bench, result }) => [
    caseCell(bench),
    ...rowsOf(bench, result)
      .slice(0, 2)
      .flatMap(row => cellsOf(row)),
  ]);
  const head = ['requests/s', 'CPU, µs/request'].flatMap(figure => [
    `${figure}: Apache Kafka`,
    'Odradek',
    'ratio',
    'target',
  ]);
  return `${markdown(['load', ...head], 'lrrrlrrrl', rows)}\n\n${conditions(all)}`;
}

/** The figures with a target in which Odradek is worse than Apache Kafka. */
export function slowerTable(all: readonly Measured[]): string {
  const rows = all
    .flatMap(({ bench, result }) => rowsOf(bench, result))
    .filter(({ met, ratio = 1, better }) => met !== undefined && (better === 'more' ? ratio < 1 : ratio > 1))
    .map(row => [`\`${row.case}\``, `${row.figure}, ${row.unit}`, ...cellsOf(row)]);
  const counted = `Of the ${all.length} measured cases`;
  if (rows.length === 0)
    return `${counted}, none has a figure with a target that is worse than Apache Kafka's.`;
  const table = markdown(['case', 'figure', 'Apache Kafka', 'Odradek', 'ratio', 'target'], 'llrrrl', rows);
  return `${counted}, these figures with a target are worse than Apache Kafka's:\n\n${table}`;
}

/** Names the rounds, the scale and the machine. Where cases differ in them, it names the cases too. */
function conditions(all: readonly Measured[]): string {
  const names = new Map<string, string[]>();
  for (const { bench, result } of all) {
    const count = result.rounds['odradek']!.length;
    const scale = result.scale === 'full' ? '' : ` at ${result.scale} scale`;
    const text = `${count === 1 ? 'One round' : `${count} rounds`}${scale} on ${result.machine}`;
    names.set(text, [...(names.get(text) ?? []), `\`${bench.name}\``]);
  }
  return [...names]
    .map(([text, cases]) => (names.size === 1 ? `${text}.` : `${text}: ${cases.join(', ')}.`))
    .join('\n');
}

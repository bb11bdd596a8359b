import type { AnyBenchCase } from './bench-case.ts';
import { INSTALLATIONS } from './installations.ts';
import {
  type CaseResult,
  type FigureRow,
  judgedSide,
  ratioIn,
  rowsOf,
  type Side,
  type Summary,
} from './results.ts';

/** Results as text, for the terminal and for the manual. */

export interface Measured {
  readonly bench: AnyBenchCase;
  readonly result: CaseResult;
}

export function formatNumber(value: number | undefined): string {
  if (value === undefined) return '-';
  if (value >= 100) return Math.round(value).toLocaleString('en');
  return value.toFixed(value >= 10 ? 1 : 2);
}

function withSpread(summary: Summary | undefined): string {
  const [middle, lowest, highest] = (summary ?? [undefined]).map(formatNumber);
  return lowest === highest ? middle! : `${middle} (${lowest}–${highest})`;
}

/** A cell is `-` if its row has no value for the column. */
type Column = readonly [head: string, cellOf: (row: FigureRow) => string];

const sideColumn = (head: string, side: Side): Column => [head, row => withSpread(row[side])];

/** A ratio to Apache Kafka is marked if it is worse than 1. */
function ratioColumn(head: string, ours: Side, theirs: Side): Column {
  const cellOf = (row: FigureRow): string => {
    const ratio = ratioIn(row, ours, theirs);
    if (ratio === undefined) return '-';
    const isWorse = row.better === 'more' ? ratio < 1 : row.better === 'less' && ratio > 1;
    return `${ratio.toFixed(2)}${isWorse && theirs.startsWith('apacheKafka') ? ' (worse)' : ''}`;
  };
  return [head, cellOf];
}

const COLUMNS: readonly Column[] = [
  sideColumn('Apache Kafka, page cache', 'apacheKafka'),
  sideColumn('Apache Kafka, fsync', 'apacheKafkaFsync'),
  sideColumn('release, page cache', 'release'),
  sideColumn('release, fsync', 'releaseFsync'),
  sideColumn('floor', 'floor'),
  sideColumn('Odradek, page cache', 'odradek'),
  sideColumn('Odradek, fsync', 'odradekFsync'),
  ratioColumn('× Apache Kafka, page cache', 'odradek', 'apacheKafka'),
  ratioColumn('× Apache Kafka, fsync', 'odradekFsync', 'apacheKafkaFsync'),
  ratioColumn('fsync × Apache Kafka with page cache', 'odradekFsync', 'apacheKafka'),
  ratioColumn('fsync × own page cache', 'odradekFsync', 'odradek'),
  ratioColumn('× the release, page cache', 'odradek', 'release'),
  ratioColumn('× the release, fsync', 'odradekFsync', 'releaseFsync'),
  ratioColumn('× the floor, page cache', 'odradek', 'floor'),
  ratioColumn('× the floor, fsync', 'odradekFsync', 'floor'),
];

const targetHeadOf = (rows: readonly FigureRow[]): string =>
  judgedSide(rows) === 'odradek' ? 'target, page cache' : 'target, fsync';
const headsOf = (columns: readonly Column[], measured: Measured | undefined): string[] =>
  columns.map(([head]) => head.replace('Apache Kafka', kafka => measured?.bench.rival ?? kafka));
const cellsOf = (columns: readonly Column[], row: FigureRow): string[] =>
  columns.map(([, cellOf]) => cellOf(row));
const filledColumns = (rows: readonly FigureRow[]): Column[] =>
  COLUMNS.filter(([, cellOf]) => rows.some(row => cellOf(row) !== '-'));
const targetsOf = ({ targets, needsOneBar }: FigureRow): string =>
  targets
    .flatMap(({ bar, met }) => (met === undefined ? [] : `${bar}, ${met ? 'met' : 'missed'}`))
    .join(needsOneBar ? '; or ' : '; ');

/** Shows the columns that have a value, and the targets that the run can judge. */
export function terminalTable(measured: Measured): string {
  const rows = rowsOf(measured.bench, measured.result);
  const columns = filledColumns(rows);
  const table = [
    ['', ...headsOf(columns, measured), targetHeadOf(rows)],
    ...rows.map(row => [`${row.figure} (${row.unit})`, ...cellsOf(columns, row), targetsOf(row)]),
  ];
  const pad = (cell: string, column: number) => {
    const width = Math.max(...table.map(cells => cells[column]!.length));
    return column === 0 || column > columns.length ? cell.padEnd(width) : cell.padStart(width);
  };
  const lines = table.map(cells => `  ${cells.map(pad).join('  ').trimEnd()}`);
  if (measured.result.profile) lines.push(`  profile: ${measured.result.profile}`);
  return `\n${measured.bench.name}: ${measured.bench.about}\n${lines.join('\n')}\n`;
}

/** The first `textColumns` columns are aligned left, the others right. */
export function markdown(
  head: readonly string[],
  textColumns: number,
  rows: readonly (readonly string[])[],
): string {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  const rule = `|${head.map((_, column) => (column < textColumns ? '---' : '--:')).join('|')}|`;
  return [line(head), rule, ...rows.map(line)].join('\n');
}

/** One row for each figure that has a stored result, and the conditions of each case. */
export function figureTable(all: readonly Measured[]): string {
  const rowsIn = ({ bench, result }: Measured) => rowsOf(bench, result).filter(row => row.odradek);
  const columns = filledColumns(all.flatMap(rowsIn));
  const rows = all.flatMap(measured =>
    rowsIn(measured).map((row, index) => [
      index === 0 ? `\`${row.case}\`: ${measured.bench.about}` : '',
      `${row.figure}, ${row.unit}`,
      ...cellsOf(columns, row),
      targetsOf(row),
    ]),
  );
  return `${markdown(['case', 'figure', ...headsOf(columns, all[0]), targetHeadOf(all.flatMap(rowsIn))], 2, rows)}\n\n${conditions(all)}`;
}

/** One line for each commit, machine and number of rounds, with its cases. */
export function conditions(all: readonly Measured[]): string {
  const names = new Map<string, string[]>();
  for (const { bench, result } of all) {
    const { commit, machine, installation, rounds, warmUpSecondsMax } = result;
    const warmUp = warmUpSecondsMax ? ` and \`--warm-up ${warmUpSecondsMax}\`` : '';
    const count = rounds === 1 ? 'one round' : `${rounds} rounds`;
    const text = `Commit ${commit}, ${count} on ${machine}, with ${INSTALLATIONS[installation]}${warmUp}`;
    names.set(text, [...(names.get(text) ?? []), `\`${bench.name}\``]);
  }
  return [...names].map(([text, cases]) => `- ${text}: ${cases.join(', ')}.`).join('\n');
}

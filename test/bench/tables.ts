import type { AnyBenchCase } from './bench-case.ts';
import { INSTALLATIONS, type Installation } from './installations.ts';
import { type CaseResult, type FigureRow, rowsOf, type Summary } from './results.ts';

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

const APACHE_KAFKA: Column = ['Apache Kafka', row => withSpread(row.apacheKafka)];
const RELEASE: Column = ['release', row => withSpread(row.release)];
const FLOOR: Column = ['floor', row => withSpread(row.floor)];
const ODRADEK: Column = ['Odradek', row => withSpread(row.odradek)];
const FURTHER = (Object.keys(INSTALLATIONS) as Installation[]).map(
  (name): Column => [name, row => withSpread(row[name])],
);
const RATIO: Column = ['ratio', row => row.ratio?.toFixed(2) ?? '-'];
const FLOOR_RATIO: Column = ['× the floor', row => row.floorRatio?.toFixed(2) ?? '-'];

const headsOf = (columns: readonly Column[]): string[] => columns.map(([head]) => head);
const cellsOf = (columns: readonly Column[], row: FigureRow): string[] =>
  columns.map(([, cellOf]) => cellOf(row));
const aboutOf = ({ bench, result }: Measured): string => bench.aboutAt?.(result.share) ?? bench.about;
const caseCell = (measured: Measured): string => `\`${measured.bench.name}\`: ${aboutOf(measured)}`;
const filled = (columns: readonly Column[], rows: readonly FigureRow[]): Column[] =>
  columns.filter(([, cellOf]) => rows.some(row => cellOf(row) !== '-'));
const targetsOf = ({ targets }: FigureRow): string =>
  targets
    .flatMap(({ bar, met }) => (met === undefined ? [] : `${bar}, ${met ? 'met' : 'missed'}`))
    .join('; ');

/** Shows the columns that have a value, and the targets that the run can judge. */
export function terminalTable(measured: Measured): string {
  const rows = rowsOf(measured.bench, measured.result);
  const columns = filled([APACHE_KAFKA, RELEASE, FLOOR, ODRADEK, RATIO, FLOOR_RATIO, ...FURTHER], rows);
  const table = [
    ['', ...headsOf(columns), 'target'],
    ...rows.map(row => [`${row.figure} (${row.unit})`, ...cellsOf(columns, row), targetsOf(row)]),
  ];
  const pad = (cell: string, column: number) => {
    const width = Math.max(...table.map(cells => cells[column]!.length));
    return column === 0 || column > columns.length ? cell.padEnd(width) : cell.padStart(width);
  };
  const lines = table.map(cells => `  ${cells.map(pad).join('  ').trimEnd()}`);
  if (measured.result.profile) lines.push(`  profile: ${measured.result.profile}`);
  return `\n${measured.bench.name}: ${aboutOf(measured)}\n${lines.join('\n')}\n`;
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

/** A table has a column for the floor, or for Apache Kafka, if one of its cases can be run there. */
function columnsOf(all: readonly Measured[]): Column[] {
  if (all.some(({ bench }) => 'prepareFloor' in bench)) return [APACHE_KAFKA, FLOOR, ODRADEK, RATIO];
  const hasKafka = all.some(({ result }) => Object.values(result.figures).some(each => each.apacheKafka));
  return hasKafka ? [APACHE_KAFKA, ODRADEK, RATIO] : [ODRADEK];
}

/** One row for each figure. */
export function figureTable(all: readonly Measured[]): string {
  const columns = columnsOf(all);
  const rows = all.flatMap(measured =>
    rowsOf(measured.bench, measured.result).map((row, index) => [
      index === 0 ? caseCell(measured) : '',
      `${row.figure}, ${row.unit}`,
      ...cellsOf(columns, row),
    ]),
  );
  return `${markdown(['case', 'figure', ...headsOf(columns)], 2, rows)}\n\n${conditions(all)}`;
}

/** One row for each load of Produce requests, with its rate and its CPU time. */
export function loadTable(all: readonly Measured[]): string {
  const columns = columnsOf(all);
  const rows = all.map(measured => [
    caseCell(measured),
    ...rowsOf(measured.bench, measured.result)
      .slice(0, 2)
      .flatMap(row => cellsOf(columns, row)),
  ]);
  const [first, ...others] = headsOf(columns);
  const head = ['requests/s', 'CPU, µs/request'].flatMap(figure => [`${figure}: ${first}`, ...others]);
  return `${markdown(['load', ...head], 1, rows)}\n\n${conditions(all)}`;
}

/** The rate and the CPU time of the loads that were measured with several installations. */
export function installationTable(all: readonly Measured[]): string {
  const rowsIn = ({ bench, result }: Measured) => rowsOf(bench, result).slice(0, 2);
  const compared = all.filter(measured => filled(FURTHER, rowsIn(measured)).length > 0);
  if (compared.length === 0) return 'No comparison of the installations is stored.';
  const rows = compared.flatMap(rowsIn);
  const columns = filled([APACHE_KAFKA, ['tarball', ODRADEK[1]], ...FURTHER], rows);
  const cells = rows.map(row => [`\`${row.case}\``, `${row.figure}, ${row.unit}`, ...cellsOf(columns, row)]);
  return `${markdown(['case', 'figure', ...headsOf(columns)], 2, cells)}\n\n${conditions(compared)}`;
}

/** One row for each figure that has a target, and the profiles of the cases that miss one. */
export function targetTable(all: readonly Measured[]): string {
  const rows = all
    .flatMap(({ bench, result }) => rowsOf(bench, result))
    .filter(targetsOf)
    .map(row => [`\`${row.case}\``, row.figure, targetsOf(row), ...cellsOf([RATIO, FLOOR_RATIO], row)]);
  const profiles = all.flatMap(({ bench, result }) =>
    result.profile ? `**The CPU time of \`${bench.name}\`:** ${result.profile}` : [],
  );
  const head = ['case', 'figure', 'target', '× Apache Kafka', '× the floor'];
  return [markdown(head, 3, rows), conditions(all), ...profiles].join('\n\n');
}

/** One sentence for each figure in which Odradek's median is worse than Apache Kafka's. */
export function slowerList(all: readonly Measured[]): string {
  const compared = all.flatMap(measured =>
    rowsOf(measured.bench, measured.result).flatMap(row =>
      row.odradek && row.apacheKafka
        ? [{ measured, row, ours: row.odradek[0], theirs: row.apacheKafka[0] }]
        : [],
    ),
  );
  const lines = compared
    .filter(({ row, ours, theirs }) => (row.better === 'more' ? ours < theirs : ours > theirs))
    .map(({ measured, row, ours, theirs }) => {
      const values = `${formatNumber(ours)} against ${formatNumber(theirs)} ${row.unit}`;
      return `- \`${row.case}\` (${aboutOf(measured)}): **${row.figure}**, ${difference(row)} (${values}).`;
    });
  const counted = `Of the ${compared.length} figures that are stored for both brokers`;
  const list =
    lines.length === 0
      ? `${counted}, none is worse than Apache Kafka's.`
      : `${counted}, Odradek is worse in ${lines.length}:\n\n${lines.join('\n')}`;
  const lacking = all.flatMap(({ bench, result }) => rowsOf(bench, result)).filter(row => !row.odradek);
  if (lacking.length === 0) return list;
  const names = [...new Set(lacking.map(({ figure }) => figure))].join(', ');
  const cases = new Set(lacking.map(row => row.case)).size;
  return `${list}\n\nIn ${cases} of the cases, some figures have no stored result and are not compared: ${names}.`;
}

function difference({ ratio = 0, better }: FigureRow): string {
  const direction = better === 'more' ? 'less' : 'more';
  if (ratio <= 0) return direction;
  if (ratio >= 2) return `${ratio.toFixed(1)} times as much`;
  return `${Math.round(Math.abs(ratio - 1) * 100) || 'under 1'} % ${direction}`;
}

/** The machine and the installation. */
export function placeOf({ machine, installation }: CaseResult): string {
  return `${machine}, with ${INSTALLATIONS[installation]}`;
}

/** Names the rounds and the machine. Where cases differ in them, it names the cases too. */
function conditions(all: readonly Measured[]): string {
  const names = new Map<string, string[]>();
  for (const { bench, result } of all) {
    const warmUp = result.warmUpSecondsMax ? ` and \`--warm-up ${result.warmUpSecondsMax}\`` : '';
    const text = `${result.rounds === 1 ? 'One round' : `${result.rounds} rounds`} on ${placeOf(result)}${warmUp}`;
    names.set(text, [...(names.get(text) ?? []), `\`${bench.name}\``]);
  }
  const lines = [...names].map(([text, cases]) =>
    names.size === 1 ? `${text}.` : `${text}: ${cases.join(', ')}.`,
  );
  return lines.join('\n');
}

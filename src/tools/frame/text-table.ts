import { escapeControl } from '../../runtime/escape-control.ts';

/** Lines of a table for a terminal: columns that line up, numbers to the right, control characters as escapes. */
export function textTable(
  head: readonly string[],
  given: readonly (readonly (string | number)[])[],
): string[] {
  const rows = given.map(row => row.map(cell => (typeof cell === 'string' ? escapeControl(cell) : cell)));
  const widths = head.map((title, column) =>
    Math.max(title.length, ...rows.map(row => String(row[column]).length)),
  );
  const line = (cells: readonly (string | number)[]): string =>
    cells
      .map((cell, column) =>
        typeof cell === 'number' ? String(cell).padStart(widths[column]!) : cell.padEnd(widths[column]!),
      )
      .join('  ')
      .trimEnd();
  return [line(head), ...rows.map(line)];
}

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB'];

/** `1.2 GB` */
export function bytesText(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 1000 && unit < UNITS.length - 1) {
    value /= 1000;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${UNITS[unit]}`;
}

import { createRequire } from 'node:module';
import type stringWidth from 'string-width';
import { escapeControl } from '../../../common/runtime/escape-control.ts';

/** Returns the lines of a table. Numbers are aligned to the right, and control characters are escaped. */
export function textTable(
  head: readonly string[],
  given: readonly (readonly (string | number)[])[],
): string[] {
  const rows = given.map(row => row.map(cell => (typeof cell === 'string' ? escapeControl(cell) : cell)));
  const widths = head.map((title, column) =>
    rows.reduce((width, row) => Math.max(width, widthOf(String(row[column]))), widthOf(title)),
  );
  const line = (cells: readonly (string | number)[]): string =>
    cells
      .map((cell, column) => {
        const padding = ' '.repeat(widths[column]! - widthOf(String(cell)));
        return typeof cell === 'number' ? padding + cell : cell + padding;
      })
      .join('  ')
      .trimEnd();
  return [line(head), ...rows.map(line)];
}

const PRINTABLE_ASCII = /^[ -~]*$/;

/** The columns that `text` takes in a terminal: two for a Chinese character or an emoji, none for a combining accent. */
function widthOf(text: string): number {
  if (PRINTABLE_ASCII.test(text)) return text.length;
  // Loading the package takes longer than most commands do, and few tables need it.
  const { default: width } = createRequire(import.meta.url)('string-width') as {
    default: typeof stringWidth;
  };
  return width(text);
}

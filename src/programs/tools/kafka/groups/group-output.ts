import { printLines } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { UsageError } from '../common/option-parser.ts';

/**
 * Returns the filter of `--list --state` or `--type`: it accepts the values in the list `given` in any case, or all if
 * the list is empty. Throws {@link UsageError} for a value that is not `known`.
 */
export function listFilter(
  what: 'state' | 'types',
  known: readonly string[],
  given = '',
): (value: string) => boolean {
  const wanted = given
    .toLowerCase()
    .split(',')
    .map(text => text.trim())
    .filter(Boolean);
  if (!wanted.every(name => known.some(each => each.toLowerCase() === name))) {
    const plural = what === 'state' ? 'states' : what;
    throw new UsageError(`Invalid ${what} list '${given}'. Valid ${plural} are: ${known.join(', ')}`);
  }
  return value => wanted.length === 0 || wanted.includes(value.toLowerCase());
}

/** Prints an error as the tools about groups do: on the standard output. */
export function printError(context: ToolContext, message: string): void {
  printLines(context, ['', `Error: ${message}`]);
}

/** Prints a note on a group as the tools about groups do: on the standard error output, after an empty line. */
export function printNote(context: ToolContext, message: string): void {
  context.complain('');
  context.complain(message);
}

/** Prints a blank line and then the rows. Each column but the last has a minimum width. */
export function printRows(
  context: ToolContext,
  widths: readonly number[],
  rows: readonly (readonly (string | number)[])[],
): void {
  const actual = widths.map((width, column) =>
    width > 0 ? Math.max(width, ...rows.map(row => String(row[column]).length)) : -width,
  );
  context.print('');
  for (const row of rows) {
    context.print(row.map((cell, column) => String(cell).padEnd(actual[column] ?? 0)).join(' '));
  }
}

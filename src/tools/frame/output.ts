import { heading } from './plain-text.ts';
import { textTable } from './text-table.ts';
import type { ToolContext } from './tool-context.ts';

export { heading };

/** A table, with its head in bold where colours are. */
export function printTable(
  context: ToolContext,
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): void {
  const [first, ...lines] = textTable(head, rows);
  printLines(context, [heading(context, first!), ...lines]);
}

/** Prints several lines: `print` escapes a line end within one. */
export function printLines(context: ToolContext, lines: Iterable<string>): void {
  for (const line of lines) context.print(line);
}

/** What `--json` prints. 64-bit integers beyond the safe ones are strings. */
export function printJson(context: ToolContext, value: unknown): void {
  const text = JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? String(each) : each), 2);
  printLines(context, text.split('\n'));
}

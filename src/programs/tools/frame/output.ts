import { heading } from './plain-text.ts';
import { textTable } from './text-table.ts';
import type { ToolContext } from './tool-context.ts';

export { heading };

/** Prints a table. Its head is bold if the output has colours. */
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

/** Prints the output of `--json`. 64-bit integers beyond the safe range become strings. */
export function printJson(context: ToolContext, value: unknown): void {
  const text = JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? String(each) : each), 2);
  printLines(context, text.split('\n'));
}

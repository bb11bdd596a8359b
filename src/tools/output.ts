import { escapeControl } from '../runtime/escape-control.ts';
import { textTable } from './text-table.ts';
import { hasColors, type ToolContext } from './tool-context.ts';

const BOLD = '\u001b[1m';
const PLAIN = '\u001b[0m';

/** A table, with its head in bold where colours are. Control characters in cells are escaped: clients chose them. */
export function printTable(
  context: ToolContext,
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): void {
  const printable = rows.map(row => row.map(cell => (typeof cell === 'string' ? escapeControl(cell) : cell)));
  const [first, ...lines] = textTable(head, printable);
  context.print(heading(context, first!));
  for (const line of lines) context.print(line);
}

export function heading(context: ToolContext, text: string): string {
  return hasColors(context) ? `${BOLD}${text}${PLAIN}` : text;
}

/** What `--json` prints. 64-bit integers beyond the safe ones are strings. */
export function printJson(context: ToolContext, value: unknown): void {
  const text = JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? String(each) : each), 2);
  context.print(text);
}

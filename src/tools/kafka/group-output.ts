import { printLines } from '../output.ts';
import type { Position } from '../records/record-reader.ts';
import { readTextFile, type ToolContext, ToolError } from '../tool-context.ts';

/** Prints an error as the tools about groups do: on the standard output. */
export function printError(context: ToolContext, message: string): void {
  printLines(context, ['', `Error: ${message}`]);
}

/** Prints a note on a group as the tools about groups do: on the standard error output, after an empty line. */
export function printNote(context: ToolContext, message: string): void {
  context.complain('');
  context.complain(message);
}

/** Prints rows with a blank line before them. Columns have a least width; the last one has none. */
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

/** The offsets of a group in a file with lines like `topic,partition,offset` or `group,topic,partition,offset`. */
export function positionsInFile(context: ToolContext, path: string, group: string): Position[] {
  const lines = readTextFile(context, path)
    .split(/\r?\n/)
    .filter(line => line.trim() !== '');
  return lines.flatMap((line, index) => {
    const [, owner, topic, partition, offset] =
      /^(?:([^,]+),)?([^,]+),(\d{1,9}),(\d{1,15})$/.exec(line.replaceAll('"', '')) ?? [];
    if (topic === undefined) {
      throw new ToolError(
        `${path}:${index + 1}: it must be topic,partition,offset or group,topic,partition,offset`,
      );
    }
    const isOwn = owner === undefined || owner === group;
    return isOwn ? [{ topic, partition: Number(partition), offset: Number(offset) }] : [];
  });
}

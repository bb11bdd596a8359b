import type { Offset } from '../../../../common/base/int64.ts';
import type { Position } from '../../../../common/client/cluster/list-offsets.ts';
import { readTextFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';

/* The CSV file of `--reset-offsets`: `topic,partition,offset` or `group,topic,partition,offset` in each line. */

/** Spreadsheets separate cells by the character that their locale has for it. */
const SEPARATORS = [',', ';', '\t'];
const HEADER = /^(group,)?topic,partition,(new-)?offset$/i;

/** A line as `--export` prints it. */
export function offsetsLine(cells: readonly (string | Offset)[]): string {
  return cells
    .map(String)
    .map(cell => (/[",]|^\s|\s$/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell))
    .join(',');
}

/** The offsets of a group in a file. Empty rows and a header are skipped. Throws {@link ToolError}. */
export function positionsInFile(context: ToolContext, path: string, group: string): Position[] {
  const lines = readTextFile(context, path).split(/\r\n|\r|\n/);
  return lines.flatMap((line, index) => {
    const readings = SEPARATORS.map(separator => cellsOf(line, separator));
    if (readings.some(cells => cells?.length === 0 || HEADER.test(cells?.join() ?? ''))) return [];
    const cells = readings.find(isRow);
    if (cells === undefined) {
      throw new ToolError(
        `${path}:${index + 1}: it must be topic,partition,offset or group,topic,partition,offset`,
      );
    }
    const [topic, partition, offset] = cells.slice(-3);
    const isOwn = cells.length === 3 || cells[0] === group;
    return isOwn ? [{ topic: topic!, partition: Number(partition), offset: Number(offset) }] : [];
  });
}

function isRow(cells: readonly string[] | undefined): boolean {
  if (cells?.length !== 3 && cells?.length !== 4) return false;
  return /^[^,]+,\d{1,9},\d{1,15}$/.test(cells.slice(-3).join());
}

/** The trimmed cells of a line, without empty cells at its end; `undefined` if a quote is wrong. */
function cellsOf(line: string, separator: string): string[] | undefined {
  const cell = new RegExp(`(?: *"((?:[^"]|"")*)" *|([^"${separator}]*))(?:${separator}|$)`, 'y');
  const cells: string[] = [];
  while (cell.lastIndex < line.length) {
    const match = cell.exec(line);
    if (match === null) return undefined;
    cells.push(match[1]?.replaceAll('""', '"') ?? match[2]!.trim());
  }
  while (cells.at(-1) === '') cells.pop();
  return cells;
}

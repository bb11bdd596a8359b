import { stripVTControlCharacters } from 'node:util';
import { ToolError } from '../../common/base/tool-error.ts';
import type { Administration } from '../../common/runtime/administration.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { SERVICE } from '../nodes/layout.ts';

/* Reads the end of a node's log. */

const FILE_BYTES_MAX = 2 << 20;
const JOURNAL_LINES_MAX = 3_000;
/** No line of the logger is as long. */
const LINE_LENGTH_MAX = 64 << 10;
const LEVELS: readonly unknown[] = ['debug', 'info', 'warn', 'error'];

/** The prefix of `odradek cluster start` and of `docker compose logs`. */
const NODE_PREFIX = /^[\w.-]{1,64} +\| /;
/** The logger's lines for people, and Node's report of a crash. */
const TEXT_FORMS: readonly RegExp[] = [
  /^\[\d\d:\d\d:\d\d\.\d{3}\] (DEBUG|INFO|WARN|ERROR)\b/,
  /^\s+(at .*:\d+:\d+\)?|"at .*",?)$/,
  /^FATAL ERROR: /,
];

export interface LogEnd {
  /** A JSON record is parsed. */
  readonly lines: readonly (string | object)[];
  /** The number of lines that are left out. */
  readonly foreign: number;
}

/**
 * Keeps only the lines that have a form of the logger, which writes no records or secrets. Any other line may have
 * them: a module has printed it, or the file is no log. Rejects if the file cannot be read.
 */
export async function readLogFile(disk: Disk, path: string): Promise<LogEnd> {
  const lines: (string | object)[] = [];
  const gap = '(lines that are not of the logger are left out here)';
  let foreign = 0;
  for (const text of await lastLines(disk, path)) {
    if (text.trim() === '') continue;
    const line = text.length > LINE_LENGTH_MAX ? undefined : loggedLine(stripVTControlCharacters(text));
    if (line === undefined) foreign++;
    if (line !== undefined || lines.at(-1) !== gap) lines.push(line ?? gap);
  }
  return { lines, foreign };
}

async function lastLines(disk: Disk, path: string): Promise<string[]> {
  const stat = disk.statSync(path);
  if (stat === undefined) throw new ToolError(`${path}: there is no such file`);
  // A pipe has no size, and opening it would wait for a writer.
  if (stat.isDirectory || stat.size === 0) throw new ToolError(`${path} is empty, or no regular file`);
  const start = Math.max(0, stat.size - FILE_BYTES_MAX);
  const bytes = Buffer.alloc(stat.size - start);
  const file = await disk.open(path, 'read');
  try {
    const lines = bytes.toString('utf8', 0, await file.read(bytes, 0, bytes.length, start)).split(/\r?\n/);
    return start === 0 ? lines : lines.slice(1);
  } finally {
    await file.close();
  }
}

function loggedLine(text: string): string | object | undefined {
  const [prefix = ''] = NODE_PREFIX.exec(text) ?? [];
  const line = text.slice(prefix.length);
  if (TEXT_FORMS.some(form => form.test(line))) return text;
  try {
    const record = JSON.parse(line);
    if (!LEVELS.includes(record.level) || typeof record.msg !== 'string') return undefined;
    return prefix === '' ? record : { node: prefix.split(' ')[0], ...record };
  } catch {
    return undefined;
  }
}

/** The last lines of the service in systemd's journal. Rejects if there are none. */
export async function readJournal(admin: Pick<Administration, 'run'>): Promise<string> {
  // The newest lines come first, so that an output which is too long loses the oldest ones.
  const flags = ['--reverse', '--quiet', '--output=short-iso-precise', `--lines=${JOURNAL_LINES_MAX}`];
  const { output, errorOutput } = await admin.run('journalctl', [`--unit=${SERVICE}`, ...flags]);
  const lines = output.split('\n').slice(0, -1);
  if (lines.length > 0) return lines.reverse().join('\n');
  const cause = errorOutput.trim() === '' ? '' : ` (${errorOutput.trim().split('\n')[0]})`;
  throw new ToolError(
    `systemd's journal shows no line of the service${cause}. Use sudo, or name the node's log file with --log`,
  );
}

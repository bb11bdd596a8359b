import { fstatSync } from 'node:fs';

/* Lines for systemd's journal, which adds the time itself, and takes a prefix such as `<4>` as the priority. */

const PRIORITIES = { error: 3, warn: 4, info: 6, debug: 7 } as const;
type LogLevel = keyof typeof PRIORITIES;

const PLAIN_WORD = /^[^\s"=]+$/;
/** The start of a line of the JSON log. It is read apart from the fields, which can have the same names. */
const HEAD = /^\{"level":"(debug|info|warn|error)","time":"[^"]*",(?:"name":"([\w.-]+)",)?/;

/**
 * Whether the descriptor leads to the journal. The variable alone does not show that, because a process inherits it
 * although its output is a pipe or a file.
 */
export function isJournal(
  descriptor: number,
  { JOURNAL_STREAM }: Readonly<Record<string, string | undefined>>,
): boolean {
  if (JOURNAL_STREAM === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return JOURNAL_STREAM === `${dev}:${ino}`;
}

export function journalLine(level: LogLevel, line: string): string {
  return `<${PRIORITIES[level]}>${line}`;
}

/**
 * Converts a line of the JSON log: the message with its fields as `key=value`, and a further line for each frame of a
 * stack. Each begins with `prefix`. Any other line stays as it is.
 */
export function journalLines(json: string, prefix = ''): string[] {
  const [head, level = 'info', name] = HEAD.exec(json) ?? [];
  const record = head === undefined ? undefined : parsed(`{${json.slice(head.length)}`);
  const { msg, ...fields } = record ?? { msg: json };
  const frames: string[] = [];
  const words = Object.entries(fields).map(([key, value]) => {
    const { type, message, stack, cause } = (value ?? {}) as Record<string, unknown>;
    if (typeof type !== 'string' || typeof message !== 'string') return `${key}=${wordOf(value)}`;
    if (Array.isArray(stack)) frames.push(...stack.map(frame => `    ${frame}`));
    if (cause !== undefined) frames.push(`    caused by ${JSON.stringify(cause)}`);
    return `${key}=${wordOf(`${type}: ${message}`)}`;
  });
  const first = [name === undefined ? msg : `${name}: ${msg}`, ...words].join(' ');
  return [first, ...frames].map(line => journalLine(level as LogLevel, prefix + line));
}

function parsed(json: string): Record<string, unknown> | undefined {
  try {
    return JSON.parse(json);
  } catch {
    // A node that is killed can leave a part of a line.
    return undefined;
  }
}

function wordOf(value: unknown): string {
  return typeof value === 'string' && PLAIN_WORD.test(value) ? value : JSON.stringify(value);
}

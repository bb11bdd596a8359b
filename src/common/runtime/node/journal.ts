import { fstatSync } from 'node:fs';
import type { LogLevel } from '../../base/logger.ts';

/* Lines for systemd's journal, which adds the time itself, and takes a prefix such as `<4>` as the priority. */

const PRIORITIES: Readonly<Record<LogLevel, number>> = { error: 3, warn: 4, info: 6, debug: 7 };
const PLAIN_WORD = /^[^\s"=]+$/;

/** A line of the JSON log. Its strings have no control characters. */
export interface LogRecord {
  readonly level: LogLevel;
  readonly msg: string;
  /** The name of the logger. */
  readonly name?: string;
  readonly [field: string]: unknown;
}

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

/** The message with its fields as `key=value`, and a further line for each frame of a stack. Each begins with `prefix`. */
export function journalLines({ level, time: _time, name, msg, ...fields }: LogRecord, prefix = ''): string[] {
  const frames: string[] = [];
  const words = Object.entries(fields).map(([key, value]) => {
    const { type, message, stack, cause } = (value ?? {}) as Record<string, unknown>;
    if (typeof type !== 'string' || typeof message !== 'string') return `${key}=${wordOf(value)}`;
    if (Array.isArray(stack)) frames.push(...stack.map(frame => `    ${frame}`));
    if (cause !== undefined) frames.push(`    caused by ${JSON.stringify(cause)}`);
    return `${key}=${wordOf(`${type}: ${message}`)}`;
  });
  const first = [name === undefined ? msg : `${name}: ${msg}`, ...words].join(' ');
  return [first, ...frames].map(line => journalLine(level, prefix + line));
}

function wordOf(value: unknown): string {
  return typeof value === 'string' && PLAIN_WORD.test(value) ? value : JSON.stringify(value);
}

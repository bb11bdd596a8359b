import { createRequire } from 'node:module';
import { type Logger as Pino, pino, stdTimeFunctions } from 'pino';
import { escapeControl } from '../escape-control.ts';
import { isSystemError } from '../system-error.ts';
import { journalLines } from './journal.ts';

const require = createRequire(import.meta.url);

export interface PinoLoggerOptions {
  /** Lines for people; otherwise one JSON object a line. */
  readonly terminal: boolean;
  /** Lines for systemd's journal in place of the JSON objects. Default: false. */
  readonly journal?: boolean;
  /** Whether lines for people have colours. Default: false. */
  readonly colors?: boolean;
  /** The file descriptor; default 1. */
  readonly descriptor?: number;
}

type Fields = Record<string, unknown>;

/**
 * Writes log lines through pino. It does not filter by level; the caller does. Lines are written synchronously, because
 * the last ones before an exit matter most. Control and text direction characters are escaped, because a message may
 * contain client input.
 */
export class PinoLogger {
  private readonly pino: Pino;

  constructor(pinoLogger: Pino) {
    this.pino = pinoLogger;
  }

  debug(message: string, fields?: Fields): void {
    this.pino.debug(cleanFields(fields), escapeControl(message));
  }

  info(message: string, fields?: Fields): void {
    this.pino.info(cleanFields(fields), escapeControl(message));
  }

  warn(message: string, fields?: Fields): void {
    this.pino.warn(cleanFields(fields), escapeControl(message));
  }

  error(message: string, fields?: Fields): void {
    this.pino.error(cleanFields(fields), escapeControl(message));
  }

  child(name: string): PinoLogger {
    return new PinoLogger(this.pino.child({ name }));
  }
}

export function createPinoLogger(options: PinoLoggerOptions): PinoLogger {
  const descriptor = options.descriptor ?? 1;
  // Omit the host and pid: one broker is one process, and its first line names them.
  const settings = { level: 'debug', base: null };
  if (options.terminal) {
    // Loaded here only: a node that writes JSON starts sooner without it.
    const { PinoPretty } = require('pino-pretty') as typeof import('pino-pretty');
    const pretty = PinoPretty({
      destination: descriptor,
      sync: true,
      colorize: options.colors === true,
      translateTime: 'SYS:HH:MM:ss.l',
      singleLine: true,
    });
    return new PinoLogger(pino(settings, pretty));
  }
  const lines = {
    ...settings,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (level: string) => ({ level }) },
  };
  const destination = pino.destination({ fd: descriptor, sync: true });
  const toJournal = {
    write: (json: string) => destination.write(`${journalLines(json).join('\n')}\n`),
  };
  return new PinoLogger(pino(lines, options.journal === true ? toJournal : destination));
}

const CLEAN_DEPTH_MAX = 6;

function cleanFields(fields: Fields | undefined): object {
  return fields === undefined ? {} : (clean(fields, 0) as object);
}

/** A copy of `value` that JSON can hold, with escaped strings. */
function clean(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return escapeControl(value);
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Error) return cleanError(value, depth);
  if (value instanceof Uint8Array) return `(${value.length} bytes)`;
  if (depth >= CLEAN_DEPTH_MAX) return '...';
  if (Array.isArray(value)) return value.map(each => clean(each, depth + 1));
  if (value instanceof Set) return [...value].map(each => clean(each, depth + 1));
  const entries: Iterable<[unknown, unknown]> = value instanceof Map ? value : Object.entries(value);
  const copy = Object.create(null) as Fields;
  for (const [key, each] of entries) copy[escapeControl(String(key))] = clean(each, depth + 1);
  return copy;
}

function cleanError(error: Error, depth: number): Fields {
  // The stack repeats the unescaped message, so keep only the stack frames.
  const places = (error.stack ?? '').split('\n').filter(line => /^\s+at /.test(line));
  const copy: Fields = { type: error.name, message: escapeControl(error.message) };
  const { code, cause } = error as { code?: unknown; cause?: unknown };
  if (code !== undefined) copy['code'] = clean(code, depth + 1);
  if (cause !== undefined && depth < CLEAN_DEPTH_MAX) copy['cause'] = clean(cause, depth + 1);
  // An error of the operating system says what failed and where: a directory that cannot be written, say.
  if (isSystemError(error)) return copy;
  copy['stack'] = places.map(line => escapeControl(line.trim()));
  return copy;
}

import { resolve } from 'node:path';
import { decodeText } from '../../config/text-encoding.ts';
import type { Runtime } from '../../runtime/runtime.ts';

/** What a command has of the process it runs in. */
export interface ToolContext {
  readonly runtime: Runtime;
  /** Absolute. */
  readonly workingDirectory: string;
  readonly hostName: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Whether the standard output is a terminal. */
  readonly terminal: boolean;
  /** One line on the standard output. Commands get it from `withPlainText`, which escapes line ends within it. */
  print(line: string): void;
  /** One line on the standard error output, escaped as for {@link print}. */
  complain(line: string): void;
  /** Those of the process if left out. */
  readonly streams?: ToolStreams | undefined;
}

/** What commands that read or write records have of the process. */
export interface ToolStreams {
  /** The standard input. */
  readonly input: AsyncIterable<Buffer>;
  /** Whether somebody types the input. */
  readonly isTyped: boolean;
  /** Writes to the standard output. Resolves to false if that fails: the disk is full, or the reader has gone. */
  write(bytes: Buffer): Promise<boolean>;
  /** Calls `action` in place of ending the command: at Ctrl-C, and when the standard output has failed. */
  onInterrupt(action: () => void): void;
}

/** Whether output may have colours: on a terminal unless NO_COLOR is set, elsewhere if FORCE_COLOR is. */
export function hasColors({ terminal, environment }: ToolContext): boolean {
  const { NO_COLOR = '', FORCE_COLOR = '', TERM } = environment;
  if (NO_COLOR !== '' || FORCE_COLOR === '0') return false;
  return FORCE_COLOR !== '' || (terminal && TERM !== 'dumb');
}

/** A failure that a person can do something about: its message is all that is printed. */
export class ToolError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'ToolError';
  }
}

/** Reads a text file that the command line names: in UTF-8, UTF-16 or Latin-1, without its byte-order mark. */
export function readTextFile(context: ToolContext, path: string): string {
  return decodeText(readFile(context, path)).text;
}

/** Reads a file that the command line names. */
export function readFile(context: ToolContext, path: string): Buffer {
  try {
    return context.runtime.disk.readFileSync(resolve(context.workingDirectory, path));
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    throw new ToolError(code === 'ENOENT' ? `${path}: there is no such file` : `${path}: ${message}`);
  }
}

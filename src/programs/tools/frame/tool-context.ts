import type { NodeContext } from '../../nodes/node-context.ts';

export { ToolError } from '../../../common/base/tool-error.ts';
export { readFile, readTextFile } from '../../nodes/node-context.ts';

/**
 * The process in which a command runs. `print` writes one line to the standard output, and `complain` one to the standard
 * error output. Most commands get both from `withPlainText`, which escapes line ends within a line.
 */
export interface ToolContext extends NodeContext {
  /** Whether the standard output is a terminal. */
  readonly terminal: boolean;
  /** The script with which further nodes are started. Default: the script of this process. */
  readonly programPath?: string;
  /** Default: the streams of this process. */
  readonly streams?: ToolStreams | undefined;
  /** Set in the `kafka-*.sh` tools, which wait as long as Apache Kafka's and give no warnings of unused settings. */
  readonly kafkaScript?: { readonly isInterrupted: boolean };
}

/** The standard streams, for commands that read or write records. */
export interface ToolStreams {
  /** The standard input. */
  readonly input: AsyncIterable<Buffer>;
  /** Whether the input is a terminal. */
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

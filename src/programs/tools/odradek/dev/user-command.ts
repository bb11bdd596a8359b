import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { within } from '../../../../common/runtime/waits.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import type { Janitor } from './janitor.ts';
import { signalProgram, spawnProgram } from '../../../../common/runtime/node/platform/processes.ts';

/** The time that a command has between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;

/** The exit code that a shell reports for a process that a signal has ended. */
export function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/**
 * The command after `--`. It shares the standard streams of this process. At a terminal it stays in the foreground
 * process group, so that it can read the keyboard. Elsewhere it leads a group of its own, so that signals reach all the
 * processes that it starts.
 */
export class UserCommand {
  /** Resolves with the exit code, as a shell reports it. */
  readonly ended: Promise<number>;
  /** Whether the program ran and ended by itself. */
  hasExited = false;
  private readonly context: ToolContext;
  private readonly hasOwnGroup = process.platform !== 'win32' && ![0, 1, 2].some(isatty);
  /** The id of the process, or the negative id of its group; `undefined` once it has ended. */
  private target: number | undefined;
  private isTerminated = false;

  constructor(
    context: ToolContext,
    [file = '', ...args]: readonly string[],
    variables: Readonly<Record<string, string>>,
    janitor: Janitor,
  ) {
    this.context = context;
    const child = spawnProgram(file, args, {
      cwd: context.workingDirectory,
      env: { ...context.environment, ...variables },
      stdio: 'inherit',
      detached: this.hasOwnGroup,
    });
    this.target = child.pid !== undefined && this.hasOwnGroup ? -child.pid : child.pid;
    janitor.killLater(this.target);
    this.ended = new Promise(resolve => {
      child.on('exit', (code, signal) => {
        if (this.isTerminated && this.hasOwnGroup) this.send('SIGKILL');
        this.target = undefined;
        janitor.killLater(undefined);
        this.hasExited = code !== null && !this.isTerminated;
        resolve(code ?? exitCodeOf(signal!));
      });
      child.on('error', ({ code }: NodeJS.ErrnoException) => {
        this.target = undefined;
        const reason = code === 'ENOENT' ? 'there is no such program. Check its name and the PATH' : code;
        context.complain(`cannot run ${file}: ${reason}`);
        resolve(code === 'ENOENT' ? 127 : 126);
      });
    });
  }

  /** Passes on a signal that this process has got. A terminal sends the signals of its keys to the command itself. */
  forward(signal: NodeJS.Signals): void {
    if (this.hasOwnGroup || (signal !== 'SIGINT' && signal !== 'SIGQUIT')) this.send(signal);
  }

  /** Ends the command and its group: with SIGTERM, and with SIGKILL if that does not help. */
  async terminate(): Promise<void> {
    this.isTerminated = true;
    this.send('SIGTERM');
    await within(this.context.runtime.timers, GRACE_MS, this.ended);
    this.send('SIGKILL');
  }

  private send(signal: NodeJS.Signals): void {
    if (this.target !== undefined) signalProgram(this.target, signal);
  }
}

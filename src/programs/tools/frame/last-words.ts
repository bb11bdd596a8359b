import type { ToolContext } from './tool-context.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/**
 * Runs `run`. If Ctrl-C or SIGTERM arrives meanwhile, prints `lines`, and then lets that signal end the process. A
 * process with a handler of its own, such as a supervisor, ends through that handler.
 */
export async function withLastWords<T>(
  { complain }: Pick<ToolContext, 'complain'>,
  lines: () => readonly string[],
  run: () => Promise<T>,
): Promise<T> {
  const release = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    for (const line of lines()) complain(line);
    release();
    // A shell leaves a loop over machines only if the signal itself has ended the command.
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return await run().finally(release);
}

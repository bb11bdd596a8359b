import { createRequire } from 'node:module';
import { hostname } from 'node:os';
import { NodeRuntime } from '../runtime/node/node-runtime.ts';
import { isSystemError } from '../runtime/system-error.ts';
import { runQuickly } from './command/nouns.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/* The `odradek` command as a program. What is imported here is loaded by every command. */

const context: ToolContext = {
  runtime: new NodeRuntime(),
  workingDirectory: process.cwd(),
  hostName: hostname(),
  environment: process.env,
  terminal: process.stdout.isTTY === true,
  print: line => process.stdout.write(`${line}\n`),
  complain: line => process.stderr.write(`${line}\n`),
};

// What was printed must be gone before the process is.
const exit = (exitCode: number): void => {
  process.exitCode = exitCode;
  process.stdout.write('', () => process.stderr.write('', () => process.exit()));
};

async function run(args: readonly string[]): Promise<void> {
  if (args[0]?.startsWith('kafka-') === true) {
    const { runNamedTool } = await import('./kafka/tools.ts');
    return exit(await runNamedTool(context, args));
  }
  // Without a command a broker is started, with options for that if there are any.
  if (args.length === 0 || /^(-[pd]|--(port|data-dir|memory))\b/.test(args[0]!)) {
    const { runHere } = await import('./start-here.ts');
    return await runHere(context, args, exit);
  }
  if (args[0] === 'server' && args[1] === 'start') {
    const { startQuickly } = await import('./server-command.ts');
    if (await startQuickly(context, args.slice(2), exit)) return;
  }
  const exitCode = await runQuickly(context, args);
  if (exitCode !== undefined) return exit(exitCode);
  const { runOdradek } = await import('./odradek-command.ts');
  // yargs would take the version of the package in whose folder the program runs.
  const { version } = createRequire(import.meta.url)('../../package.json') as { version: string };
  await runOdradek(args, version, context, exit);
}

/** Resolves when the command has ended or the server has started. */
export const done = run(process.argv.slice(2)).catch((error: unknown) => {
  const isAnswer = error instanceof ToolError || isSystemError(error);
  context.complain(isAnswer ? (error as Error).message : ((error as Error).stack ?? String(error)));
  exit(1);
});

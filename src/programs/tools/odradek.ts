import { hostname } from 'node:os';
import { fileURLToPath } from 'node:url';
import { NodeRuntime } from '../../common/runtime/node/node-runtime.ts';
import { ignoreInspectorSignal } from '../../common/runtime/node/platform/inspector-signal.ts';
import { StandardOutput } from '../../common/runtime/node/standard-output.ts';
import { isSystemError } from '../../common/runtime/system-error.ts';
import { ENCODING_TASKS } from '../decoding/encoding-task.ts';
import { runQuickly } from './odradek/nouns.ts';
import { complainLines } from './frame/plain-text.ts';
import { processStreams } from './frame/process-streams.ts';
import { type ToolContext, ToolError } from './frame/tool-context.ts';

/* The entry of the `odradek` command. Every command loads the modules that this file imports statically. */

ignoreInspectorSignal();

const output = new StandardOutput();

const context: ToolContext = {
  runtime: new NodeRuntime({ tasks: ENCODING_TASKS }),
  workingDirectory: process.cwd(),
  hostName: hostname(),
  environment: process.env,
  terminal: process.stdout.isTTY === true,
  programPath: programPath(),
  print: line => void output.write(`${line}\n`),
  complain: line => process.stderr.write(`${line}\n`),
  streams: processStreams(output),
};

/** Ends the process when all output is written. A command whose result could not be printed has failed. */
const exit = (exitCode: number): void => {
  process.exitCode = exitCode;
  void output.write('').then(() => {
    const { failure } = output;
    if (failure !== undefined && !runsNodes(process.argv.slice(2))) {
      process.exitCode = exitCode || 1;
      // A reader such as `head` closes its pipe on purpose.
      if (failure.code !== 'EPIPE')
        context.complain(`cannot write to the standard output: ${failure.message}`);
    }
    process.stderr.write('', () => process.exit());
  });
};

/**
 * The path by which this command was called, with its links unresolved: after an upgrade has changed a link on the way,
 * nodes start with the new version.
 */
function programPath(): string {
  const called = process.argv[1] ?? '';
  const isCommand = called === process.execPath || /\bodradek(\.m?js)?$/.test(called);
  return isCommand ? called : fileURLToPath(import.meta.url);
}

/** Whether the arguments are empty, or only options for starting a local broker. */
function startsHere([first]: readonly string[]): boolean {
  return first === undefined || /^(-[pd]|--(port|data-dir|memory|no-console))\b/.test(first);
}

/** Whether the command runs nodes or the web page. Its output is then a log, and not its result. */
function runsNodes(args: readonly string[]): boolean {
  return (
    startsHere(args) ||
    args[0] === 'console' ||
    /^(server|container|cluster|host) start$/.test(args.slice(0, 2).join(' '))
  );
}

async function run(args: readonly string[]): Promise<void> {
  if (args[0]?.startsWith('kafka-') === true) {
    const { runNamedTool } = await import('./kafka/tools.ts');
    return exit(await runNamedTool(context, args));
  }
  if (startsHere(args)) {
    const { runHere } = await import('./odradek/server/start-here.ts');
    return await runHere(context, args, exit);
  }
  const outcome = await runQuickly(context, args, exit);
  if (outcome === 'running') return;
  if (outcome !== undefined) return exit(outcome);
  const { runOdradek } = await import('./odradek/odradek-command.ts');
  // yargs would take the version of the package in whose folder the program runs.
  const { VERSION } = await import('../../common/base/version.ts');
  await runOdradek(args, VERSION, context, exit);
}

/** Resolves when the command has ended or the server has started. */
export const done = run(process.argv.slice(2)).catch(async (error: unknown) => {
  const isAnswer = error instanceof ToolError || isSystemError(error);
  const message = isAnswer ? (error as Error).message : ((error as Error).stack ?? String(error));
  const command = process.argv.slice(2, 4).join(' ');
  if (command !== 'server start' && command !== 'host start') {
    complainLines(context, message);
    return exit(1);
  }
  const { journalContext } = await import('./frame/journal-context.ts');
  const { reportFailure } = await import('../nodes/service/service-failure.ts');
  const ofService = journalContext(context, 'error');
  complainLines(ofService, message);
  exit(await reportFailure(ofService, error));
});

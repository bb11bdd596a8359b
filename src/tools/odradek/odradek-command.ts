import yargs from 'yargs';
import { declareCommands } from './nouns.ts';
import { withArgumentFiles } from '../../nodes/format/format-arguments.ts';
import { type ToolContext, ToolError } from '../frame/tool-context.ts';

/**
 * Runs the `odradek` command. Only the subcommand that was asked for is loaded. `exit` gets the exit code,
 * unless a node goes on running. Rejects with {@link ToolError} if the arguments are wrong.
 */
export async function runOdradek(
  args: readonly string[],
  version: string,
  context: ToolContext,
  exit: (exitCode: number) => void,
): Promise<void> {
  const program = yargs(args[0] === 'storage' ? withArgumentFiles(context, args) : [...args])
    .scriptName('odradek')
    .usage('$0 <command>\n\nA broker server that speaks the protocol of Apache Kafka.');
  declareCommands(program, context, exit);
  await program
    .version(version)
    .alias('help', 'h')
    .demandCommand(1, 'a command is needed; --help lists them')
    .strict()
    .fail((message, error) => {
      throw error ?? new ToolError(`${message}\nUse --help to see what there is.`);
    })
    .parseAsync();
}

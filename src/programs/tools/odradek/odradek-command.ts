import yargs, { type Argv } from 'yargs';
import { contextOf, NOUNS, VERBS } from './nouns.ts';
import { withArgumentFiles } from '../../nodes/format/format-arguments.ts';
import { type ToolContext, ToolError } from '../frame/tool-context.ts';
import { type Command, camelCase, type Exit } from '../frame/command.ts';
import type { Noun } from '../frame/program.ts';

/**
 * Runs the `odradek` command. Only the subcommand that was asked for is loaded. `exit` gets the exit code,
 * unless a node goes on running. Rejects with {@link ToolError} if the arguments are wrong.
 */
export async function runOdradek(
  args: readonly string[],
  version: string,
  context: ToolContext,
  exit: Exit,
): Promise<void> {
  const readsFiles = NOUNS.get(args[0] ?? '')?.readsArgumentFiles === true;
  const words = readsFiles ? withArgumentFiles(context, args) : [...args];
  const program = yargs(words)
    .scriptName('odradek')
    .usage('$0 <command>\n\nA broker server that speaks the protocol of Apache Kafka.');
  declareCommands(program, words, context, exit);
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

/** Declares all commands to yargs. Each one is loaded when the arguments name it. */
function declareCommands(program: Argv, words: readonly string[], context: ToolContext, exit: Exit): void {
  const run = async (noun: Noun | undefined, command: Command, parsed: unknown): Promise<void> => {
    refuseValuesOfFlags(command, words);
    const outcome = await command.run(contextOf(noun, context), parsed as never, exit);
    if (outcome !== 'running') exit(outcome);
  };
  for (const [name, noun] of NOUNS) {
    program.command(name, noun.summary, async args => {
      const commands = await noun.load(context);
      for (const command of commands) {
        args.command(
          command.usage,
          command.summary,
          own => declareOptions(own, command),
          parsed => run(noun, command, parsed),
        );
      }
      const names = commands.map(({ usage }) => usage.split(' ')[0]);
      return args
        .demandCommand(1, `a subcommand is needed: ${names.slice(0, -1).join(', ')} or ${names.at(-1)}`)
        .strict();
    });
  }
  for (const { usage, summary, load } of VERBS.values()) {
    program.command(
      usage,
      summary,
      async args => declareOptions(args, await load()),
      async parsed => run(undefined, await load(), parsed),
    );
  }
}

/** yargs takes any value but `true` for false, so `--dry-run=1` would make the change. */
function refuseValuesOfFlags({ options }: Command, words: readonly string[]): void {
  const flags = Object.entries(options)
    .filter(([, { type }]) => type === 'boolean')
    .flatMap(([name, { alias = [] }]) => [name, camelCase(name), alias].flat());
  for (const word of words.includes('--') ? words.slice(0, words.indexOf('--')) : words) {
    const [, option, name = '', value = ''] = /^(--?([^=]+))=(.*)$/s.exec(word) ?? [];
    if (flags.includes(name) && !['true', 'false'].includes(value))
      throw new ToolError(`${word}: write ${option} alone, or give it the value true or false`);
  }
}

function declareOptions(args: Argv, { options, positionals, parser }: Command): Argv {
  for (const [name, positional] of Object.entries(positionals)) args.positional(name, positional);
  if (parser !== undefined) args.parserConfiguration(parser);
  return args.options(options);
}

import { printLines } from '../../frame/output.ts';
import { complainLines } from '../../frame/plain-text.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { complainOf } from './kafka-tool.ts';
import { ArgumentError, type OptionTable, optionsHelp, ParsedOptions } from './option-parser.ts';
import { successorNote } from './removed-options.ts';

/** The options and the action of a tool, or of one of its subcommands. */
export interface KafkaCommand {
  /** One sentence, without a full stop. */
  readonly about: string;
  readonly options: OptionTable;
  /** Exactly one of these options must be given. */
  readonly oneOf?: readonly string[];
  /** Resolves to the exit code. */
  run(context: ToolContext, options: ParsedOptions): Promise<number>;
}

/** A tool of Apache Kafka that parses its arguments in the style of argparse. Most of these tools have subcommands. */
export interface CommandTool {
  readonly name: string;
  readonly about: string;
  /** The options that precede the subcommand. */
  readonly options: OptionTable;
  readonly oneOf?: readonly string[];
  readonly commands: Readonly<Record<string, KafkaCommand>>;
}

/** Declares a subcommand, so that `run` can ask for its own options and those of its tool only. */
export function kafkaCommand<
  const T extends OptionTable,
  const Shared extends OptionTable = Record<never, never>,
>(command: {
  readonly about: string;
  readonly options: T;
  readonly shared?: Shared;
  readonly oneOf?: readonly (keyof T & string)[];
  run(context: ToolContext, options: ParsedOptions<(keyof T | keyof Shared) & string>): Promise<number>;
}): KafkaCommand {
  return command as unknown as KafkaCommand;
}

/** Runs a subcommand. Wrong arguments end in the exit code 1, `--help` in 0. */
export async function runCommandTool(
  context: ToolContext,
  tool: CommandTool,
  args: readonly string[],
): Promise<number> {
  const { name, commands } = tool;
  const [before, rest] = splitAtWord(tool.options, args);
  const first = rest[0];
  const command = first !== undefined && Object.hasOwn(commands, first) ? commands[first] : undefined;
  if (isHelp(before)) return printHelp(context, name, tool);
  if (command !== undefined && isHelp(rest)) return printHelp(context, `${name} ${first}`, command);
  let options: ParsedOptions;
  try {
    const shared = normalised(tool, before);
    if (first === undefined) throw new ArgumentError('too few arguments');
    if (command === undefined) {
      const names = Object.keys(commands).map(each => `'${each}'`);
      throw new ArgumentError(`invalid choice: '${first}' (choose from ${names.join(', ')})`);
    }
    options = new ParsedOptions({ ...tool.options, ...command.options }, [
      ...shared,
      ...normalised(command, rest.slice(1)),
    ]);
  } catch (error) {
    return refuse(context, name, error);
  }
  return answer(context, command, options);
}

/** An argparse-style tool without subcommands. */
export type PlainTool = KafkaCommand & { readonly name: string };

export async function runPlainTool(
  context: ToolContext,
  command: PlainTool,
  args: readonly string[],
): Promise<number> {
  const { name } = command;
  if (isHelp(args)) return printHelp(context, name, command);
  let options: ParsedOptions;
  try {
    options = new ParsedOptions(command.options, normalised(command, args));
  } catch (error) {
    return refuse(context, name, error);
  }
  return answer(context, command, options);
}

async function answer(context: ToolContext, command: KafkaCommand, options: ParsedOptions): Promise<number> {
  try {
    return await command.run(context, options);
  } catch (error) {
    return complainOf(context, error);
  }
}

function isHelp(args: readonly string[]): boolean {
  return args.includes('-h') || args.includes('--help');
}

function refuse(context: ToolContext, name: string, error: unknown): number {
  if (!(error instanceof ArgumentError)) throw error;
  complainLines(context, `usage: ${name} [-h] ...\n${name}: error: ${error.message}`);
  return 1;
}

function printHelp(
  context: ToolContext,
  name: string,
  { about, options, commands = {} }: Pick<KafkaCommand, 'about' | 'options'> & Partial<CommandTool>,
): number {
  const names = Object.keys(commands);
  context.print(`usage: ${name} [-h] [options]${names.length === 0 ? '' : ` {${names.join(',')}} ...`}`);
  printLines(context, ['', `${about}.`, '']);
  const width = Math.max(0, ...names.map(each => each.length));
  for (const each of names) context.print(`  ${each.padEnd(width)}  ${commands[each]!.about}.`);
  if (names.length > 0) context.print('');
  for (const line of optionsHelp(options)) context.print(line);
  return 0;
}

/** Splits `args` at the first word that is neither an option nor an option's argument. */
function splitAtWord(table: OptionTable, args: readonly string[]): [readonly string[], readonly string[]] {
  let index = 0;
  while (index < args.length && /^-./.test(args[index]!)) {
    const word = args[index]!;
    const name = nameOf(table, word);
    const takesNext = name !== undefined && table[name]!.argument !== undefined && !word.includes('=');
    index += takesNext ? 2 : 1;
  }
  return [args.slice(0, index), args.slice(index)];
}

/** Returns the name of the option in `--name`, `--name=value` or `-n`. */
function nameOf(table: OptionTable, word: string): string | undefined {
  const [, long, short] = /^(?:--([^=]+)(?:=.*)?|-([^-]))$/s.exec(word) ?? [];
  if (long !== undefined) return Object.hasOwn(table, long) ? long : undefined;
  return Object.keys(table).find(name => short !== undefined && table[name]!.short === short);
}

/** The arguments as `--name=value`. Throws {@link ArgumentError} if one is unknown, missing or not allowed. */
function normalised(
  { options: table, oneOf }: Pick<KafkaCommand, 'options' | 'oneOf'>,
  args: readonly string[],
): string[] {
  const words: string[] = [];
  const given = new Set<string>();
  for (let index = 0; index < args.length; index++) {
    const word = args[index]!;
    const name = nameOf(table, word);
    if (name === undefined) {
      throw new ArgumentError(
        `unrecognized arguments: '${word}'${successorNote(word.replace(/^--|=.*/gs, ''))}`,
      );
    }
    const other =
      oneOf?.includes(name) === true ? oneOf.find(each => each !== name && given.has(each)) : undefined;
    if (other !== undefined) {
      throw new ArgumentError(
        `argument ${label(table, name)}: not allowed with argument ${label(table, other)}`,
      );
    }
    given.add(name);
    if (table[name]!.argument === undefined || word.includes('=')) {
      words.push(word.startsWith('--') ? word : `--${name}`);
      continue;
    }
    const value = args[++index];
    if (value === undefined) throw new ArgumentError(`argument ${label(table, name)}: expected one argument`);
    words.push(`--${name}=${value}`);
    while (table[name]!.takesMany === true && index + 1 < args.length && !args[index + 1]!.startsWith('-')) {
      words.push(`--${name}=${args[++index]}`);
    }
  }
  const missing = Object.keys(table).find(name => table[name]!.isRequired === true && !given.has(name));
  if (missing !== undefined) throw new ArgumentError(`argument ${label(table, missing)} is required`);
  if (oneOf !== undefined && !oneOf.some(name => given.has(name))) {
    const labels = oneOf.map(name => label(table, name));
    throw new ArgumentError(`one of the arguments ${labels.join(' ')} is required`);
  }
  return words;
}

function label(table: OptionTable, name: string): string {
  const { short } = table[name]!;
  return short === undefined ? `--${name}` : `--${name}/-${short}`;
}

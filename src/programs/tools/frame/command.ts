import { type ParseArgsConfig, parseArgs } from 'node:util';
import type {
  ArgumentsCamelCase,
  InferredOptionTypes,
  Options,
  ParserConfigurationOptions,
  PositionalOptions,
} from 'yargs';
import { withAdviceReminder } from './advice-reminder.ts';
import { ADMIN_OPTIONS, type ChosenCluster, type ClusterOptions, chooseCluster } from './cluster-choice.ts';
import type { ToolContext } from './tool-context.ts';

type OptionTable = Readonly<Record<string, Options>>;
type PositionalTable = Readonly<Record<string, PositionalOptions>>;

/** The arguments of a command, with the names of options in camel case. */
export type CommandArguments<O extends OptionTable, P extends PositionalTable> = ArgumentsCamelCase<
  InferredOptionTypes<O> & InferredOptionTypes<P>
> &
  (O extends typeof ADMIN_OPTIONS ? ChosenCluster : unknown);

/** Ends the process with an exit code, once all output is written. */
export type Exit = (exitCode: number) => void;

/** The exit code, or `running` if the command has started a node, which calls {@link Exit} when it has stopped. */
export type Outcome = number | 'running';

/** A subcommand of a noun: `list` of `odradek topic list`. */
export interface Command {
  /** The name, then `<one>`, `[one]`, `<many..>` or `[many..]`. */
  readonly usage: string;
  readonly summary: string;
  readonly options: OptionTable;
  readonly positionals: PositionalTable;
  /** Settings for yargs. A command that has them is never parsed by {@link quickArguments}. */
  readonly parser?: Partial<ParserConfigurationOptions>;
  run(context: ToolContext, args: never, exit: Exit): Promise<Outcome>;
}

/**
 * Declares a command, so that `run` gets arguments of the types that its options have. With {@link ADMIN_OPTIONS} these
 * include the chosen cluster.
 */
export function command<const O extends OptionTable, const P extends PositionalTable>(definition: {
  readonly usage: string;
  readonly summary: string;
  readonly options: O;
  readonly positionals?: P;
  readonly parser?: Partial<ParserConfigurationOptions>;
  run(context: ToolContext, args: CommandArguments<O, P>, exit: Exit): Promise<Outcome>;
}): Command {
  const declared: Command = { positionals: {}, ...definition };
  if (definition.options['bootstrap-server'] !== ADMIN_OPTIONS['bootstrap-server']) return declared;
  return {
    ...declared,
    async run(context, args: CommandArguments<O, P> & ClusterOptions, exit) {
      const chosen = chooseCluster(context, args);
      return await withAdviceReminder(context, chosen, own =>
        definition.run(own, { ...args, ...chosen }, exit),
      );
    },
  };
}

/** Finds the command with the given name. */
export function commandNamed(commands: readonly Command[], name: string | undefined): Command | undefined {
  return commands.find(({ usage }) => usage.split(' ')[0] === name);
}

/** Words that yargs reads in its own way: `-b=x`, and a value after an option that needs none. */
const ONLY_FOR_YARGS = /^(-[a-zA-Z]=.*|true|false)$/;

/**
 * Parses `args`, which follow the name of the command, without yargs: loading it takes longer than most commands do.
 * Returns `undefined` unless every argument is plainly right. Yargs then finds out what is wrong, or prints the help.
 */
export function quickArguments(
  { usage, options, positionals, parser }: Command,
  args: readonly string[],
): Readonly<Record<string, unknown>> | undefined {
  const beforeOperands = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  if (parser !== undefined || beforeOperands.some(word => ONLY_FOR_YARGS.test(word))) return undefined;
  const parsed = parseQuickly(options, args);
  if (parsed === undefined) return undefined;
  const values: Record<string, unknown> = {};
  for (const [name, option] of Object.entries(options)) {
    const given = parsed.values[name];
    const value = given === undefined ? option.default : typed(option, given);
    if (given === undefined ? option.demandOption === true : !isPlain(option, value)) return undefined;
    values[camelCase(name)] = value;
  }
  const placed = placeWords(usage, positionals, parsed.positionals);
  return placed && { ...values, ...placed };
}

type Given = string | boolean | (string | boolean)[];

function parseQuickly(
  options: OptionTable,
  args: readonly string[],
): { values: Readonly<Record<string, Given | undefined>>; positionals: readonly string[] } | undefined {
  const config: NonNullable<ParseArgsConfig['options']> = {};
  for (const [name, { type, array = false, alias }] of Object.entries(options)) {
    config[name] = { type: type === 'boolean' ? 'boolean' : 'string', multiple: array };
    if (alias !== undefined) config[name].short = String(alias);
  }
  try {
    return parseArgs({ args: [...args], options: config, allowPositionals: true });
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

function typed({ type }: Options, given: Given): unknown {
  return type === 'number' && given !== '' ? Number(given) : given;
}

function isPlain({ type, choices }: Options, value: unknown): boolean {
  return [value].flat().every(each => {
    const isChoice = choices === undefined || choices.includes(each as string);
    return typeof each === type && each !== '' && !Number.isNaN(each) && isChoice;
  });
}

/** Assigns words to the positionals of a usage; `undefined` if they do not fit. */
function placeWords(
  usage: string,
  positionals: PositionalTable,
  words: readonly string[],
): Record<string, unknown> | undefined {
  const placed: Record<string, unknown> = {};
  let at = 0;
  for (const [, open, name, many] of usage.matchAll(/([<[])([a-z-]+)(\.\.)?[>\]]/g)) {
    const isNeeded = open === '<';
    if (isNeeded && at >= words.length) return undefined;
    const { type, choices, default: fallback } = positionals[name!]!;
    const own = many === undefined ? words.slice(at, at + 1) : words.slice(at);
    at += own.length;
    if (own.some(word => choices?.includes(word as never) === false)) return undefined;
    if (type === 'number' && !own.every(word => /^\d{1,15}$/.test(word))) return undefined;
    const values = type === 'number' ? own.map(Number) : own;
    const value = many === undefined ? values[0] : values;
    placed[name!] = own.length === 0 ? (fallback ?? value) : value;
  }
  return words.length > at ? undefined : placed;
}

/** Converts `bootstrap-server` to `bootstrapServer`. */
export function camelCase(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

import { successorNote } from './removed-options.ts';

/** An option of one of Kafka's tools. */
export interface OptionSpec {
  /** The name of the option's argument in the help. Without it, the option takes no argument. */
  readonly argument?: string;
  /** The argument may be left out. A next word with a leading dash is the argument only if it is a number. */
  readonly isOptional?: boolean;
  /** The option takes all words up to the next option, in tools with subcommands. */
  readonly takesMany?: boolean;
  /** A letter that stands for the option, in tools with subcommands. */
  readonly short?: string;
  /** The option must be given, in tools with subcommands. */
  readonly isRequired?: boolean;
  readonly describe: string;
}

/** An option of Apache Kafka's tool that changes nothing here. */
export function withoutEffect(argument?: string): OptionSpec {
  return {
    ...(argument === undefined ? {} : { argument }),
    describe: 'Taken, without effect.',
  };
}

export type OptionTable = Readonly<Record<string, OptionSpec>>;

/** Wrong arguments. The message is printed together with the list of options. */
export class UsageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UsageError';
  }
}

/** Wrong arguments for which Kafka's tools print only the message. */
export class ArgumentError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'ArgumentError';
  }
}

/**
 * Parses a command line as Kafka's tools do. `--name value`, `--name=value` and `-name value` are equivalent. An option
 * takes the next word, even one that starts with a dash, and may be repeated. Words that belong to no option are kept
 * in `words`. Throws {@link ArgumentError}.
 */
export class ParsedOptions<Name extends string = string> {
  /** Words that belong to no option. */
  readonly words: readonly string[];
  /** The options in the order in which they were given. */
  readonly order: readonly string[];
  private readonly given = new Map<string, string[]>();

  constructor(table: Readonly<Record<Name, OptionSpec>>, args: readonly string[]) {
    const words: string[] = [];
    const order: string[] = [];
    for (let index = 0; index < args.length; index++) {
      const word = args[index]!;
      if (word === '--') {
        words.push(...args.slice(index + 1));
        break;
      }
      if (!/^-./.test(word)) {
        words.push(word);
        continue;
      }
      const [, dashes, name, value] = /^(--?)([^=]*)(?:=(.*))?$/s.exec(word)!;
      const spec = Object.hasOwn(table, name!) ? table[name as Name] : undefined;
      if (spec === undefined) {
        throw new ArgumentError(
          `${dashes === '--' ? name : name![0]} is not a recognized option${successorNote(name!)}`,
        );
      }
      order.push(name!);
      const values = this.given.get(name!) ?? [];
      this.given.set(name!, values);
      if (spec.argument === undefined) continue;
      if (value !== undefined) {
        values.push(value);
      } else if (spec.isOptional === true) {
        const next = args[index + 1];
        if (next !== undefined && !/^-(?!\d+$)/.test(next)) values.push(args[++index]!);
      } else if (index + 1 < args.length) {
        values.push(args[++index]!);
      } else {
        throw new ArgumentError(`Option ${name} requires an argument`);
      }
    }
    this.words = words;
    this.order = order;
  }

  get isEmpty(): boolean {
    return this.given.size === 0 && this.words.length === 0;
  }

  has(name: Name): boolean {
    return this.given.has(name);
  }

  values(name: Name): readonly string[] {
    return this.given.get(name) ?? [];
  }

  value(name: Name): string | undefined {
    const values = this.values(name);
    if (values.length > 1) {
      throw new ArgumentError(`Found multiple arguments for option ${name}, but you asked for only one`);
    }
    return values[0];
  }

  /** A whole number of at most `maximum`, by default that of Java's `int`. */
  integer(name: Name, maximum = 0x7fff_ffff): number | undefined {
    const text = this.value(name);
    if (text === undefined) return undefined;
    const value = Number(text);
    if (!/^[+-]?\d+$/.test(text) || Math.abs(value) > maximum) {
      throw new ArgumentError(`Cannot parse argument '${text}' of option ${name}`);
    }
    return value;
  }

  /** The `key=value` arguments of an option. A key without a value gets an empty one. */
  properties(...names: readonly Name[]): Map<string, string> {
    return new Map(
      names
        .flatMap(name => this.values(name))
        .map(word => {
          const equals = word.indexOf('=');
          return equals < 0 ? [word, ''] : [word.slice(0, equals), word.slice(equals + 1)];
        }),
    );
  }

  /** Throws {@link UsageError} unless exactly one of `actions` is given, which it returns. */
  action<Action extends Name>(actions: readonly Action[], message: string): Action {
    const [action, ...others] = actions.filter(name => this.has(name));
    if (action === undefined || others.length > 0) throw new UsageError(message);
    return action;
  }

  /** Throws {@link UsageError} if one of `names` is missing. */
  require(...names: readonly Name[]): void {
    const missing = names.find(name => !this.has(name));
    if (missing !== undefined) throw new UsageError(`Missing required argument "[${missing}]"`);
  }

  /** Throws {@link UsageError} if `name` is given together with one of `others`. */
  refuse(name: Name, others: readonly Name[]): void {
    const other = this.has(name) ? others.find(each => this.has(each)) : undefined;
    if (other !== undefined) {
      throw new UsageError(`Option "[${name}]" can't be used with option "[${other}]"`);
    }
  }
}

const WIDTH = 100;
const NAMES_WIDTH = 38;

/** Returns the help lines that describe the options. */
export function optionsHelp(table: OptionTable): string[] {
  const lines = ['Option'.padEnd(NAMES_WIDTH) + 'Description', '------'.padEnd(NAMES_WIDTH) + '-----------'];
  for (const [name, { argument, describe }] of Object.entries(table).sort(([a], [b]) => (a < b ? -1 : 1))) {
    const option = `--${name}${argument === undefined ? '' : ` <${argument}>`}`;
    const texts = wrap(describe, WIDTH - NAMES_WIDTH);
    if (option.length >= NAMES_WIDTH) lines.push(option);
    else lines.push(option.padEnd(NAMES_WIDTH) + texts.shift());
    lines.push(...texts.map(text => ' '.repeat(NAMES_WIDTH) + text));
  }
  return lines;
}

function wrap(text: string, width: number): string[] {
  const lines = [''];
  for (const word of text.split(' ')) {
    const line = lines.at(-1)!;
    if (line === '') lines[lines.length - 1] = word;
    else if (line.length + word.length < width) lines[lines.length - 1] = `${line} ${word}`;
    else lines.push(word);
  }
  return lines;
}

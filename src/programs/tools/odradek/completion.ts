import { printLines } from '../frame/output.ts';
import type { ToolContext } from '../frame/tool-context.ts';
import { type Command, command, commandNamed } from '../frame/command.ts';
import type { Program } from '../frame/program.ts';
import { KAFKA_TOOL_NAMES } from '../frame/kafka-tool-names.ts';

/** The candidates for the word that is being typed. */
interface Place {
  readonly words: readonly string[];
  readonly options: readonly string[];
}

const NOTHING: Place = { words: [], options: [] };

/** Returns the completions of the last of `words`. */
async function completionsOf(
  program: Program,
  context: ToolContext,
  words: readonly string[],
): Promise<string[]> {
  const typed = words.at(-1) ?? '';
  const { words: names, options } = await placeAfter(program, context, words.slice(0, -1));
  const candidates = typed.startsWith('-') ? options : names;
  return candidates.filter(each => each.startsWith(typed)).sort();
}

async function placeAfter(
  { nouns, verbs }: Program,
  context: ToolContext,
  before: readonly string[],
): Promise<Place> {
  const [first, second] = before;
  if (first === undefined) {
    const names = [...nouns.keys(), ...verbs.keys(), ...KAFKA_TOOL_NAMES];
    return { words: names, options: ['--help', '--version'] };
  }
  const verb = await verbs.get(first)?.load();
  if (verb !== undefined) return placeIn(verb, before.slice(1));
  const commands = await nouns.get(first)?.load(context);
  if (commands === undefined) return NOTHING;
  if (second === undefined) return { words: commands.map(({ usage }) => nameIn(usage)), options: ['--help'] };
  const found = commandNamed(commands, second);
  return found === undefined ? NOTHING : placeIn(found, before.slice(2));
}

/** After `given` words of a command: the choices of an option that has no value yet, or of the next positional. */
function placeIn({ usage, options, positionals }: Command, given: readonly string[]): Place {
  const names = Object.keys(options).map(name => `--${name}`);
  const last = Object.entries(options).find(
    ([name, { alias }]) => given.at(-1) === `--${name}` || given.at(-1) === `-${alias}`,
  )?.[1];
  if (last !== undefined && last.type !== 'boolean') return { words: choicesOf(last), options: [] };
  const placed = [...usage.matchAll(/[<[]([a-z-]+)/g)].map(([, name]) => positionals[name!]);
  const next = placed[given.filter(word => !word.startsWith('-')).length];
  return { words: next === undefined ? [] : choicesOf(next), options: [...names, '--help'] };
}

function choicesOf({ choices = [] }: { readonly choices?: unknown }): string[] {
  return (choices as readonly unknown[]).map(String);
}

function nameIn(usage: string): string {
  return usage.split(' ')[0]!;
}

/** The completion script of each shell. Each script calls `odradek completion words`. */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_odradek() {
  local IFS=$'\\n'
  COMPREPLY=($(odradek completion words -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o default -F _odradek odradek`,
  zsh: `_odradek() {
  local -a found
  found=("\${(@f)$(odradek completion words -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n "$found" ]]; then compadd -a found; else _files; fi
}
compdef _odradek odradek`,
  fish: `complete -c odradek -a '(odradek completion words -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'`,
};

/** `odradek completion` for the commands of `program`. */
export function completionCommand(program: Program): Command {
  return command({
    usage: 'completion <shell> [words..]',
    summary: 'print the completion script for bash, zsh or fish: eval "$(odradek completion bash)"',
    positionals: {
      shell: {
        type: 'string',
        demandOption: true,
        choices: [...Object.keys(SCRIPTS), 'words'],
        describe: 'The shell; words is what it asks',
      },
      words: { type: 'string', array: true, describe: 'What has been typed' },
    },
    options: {},
    async run(context, { shell, words = [] }) {
      const lines =
        shell === 'words' ? await completionsOf(program, context, words) : SCRIPTS[shell]!.split('\n');
      printLines(context, lines);
      return 0;
    },
  });
}

import type { MetadataNode } from './metadata-tree.ts';

/** The state of the shell: the current directory, and the output. */
export interface ShellState {
  readonly root: MetadataNode;
  /** The path of the current directory, as names from the root. */
  directory: readonly string[];
  readonly history: string[];
  print(line: string): void;
}

interface ShellCommand {
  readonly usage: string;
  readonly about: string;
  /** Whether the command is only useful in an interactive shell. */
  readonly isInteractive?: boolean;
  run(state: ShellState, args: readonly string[]): void;
}

interface Found {
  readonly path: readonly string[];
  readonly node: MetadataNode;
}

const COMMANDS: ReadonlyMap<string, ShellCommand> = new Map<string, ShellCommand>([
  [
    'ls',
    {
      usage: 'ls [path ...]',
      about: 'List what is in directories.',
      run(state, args) {
        const found = (args.length === 0 ? ['.'] : args).flatMap(target => {
          const matches = find(state, target);
          if (matches.length === 0) state.print(`ls: ${target}: no such file or directory.`);
          return matches;
        });
        for (const { path, node } of found) if (typeof node === 'string') state.print(path.at(-1) ?? '/');
        const directories = found.filter(({ node }) => typeof node !== 'string');
        for (const [index, { path, node }] of directories.entries()) {
          const names = [...entriesOf(node).keys()];
          if (found.length > 1 && names.length > 0) {
            if (index > 0 || directories.length < found.length) state.print('');
            state.print(`${path.at(-1) ?? '/'}:`);
          }
          for (const name of names) state.print(name);
        }
      },
    },
  ],
  [
    'cat',
    {
      usage: 'cat path ...',
      about: 'Print files.',
      run(state, args) {
        for (const target of args) {
          const matches = find(state, target);
          if (matches.length === 0) state.print(`cat: ${target}: No such file or directory.`);
          for (const { node } of matches) {
            state.print(typeof node === 'string' ? node : `cat: ${target}: Is a directory`);
          }
        }
      },
    },
  ],
  [
    'find',
    {
      usage: 'find [path ...]',
      about: 'List directories with all that is below them.',
      run(state, args) {
        for (const target of args.length === 0 ? ['.'] : args) {
          const matches = find(state, target);
          if (matches.length === 0) state.print(`find: ${target}: no such file or directory.`);
          const list = (path: string, node: MetadataNode): void => {
            state.print(path);
            for (const [name, child] of entriesOf(node)) list(`${path === '/' ? '' : path}/${name}`, child);
          };
          for (const { path, node } of matches) list(`/${path.join('/')}`, node);
        }
      },
    },
  ],
  [
    'tree',
    {
      usage: 'tree [path ...]',
      about: 'Print directories with all that is below them.',
      run(state, args) {
        for (const target of args.length === 0 ? ['.'] : args) {
          const matches = find(state, target);
          if (matches.length === 0) state.print(`tree: ${target}: no such file or directory.`);
          for (const { node } of matches) printTree(state, node, '');
        }
      },
    },
  ],
  [
    'cd',
    {
      usage: 'cd [path]',
      about: 'Go to a directory.',
      isInteractive: true,
      run(state, [target = '/']) {
        const [match, ...others] = find(state, target);
        if (match === undefined) state.print(`cd: ${target}: no such file or directory.`);
        else if (others.length > 0) state.print(`cd: ${target}: there are several.`);
        else if (typeof match.node === 'string') state.print(`cd: ${target}: not a directory.`);
        else state.directory = match.path;
      },
    },
  ],
  [
    'pwd',
    {
      usage: 'pwd',
      about: 'Print where you are.',
      isInteractive: true,
      run: state => state.print(`/${state.directory.join('/')}`),
    },
  ],
  [
    'history',
    {
      usage: 'history',
      about: 'Print earlier commands.',
      isInteractive: true,
      run(state) {
        for (const [index, line] of state.history.entries())
          state.print(`${String(index).padStart(5)}  ${line}`);
      },
    },
  ],
  [
    'help',
    {
      usage: 'help',
      about: 'Print this help.',
      run(state) {
        for (const { usage, about } of COMMANDS.values()) state.print(`${usage.padEnd(18)}${about}`);
        state.print(`${'exit'.padEnd(18)}End the shell.`);
      },
    },
  ],
]);

function printTree(state: ShellState, node: MetadataNode, indentation: string): void {
  if (typeof node === 'string') {
    state.print(`${indentation}${node}`);
    return;
  }
  for (const [name, child] of entriesOf(node)) {
    state.print(`${indentation}${name}:`);
    printTree(state, child, `${indentation}  `);
  }
}

function entriesOf(node: MetadataNode): ReadonlyMap<string, MetadataNode> {
  return typeof node === 'string' ? new Map() : node();
}

/** Finds the nodes that match a path, which may contain the wildcards * and ?. */
function find({ root, directory }: ShellState, target: string): readonly Found[] {
  const names = target.startsWith('/') ? target.split('/') : [...directory, ...target.split('/')];
  const way: string[] = [];
  for (const name of names) {
    if (name === '..') way.pop();
    else if (name !== '' && name !== '.') way.push(name);
  }
  let found: readonly Found[] = [{ path: [], node: root }];
  for (const name of way) {
    const pattern = new RegExp(
      `^${name
        .replace(/[^*?]+/g, RegExp.escape)
        .replaceAll('*', '.*')
        .replaceAll('?', '.')}$`,
      's',
    );
    const isPattern = /[*?]/.test(name);
    found = found.flatMap(({ path, node }) =>
      Array.from(entriesOf(node)).flatMap(([each, child]) =>
        (isPattern ? pattern.test(each) : each === name) ? [{ path: [...path, each], node: child }] : [],
      ),
    );
  }
  return found;
}

/** Runs one command. Returns false if there is none of that name. */
export function runShellCommand(
  state: ShellState,
  [name = '', ...args]: readonly string[],
  isInteractive: boolean,
): boolean {
  const command = COMMANDS.get(name);
  if (command === undefined || (command.isInteractive === true && !isInteractive)) return false;
  command.run(state, args);
  return true;
}

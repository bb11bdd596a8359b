import type { Argv } from 'yargs';
import type { ToolContext } from './tool-context.ts';
import type { Command } from './command.ts';

/** What `odradek` can do something with: `topic`, as in `odradek topic list`. */
export interface Noun {
  readonly summary: string;
  /** Its commands pass on the logs of nodes, which are escaped already and may have colours. */
  readonly printsLogs?: boolean;
  load(): Promise<readonly Command[]>;
}

/** A command that stands by itself: `odradek produce`. */
export interface Verb {
  /** As in {@link Command}. */
  readonly usage: string;
  readonly summary: string;
  load(): Promise<Command>;
}

/** Commands that declare themselves to yargs: they start nodes, or take long anyway. */
export interface Builder {
  readonly summary: string;
  build(args: Argv, context: ToolContext, done: (exitCode: number) => void): Promise<Argv>;
}

/** All commands by their first words. */
export interface Program {
  readonly nouns: ReadonlyMap<string, Noun>;
  readonly verbs: ReadonlyMap<string, Verb>;
  readonly builders: ReadonlyMap<string, Builder>;
}

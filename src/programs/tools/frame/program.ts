import type { ToolContext } from './tool-context.ts';
import type { Command } from './command.ts';

/** A group of commands: `topic`, as in `odradek topic list`. */
export interface Noun {
  readonly summary: string;
  /** Its output is not escaped by `withPlainText`: it is the log of nodes, or has several lines in one `print`. */
  readonly printsVerbatim?: boolean;
  /** An argument `@FILE` stands for the lines of that file. */
  readonly readsArgumentFiles?: boolean;
  load(context: ToolContext): Promise<readonly Command[]>;
}

/** A command without a noun: `odradek produce`. */
export interface Verb {
  /** As in {@link Command}. */
  readonly usage: string;
  readonly summary: string;
  load(): Promise<Command>;
}

/** All commands by their first words. */
export interface Program {
  readonly nouns: ReadonlyMap<string, Noun>;
  readonly verbs: ReadonlyMap<string, Verb>;
}

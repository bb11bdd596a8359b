import type { History } from './causes.ts';

/** Healing that a node has not done yet. */
export interface ToldHealing {
  /** The kind of healing, such as `repair`. */
  readonly act: string;
  /** `working`, or `blocked` until an operator acts. */
  readonly state: string;
  /** The id of the node that tells it. */
  readonly node: number;
  /** `topic` or `broker`. */
  readonly subjectType: string;
  /** The name of the topic or the id of the broker; '' for the whole cluster. */
  readonly subject: string;
  readonly message: string;
  readonly details: Readonly<Record<string, string>>;
  readonly advice: string | null;
}

/** Figures for people to read. */
export interface ToldTable {
  readonly title: string;
  readonly head: string[];
  readonly rows: (string | number)[][];
}

/** The result of a command of `odradek why`. */
export interface Explanation {
  /** The reasons, the most important one first. */
  readonly answers: readonly string[];
  /** The steps that the user can take. */
  readonly advice: readonly string[];
  readonly tables?: readonly ToldTable[];
  /** The contents of the tables for programs, as further fields of `--json`. */
  readonly figures?: Readonly<Record<string, unknown>>;
  /** The open healing; left out by the commands that do not ask for it. */
  readonly open?: readonly ToldHealing[];
  /** The entries of the brokers' journals; left out if the cluster's state explains everything. */
  readonly history?: History;
}

/** Removes duplicates and `undefined`. */
export function distinct(texts: Iterable<string | undefined>): string[] {
  return [...new Set(texts)].filter(text => text !== undefined);
}

import type { History } from './causes.ts';

/** The result of a command of `odradek why`. */
export interface Explanation {
  /** The reasons, the most important one first. */
  readonly answers: readonly string[];
  /** The steps that the user can take. */
  readonly advice: readonly string[];
  /** The entries of the brokers' journals; left out if the cluster's state explains everything. */
  readonly history?: History;
}

/** Removes duplicates and `undefined`. */
export function distinct(texts: Iterable<string | undefined>): string[] {
  return [...new Set(texts)].filter(text => text !== undefined);
}

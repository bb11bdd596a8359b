import type { History } from './causes.ts';

/** What a command of `odradek why` has found. */
export interface Explanation {
  /** The reasons, the most important one first. */
  readonly answers: readonly string[];
  /** What to do. */
  readonly advice: readonly string[];
  /** What the brokers have noted; left out if the cluster's state says all. */
  readonly history?: History;
}

/** Without those that are there already. */
export function distinct(texts: Iterable<string | undefined>): string[] {
  return [...new Set(texts)].filter(text => text !== undefined);
}

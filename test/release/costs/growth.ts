import type { Costs } from './lock-step.ts';

/** The costs of one build, by the name of the operation. */
export type Bill = ReadonlyMap<string, Costs>;

/** A count that may grow by more than half. */
export interface AcceptedGrowth {
  /** The release that the count is compared with. The entry must go when there is a newer one. */
  readonly since: string;
  readonly operation: string;
  readonly count: keyof Costs;
  /** The highest count that the reason explains. */
  readonly upTo: number;
  readonly reason: string;
}

const GROWTH_MAX = 1.5;
const NEEDED_FROM_GROWTH = 1.25;

/**
 * A count may always grow by this much. Threads of one step finish in any order, and nodes draw random delays, which
 * now and then splits one write or fetch into two. Nodes also look at a few files once a minute.
 */
export const SLACK: Costs = {
  bytesRead: 32_768,
  bytesWritten: 32_768,
  fileOperations: 10,
  fsyncs: 4,
  fsyncsInARow: 2,
  nodeRequests: 6,
  clientRequests: 3,
  roundTripsInARow: 2,
};
const COUNTS = Object.keys(SLACK) as (keyof Costs)[];

/** The counts that have grown without a reason, and the reasons that are not needed, each as a sentence. */
export function problemsOf(before: Bill, after: Bill, accepted: readonly AcceptedGrowth[]): string[] {
  const problems: string[] = [];
  const unneeded = new Set(accepted);
  for (const [operation, costs] of after) {
    for (const count of COUNTS) {
      const [was, is] = [before.get(operation)![count], costs[count]];
      const entry = accepted.find(each => each.operation === operation && each.count === count);
      // An entry stays needed somewhat below the limit, or a count near the limit would fail with it and without it.
      if (entry !== undefined && is > was * NEEDED_FROM_GROWTH) unneeded.delete(entry);
      if (is <= Math.max(was * GROWTH_MAX, was + SLACK[count], entry?.upTo ?? 0)) continue;
      problems.push(`${operation}: ${count} has grown from ${was} to ${is}`);
    }
  }
  for (const { operation, count } of unneeded)
    problems.push(`${operation}: ${count} has not grown, so remove its entry from accepted-growth.ts`);
  return problems;
}

/** All counts as a table of text. A count that has changed shows both values. */
export function tableOf(before: Bill, after: Bill): string {
  const rows = [...after].map(([operation, costs]) => [
    operation,
    ...COUNTS.map(count => [...new Set([before.get(operation)![count], costs[count]])].join(' > ')),
  ]);
  rows.unshift(['', ...COUNTS]);
  const widthOf = (column: number) => Math.max(...rows.map(row => row[column]!.length));
  return rows.map(row => row.map((cell, column) => cell.padEnd(widthOf(column))).join('  ')).join('\n');
}

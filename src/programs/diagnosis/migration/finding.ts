import { obstacleOf } from '../obstacle.ts';

/**
 * One result of `odradek migrate check`.
 * - `blocker`: a node would not start, or clients would lose something that they use.
 * - `unknown`: it could not be checked.
 * - `warning`: the move works, but the operator should know this.
 */
export interface MigrationFinding {
  readonly result: 'ok' | 'warning' | 'blocker' | 'unknown';
  /** The part that was checked: `cluster`, `topics`, `brokers 1, 2`, `file`, `node 1`. */
  readonly subject: string;
  readonly detail: string;
  /** All topics, partitions or keys concerned. `detail` may name only the first few. */
  readonly names?: readonly string[];
  /** The step to take before the move. */
  readonly advice?: string;
}

/** Runs a check. A request that fails makes its result `unknown`. */
export async function orUnknown(
  subject: string,
  check: () => Promise<MigrationFinding[]>,
): Promise<MigrationFinding[]> {
  try {
    return await check();
  } catch (error) {
    return [{ result: 'unknown', subject, detail: obstacleOf(error).reason }];
  }
}

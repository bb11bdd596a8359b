import type { LoopShare } from '../../common/runtime/turn-budget.ts';

/** The share partitions of one request that are handled in one turn of the event loop: a few ms of work. */
const PARTITIONS_PER_TURN = 100;

/** Whether a loop over partitions must wait for its next turn before it handles the partition at `index`. */
export function startsTurn(index: number): boolean {
  return index > 0 && index % PARTITIONS_PER_TURN === 0;
}

/** As `Promise.all(partitions.map(start))`, but spreads the calls over turns. The first ones are made at once. */
export async function mapInTurns<Partition, Result>(
  turns: LoopShare,
  partitions: readonly Partition[],
  start: (partition: Partition) => Promise<Result>,
): Promise<Result[]> {
  const results: Promise<Result>[] = [];
  for (const [index, partition] of partitions.entries()) {
    if (startsTurn(index)) {
      // A rejection is reported by the last line. It must not count as unhandled before then.
      void Promise.allSettled(results.slice(-PARTITIONS_PER_TURN));
      await turns.next();
    }
    results.push(start(partition));
  }
  return Promise.all(results);
}

import { Placement, type PlannedBroker, type PlannedPartition } from './placement.ts';
import { changes, type PlannedChange } from './reassignment-planner.ts';

interface FillMove {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  /** Compared from the first number on; higher is better. */
  readonly merit: readonly number[];
}

/**
 * Plans up to `movesMax` moves to the brokers `targets`, at most one for each partition; no other broker gets a
 * replica. A move spreads its partition over more racks or hosts, or it keeps the spread and comes from a broker with
 * at least two replicas more. So every move makes the cluster more even, and repeated plans come to an end.
 */
export function planFill(
  targets: readonly number[],
  brokers: readonly PlannedBroker[],
  partitions: readonly PlannedPartition[],
  movesMax: number,
): PlannedChange[] {
  const placement = new Placement(brokers, partitions);
  const emptiestFirst = placement.brokers.flatMap(({ id }, broker) => (targets.includes(id) ? [broker] : []));
  const unmoved = new Set(partitions.keys());
  while (partitions.length - unmoved.size < movesMax) {
    emptiestFirst.sort((a, b) => placement.counts[a]! - placement.counts[b]! || a - b);
    let move: FillMove | undefined;
    for (const to of emptiestFirst) move ??= bestMoveTo(placement, to, unmoved);
    if (move === undefined) break;
    placement.move(move.partition, move.from, move.to);
    unmoved.delete(move.partition);
  }
  return changes(placement, partitions);
}

function bestMoveTo(placement: Placement, to: number, partitions: Iterable<number>): FillMove | undefined {
  const { counts, leaders } = placement;
  let best: FillMove | undefined;
  for (const partition of partitions) {
    if (placement.holds(to, partition)) continue;
    for (const [position, from] of placement.replicas[partition]!.entries()) {
      const spread = placement.compareCrowding(partition, from, to, from);
      if (spread < 0 || (spread === 0 && counts[from]! - counts[to]! < 2)) continue;
      // The replica in the first position takes the preferred leadership with it.
      const evensLeaders = (position === 0) === leaders[to]! < leaders[from]! - 1;
      const evensTopic = placement.topicCount(partition, from) - placement.topicCount(partition, to);
      const merit = [Math.sign(spread), counts[from]!, evensTopic, Number(evensLeaders)];
      if (best === undefined || isHigher(merit, best.merit)) best = { partition, from, to, merit };
    }
  }
  return best;
}

function isHigher(one: readonly number[], other: readonly number[]): boolean {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at >= 0 && one[at]! > other[at]!;
}

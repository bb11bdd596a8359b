import {
  type Broker,
  lowest,
  type Partition,
  Placement,
  type PlannedChange,
  type PlannedCluster,
  refusalAt,
  topicCount,
} from './placement.ts';
import { crowding, keepsSpread } from './placement-rule.ts';

/**
 * Plans up to `movesMax` moves to the brokers `targets`, at most one for each partition; no other broker gets a
 * replica. A move spreads its partition over more racks or hosts, or it keeps the spread and comes from a broker with
 * at least two replicas more. So every move makes the cluster more even, and repeated plans come to an end.
 */
export function planFill(
  targets: readonly number[],
  cluster: PlannedCluster,
  movesMax: number,
): PlannedChange[] {
  const placement = new Placement(cluster);
  const emptiestFirst = placement.brokers.filter(
    each => targets.includes(each.broker.id) && refusalAt(each) === undefined,
  );
  const unmoved = new Set(placement.partitions);
  while (placement.partitions.length - unmoved.size < movesMax) {
    emptiestFirst.sort((a, b) => a.count - b.count || a.broker.id - b.broker.id);
    let move: ReturnType<typeof bestMoveTo>;
    for (const to of emptiestFirst) move ??= bestMoveTo(to, unmoved);
    if (move === undefined) break;
    placement.move(move.partition, move.from, move.to);
    unmoved.delete(move.partition);
  }
  return placement.changes();
}

function bestMoveTo(to: Broker, partitions: ReadonlySet<Partition>) {
  const moves = [...partitions].flatMap(partition =>
    partition.replicas
      .filter(from => keepsSpread(partition.replicas, from, to))
      .map(from => ({ partition, from, to })),
  );
  return lowest(moves, ({ partition, from }) => {
    const { replicas } = partition;
    const spreads = crowding(replicas, to, from) < crowding(replicas, from, from);
    if (!spreads && from.count - to.count < 2) return undefined;
    // The replica in the first position takes the preferred leadership with it.
    const evensLeaders = (from === replicas[0]) === to.led.size < from.led.size - 1;
    const evensTopic = topicCount(from, partition) - topicCount(to, partition);
    return [Number(!spreads), -from.count, -evensTopic, Number(!evensLeaders)];
  });
}

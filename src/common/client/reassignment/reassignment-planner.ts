import { Placement, type PlannedBroker, type PlannedPartition } from './placement.ts';
import { PlanError } from './plan-error.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/* Pure functions that plan where replicas go. `ReassignmentExecutor` runs the plans. */

/** A change to a partition's replicas, or to their order. */
export interface PlannedChange extends TopicPartition {
  /** Broker ids; the first is preferred as leader. */
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The bytes to copy: the size of one replica for each broker that is new in `to`. */
  readonly bytes: number;
}

/**
 * Evens out a cluster, and moves as few replicas as possible.
 *
 * 1. Each partition is spread over as many racks as possible.
 * 2. Brokers hold equal numbers of replicas, give or take one, as far as racks allow. A replica moves along the
 *    shortest chain of brokers from one that holds too many to one that holds too few.
 * 3. Brokers are the preferred leader of equal numbers of partitions, give or take one, by the order of replicas alone:
 *    nothing is copied for it.
 *
 * All replicas must be on `brokers`, or a {@link PlanError} says which is not.
 */
export function planRebalance(
  brokers: readonly PlannedBroker[],
  partitions: readonly PlannedPartition[],
): PlannedChange[] {
  const known = new Set(brokers.map(({ id }) => id));
  for (const { topic, partition, replicas } of partitions) {
    const lost = replicas.find(id => !known.has(id));
    if (lost !== undefined) {
      throw new PlanError(
        { kind: 'broker-down', broker: lost },
        `${partitionKey(topic, partition)} has a replica on broker ${lost}, which is not running`,
      );
    }
  }
  const placement = new Placement(brokers, partitions);
  if (brokers.length < 2) return [];
  spreadOverRacks(placement);
  level(placement, placement.counts, replicaEdge(placement));
  level(placement, placement.leaders, leaderEdge(placement));
  return changes(placement, partitions);
}

/**
 * Plans to empty a broker. Each of its replicas goes to the least loaded broker that the rack rule allows; nothing
 * else moves. Throws {@link PlanError} if a partition has more replicas than there are other brokers.
 *
 * `brokers` are the brokers that may take replicas, without `leaving`.
 */
export function planDecommission(
  leaving: PlannedBroker,
  brokers: readonly PlannedBroker[],
  partitions: readonly PlannedPartition[],
): PlannedChange[] {
  const affected = partitions.filter(({ replicas }) => replicas.includes(leaving.id));
  const factor = Math.max(0, ...affected.map(({ replicas }) => replicas.length));
  if (factor > brokers.length) {
    const { topic, partition } = affected.find(({ replicas }) => replicas.length === factor)!;
    throw new PlanError(
      { kind: 'too-few-brokers' },
      `${partitionKey(topic, partition)} has ${factor} replicas and ${brokers.length} other ` +
        `${brokers.length === 1 ? 'broker is' : 'brokers are'} running: without broker ${leaving.id} its replication ` +
        'factor cannot be kept',
    );
  }
  // Replicas on brokers that are down stay there, and count for the rack rule.
  const all = new Map([leaving, ...brokers].map(broker => [broker.id, broker]));
  for (const { replicas } of partitions) {
    for (const id of replicas) if (!all.has(id)) all.set(id, { id, rack: leaving.rack === null ? null : '' });
  }
  const placement = new Placement([...all.values()], partitions);
  const from = placement.brokers.findIndex(({ id }) => id === leaving.id);
  const eligible = new Set(brokers.map(({ id }) => id));
  for (const partition of [...placement.heldBy(from)]) {
    placement.move(partition, from, bestTarget(placement, partition, from, eligible));
  }
  return changes(placement, partitions);
}

/** The best broker to take the replica of `partition` from `from`. At least one eligible broker must be free. */
export function bestTarget(
  placement: Placement,
  partition: number,
  from: number,
  eligible: ReadonlySet<number>,
): number {
  const order = (a: number, b: number): number =>
    placement.compareCrowding(partition, a, b, from) ||
    placement.counts[a]! - placement.counts[b]! ||
    placement.topicCount(partition, a) - placement.topicCount(partition, b) ||
    placement.bytes[a]! - placement.bytes[b]! ||
    a - b;
  const free = placement.brokers.flatMap(({ id }, broker) =>
    eligible.has(id) && !placement.holds(broker, partition) ? [broker] : [],
  );
  return free.reduce((best, broker) => (order(broker, best) < 0 ? broker : best));
}

function spreadOverRacks(placement: Placement): void {
  for (let partition = 0; partition < placement.partitions.length; partition++) {
    for (;;) {
      const violation = placement.rackViolation(partition);
      if (violation === undefined) break;
      const { from, targets } = violation;
      const to = targets.reduce((a, b) => (placement.counts[b]! < placement.counts[a]! ? b : a));
      placement.move(partition, from, to);
    }
  }
}

/** Moves one unit of load, a replica or a leadership, from one broker to another. */
interface Edge {
  /** Whether any unit can move from `from` to `to`. */
  exists(from: number, to: number): boolean;
  /** Moves the best unit. Returns false if no unit can move. */
  shift(from: number, to: number): boolean;
}

/**
 * Levels the load. Each pass moves one unit along a shortest chain of brokers, from a loaded broker to one that has at
 * least two units less. A complete chain lowers the sum of squares, so the loop ends. A chain that breaks may not
 * lower it, so the number of passes is limited too.
 */
function level(placement: Placement, load: readonly number[], edge: Edge): void {
  const brokers = placement.brokers.map((_, broker) => broker);
  const passesMax = 2 * load.reduce((sum, units) => sum + units, 0);
  for (let pass = 0; pass < passesMax; pass++) {
    const order = [...brokers].sort((a, b) => load[b]! - load[a]! || a - b);
    const lowest = load[order.at(-1)!]!;
    const moved = order.some(from => load[from]! - lowest >= 2 && shiftFrom(from, brokers, load, edge));
    if (!moved) return;
  }
}

/** Moves one unit from `from` to the nearest broker with at least two units less. Ties go to the least loaded. */
function shiftFrom(from: number, brokers: readonly number[], load: readonly number[], edge: Edge): boolean {
  const cameFrom = new Map<number, number>([[from, from]]);
  let ring = [from];
  while (ring.length > 0) {
    const next: number[] = [];
    const unseen = brokers
      .filter(broker => !cameFrom.has(broker))
      .sort((a, b) => load[a]! - load[b]! || a - b);
    for (const to of unseen) {
      const via = ring.find(broker => edge.exists(broker, to));
      if (via === undefined) continue;
      cameFrom.set(to, via);
      next.push(to);
      // `unseen` is sorted by load, so the first broker that is reached is the best at this distance.
      if (load[from]! - load[to]! >= 2) return shiftAlong(to, cameFrom, edge);
    }
    ring = next;
  }
  return false;
}

/** Moves one unit along the chain that ends in `end`, last link first. Stops at a link that no longer exists. */
function shiftAlong(end: number, cameFrom: ReadonlyMap<number, number>, edge: Edge): boolean {
  let moved = false;
  for (let to = end; cameFrom.get(to) !== to; to = cameFrom.get(to)!) {
    if (!edge.shift(cameFrom.get(to)!, to)) break;
    moved = true;
  }
  return moved;
}

function replicaEdge(placement: Placement): Edge {
  const can = (partition: number, from: number, to: number): boolean =>
    !placement.holds(to, partition) && placement.mayMove(partition, from, to);
  return {
    exists(from, to) {
      for (const partition of placement.heldBy(from)) if (can(partition, from, to)) return true;
      return false;
    },
    shift(from, to) {
      let best: number | undefined;
      let bestGain = Number.NEGATIVE_INFINITY;
      for (const partition of placement.heldBy(from)) {
        // Prefer a topic that has more replicas on `from` than on `to`: the move evens out that topic too.
        const gain = placement.topicCount(partition, from) - placement.topicCount(partition, to);
        const better =
          best === undefined ||
          gain > bestGain ||
          (gain === bestGain && placement.partitions[partition]!.bytes < placement.partitions[best]!.bytes);
        if (!better || !can(partition, from, to)) continue;
        best = partition;
        bestGain = gain;
      }
      if (best === undefined) return false;
      placement.move(best, from, to);
      return true;
    },
  };
}

function leaderEdge(placement: Placement): Edge {
  const find = (from: number, to: number): number | undefined => {
    for (const partition of placement.heldBy(from)) {
      if (placement.replicas[partition]![0] === from && placement.holds(to, partition)) return partition;
    }
    return undefined;
  };
  return {
    exists: (from, to) => find(from, to) !== undefined,
    shift(from, to) {
      const partition = find(from, to);
      if (partition === undefined) return false;
      placement.prefer(partition, to);
      return true;
    },
  };
}

export function changes(placement: Placement, partitions: readonly PlannedPartition[]): PlannedChange[] {
  return partitions.flatMap(({ topic, partition, replicas, bytes }, index) => {
    const to = placement.replicas[index]!.map(broker => placement.brokers[broker]!.id);
    if (to.join() === replicas.join()) return [];
    const copies = to.filter(id => !replicas.includes(id)).length;
    return [{ topic, partition, from: replicas, to, bytes: copies * bytes }];
  });
}

/**
 * Drops replicas on `leaving` brokers until no partition has more than `factorMax`. The preferred leader is dropped
 * last.
 */
export function planFewerReplicas(
  leaving: readonly number[],
  factorMax: number,
  partitions: readonly PlannedPartition[],
): PlannedChange[] {
  return partitions
    .filter(({ replicas }) => replicas.length > factorMax)
    .map(({ topic, partition, replicas }) => {
      const dropped = replicas.filter(id => leaving.includes(id)).slice(factorMax - replicas.length);
      return { topic, partition, from: replicas, to: replicas.filter(id => !dropped.includes(id)), bytes: 0 };
    });
}

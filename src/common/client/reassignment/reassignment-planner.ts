import { groupBy } from '../../base/collections/lists.ts';
import { bytesText } from '../../base/text/bytes-text.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import {
  ALL_REPLICAS,
  evenOutBrokers,
  evenOutDirectories,
  evenOutLeaders,
  evict,
  makeRoom,
  NEW_REPLICAS,
  spreadReplicas,
  TIGHT,
  TOLERANCE,
} from './goals.ts';
import {
  type Broker,
  freeAfter,
  lowest,
  type Partition,
  Placement,
  type PlannedChange,
  type PlannedCluster,
  refusalAt,
  sumOf,
  topicCount,
} from './placement.ts';
import { blocksReassignment, crowding, totalCrowding } from './placement-rule.ts';
import { type Plan, planOf } from './plan.ts';
import { PlanError } from './plan-error.ts';

/* Pure functions that plan where replicas go. `ReassignmentExecutor` runs the plans. */

export interface PlanOptions {
  /** Lets a replica share a zone or a host with another one, rather than wait for a broker that takes none now. */
  readonly acceptCrowding?: boolean | undefined;
}

/**
 * Evens out a cluster, and copies few bytes for it. The goals, in order: zones and hosts; room on the disks; equal
 * shares of the disks; equal traffic of the leaders. The plan's notes name the goals that it does not reach.
 */
export function planRebalance(cluster: PlannedCluster): Plan {
  const placement = new Placement(cluster);
  const tight = placement.brokers.flatMap(broker =>
    broker.directories.filter(each => freeAfter(each, 0) < TIGHT).map(directory => ({ broker, directory })),
  );
  const waiting = spreadReplicas(placement);
  makeRoom(placement);
  if (placement.isChanged) evenOutBrokers(placement, NEW_REPLICAS);
  evenOutBrokers(placement, ALL_REPLICAS);
  evenOutDirectories(placement);
  evenOutLeaders(placement, ALL_REPLICAS);
  const changes = placement.partitions.flatMap(each => placement.changeOf(each) ?? electionOf(each) ?? []);
  const notes = [
    ...Array.from(
      groupBy(
        waiting,
        ([, broker]) => broker,
        ([partition]) => partition,
      ),
      ([broker, all]) =>
        `${namesOf(all)} could be spread over more zones or hosts, but ${refusalText(broker, all[0]!)}.`,
    ),
    ...placement.brokers
      .filter(({ broker, count }) => (broker.isDown || broker.isUnregistered) && count > 0)
      .map(each => `The replicas of broker ${each.broker.id} stay, because it is ${refusalAt(each)}.`),
    ...tight
      .filter(({ directory }) => freeAfter(directory, 0) < TIGHT)
      .map(
        ({ broker, directory }) =>
          `${directory.path} of broker ${broker.broker.id} stays nearly full: no further replica there can go to a disk with room.`,
      ),
    ...unevenShares(placement),
    ...absentLeaders(placement),
  ];
  const relieved = tight
    .filter(({ directory }) => freeAfter(directory, 0) >= TIGHT)
    .map(({ broker, directory }) => ({ broker: broker.broker.id, path: directory.path }));
  return { ...planOf(placement, changes, notes), relieved };
}

/** An election for a partition whose preferred leader is in sync but does not lead. */
function electionOf({ planned }: Partition): PlannedChange | undefined {
  const { topic, partition, replicas, leader = replicas[0], isr = replicas } = planned;
  if (leader === replicas[0] || leader === -1 || !isr.includes(replicas[0]!)) return undefined;
  return { topic, partition, from: replicas, to: replicas, directories: [], bytes: 0 };
}

function absentLeaders({ partitions }: Placement): string[] {
  const waiting = partitions.filter(
    ({ replicas: [first], planned }) =>
      planned.replicas[0] === first!.broker.id && planned.isr?.includes(first!.broker.id) === false,
  );
  return waiting.length === 0
    ? []
    : [`The first replica of ${namesOf(waiting)} cannot lead until it is in sync.`];
}

function unevenShares({ brokers, tinyBytes }: Placement): string[] {
  const takers = brokers.filter(each => refusalAt(each) === undefined);
  const mean = sumOf(takers, ({ bytes }) => bytes) / sumOf(takers, ({ capacity }) => capacity);
  const off = takers.filter(({ bytes, capacity }) => Math.abs(bytes / capacity / mean - 1) > TOLERANCE);
  if (off.length === 0 || tinyBytes === Number.POSITIVE_INFINITY) return [];
  const ids = off.map(({ broker }) => String(broker.id));
  return [
    `The share of the disks stays more than ${100 * TOLERANCE} % from the mean on broker ${firstOf(ids)}: the ` +
      'partitions are too large for that, or zones, hosts, cordons or room keep them where they are.',
  ];
}

/**
 * Plans to empty the broker `id`, which must be marked as leaving. No other replica moves, except one on a cordoned
 * broker in a partition that changes anyway. Throws {@link PlanError} if a replica has no place.
 */
export function planDecommission(cluster: PlannedCluster, id: number, options: PlanOptions = {}): Plan {
  const placement = new Placement(cluster);
  evacuate(placement, ({ broker }) => broker.id === id, options);
  evenOutBrokers(placement, NEW_REPLICAS);
  evenOutLeaders(placement, NEW_REPLICAS);
  const weaker = placement.partitions.filter(
    ({ replicas, before }) => totalCrowding(replicas) > totalCrowding(before.replicas),
  );
  const notes =
    weaker.length === 0 ? [] : [`${namesOf(weaker)} will have more replicas in one zone or on one host.`];
  return planOf(placement, placement.changes(), notes);
}

function evacuate(placement: Placement, isEmptied: (broker: Broker) => boolean, options: PlanOptions): void {
  const affected = placement.partitions.filter(({ replicas }) => replicas.some(isEmptied));
  // The largest replicas are the hardest to fit, so they choose first.
  for (const partition of affected.sort((a, b) => b.bytes - a.bytes)) {
    const { leader, replicas, isr = replicas } = partition.planned;
    if (leader === -1) {
      throw new PlanError(
        { kind: 'partition-offline' },
        `${nameOf(partition)} cannot be moved off broker ${partition.replicas.find(isEmptied)!.broker.id}: the only ` +
          `complete replica is on broker ${(isr.length > 0 ? isr : replicas).join(', ')}, which is not running`,
      );
    }
    for (const mustGo of [isEmptied, blocksReassignment]) evictOrThrow(placement, partition, mustGo, options);
  }
}

function evictOrThrow(
  placement: Placement,
  partition: Partition,
  mustGo: (broker: Broker) => boolean,
  { acceptCrowding }: PlanOptions,
): void {
  const stuck = evict(placement, partition, mustGo, acceptCrowding);
  if (stuck !== undefined) throw noPlace(placement, partition, stuck);
}

/**
 * Adds or drops replicas of the topics in `minInsyncReplicas` until each partition has `factor`. Throws
 * {@link PlanError} if that is not possible.
 */
export function planReplicationFactor(
  cluster: PlannedCluster,
  minInsyncReplicas: ReadonlyMap<string, number>,
  factor: number,
  options: PlanOptions = {},
): Plan {
  const placement = new Placement(cluster);
  const affected = placement.partitions.filter(
    ({ planned, replicas }) => minInsyncReplicas.has(planned.topic) && replicas.length !== factor,
  );
  for (const partition of affected.sort((a, b) => b.bytes - a.bytes)) {
    const { topic, leader } = partition.planned;
    const minimum = minInsyncReplicas.get(topic)!;
    if (factor < partition.replicas.length && factor < minimum) {
      const text = `${topic} has min.insync.replicas=${minimum}, so it cannot have a replication factor of ${factor}`;
      throw new PlanError({ kind: 'factor-too-low', topic, factor }, text);
    }
    if (leader === -1) {
      const text = `${nameOf(partition)} has no leader, because its last in-sync broker is down`;
      throw new PlanError({ kind: 'partition-offline' }, text);
    }
    dropReplicas(placement, partition, factor);
    while (partition.replicas.length < factor) {
      const { best, isAllowed } = placement.placesFor(partition, undefined);
      if (!isAllowed && !(options.acceptCrowding && best.length > 0))
        throw noPlace(placement, partition, undefined, factor);
      placement.move(partition, undefined, placement.emptiest(partition, best));
    }
    evictOrThrow(placement, partition, blocksReassignment, options);
  }
  evenOutBrokers(placement, NEW_REPLICAS);
  return planOf(placement, placement.changes(), []);
}

/**
 * Drops replicas on the brokers that are leaving until no partition has more than `factorMax`. Throws
 * {@link PlanError} if these brokers could not be emptied afterwards.
 */
export function planFewerReplicas(cluster: PlannedCluster, factorMax: number): Plan {
  const placement = new Placement(cluster);
  for (const partition of placement.partitions.filter(({ replicas }) => replicas.length > factorMax)) {
    dropReplicas(placement, partition, factorMax);
    evictOrThrow(placement, partition, blocksReassignment, {});
  }
  const plan = planOf(placement, placement.changes(), []);
  evacuate(placement, ({ broker }) => broker.isLeaving === true, {});
  return plan;
}

/**
 * Drops by these rules, in order: the broker leaves; it is down; the replica is not in sync; it shares a zone or a
 * host; the broker is cordoned or short of space; it is not the preferred leader; it has the most replicas of the
 * topic; it is the fullest.
 */
function dropReplicas(placement: Placement, partition: Partition, factor: number): void {
  const { replicas, planned } = partition;
  if (replicas.length <= factor) return;
  const isAway = ({ broker }: Broker): boolean => broker.isDown === true || broker.isUnregistered === true;
  const down = replicas.find(isAway)?.broker.id;
  while (replicas.length > factor) {
    const next = lowest(replicas, each => [
      Number(!each.broker.isLeaving),
      Number(!isAway(each)),
      Number(planned.isr?.includes(each.broker.id) !== false),
      -crowding(replicas, each, each),
      Number(refusalAt(each) === undefined),
      Number(each === replicas[0]),
      -topicCount(each, partition),
      partition.bytes <= placement.tinyBytes ? -each.count : -each.bytes / each.capacity,
    ]);
    placement.drop(partition, next!);
  }
  // The controller drops replicas only when all that remain are in sync.
  if (down === undefined || !replicas.some(isAway)) return;
  const text = `${nameOf(partition)} would keep a replica on broker ${down}, which is not running`;
  throw new PlanError({ kind: 'broker-down', broker: down }, text);
}

/** Says why the replica on `from`, or without it a further one for a replication factor of `factor`, has no place. */
function noPlace(
  placement: Placement,
  partition: Partition,
  from: Broker | undefined,
  factor?: number,
): PlanError {
  const { best, refused } = placement.placesFor(partition, from);
  const name = nameOf(partition);
  const running = placement.brokers.filter(
    ({ broker }) => !broker.isDown && !broker.isLeaving && !broker.isUnregistered,
  ).length;
  const reasons = firstOf(refused.map(each => refusalText(each, partition)));
  const subject =
    from === undefined
      ? `a further replica of ${name}`
      : `the replica of ${name} on broker ${from.broker.id}`;
  if (best.length > 0) {
    const text = `${subject} would have to share a zone or a host with another replica, because ${reasons}`;
    return new PlanError({ kind: 'crowded' }, text);
  }
  if (from === undefined) {
    const text = `${name} cannot have ${factor} replicas: ${running} brokers are running`;
    return new PlanError(
      { kind: refused.length > 0 ? 'no-place' : 'factor-too-high' },
      reasons ? `${text}, and ${reasons}` : text,
    );
  }
  if (refused.length > 0) {
    const why = from.broker.isLeaving ? '' : ', which a change of the partition must move too,';
    const text = `${subject}${why} has no other place (it needs ${bytesText(partition.bytes)}): ${reasons}`;
    return new PlanError({ kind: 'no-place' }, text);
  }
  const gone = placement.brokers
    .filter(each => each === from || each.broker.isLeaving)
    .map(({ broker }) => broker.id);
  return new PlanError(
    { kind: 'too-few-brokers' },
    `${name} has ${partition.replicas.length} replicas and ${running} other ${running === 1 ? 'broker is' : 'brokers are'} ` +
      `running: without broker ${gone.join(', ')} its replication factor cannot be kept`,
  );
}

function refusalText(broker: Broker, partition: Partition): string {
  return `broker ${broker.broker.id} is ${refusalAt(broker, partition) ?? 'short of space'}`;
}

function nameOf({ planned }: Partition): string {
  return partitionKey(planned.topic, planned.partition);
}

function namesOf(partitions: readonly Partition[]): string {
  return firstOf(partitions.map(nameOf));
}

function firstOf(names: readonly string[]): string {
  return names.slice(0, 5).join(', ') + (names.length > 5 ? ` and ${names.length - 5} more` : '');
}

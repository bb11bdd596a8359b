import { evenOut, levelCounts, type Moves, type Scale } from './even-out.ts';
import {
  type Broker,
  type Directory,
  directoryFor,
  fits,
  freeAfter,
  lowest,
  NEGLIGIBLE_BYTES,
  type Partition,
  type Placement,
  refusalAt,
  ROOMY,
  sumOf,
  TINY,
  topicCount,
} from './placement.ts';
import {
  blocksReassignment,
  crowding,
  evenSpread,
  keepsSpread,
  totalCrowding,
  ZONE_CROWDING,
} from './placement-rule.ts';

/* The goals of a plan, in their order. Each changes a placement, and none undoes an earlier one. */

/** How far a broker's or a disk's share may be from the mean, as a part of the mean. */
export const TOLERANCE = 0.1;
/** A disk with less than this part free, above the reserve, gives replicas away. */
export const TIGHT = 0.05;
const TRAFFIC_TOLERANCE = 0.2;
/** With fewer bytes a second for each broker, all leaderships count the same. */
const NEGLIGIBLE_TRAFFIC = 32 * 1024;
/** The traffic that one batch of a producer makes in the time between two readings. */
const BATCH_TRAFFIC = 5 * 1024;

/** A partition at the edge of being tiny or quiet starts no plan. It must be below this part of the limit for that. */
const CLEARLY = 0.25;

/** Whether a goal may move the replica of `partition` that is on `broker`. */
export type Scope = (partition: Partition, broker: Broker) => boolean;

/** The replicas that the plan copies anyway, so that another place for them costs nothing. */
export const NEW_REPLICAS: Scope = ({ before }, broker) => !before.replicas.includes(broker);

/** All replicas that can move. A partition without a leader has no replica to copy from. */
export const ALL_REPLICAS: Scope = ({ planned, replicas }, broker) =>
  planned.leader !== -1 && replicas.every(each => each === broker || !blocksReassignment(each));

/** Spreads each partition over zones and hosts. Returns the partitions that wait for a broker, with that broker. */
export function spreadReplicas(placement: Placement): Map<Partition, Broker> {
  const waiting = new Map<Partition, Broker>();
  const leastCrowding = memoized((factor: number) => {
    const staying = placement.brokers.filter(({ broker }) => !broker.isUnregistered);
    return totalCrowding(evenSpread(staying, factor));
  });
  for (const partition of placement.partitions) {
    const { replicas, planned } = partition;
    const before = totalCrowding(replicas);
    if (before <= leastCrowding(replicas.length) || planned.leader === -1) continue;
    const stuck = evict(placement, partition, blocksReassignment);
    while (stuck === undefined && spreadOnce(placement, partition));
    if (stuck !== undefined || totalCrowding(replicas) >= before) placement.reset(partition);
    const better = replicas.flatMap(from =>
      placement
        .placesFor(partition, from)
        .refused.filter(to => crowding(replicas, to, from) < crowding(replicas, from, from)),
    );
    const awaited = stuck ?? better[0];
    if (awaited !== undefined) waiting.set(partition, awaited);
  }
  return waiting;
}

/** Moves the replicas off the brokers for which `mustGo` holds. Returns the first broker whose replica has no place. */
export function evict(
  placement: Placement,
  partition: Partition,
  mustGo: (broker: Broker) => boolean,
  acceptsCrowding = false,
): Broker | undefined {
  for (const from of partition.replicas.filter(mustGo)) {
    const { best, isAllowed } = placement.placesFor(partition, from);
    if (!isAllowed && !(acceptsCrowding && best.length > 0)) return from;
    placement.move(partition, from, placement.emptiest(partition, best));
  }
  return undefined;
}

function spreadOnce(placement: Placement, partition: Partition): boolean {
  const { replicas } = partition;
  const own = (from: Broker): number => crowding(replicas, from, from);
  const isFirst = (from: Broker): number => Number(from === replicas[0]);
  const sources = replicas
    .filter(from => own(from) > 0)
    .sort(
      (a, b) => own(b) - own(a) || isFirst(a) - isFirst(b) || b.bytes / b.capacity - a.bytes / a.capacity,
    );
  for (const from of sources) {
    const { best } = placement.placesFor(partition, from);
    if (best.length === 0 || crowding(replicas, best[0]!, from) >= own(from)) continue;
    placement.move(partition, from, placement.emptiest(partition, best));
    return true;
  }
  return false;
}

/** Moves replicas off the disks that are nearly full: to another disk of their broker, or else to another broker. */
export function makeRoom(placement: Placement): void {
  for (const from of placement.brokers) {
    for (const directory of from.directories.filter(each => freeAfter(each, 0) < TIGHT)) {
      const { volume } = directory;
      const lack = (): number => ROOMY * volume.totalBytes - volume.freeBytes;
      const largestFirst = [...directory.held]
        .filter(({ bytes }) => bytes > 0)
        .sort((a, b) => b.bytes - a.bytes);
      // A replica that is larger than the lack moves only if the smaller ones are not enough.
      for (const partition of largestFirst)
        if (partition.bytes <= lack()) moveToRoom(placement, partition, from);
      for (const partition of largestFirst.toReversed())
        if (freeAfter(directory, 0) < (TIGHT + ROOMY) / 2 && directory.held.has(partition))
          moveToRoom(placement, partition, from);
    }
  }
}

function moveToRoom(placement: Placement, partition: Partition, from: Broker): void {
  const { bytes, replicas } = partition;
  const isRoomy = (each: Directory | undefined): boolean => freeAfter(each, bytes) >= ROOMY;
  const own = lowest(from.directories, each =>
    fits(each, bytes) && isRoomy(each) ? [each.bytes / each.capacity] : undefined,
  );
  if (own !== undefined) placement.move(partition, from, from, own);
  if (own !== undefined || !ALL_REPLICAS(partition, from)) return;
  const places = placement.brokers.filter(
    to =>
      keepsSpread(replicas, from, to) &&
      refusalAt(to, partition) === undefined &&
      isRoomy(directoryFor(to, partition)),
  );
  if (places.length > 0) placement.move(partition, from, placement.emptiest(partition, places));
}

/** Whether a move that only evens something out leaves its target roomy, or at least roomier than its source. */
function keepsRoom({ bytes }: Partition, from: Directory | undefined, to: Directory | undefined): boolean {
  return from?.volume === to?.volume || freeAfter(to, bytes) >= Math.min(ROOMY, freeAfter(from, -bytes));
}

/** Gives the brokers equal shares of their disks, and then evens out their numbers of replicas with tiny partitions. */
export function evenOutBrokers(placement: Placement, scope: Scope): void {
  const { tinyBytes } = placement;
  const isTiny = ({ bytes }: Partition): boolean => bytes <= tinyBytes;
  const evenBytes = (): boolean =>
    evenOut(
      replicaMoves(
        placement,
        (partition, from) => !isTiny(partition) && scope(partition, from),
        () => true,
      ),
      { loadOf: ({ bytes }) => bytes, capacityOf: ({ capacity }) => capacity, ...sizes(placement) },
    );
  const levelWith = (bytesMax: number): boolean => {
    const moves = replicaMoves(
      placement,
      (partition, from) => partition.bytes <= bytesMax && scope(partition, from),
      // A topic that is still empty must not gather on the brokers that have few replicas.
      (partition, from, to) => topicCount(from, partition) > topicCount(to, partition),
    );
    return levelCounts({ ...moves, bins: [...moves.takers] }, ({ count }) => count);
  };
  evenBytes();
  // The tiny partitions may push a broker over the edge of the tolerance.
  for (let round = 0; round < 3; round++) {
    if (placement.isChanged || levelWith(CLEARLY * tinyBytes)) levelWith(tinyBytes);
    if (!evenBytes()) return;
  }
}

function sizes({ tinyBytes }: Placement) {
  return {
    sizeOf: ({ bytes }: Partition): number => (bytes <= tinyBytes ? 0 : bytes),
    isUnsteady: ({ traffic }: Partition): boolean => traffic > 0,
    tolerance: TOLERANCE,
  };
}

function replicaMoves(
  placement: Placement,
  scope: Scope,
  isWanted: (partition: Partition, from: Broker, to: Broker) => boolean,
): Moves<Broker, Partition> {
  const zoneCrowding = ({ replicas }: Partition, broker: Broker, from: Broker): number =>
    Math.floor(crowding(replicas, broker, from) / ZONE_CROWDING);
  return {
    bins: placement.brokers.filter(({ broker }) => !broker.isDown && !broker.isUnregistered),
    takers: new Set(placement.brokers.filter(each => refusalAt(each) === undefined)),
    itemsOf: ({ held }) => held,
    mayMove: (partition, from, to) =>
      scope(partition, from) &&
      keepsSpread(partition.replicas, from, to) &&
      isWanted(partition, from, to) &&
      refusalAt(to, partition) === undefined &&
      keepsRoom(
        partition,
        partition.directories[partition.replicas.indexOf(from)],
        directoryFor(to, partition),
      ),
    drawback: (partition, from, to) =>
      (NEW_REPLICAS(partition, from) ? 0 : 4) +
      Math.min(1, Math.max(-2, topicCount(to, partition) - topicCount(from, partition))),
    move: (partition, from, to) => placement.move(partition, from, to),
    shortcut() {
      const openZones = memoized((_from: Broker) => new Map<number, boolean>());
      return (from, to) => {
        const zones = openZones(from);
        if (!zones.has(to.zone)) {
          const mayEnter = (each: Partition): boolean =>
            scope(each, from) && zoneCrowding(each, to, from) <= zoneCrowding(each, from, from);
          zones.set(to.zone, [...from.held].some(mayEnter));
        }
        return zones.get(to.zone)!;
      };
    },
  };
}

/** Gives the log directories of each broker equal shares of their disks. */
export function evenOutDirectories(placement: Placement): void {
  for (const broker of placement.brokers) {
    const { directories } = broker;
    if (directories.length < 2 || broker.bytes < NEGLIGIBLE_BYTES * directories.length) continue;
    const moves: Moves<Directory, Partition> = {
      bins: directories,
      takers: new Set(directories.filter(each => fits(each, 0))),
      itemsOf: ({ held }) => held,
      mayMove: (partition, from, to) => fits(to, partition.bytes) && keepsRoom(partition, from, to),
      drawback: ({ before }, from) => Number(before.directories.includes(from)),
      move: (partition, _from, to) => placement.move(partition, broker, broker, to),
      shortcut: () => () => true,
    };
    evenOut(moves, {
      loadOf: ({ bytes }) => bytes,
      capacityOf: ({ capacity }) => capacity,
      ...sizes(placement),
    });
  }
}

/**
 * Gives the preferred leaders equal traffic, and then evens out their numbers with the quiet partitions. It changes
 * only the order of replicas, so nothing is copied for it.
 */
export function evenOutLeaders(placement: Placement, scope: Scope): void {
  const bins = placement.brokers.filter(({ broker }) => !broker.isDown && !broker.isUnregistered);
  const traffic = sumOf(bins, each => each.traffic);
  const meanTraffic = traffic / bins.length;
  const quiet =
    meanTraffic < NEGLIGIBLE_TRAFFIC
      ? Number.POSITIVE_INFINITY
      : (TINY * traffic) / sumOf(bins, ({ led }) => led.size);
  const movesOf = (isChosen: (traffic: number) => boolean): Moves<Broker, Partition> => ({
    bins,
    takers: new Set(bins.filter(each => refusalAt(each) === undefined)),
    itemsOf: ({ led }) => led,
    mayMove: (partition, from, to) =>
      partition.replicas.includes(to) &&
      isChosen(partition.traffic) &&
      scope(partition, from) &&
      !blocksReassignment(from) &&
      (NEW_REPLICAS(partition, to) || partition.planned.isr?.includes(to.broker.id) !== false),
    drawback: ({ before }, from, to) =>
      Number(before.replicas[0] === from) - Number(before.replicas[0] === to),
    move: (partition, _from, to) => placement.prefer(partition, to),
    shortcut() {
      const followersOf = memoized(
        ({ led }: Broker) => new Set([...led].flatMap(({ replicas }) => replicas)),
      );
      return (from, to) => followersOf(from).has(to);
    },
  });
  const scale: Scale<Broker, Partition> = {
    loadOf: each => each.traffic,
    capacityOf: () => 1,
    sizeOf: each => each.traffic,
    isUnsteady: () => true,
    // Batches arrive at random, so light traffic varies more: this is three standard deviations.
    tolerance: Math.max(TRAFFIC_TOLERANCE, 3 * Math.sqrt(BATCH_TRAFFIC / meanTraffic)),
  };
  const levelWith = (most: number): boolean =>
    levelCounts(
      movesOf(own => own <= most),
      ({ led }) => led.size,
    );
  // A plan that changes anything leaves the leaders well inside the tolerance, so that the next one has nothing to do.
  const evenTraffic = (): boolean =>
    meanTraffic >= NEGLIGIBLE_TRAFFIC &&
    evenOut(
      movesOf(own => own > quiet),
      scale,
      placement.isChanged,
    );
  const isBegun = evenTraffic() || placement.isChanged;
  if (!isBegun && !levelWith(CLEARLY * quiet)) return;
  if (!isBegun) evenTraffic();
  levelWith(quiet);
}

function memoized<K, V>(compute: (key: K) => V): (key: K) => V {
  const known = new Map<K, V>();
  return key => known.get(key) ?? known.set(key, compute(key)).get(key)!;
}

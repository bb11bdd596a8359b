import { sameList } from '../../base/collections/lists.ts';
import type { TopicPartition } from '../cluster/topic-partition.ts';
import {
  type BrokerState,
  type Places,
  placesFor,
  type Refusal,
  refusalOf,
  type Site,
  sitesOf,
} from './placement-rule.ts';

/** A log directory that is online. */
export interface PlannedDirectory {
  readonly path: string;
  /** Directories on one file system have the same name here, also if they belong to different brokers. */
  readonly disk: string;
  readonly totalBytes: number;
  /** The free space above the broker's reserve; negative if the directory refuses records. */
  readonly freeBytes: number;
  readonly isCordoned?: boolean;
}

export interface PlannedBroker extends BrokerState {
  /** The number of its replicas that belong to partitions outside the plan. Default: 0. */
  readonly otherReplicas?: number;
  /** A broker that does not tell its disks counts as one of the mean size, with room for everything. */
  readonly directories?: readonly PlannedDirectory[];
}

/** A partition before the plan. */
export interface PlannedPartition extends TopicPartition {
  /** Broker ids. The first is the preferred leader. */
  readonly replicas: readonly number[];
  /** The size of one replica. */
  readonly bytes: number;
  /** The bytes a second that are written. Default: 0. */
  readonly traffic?: number;
  /** -1 if there is none. Default: the preferred leader. */
  readonly leader?: number;
  /** Default: all replicas. */
  readonly isr?: readonly number[];
  /** The log directory of each replica, where it is known. */
  readonly directories?: readonly (string | undefined)[];
}

export interface PlannedCluster {
  readonly brokers: readonly PlannedBroker[];
  readonly partitions: readonly PlannedPartition[];
  /** A note for every plan on facts that could not be read. */
  readonly caveat?: string | undefined;
}

/** The log directory that a replica is to have on a broker. */
export interface DirectoryChange {
  readonly broker: number;
  /** `undefined` if the replica is new on the broker. */
  readonly from: string | undefined;
  readonly to: string;
}

/** A change to a partition's replicas, to their order, or to their log directories. */
export interface PlannedChange extends TopicPartition {
  /** Broker ids; the first is preferred as leader. */
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly directories: readonly DirectoryChange[];
  /** The bytes to copy: the size of one replica for each new broker or directory. */
  readonly bytes: number;
}

/** A file system while a plan is being made. */
export interface Volume {
  readonly totalBytes: number;
  /** The free space above the reserve after the plan. */
  freeBytes: number;
  /** The bytes that may still be copied to it. Replicas that leave add nothing, because they are deleted later. */
  roomBytes: number;
}

export interface Directory {
  readonly path: string;
  readonly isCordoned: boolean;
  readonly volume: Volume;
  /** Its equal part of the file system. */
  readonly capacity: number;
  readonly held: Set<Partition>;
  bytes: number;
}

export interface Broker extends Site {
  readonly broker: PlannedBroker;
  readonly directories: readonly Directory[];
  readonly capacity: number;
  readonly held: Set<Partition>;
  /** The partitions that prefer it as leader. */
  readonly led: Set<Partition>;
  /** The number of its replicas of each topic. */
  readonly topics: Map<string, number>;
  count: number;
  bytes: number;
  /** The traffic of {@link led}. */
  traffic: number;
}

interface Assignment {
  readonly replicas: Broker[];
  readonly directories: (Directory | undefined)[];
}

export interface Partition extends Assignment {
  readonly planned: PlannedPartition;
  readonly bytes: number;
  readonly traffic: number;
  readonly before: Assignment;
}

/** Where it has the choice, a plan leaves this part of a disk free, above the reserve. */
export const ROOMY = 0.1;
/** A plan uses at most this part of a disk's free space, because producers write meanwhile. */
const USABLE = 0.9;
/** If brokers hold fewer bytes than this on average, the sizes say nothing about the future. */
export const NEGLIGIBLE_BYTES = 256 * 1024;
/** A partition is tiny if its size is at most this part of the mean. All of them together then do not matter. */
export const TINY = 0.02;

/** The assignment of replicas to brokers and log directories while a plan is being made. */
export class Placement {
  /** Sorted by id. It includes the unregistered brokers that still have replicas. */
  readonly brokers: readonly Broker[];
  readonly partitions: readonly Partition[];
  /** Partitions up to this size are spread by their number, and larger ones by their bytes. */
  readonly tinyBytes: number;
  readonly caveat: string | undefined;

  constructor({ brokers, partitions, caveat }: PlannedCluster) {
    this.caveat = caveat;
    const all = new Map(brokers.map(broker => [broker.id, broker]));
    for (const { replicas } of partitions)
      for (const id of replicas) if (!all.has(id)) all.set(id, { id, rack: null, isUnregistered: true });
    this.brokers = emptyBrokers([...all.values()].sort((a, b) => a.id - b.id));
    const byId = new Map(this.brokers.map(each => [each.broker.id, each]));
    this.partitions = partitions.map(planned => {
      const replicas = planned.replicas.map(id => byId.get(id)!);
      const directories = replicas.map((broker, at) =>
        broker.directories.find(({ path }) => path === planned.directories?.[at]),
      );
      const before = { replicas: [...replicas], directories: [...directories] };
      return { planned, bytes: planned.bytes, traffic: planned.traffic ?? 0, replicas, directories, before };
    });
    for (const partition of this.partitions) book(partition, 1, false);
    const bytes = sumOf(this.brokers, each => each.bytes);
    this.tinyBytes =
      bytes < NEGLIGIBLE_BYTES * this.brokers.length || bytes === 0
        ? Number.POSITIVE_INFINITY
        : (TINY * bytes) / sumOf(this.brokers, each => each.count);
  }

  placesFor(partition: Partition, from: Broker | undefined): Places<Broker> {
    return placesFor(this.brokers, partition.replicas, from, broker => hasRoom(broker, partition));
  }

  /** The one of `places` that keeps the most room, and then evens out the cluster best. There must be one. */
  emptiest(partition: Partition, places: readonly Broker[]): Broker {
    const isTiny = partition.bytes <= this.tinyBytes;
    return lowest(places, broker => [
      Number(freeAfter(directoryFor(broker, partition), partition.bytes) < ROOMY),
      isTiny ? broker.count : (broker.bytes + partition.bytes) / broker.capacity,
      topicCount(broker, partition),
      broker.count,
    ])!;
  }

  /** Moves a replica, which keeps its position in the list. Without `from`, it adds one at the end. */
  move(
    partition: Partition,
    from: Broker | undefined,
    to: Broker,
    directory = directoryFor(to, partition),
  ): Undo {
    return change(partition, ({ replicas, directories }) => {
      const at = from === undefined ? replicas.length : replicas.indexOf(from);
      replicas[at] = to;
      directories[at] = directory;
    });
  }

  drop(partition: Partition, broker: Broker): void {
    const at = partition.replicas.indexOf(broker);
    change(partition, ({ replicas, directories }) => {
      for (const list of [replicas, directories]) list.splice(at, 1);
    });
  }

  /** Makes `to`, which holds a replica, the preferred leader. */
  prefer(partition: Partition, to: Broker): Undo {
    const at = partition.replicas.indexOf(to);
    return change(partition, ({ replicas, directories }) => {
      [replicas[0], replicas[at]] = [to, replicas[0]!];
      [directories[0], directories[at]] = [directories[at], directories[0]];
    });
  }

  /** Takes back all changes of a partition. */
  reset(partition: Partition): void {
    assign(partition, partition.before);
  }

  /** The change of a partition; `undefined` if it is as before. */
  changeOf({ planned, bytes, replicas, directories, before }: Partition): PlannedChange | undefined {
    if (sameList(replicas, before.replicas) && sameList(directories, before.directories)) return undefined;
    let copies = 0;
    const placed = replicas.flatMap((each, at): DirectoryChange[] => {
      const wasAt = before.replicas.indexOf(each);
      const [from, to] = [before.directories[wasAt], directories[at]];
      if (wasAt < 0 || from !== to) copies++;
      // A broker spreads new replicas over its directories by their number, which suits the tiny ones.
      const isLeftToBroker = wasAt < 0 && (each.directories.length === 1 || bytes <= this.tinyBytes);
      if (to === undefined || from === to || isLeftToBroker) return [];
      return [{ broker: each.broker.id, from: from?.path, to: to.path }];
    });
    const { topic, partition, replicas: from } = planned;
    const to = replicas.map(({ broker }) => broker.id);
    return { topic, partition, from, to, directories: placed, bytes: copies * bytes };
  }

  get isChanged(): boolean {
    return this.partitions.some(each => this.changeOf(each) !== undefined);
  }

  changes(): PlannedChange[] {
    return this.partitions.flatMap(partition => this.changeOf(partition) ?? []);
  }
}

function emptyBrokers(brokers: readonly PlannedBroker[]): Broker[] {
  const sharers = Map.groupBy(
    brokers.flatMap(({ directories = [] }) => directories),
    ({ disk }) => disk,
  );
  const volumes = new Map<string, Volume>();
  for (const [disk, all] of sharers) {
    // Brokers on one disk may have different reserves.
    const freeBytes = Math.max(...all.map(each => each.freeBytes));
    volumes.set(disk, { totalBytes: all[0]!.totalBytes, freeBytes, roomBytes: USABLE * freeBytes });
  }
  const directoriesOf = ({ directories = [] }: PlannedBroker): Directory[] =>
    directories.map(({ path, disk, totalBytes, freeBytes, isCordoned = false }) => ({
      path,
      isCordoned,
      volume: freeBytes > 0 ? volumes.get(disk)! : { totalBytes, freeBytes, roomBytes: freeBytes },
      capacity: totalBytes / sharers.get(disk)!.length,
      held: new Set(),
      bytes: 0,
    }));
  const known = brokers.filter(({ directories }) => directories?.length);
  const meanCapacity = sumOf(volumes.values(), each => each.totalBytes) / known.length || 1;
  return sitesOf(brokers).map(({ broker, zone, host }) => {
    const directories = directoriesOf(broker);
    const capacity = sumOf(directories, each => each.capacity) || meanCapacity;
    const load = { count: broker.otherReplicas ?? 0, bytes: 0, traffic: 0 };
    return {
      broker,
      zone,
      host,
      directories,
      capacity,
      held: new Set(),
      led: new Set(),
      topics: new Map(),
      ...load,
    };
  });
}

/** Takes one change of a partition back. */
type Undo = () => void;

function change(partition: Partition, edit: (assignment: Assignment) => void): Undo {
  const earlier = { replicas: [...partition.replicas], directories: [...partition.directories] };
  book(partition, -1);
  edit(partition);
  book(partition, 1);
  return () => assign(partition, earlier);
}

function assign(partition: Partition, wanted: Assignment): void {
  change(partition, ({ replicas, directories }) => {
    replicas.splice(0, replicas.length, ...wanted.replicas);
    directories.splice(0, directories.length, ...wanted.directories);
  });
}

/** Adds a partition to the loads of its brokers and directories, or takes it out of them. */
function book(partition: Partition, sign: 1 | -1, takesSpace = true): void {
  const { replicas, directories, before, planned } = partition;
  const bytes = sign * partition.bytes;
  const note = sign === 1 ? 'add' : 'delete';
  for (const [at, broker] of replicas.entries()) {
    broker.held[note](partition);
    broker.count += sign;
    broker.bytes += bytes;
    broker.topics.set(planned.topic, topicCount(broker, partition) + sign);
    const directory = directories[at];
    if (directory === undefined) continue;
    directory.held[note](partition);
    directory.bytes += bytes;
    if (takesSpace) directory.volume.freeBytes -= bytes;
    if (!before.directories.includes(directory)) directory.volume.roomBytes -= bytes;
  }
  const [preferred] = replicas;
  if (preferred === undefined) return;
  preferred.led[note](partition);
  preferred.traffic += sign * partition.traffic;
}

/** How many replicas of the topic of `partition` a broker holds. */
export function topicCount(broker: Broker, { planned }: Partition): number {
  return broker.topics.get(planned.topic) ?? 0;
}

/** Whether the directory can hold a copy of `bytes`. */
export function fits({ isCordoned, volume }: Directory, bytes: number): boolean {
  return !isCordoned && volume.roomBytes > bytes;
}

function hasRoom({ directories }: Broker, partition: Partition | undefined): boolean {
  return directories.length === 0 || directories.some(each => fits(each, partition?.bytes ?? 0));
}

/** Why the broker takes no replica of `partition`, or without it none at all; `undefined` if it does. */
export function refusalAt(broker: Broker, partition?: Partition): Refusal | undefined {
  return refusalOf(broker.broker, hasRoom(broker, partition));
}

/** The directory in which a broker would keep the replica; `undefined` if that is not known. */
export function directoryFor(broker: Broker, { bytes, before }: Partition): Directory | undefined {
  if (before.replicas.includes(broker)) return before.directories[before.replicas.indexOf(broker)];
  if (broker.directories.length < 2) return broker.directories[0];
  return lowest(
    broker.directories.filter(each => fits(each, bytes)),
    each => [Number(freeAfter(each, bytes) < ROOMY), (each.bytes + bytes) / each.capacity],
  );
}

/** The part of a directory's disk that is free if it gets `bytes` more. */
export function freeAfter(directory: Directory | undefined, bytes: number): number {
  return directory === undefined ? 1 : (directory.volume.freeBytes - bytes) / directory.volume.totalBytes;
}

export function sumOf<T>(items: Iterable<T>, amountOf: (item: T) => number): number {
  let sum = 0;
  for (const item of items) sum += amountOf(item);
  return sum;
}

/** The first item with the lowest rank. Ranks are compared from their first number on; `undefined` skips an item. */
export function lowest<T>(
  items: Iterable<T>,
  rankOf: (item: T) => readonly number[] | undefined,
): T | undefined {
  let best: T | undefined;
  let bestRank: readonly number[] | undefined;
  for (const item of items) {
    const rank = rankOf(item);
    if (rank === undefined) continue;
    if (bestRank !== undefined) {
      let at = 0;
      while (at < rank.length && rank[at] === bestRank[at]) at++;
      if (!(rank[at]! < bestRank[at]!)) continue;
    }
    best = item;
    bestRank = rank;
  }
  return best;
}

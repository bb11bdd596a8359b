import { sameList } from '../../../common/base/collections/lists.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { DirectoryId } from '../../metadata/directory-id.ts';
import type { BrokerRegistration } from '../../metadata/image/broker-registration.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';

/** The broker fields that placement needs. */
export type PlaceableBroker = Pick<
  BrokerRegistration,
  'id' | 'rack' | 'listeners' | 'fenced' | 'inControlledShutdown' | 'directories' | 'cordonedDirectories'
>;

/** An array or a map of brokers. */
export interface PlaceableBrokers {
  values(): Iterable<PlaceableBroker>;
}

/** Where one partition goes: brokers, the preferred leader first, and a log directory for each. */
export interface PartitionAssignment {
  readonly replicas: readonly number[];
  readonly directories: readonly Uuid[];
}

export interface PlacementSpec {
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** The brokers that the placement rule refuses, for example because they are drained. Default: none. */
  readonly avoided?: readonly number[];
}

/**
 * Places replicas in stripes over racks and brokers. The goals, in order: no two replicas of a partition on one broker;
 * as many racks as possible for each partition; as many hosts as possible; the leader on an unfenced broker; leaders
 * and replicas spread evenly over racks, then over the brokers of a rack; a fenced broker only when the others in its
 * rack are used up. A broker that is shutting down counts as fenced, so that topics can be created during a rolling
 * restart. A running broker that is to be avoided gets a replica only for a rack or a host that no other broker offers,
 * or before a fenced one. A broker that has only cordoned directories gets no replicas.
 *
 * Racks are visited in a fixed order, from a start that advances with each partition; so are the brokers of a rack. The
 * next topic continues where the last one ended, so the cost of a topic does not depend on the number of brokers. After
 * as many partitions as there are brokers, the orders are shuffled, so that a broker's partitions have their other
 * replicas on many brokers. Brokers without a rack form one rack. Brokers on the same host fail together,
 * so a rack's order interleaves the hosts.
 */
export class ReplicaPlacer {
  private readonly random: Random;
  private round: PlacementRound | undefined;

  constructor(random: Random) {
    this.random = random;
  }

  /**
   * Places the partitions of a topic. `brokers` must be immutable: pass a new object when they change. Throws
   * `KafkaError` INVALID_REPLICATION_FACTOR if there are too few brokers.
   */
  place(brokers: PlaceableBrokers, spec: PlacementSpec): PartitionAssignment[] {
    const { partitionCount, replicationFactor, avoided = [] } = spec;
    if (
      this.round?.brokers !== brokers ||
      this.round.partitionsLeft <= 0 ||
      !sameList(this.round.avoided, avoided)
    )
      this.round = this.nextRound(brokers, avoided);
    const { round } = this;
    const { byId, racks } = round;
    if (replicationFactor <= 0) throw tooFew('it is not positive');
    if (replicationFactor > byId.size) {
      throw tooFew(`only ${byId.size} broker(s) are registered that take new replicas`);
    }
    if (!racks.some(rack => rack.unfenced.places.length + rack.avoided.places.length > 0))
      throw tooFew('all brokers are fenced');
    const assignments: PartitionAssignment[] = [];
    for (let partition = 0; partition < partitionCount; partition++) {
      const replicas = new PartitionPlacement(racks, round.start).place(replicationFactor);
      round.start = (round.start + 1) % racks.length;
      assignments.push({ replicas, directories: replicas.map(id => defaultDirectory(byId.get(id)!)) });
    }
    round.partitionsLeft -= partitionCount;
    return assignments;
  }

  private nextRound(brokers: PlaceableBrokers, avoided: readonly number[]): PlacementRound {
    const byId = new Map<number, PlaceableBroker>();
    for (const broker of brokers.values()) if (hasUncordonedDirectory(broker)) byId.set(broker.id, broker);
    const racks = this.racksOf(byId.values(), new Set(avoided));
    return { brokers, avoided, byId, racks, start: 0, partitionsLeft: byId.size };
  }

  private racksOf(brokers: Iterable<PlaceableBroker>, avoided: ReadonlySet<number>): Rack[] {
    const byName = new Map<string | null, Record<keyof Rack, Place[]>>();
    for (const broker of brokers) {
      let rack = byName.get(broker.rack);
      if (rack === undefined) {
        rack = { unfenced: [], avoided: [], fenced: [] };
        byName.set(broker.rack, rack);
      }
      const isAway = broker.fenced || broker.inControlledShutdown;
      const ring = isAway ? rack.fenced : avoided.has(broker.id) ? rack.avoided : rack.unfenced;
      ring.push({ id: broker.id, host: hostOf(broker) });
    }
    const racks = [...byName.entries()]
      .sort(([a], [b]) => ((a ?? '') < (b ?? '') ? -1 : 1))
      .map(([, rack]) => ({
        unfenced: this.ring(rack.unfenced),
        avoided: this.ring(rack.avoided),
        fenced: this.ring(rack.fenced),
      }));
    return this.shuffle(racks);
  }

  private ring(places: Place[]): Ring {
    const shuffled = this.shuffle(places.sort((a, b) => a.id - b.id));
    // A broker with an unknown host counts as being alone on its host.
    const byHost = Map.groupBy(shuffled, ({ host, id }) => host ?? `broker ${id}`);
    // Interleave the hosts, so that neighbouring brokers are on different hosts where possible.
    const hosts = [...byHost.values()].sort((a, b) => b.length - a.length);
    const rounds = Array.from({ length: hosts[0]?.length ?? 0 }, (_, round) =>
      hosts.flatMap(onHost => onHost.slice(round, round + 1)),
    );
    return { places: rounds.flat(), leads: 0, follows: 0 };
  }

  private shuffle<T>(items: T[]): T[] {
    for (let i = items.length - 1; i > 0; i--) {
      const j = this.random.below(i + 1);
      [items[i], items[j]] = [items[j]!, items[i]!];
    }
    return items;
  }
}

/** The usable brokers in the orders in which they are walked. */
interface PlacementRound {
  readonly brokers: PlaceableBrokers;
  readonly avoided: readonly number[];
  readonly byId: ReadonlyMap<number, PlaceableBroker>;
  readonly racks: readonly Rack[];
  /** The rack that the next partition begins with. */
  start: number;
  /** How many partitions to place before the next shuffle. */
  partitionsLeft: number;
}

interface Place {
  readonly id: number;
  readonly host: string | undefined;
}

/** A circular list of brokers, with the next start position for a partition led from this rack, and for others. */
interface Ring {
  readonly places: readonly Place[];
  leads: number;
  follows: number;
}

interface Rack {
  readonly unfenced: Ring;
  readonly avoided: Ring;
  readonly fenced: Ring;
}

/** Chooses the brokers of one partition. */
class PartitionPlacement {
  /** In the order in which this partition walks them. */
  private readonly racks: readonly Rack[];
  /** This partition's start position in each ring. */
  private readonly starts = new Map<Ring, number>();
  private readonly replicas: number[] = [];
  private readonly hosts = new Set<string>();
  /** The index of the next rack. */
  private at = 0;

  constructor(racks: readonly Rack[], start: number) {
    this.racks = racks.map((_, i) => racks[(start + i) % racks.length]!);
  }

  place(replicationFactor: number): number[] {
    if (!this.walk(({ unfenced }) => this.leader(unfenced))) this.walk(({ avoided }) => this.leader(avoided));
    while (this.replicas.length < replicationFactor) {
      // Once every rack has a replica, an unused host matters more than the rack order.
      const isFound =
        this.replicas.length >= this.racks.length &&
        (this.walk(({ unfenced }) => this.next(unfenced, { onNewHost: true })) ||
          this.walk(({ avoided }) => this.next(avoided, { onNewHost: true })));
      if (!isFound) this.walk(rack => this.nextOf(rack));
    }
    return this.replicas;
  }

  /** Tries the racks in order, starting at the next one, and takes the first broker that `choose` returns. */
  private walk(choose: (rack: Rack) => Place | undefined): boolean {
    for (let i = 0; i < this.racks.length; i++) {
      const place = choose(this.racks[this.at]!);
      this.at = (this.at + 1) % this.racks.length;
      if (place === undefined) continue;
      this.replicas.push(place.id);
      if (place.host !== undefined) this.hosts.add(place.host);
      return true;
    }
    return false;
  }

  private leader(ring: Ring): Place | undefined {
    if (ring.places.length === 0) return undefined;
    this.starts.set(ring, ring.leads);
    const leader = ring.places[ring.leads];
    ring.leads = (ring.leads + 1) % ring.places.length;
    return leader;
  }

  /** `undefined` if all brokers of the rack are in use. */
  private nextOf({ unfenced, avoided, fenced }: Rack): Place | undefined {
    const running = (onNewHost: boolean) =>
      this.next(unfenced, { onNewHost }) ?? this.next(avoided, { onNewHost });
    return (
      running(true) ??
      running(false) ??
      this.next(fenced, { onNewHost: true }) ??
      this.next(fenced, { onNewHost: false })
    );
  }

  private next(ring: Ring, { onNewHost }: { readonly onNewHost: boolean }): Place | undefined {
    const { places } = ring;
    const start = this.starts.get(ring) ?? ring.follows;
    for (let i = 0; i < places.length; i++) {
      const place = places[(start + i) % places.length]!;
      if (this.replicas.includes(place.id)) continue;
      if (onNewHost && place.host !== undefined && this.hosts.has(place.host)) continue;
      if (!this.starts.has(ring)) {
        this.starts.set(ring, start);
        ring.follows = (start + 1) % places.length;
      }
      return place;
    }
    return undefined;
  }
}

/**
 * The host of the first listener that a broker has registered. Odradek registers the inter-broker listener first,
 * because a controller does not know its name, and other listeners may advertise a load balancer.
 */
export function hostOf({ listeners }: PlaceableBroker): string | undefined {
  for (const { host } of listeners.values()) return host.toLowerCase();
  return undefined;
}

/** Whether a log directory of the broker may get new replicas. A broker with no known directories counts as one. */
export function hasUncordonedDirectory({
  directories,
  cordonedDirectories,
}: Pick<PlaceableBroker, 'directories' | 'cordonedDirectories'>): boolean {
  return directories.length === 0 || directories.some(id => !cordonedDirectories?.includes(id));
}

/** The directory for a new replica: the broker's only directory, or a reserved id that lets the broker choose. */
export function defaultDirectory(broker: PlaceableBroker): Uuid {
  if (broker.directories.length === 0) return DirectoryId.MIGRATING;
  return broker.directories.length === 1 ? broker.directories[0]! : DirectoryId.UNASSIGNED;
}

function tooFew(reason: string): KafkaError {
  return new KafkaError(Errors.INVALID_REPLICATION_FACTOR, reason);
}

/** The number of brokers that take replicas of a new topic. A broker that is down counts too. */
export function placeableCount(brokers: PlaceableBrokers): number {
  return [...brokers.values()].filter(hasUncordonedDirectory).length;
}

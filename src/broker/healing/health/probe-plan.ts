import { groupBy } from '../../../common/base/collections/lists.ts';
import { PROBED_MAX } from '../../../common/protocol/broker-health.ts';
import { hostOf } from '../../controller/partitions/replica-placer.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';

/**
 * Says which active brokers probe each other. Brokers and the controller compute it from the same metadata.
 *
 * A probe within a machine says nothing about its network. So a broker spreads its probes evenly over the other hosts,
 * and only the rest goes to its own. The hosts form a ring in which the racks alternate, and in a large cluster a
 * broker probes the nearest hosts on both sides. With up to 17 brokers, each probes all others.
 */
export class ProbePlan {
  readonly cluster: ClusterImage;
  /** The ids of each host's brokers, in the order of the ring. */
  private readonly hosts: readonly (readonly number[])[];
  private readonly places = new Map<number, number>();
  private probers: ReadonlyMap<number, readonly number[]> | undefined;

  /** `self` counts as active, so that a broker goes on probing while it is fenced. */
  constructor(cluster: ClusterImage, self?: number) {
    this.cluster = cluster;
    const active = [...cluster.brokers.values()]
      .filter(({ id }) => cluster.isActive(id) || id === self)
      .sort((a, b) => a.id - b.id);
    const hosts = Map.groupBy(active, broker => hostOf(broker) ?? broker.id).values();
    const racks = Map.groupBy(hosts, ([first]) => first!.rack);
    this.hosts = alternating([...racks.values()]).map(brokers => brokers.map(({ id }) => id));
    for (const [place, ids] of this.hosts.entries()) for (const id of ids) this.places.set(id, place);
  }

  get brokers(): number[] {
    return [...this.places.keys()];
  }

  /** The place of a broker's host in the ring; `undefined` if the broker is not active. */
  placeOf(brokerId: number): number | undefined {
    return this.places.get(brokerId);
  }

  /** The brokers that probe `brokerId`. The first call plans the probes of all brokers. */
  probersOf(brokerId: number): readonly number[] {
    this.probers ??= groupBy(
      this.brokers.flatMap(from => this.targetsOf(from).map(to => ({ from, to }))),
      ({ to }) => to,
      ({ from }) => from,
    );
    return this.probers.get(brokerId) ?? [];
  }

  /** The brokers that `brokerId` probes: at most {@link PROBED_MAX}, and none if it is not active. */
  targetsOf(brokerId: number): number[] {
    const place = this.placeOf(brokerId);
    if (place === undefined) return [];
    const { hosts } = this;
    const own = hosts[place]!;
    const index = own.indexOf(brokerId);
    const near = new Set<readonly number[]>();
    for (let step = 1; step <= PROBED_MAX / 2; step++)
      near.add(at(hosts, place + step)).add(at(hosts, place - step));
    near.delete(own);
    // Each broker begins at another share of a host's brokers, so that the probes reach all of them.
    const share = (index + place / hosts.length) / own.length;
    const targets: number[] = [];
    for (let round = 0; round < PROBED_MAX && targets.length < PROBED_MAX; round++)
      for (const ids of near)
        if (round < ids.length) targets.push(at(ids, Math.floor(share * ids.length) + round));
    for (let step = 1; step < own.length && targets.length < PROBED_MAX; step++)
      targets.push(at(own, index + step));
    return targets.slice(0, PROBED_MAX);
  }
}

/** The item of a ring at any index. */
function at<T>(ring: readonly T[], index: number): T {
  return ring.at(index % ring.length)!;
}

/** The first item of each list, then the second of each, and so on. */
function alternating<T>(lists: readonly (readonly T[])[]): T[] {
  const numbered = lists.flatMap(list => list.map((item, round) => ({ item, round })));
  return numbered.sort((a, b) => a.round - b.round).map(({ item }) => item);
}

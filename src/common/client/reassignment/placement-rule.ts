/*
 * The rule for where a replica may go. The commands and the controller's replacement of lost replicas use all of it. A
 * new partition and an internal topic with too few replicas cannot wait, so they do without point 3.
 *
 * 1. A broker takes a replica only if it runs, stays, is healthy, is neither drained nor cordoned, and has room.
 * 2. Among those brokers, the replica goes to a zone with the fewest other replicas of its partition, and there to a
 *    host with the fewest. The replicas on brokers that are down count like all others.
 * 3. If that is worse than the replica's present place, and a broker that is refused by 1 would be better, the replica
 *    waits for that broker. Otherwise a passing fault would weaken the partition for good.
 */

/** A broker as the rule sees it. */
export interface BrokerState {
  readonly id: number;
  /** The brokers without a rack form one zone, as they do for the placement of a new topic. */
  readonly rack: string | null;
  /** The host that the broker advertises to other brokers; `undefined` if unknown. */
  readonly host?: string | undefined;
  /** Partitions name the broker, but the cluster does not know it. It counts as a zone of its own. */
  readonly isUnregistered?: boolean;
  /** It is being decommissioned. */
  readonly isLeaving?: boolean;
  /** It is fenced. */
  readonly isDown?: boolean;
  /** It is in its controlled shutdown. */
  readonly isStopping?: boolean;
  readonly isDrained?: boolean;
  /** All its log directories that have not failed are cordoned. */
  readonly isCordoned?: boolean;
  /** It has too little room for any replica. */
  readonly isFull?: boolean;
  /** Its disks or links are failing, or none of its log directories is online. */
  readonly isUnhealthy?: boolean;
}

/** Why a broker takes no replica. The words complete "broker 3 is". */
export type Refusal =
  | 'unregistered'
  | 'leaving'
  | 'not running'
  | 'shutting down'
  | 'drained'
  | 'cordoned'
  | 'short of space'
  | 'unhealthy';

/** A broker with numbers for its zone and its host. */
export interface Site {
  readonly broker: BrokerState;
  readonly zone: number;
  readonly host: number;
}

/** One replica more in a zone is worse than any number of replicas more on a host. */
export const ZONE_CROWDING = 1 << 12;

export function sitesOf<B extends BrokerState>(brokers: readonly B[]): (Site & { readonly broker: B })[] {
  const numbers = new Map<string | number | null, number>();
  const numberOf = (name: string | number | null): number =>
    numbers.get(name) ?? numbers.set(name, numbers.size).size - 1;
  return brokers.map(broker => ({
    broker,
    zone: numberOf(broker.isUnregistered ? broker.id : broker.rack),
    host: numberOf(broker.host?.toLowerCase() ?? broker.id),
  }));
}

/** `undefined` if the broker takes the replica. `hasRoom` says whether one of its disks could hold it. */
export function refusalOf(broker: BrokerState, hasRoom = true): Refusal | undefined {
  if (broker.isUnregistered) return 'unregistered';
  if (broker.isLeaving) return 'leaving';
  if (broker.isDown) return 'not running';
  if (broker.isStopping) return 'shutting down';
  if (broker.isDrained) return 'drained';
  if (broker.isCordoned) return 'cordoned';
  if (broker.isFull || !hasRoom) return 'short of space';
  return broker.isUnhealthy ? 'unhealthy' : undefined;
}

/** A controller refuses a reassignment that names such a broker, even for a replica that the broker has already. */
export function blocksReassignment({ broker }: Site): boolean {
  return broker.isCordoned === true || broker.isUnregistered === true;
}

/** How many of `replicas`, apart from `except`, would fail together with `site`. Lower is better. */
export function crowding(replicas: readonly Site[], site: Site, except: Site | undefined): number {
  let sum = 0;
  for (const other of replicas) {
    if (other === except) continue;
    if (other.zone === site.zone) sum += ZONE_CROWDING;
    if (other.host === site.host) sum++;
  }
  return sum;
}

/** The crowding of all pairs of a partition's replicas. It is lowest if they are spread as evenly as possible. */
export function totalCrowding(replicas: readonly Site[]): number {
  return replicas.reduce((sum, site) => sum + crowding(replicas, site, site), 0) / 2;
}

/** The most even spread of `count` replicas over `sites`, or over all of them if they are fewer. */
export function evenSpread<S extends Site>(sites: readonly S[], count: number): S[] {
  const chosen: S[] = [];
  const isBetter = (site: S, other: S): boolean =>
    crowding(chosen, site, undefined) < crowding(chosen, other, undefined);
  while (chosen.length < Math.min(count, sites.length))
    chosen.push(
      sites
        .filter(site => !chosen.includes(site))
        .reduce((best, site) => (isBetter(site, best) ? site : best)),
    );
  return chosen;
}

/** Whether the partition is spread at least as well after its replica has moved from `from` to `to`. */
export function keepsSpread(replicas: readonly Site[], from: Site, to: Site): boolean {
  return !replicas.includes(to) && crowding(replicas, to, from) <= crowding(replicas, from, from);
}

export interface Places<S extends Site> {
  /** The best of the brokers that take the replica. */
  readonly best: readonly S[];
  /** The brokers that stay in the cluster and would be better than `best`, but do not take the replica now. */
  readonly refused: readonly S[];
  /** Whether the replica may go to one of `best`. */
  readonly isAllowed: boolean;
}

/** The places for a replica that leaves `from`, or for a further replica if `from` is `undefined`. */
export function placesFor<S extends Site>(
  sites: readonly S[],
  replicas: readonly S[],
  from: S | undefined,
  hasRoom: (site: S) => boolean,
): Places<S> {
  let lowest = Number.POSITIVE_INFINITY;
  let best: S[] = [];
  const others: S[] = [];
  for (const site of sites) {
    const own = crowding(replicas, site, from);
    if (own > lowest || (site !== from && replicas.includes(site))) continue;
    const refusal = refusalOf(site.broker, hasRoom(site));
    if (refusal === 'leaving' || refusal === 'unregistered') continue;
    if (refusal !== undefined) others.push(site);
    else if (site === from) continue;
    else if (own === lowest) best.push(site);
    else [lowest, best] = [own, [site]];
  }
  const refused = others.filter(site => crowding(replicas, site, from) < lowest);
  const isNoWorse = from !== undefined && lowest <= crowding(replicas, from, from);
  return { best, refused, isAllowed: best.length > 0 && (refused.length === 0 || isNoWorse) };
}

/** Whether a replica of an unknown size may leave `from`. In most clusters it need not look at all brokers. */
export function mayLeave(sites: readonly Site[], replicas: readonly Site[], from: Site): boolean {
  return (
    sites.some(to => refusalOf(to.broker) === undefined && keepsSpread(replicas, from, to)) ||
    placesFor(sites, replicas, from, () => true).isAllowed
  );
}

import { groupBy } from '../../../common/base/collections/lists.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Condition, type HealthReport, PROBED_MAX } from '../../../common/protocol/broker-health.ts';
import { isReservedDirectory } from '../../metadata/directory-id.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import type { ProbePlan } from '../health/probe-plan.ts';

/** A trouble of one broker. */
export interface Finding {
  /** A {@link Condition} other than HEALTHY. */
  readonly condition: number;
  /** The evidence, as a phrase about the broker. */
  readonly reason: string;
  /** Set if the trouble concerns only the replicas in this log directory. */
  readonly directory?: Uuid;
  /** Set if the trouble concerns only the replicas that work with this other broker. */
  readonly peer?: number;
}

/** The way from one broker to another, on which probes are lost. */
interface BadLink {
  readonly from: number;
  readonly to: number;
  readonly condition: number;
}

/**
 * Finds the troubles in the reports of the active brokers. Each bad link is blamed on one of its ends, which then
 * should lead no partition that needs the other end:
 *
 * | the link                                                           | is blamed on |
 * |--------------------------------------------------------------------|--------------|
 * | leads to a broker that most brokers do not reach                   | its target   |
 * | comes from a broker that does not reach most of the other brokers  | its source   |
 * | any other                                                          | its target   |
 *
 * "Most" is at least two, and more than half of the probed links. Each host has the same weight in that, however many
 * brokers it runs. Doubtful links count too, so that the blame does not depend on the order in which the links fail or
 * recover. In a cluster too large for all links to be probed, a broker with mostly bad links is taken to have no good
 * ones. A link to a `silent` broker is never more than doubtful.
 */
export function diagnose(
  plan: ProbePlan,
  reports: ReadonlyMap<number, HealthReport>,
  silent: readonly number[],
): Map<number, Finding[]> {
  const findings = new Map<number, Finding[]>();
  const add = (brokerId: number, finding: Finding): void => {
    findings.set(brokerId, [...(findings.get(brokerId) ?? []), finding]);
  };
  for (const [id, finding] of blame(plan, badLinks(plan.cluster, reports, silent))) add(id, finding);
  for (const [id, { directories }] of reports) {
    for (const { id: directory, fullness, stall } of directories) {
      const condition = known(Math.max(fullness, stall));
      const reason = `its log directory ${directory} ${fullness >= stall ? 'is short of space' : 'stalls'}`;
      if (condition !== Condition.HEALTHY) add(id, { condition, reason, directory });
    }
  }
  return findings;
}

function* blame(plan: ProbePlan, links: readonly BadLink[]): Iterable<[brokerId: number, Finding]> {
  if (links.length === 0) return;
  const isSample = plan.brokers.length - 1 > PROBED_MAX;
  const unreached = new Set<number>();
  for (const [id, sources] of groupBy(
    links,
    ({ to }) => to,
    ({ from }) => from,
  ))
    if (isMost(plan, sources, plan.probersOf(id))) unreached.add(id);
  for (const [from, all] of Map.groupBy(links, ({ from }) => from)) {
    const reachable = plan
      .targetsOf(from)
      .filter(id => !(unreached.has(id) && all.some(({ to }) => to === id)));
    const missesMost = (some: readonly BadLink[]): boolean =>
      isMost(
        plan,
        some.map(({ to }) => to).filter(id => !unreached.has(id)),
        reachable,
      );
    const isDoubtful = missesMost(all);
    const isFailing = missesMost(all.filter(({ condition }) => condition === Condition.FAILING));
    for (const { to, condition } of all) {
      if (unreached.has(to) || !isDoubtful) {
        const scope = isSample && unreached.has(to) ? {} : { peer: from };
        yield [to, { condition, reason: `broker ${from} gets no answers from it`, ...scope }];
      } else {
        const reason = `it gets no answers from broker ${to}`;
        const scope = isSample ? {} : { peer: to };
        yield [from, { condition: isFailing ? condition : Condition.DOUBTFUL, reason, ...scope }];
      }
    }
  }
}

/** Whether a finding concerns a replica in `directory`. A replica whose directory is not known may be in any. */
export function concerns(finding: Finding, directory: Uuid | undefined): boolean {
  if (finding.directory === undefined || directory === undefined) return true;
  return finding.directory === directory || isReservedDirectory(directory);
}

function badLinks(
  cluster: ClusterImage,
  reports: ReadonlyMap<number, HealthReport>,
  silent: readonly number[],
): BadLink[] {
  const links: BadLink[] = [];
  for (const [from, report] of reports) {
    for (const { brokerId: to, silence } of report.links.slice(0, PROBED_MAX)) {
      const condition = known(silence);
      if (condition === Condition.HEALTHY || to === from || !cluster.isActive(to)) continue;
      links.push({ from, to, condition: silent.includes(to) ? Condition.DOUBTFUL : condition });
    }
  }
  return links;
}

/** Brings a number from the wire into the range of a link's or a disk's conditions. */
function known(condition: number): number {
  return Math.max(Condition.HEALTHY, Math.min(Condition.FAILING, condition));
}

/** Both lists have the brokers at the other end of links. A report may follow an older plan than the present one. */
function isMost(plan: ProbePlan, bad: readonly number[], planned: readonly number[]): boolean {
  const hosts = Map.groupBy(new Set([...planned, ...bad]), id => plan.placeOf(id));
  let badHosts = 0;
  for (const ids of hosts.values()) badHosts += ids.filter(id => bad.includes(id)).length / ids.length;
  return bad.length >= 2 && badHosts > hosts.size / 2;
}

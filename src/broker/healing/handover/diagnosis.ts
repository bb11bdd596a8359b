import type { Uuid } from '../../../common/base/uuid.ts';
import { Condition, type HealthReport, PROBED_PER_SIDE } from '../../../common/protocol/broker-health.ts';
import { isReservedDirectory } from '../../metadata/directory-id.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';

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

/** The way from one broker to another, on which probes are lost or late. */
interface BadLink {
  readonly from: number;
  readonly to: number;
  readonly condition: number;
  readonly trouble: 'no answers' | 'late answers';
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
 * "Most" is more than half, and at least two. Doubtful links count for it, so that the blame does not depend on the
 * order in which the links fail or recover. Late answers of a busy broker are no evidence. In a cluster too large
 * for all links to be probed, a broker with mostly bad links is taken to have no good ones.
 */
export function diagnose(
  cluster: ClusterImage,
  reports: ReadonlyMap<number, HealthReport>,
): Map<number, Finding[]> {
  const findings = new Map<number, Finding[]>();
  const add = (brokerId: number, finding: Finding): void => {
    findings.set(brokerId, [...(findings.get(brokerId) ?? []), finding]);
  };
  const links = badLinks(cluster, reports);
  const active = [...cluster.brokers.keys()].filter(id => cluster.isActive(id));
  const peers = Math.min(active.length - 1, 2 * PROBED_PER_SIDE);
  const unreached = new Set<number>();
  for (const [id, incoming] of grouped(links, 'to')) if (isMost(incoming.length, peers)) unreached.add(id);
  const isSample = peers < active.length - 1;
  for (const [from, all] of grouped(links, 'from')) {
    const outgoing = all.filter(({ to }) => !unreached.has(to));
    const reachable = peers - (all.length - outgoing.length);
    const failing = outgoing.filter(({ condition }) => condition === Condition.FAILING);
    for (const { to, condition, trouble } of all) {
      if (unreached.has(to) || !isMost(outgoing.length, reachable)) {
        const scope = isSample && unreached.has(to) ? {} : { peer: from };
        add(to, { condition, reason: `broker ${from} gets ${trouble} from it`, ...scope });
      } else {
        add(from, {
          condition: isMost(failing.length, reachable) ? condition : Condition.DOUBTFUL,
          reason: `it gets ${trouble} from broker ${to}`,
          ...(isSample ? {} : { peer: to }),
        });
      }
    }
  }
  for (const [id, { directories }] of reports) {
    for (const { id: directory, fullness, stall } of directories) {
      const condition = known(Math.max(fullness, stall));
      const reason = `its log directory ${directory} ${fullness >= stall ? 'is short of space' : 'stalls'}`;
      if (condition !== Condition.HEALTHY) add(id, { condition, reason, directory });
    }
  }
  return findings;
}

/** Whether a finding concerns a replica in `directory`. A replica whose directory is not known may be in any. */
export function concerns(finding: Finding, directory: Uuid | undefined): boolean {
  if (finding.directory === undefined || directory === undefined) return true;
  return finding.directory === directory || isReservedDirectory(directory);
}

function badLinks(cluster: ClusterImage, reports: ReadonlyMap<number, HealthReport>): BadLink[] {
  const links: BadLink[] = [];
  for (const [from, report] of reports) {
    for (const { brokerId: to, silence, delay } of report.links.slice(0, 2 * PROBED_PER_SIDE)) {
      // Apache Kafka does not say whether it is busy.
      const isDelayEvidence = reports.get(to)?.isBusy === false;
      const condition = known(Math.max(silence, isDelayEvidence ? delay : Condition.HEALTHY));
      if (condition === Condition.HEALTHY || to === from || !cluster.isActive(to)) continue;
      links.push({
        from,
        to,
        condition,
        trouble: silence === Condition.HEALTHY ? 'late answers' : 'no answers',
      });
    }
  }
  return links;
}

/** Brings a number from the wire into the range of a link's or a disk's conditions. */
function known(condition: number): number {
  return Math.max(Condition.HEALTHY, Math.min(Condition.FAILING, condition));
}

function isMost(count: number, all: number): boolean {
  return count >= 2 && count > all / 2;
}

function grouped(links: readonly BadLink[], end: 'from' | 'to'): Map<number, BadLink[]> {
  const groups = new Map<number, BadLink[]>();
  for (const link of links) groups.set(link[end], [...(groups.get(link[end]) ?? []), link]);
  return groups;
}

import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Condition, type HealthReport, UNFIT_REPLICAS_MAX } from '../../../common/protocol/broker-health.ts';
import type { BrokerRegistration } from '../../metadata/image/broker-registration.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import type { ReplicaId } from '../partitions/partition-changes.ts';
import { concerns, diagnose, type Finding } from './diagnosis.ts';

const RETURNED: Finding = { condition: Condition.DOUBTFUL, reason: 'it was fenced while it was running' };

interface StoredReport {
  readonly epoch: BrokerEpoch;
  readonly report: HealthReport;
  /** The reasons of the unfit replicas, by {@link keyOf}. */
  readonly unfit: ReadonlyMap<string, string>;
}

/**
 * The latest report of each broker, and the findings that follow from them. Nothing of it is in the metadata: the
 * brokers remember their troubles, so a new controller knows them after one heartbeat of each.
 */
export class BrokerHealth {
  private readonly reports = new Map<number, StoredReport>();
  /** The brokers whose session has ended while their process went on: until when that counts. Monotonic clock, ms. */
  private readonly returned = new Map<number, number>();
  /** The epoch in which each broker was last heard while it was unfenced. */
  private readonly unfencedIn = new Map<number, BrokerEpoch>();
  private diagnosed:
    | { readonly cluster: ClusterImage; readonly findings: Map<number, Finding[]> }
    | undefined;

  clear(): void {
    this.reports.clear();
    this.returned.clear();
    this.unfencedIn.clear();
    this.diagnosed = undefined;
  }

  /** Takes the report in a heartbeat; null if it has none. Returns whether the observations have changed. */
  record(brokerId: number, epoch: BrokerEpoch, report: HealthReport | null): boolean {
    const stored = this.reports.get(brokerId);
    const earlier = stored?.epoch === epoch ? stored.report : undefined;
    // A heartbeat without a report is older than the reports of its process, or the controller has no use for any.
    if (report === null || (earlier !== undefined && report.sequence <= earlier.sequence)) return false;
    const replicas = report.unfitReplicas.slice(0, UNFIT_REPLICAS_MAX);
    const unfit = new Map(
      replicas.map(({ topicId, partition, reason }) => [keyOf(topicId, partition), reason]),
    );
    this.reports.set(brokerId, { epoch, report, unfit });
    if (earlier !== undefined && observationsOf(earlier) === observationsOf(report)) return false;
    this.diagnosed = undefined;
    return true;
  }

  /**
   * Notes a heartbeat. A broker that comes back after it was fenced is doubtful for `recoveryMs`: its first heartbeats
   * may have been under way since before its trouble.
   */
  noteContact({ id, epoch, fenced }: BrokerRegistration, nowMs: number, recoveryMs: number): void {
    const wasDoubtful = this.returned.has(id);
    if (this.unfencedIn.get(id) !== epoch) this.returned.delete(id);
    else if (fenced) this.returned.set(id, nowMs + recoveryMs);
    if (!fenced) this.unfencedIn.set(id, epoch);
    if (nowMs >= (this.returned.get(id) ?? nowMs)) this.returned.delete(id);
    if (this.returned.has(id) !== wasDoubtful) this.diagnosed = undefined;
  }

  /** The troubles of the active brokers, apart from unfit replicas. */
  findings(cluster: ClusterImage): ReadonlyMap<number, readonly Finding[]> {
    if (this.diagnosed?.cluster !== cluster) {
      for (const [id, { epoch }] of this.reports)
        if (cluster.broker(id)?.epoch !== epoch) this.reports.delete(id);
      const active = [...this.reports].filter(([id]) => cluster.isActive(id));
      const reports = new Map(active.map(([id, { report }]) => [id, report]));
      const findings = diagnose(cluster, reports);
      for (const id of this.returned.keys()) {
        if (cluster.isActive(id)) findings.set(id, [...(findings.get(id) ?? []), RETURNED]);
      }
      this.diagnosed = { cluster, findings };
    }
    return this.diagnosed.findings;
  }

  /** The worst trouble of a replica; `undefined` if none is known. */
  findingOf(cluster: ClusterImage, replica: ReplicaId): Finding | undefined {
    const findings = this.findings(cluster).get(replica.brokerId) ?? [];
    const unfit = this.reports.get(replica.brokerId)?.unfit;
    const reason = unfit?.size ? unfit.get(keyOf(replica.topicId, replica.partition)) : undefined;
    if (reason !== undefined) return { condition: Condition.UNFIT, reason };
    let worst: Finding | undefined;
    for (const finding of findings) {
      if (concerns(finding, replica.directory) && finding.condition > (worst?.condition ?? 0))
        worst = finding;
    }
    return worst;
  }

  /** Whether the broker's present process reports. Apache Kafka and earlier releases do not. */
  hasReported(cluster: ClusterImage, brokerId: number): boolean {
    const epoch = this.reports.get(brokerId)?.epoch;
    return epoch !== undefined && epoch === cluster.broker(brokerId)?.epoch;
  }

  /** The brokers with a link or a disk that is failing. */
  failing(cluster: ClusterImage): number[] {
    return [...this.findings(cluster)]
      .filter(([, findings]) => findings.some(({ condition }) => condition === Condition.FAILING))
      .map(([id]) => id);
  }

  withUnfitReplicas(): number[] {
    return [...this.reports].filter(([, { unfit }]) => unfit.size > 0).map(([id]) => id);
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}-${partition}`;
}

function observationsOf(report: HealthReport): string {
  return JSON.stringify({ ...report, sequence: 0 });
}

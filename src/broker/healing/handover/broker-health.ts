import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import {
  Condition,
  type HealthAdvice,
  type HealthReport,
  UNFIT_REPLICAS_MAX,
} from '../../../common/protocol/broker-health.ts';
import type { BrokerRegistration } from '../../metadata/image/broker-registration.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { ReplicaId } from '../../controller/partitions/partition-changes.ts';
import type { PartitionIndex } from '../../controller/partitions/partition-index.ts';
import { concerns, diagnose, type Finding } from './diagnosis.ts';
import { ProbePlan } from '../health/probe-plan.ts';
import { SilentBrokers } from './silent-brokers.ts';

const RETURNED: Finding = { condition: Condition.DOUBTFUL, reason: 'it was fenced while it was running' };

/** The leader of any partition may send requests to the leaders of these topics. */
const SERVING_ALL: readonly string[] = [
  InternalTopic.TRANSACTION_STATE,
  InternalTopic.SHARE_GROUP_STATE,
  InternalTopic.REMOTE_LOG_METADATA,
];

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
  private readonly index: PartitionIndex;
  private readonly reports = new Map<number, StoredReport>();
  /** The brokers whose session has ended while their process went on: until when that counts. Monotonic clock, ms. */
  private readonly returned = new Map<number, number>();
  /** The epoch in which each broker was last heard while it was unfenced. */
  private readonly unfencedIn = new Map<number, BrokerEpoch>();
  private readonly silent = new SilentBrokers();
  /** A bad link is diagnosed many times while the brokers stay the same. */
  private plan: ProbePlan | undefined;
  private diagnosed:
    | { readonly cluster: ClusterImage; readonly findings: Map<number, Finding[]> }
    | undefined;

  constructor(index: PartitionIndex) {
    this.index = index;
  }

  clear(): void {
    this.reports.clear();
    this.returned.clear();
    this.unfencedIn.clear();
    this.silent.clear();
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
  noteContact(
    cluster: ClusterImage,
    { id, epoch, fenced }: BrokerRegistration,
    nowMs: number,
    { timeoutMs, recoveryMs }: Pick<HealthAdvice, 'timeoutMs' | 'recoveryMs'>,
  ): void {
    if (this.silent.hear(id, cluster.brokers.keys(), nowMs, timeoutMs)) this.diagnosed = undefined;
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
      if (this.plan?.cluster !== cluster) this.plan = new ProbePlan(cluster);
      const findings = diagnose(this.plan, reports, this.silent.ids);
      for (const id of this.returned.keys()) {
        if (cluster.isActive(id)) findings.set(id, [...(findings.get(id) ?? []), RETURNED]);
      }
      this.diagnosed = { cluster, findings };
    }
    return this.diagnosed.findings;
  }

  /** The worst trouble of a replica; `undefined` if none is known. */
  findingOf(image: MetadataImage, replica: ReplicaId): Finding | undefined {
    const findings = this.findings(image.cluster).get(replica.brokerId) ?? [];
    const unfit = this.reports.get(replica.brokerId)?.unfit;
    const reason = unfit?.size ? unfit.get(keyOf(replica.topicId, replica.partition)) : undefined;
    if (reason !== undefined) return { condition: Condition.UNFIT, reason };
    let worst: Finding | undefined;
    for (const finding of findings) {
      if (finding.condition <= (worst?.condition ?? 0) || !concerns(finding, replica.directory)) continue;
      if (finding.peer === undefined || this.worksWith(image, replica, finding.peer)) worst = finding;
    }
    return worst;
  }

  /**
   * Whether the partition's leader needs its link with `peer`. A transaction coordinator sends markers to all leaders.
   * Replicas count instead of leaderships, so that a handover does not change the result.
   */
  private worksWith({ topics }: MetadataImage, { topicId, partition }: ReplicaId, peer: number): boolean {
    const topic = topics.topicById(topicId);
    if (SERVING_ALL.includes(topic?.name ?? '')) return this.index.at(topics).replicaCount(peer) > 0;
    const coordinated = topics.topic(InternalTopic.TRANSACTION_STATE)?.partitions ?? [];
    return [topic?.partitions[partition], ...coordinated].some(each => each?.replicas.includes(peer));
  }

  /** The followers for which `leader` should not wait: their directory is failing, or their link with it. */
  followersOf(cluster: ClusterImage, leader: number): Pick<HealthAdvice, 'sickBrokers' | 'soundDirectories'> {
    const sickBrokers: number[] = [];
    const soundDirectories: Uuid[] = [];
    const findings = this.findings(cluster);
    const ownLinks = findings.get(leader)?.filter(each => each !== RETURNED && each.directory === undefined);
    for (const [id, all] of findings) {
      const failing = all.filter(
        ({ condition, peer = leader }) => condition === Condition.FAILING && peer === leader,
      );
      // A leader with a bad link may itself be the reason why a follower is behind.
      if (failing.length === 0 || ownLinks?.some(({ peer = id }) => peer === id)) continue;
      sickBrokers.push(id);
      for (const directory of cluster.broker(id)!.directories)
        if (!failing.some(finding => concerns(finding, directory))) soundDirectories.push(directory);
    }
    return { sickBrokers, soundDirectories };
  }

  /** Whether the broker's present process reports. Apache Kafka does not. */
  hasReported(cluster: ClusterImage, brokerId: number): boolean {
    const epoch = this.reports.get(brokerId)?.epoch;
    return epoch !== undefined && epoch === cluster.broker(brokerId)?.epoch;
  }

  /** The brokers with a failing disk, or with a failing link to a broker that has replicas. */
  failing({ cluster, topics }: MetadataImage): number[] {
    const counts = ({ condition, peer }: Finding): boolean =>
      condition === Condition.FAILING && (peer === undefined || this.index.at(topics).replicaCount(peer) > 0);
    return [...this.findings(cluster)].filter(([, findings]) => findings.some(counts)).map(([id]) => id);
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

import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import {
  Condition,
  type HealthAdvice,
  type HealthReport,
  UNFIT_REPLICAS_MAX,
} from '../../../common/protocol/broker-health.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import { DiskWatch, type WatchedLog } from './disk-watch.ts';
import { LinkWatch } from './link-watch.ts';
import { ProbePlan } from './probe-plan.ts';
import { ROUNDS_PER_TIMEOUT, type Symptom } from './symptom.ts';
import type { UnfitReplicas } from '../../replication/unfit-replicas.ts';

const REASON_LENGTH_MAX = 200;

export interface HealthMonitorOptions {
  readonly brokerId: number;
  readonly cluster: () => ClusterImage;
  readonly logs: () => Iterable<WatchedLog>;
  readonly directoryIdOf: (logDir: string) => Uuid | undefined;
  readonly unfit: UnfitReplicas;
  /**
   * Sends a request that needs no work to another broker. Resolves with any answer, and rejects if none comes in time.
   */
  readonly probe: (brokerId: number, timeoutMs: number) => Promise<unknown>;
  /**
   * Asks for a heartbeat now. The report has changed, or the last one is half a timeout old: the controller would soon
   * take this broker for a silent one.
   */
  readonly onReportDue: () => void;
}

/**
 * Gathers a broker's evidence for the controller: which brokers it reaches, and whether its disks take appends. It decides
 * nothing. It runs only while the controller asks for reports and the cluster has another broker.
 */
export class HealthMonitor {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly options: HealthMonitorOptions;
  private readonly links = new Map<number, LinkWatch>();
  private disks = new DiskWatch();
  private advice: HealthAdvice | null = null;
  private timer: Timer | undefined;
  private probedCluster: ClusterImage | undefined;
  private sequence = 0;
  /** The observations of the last report, as JSON. */
  private reported = '';
  /** Monotonic clock, ms. */
  private reportedMs = 0;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>, options: HealthMonitorOptions) {
    this.runtime = runtime;
    this.options = options;
  }

  /** Takes the advice in the answer to a heartbeat. Null stops the monitor, which then forgets its observations. */
  onAdvice(advice: HealthAdvice | null): void {
    this.advice = advice;
    if (advice !== null && this.options.cluster().brokers.size > 1) {
      if (this.timer === undefined) this.endRoundLater(advice);
      return;
    }
    this.timer?.cancel();
    this.timer = undefined;
    this.links.clear();
    this.probedCluster = undefined;
    this.disks = new DiskWatch();
  }

  /** The report for the next heartbeat; null while the monitor does not run. */
  report(): HealthReport | null {
    if (this.advice === null || this.timer === undefined) return null;
    const observations = this.observations(this.advice);
    this.reported = JSON.stringify(observations);
    this.reportedMs = this.runtime.clock.monotonicMs();
    return { sequence: this.sequence++, ...observations };
  }

  private endRoundLater({ timeoutMs }: HealthAdvice): void {
    this.timer = this.runtime.timers.after(Math.ceil(timeoutMs / ROUNDS_PER_TIMEOUT), () => {
      const advice = this.advice!;
      this.endRoundLater(advice);
      this.endRound(advice);
    });
  }

  private endRound(advice: HealthAdvice): void {
    const nowMs = this.runtime.clock.monotonicMs();
    this.updateLinks();
    for (const link of this.links.values()) link.endRound(nowMs);
    this.disks.endRound(this.options.logs(), nowMs);
    const isOld = nowMs - this.reportedMs >= advice.timeoutMs / 2;
    if (isOld || JSON.stringify(this.observations(advice)) !== this.reported) this.options.onReportDue();
  }

  /** A broker that was fenced or has restarted begins without a history. */
  private updateLinks(): void {
    const { brokerId, probe } = this.options;
    const cluster = this.options.cluster();
    if (cluster === this.probedCluster) return;
    this.probedCluster = cluster;
    const ids = new Set(new ProbePlan(cluster, brokerId).targetsOf(brokerId));
    for (const [id, { brokerEpoch }] of this.links) {
      if (!ids.has(id) || cluster.broker(id)!.epoch !== brokerEpoch) this.links.delete(id);
    }
    for (const id of ids) {
      if (this.links.has(id)) continue;
      const send = () => probe(id, this.advice!.timeoutMs);
      this.links.set(id, new LinkWatch(cluster.broker(id)!.epoch, send));
    }
  }

  private observations({ recoveryMs }: HealthAdvice): Omit<HealthReport, 'sequence'> {
    const nowMs = this.runtime.clock.monotonicMs();
    const of = (symptom: Symptom): number => symptom.condition(nowMs, recoveryMs);
    const links = Array.from(this.links, ([brokerId, { silence }]) => ({ brokerId, silence: of(silence) }));
    const directories = Array.from(this.disks.directories, ([path, { fullness, stall }]) => ({
      id: this.options.directoryIdOf(path) ?? ZERO_UUID,
      fullness: of(fullness),
      stall: of(stall),
    }));
    return {
      links: links.filter(({ silence }) => silence !== Condition.HEALTHY),
      directories: directories.filter(
        ({ fullness, stall }) => Math.max(fullness, stall) !== Condition.HEALTHY,
      ),
      unfitReplicas: [...this.options.unfit.all()]
        .slice(0, UNFIT_REPLICAS_MAX)
        .map(replica => ({ ...replica, reason: replica.reason.slice(0, REASON_LENGTH_MAX) })),
    };
  }
}

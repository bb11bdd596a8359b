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

/** The longest time between two ticks, in ms. Every pause that makes a probe late then makes a tick late too. */
const TICK_MS = 100;
/** A tick that is this late, in ms, shows a busy event loop. */
const BUSY_MS = 40;
/**
 * A broker is busy when it has had this many more rounds with late ticks than without, and for one timeout afterwards.
 */
const BUSY_ROUNDS = 3;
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
  /** Whether large messages may fill the queues of this broker's links, where probes then wait. */
  readonly hasBulkTraffic: () => boolean;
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
  private busyRounds = 0;
  private busyUntilMs = Number.NEGATIVE_INFINITY;
  private advice: HealthAdvice | null = null;
  private timer: Timer | undefined;
  private ticks = 0;
  private wasBusy = false;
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
      if (this.timer === undefined) this.tickLater(advice);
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

  private tickLater({ timeoutMs }: HealthAdvice): void {
    const { clock, timers } = this.runtime;
    const roundMs = timeoutMs / ROUNDS_PER_TIMEOUT;
    const ticksPerRound = Math.ceil(roundMs / TICK_MS);
    const tickMs = Math.ceil(roundMs / ticksPerRound);
    const dueMs = clock.monotonicMs() + tickMs;
    this.timer = timers.after(tickMs, () => {
      const advice = this.advice!;
      const lateMs = clock.monotonicMs() - dueMs;
      if (lateMs >= BUSY_MS) this.noteBusy(lateMs / roundMs, advice);
      this.tickLater(advice);
      if (++this.ticks >= ticksPerRound) this.endRound(advice);
      // A link with late answers gets more probes, so that nearly every round meets a lost packet.
      else for (const link of this.links.values()) if (link.delay.isPresent) link.probe();
    });
  }

  /** Counts by time, because the rounds of a busy broker are longer than those of the brokers that probe it. */
  private noteBusy(lateRounds: number, { timeoutMs }: HealthAdvice): void {
    this.busyRounds = Math.min(ROUNDS_PER_TIMEOUT, this.busyRounds + lateRounds + (this.wasBusy ? 0 : 1));
    this.wasBusy = true;
    if (this.busyRounds >= BUSY_ROUNDS) this.busyUntilMs = this.runtime.clock.monotonicMs() + timeoutMs;
  }

  private endRound(advice: HealthAdvice): void {
    const nowMs = this.runtime.clock.monotonicMs();
    this.updateLinks();
    for (const link of this.links.values()) {
      link.endRound(this.wasBusy || this.options.hasBulkTraffic());
      link.probe();
    }
    this.disks.endRound(this.options.logs(), nowMs);
    if (!this.wasBusy) this.busyRounds = Math.max(0, this.busyRounds - 1);
    this.wasBusy = false;
    this.ticks = 0;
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
      this.links.set(id, new LinkWatch(this.runtime.clock, cluster.broker(id)!.epoch, send));
    }
  }

  private observations({ recoveryMs }: HealthAdvice): Omit<HealthReport, 'sequence'> {
    const nowMs = this.runtime.clock.monotonicMs();
    const of = (symptom: Symptom): number => symptom.condition(nowMs, recoveryMs);
    const links = Array.from(this.links, ([brokerId, { silence, delay }]) => ({
      brokerId,
      silence: of(silence),
      delay: of(delay),
    }));
    const directories = Array.from(this.disks.directories, ([path, { fullness, stall }]) => ({
      id: this.options.directoryIdOf(path) ?? ZERO_UUID,
      fullness: of(fullness),
      stall: of(stall),
    }));
    return {
      isBusy: nowMs < this.busyUntilMs || this.options.hasBulkTraffic(),
      links: links.filter(({ silence, delay }) => Math.max(silence, delay) !== Condition.HEALTHY),
      directories: directories.filter(
        ({ fullness, stall }) => Math.max(fullness, stall) !== Condition.HEALTHY,
      ),
      unfitReplicas: [...this.options.unfit.all()]
        .slice(0, UNFIT_REPLICAS_MAX)
        .map(replica => ({ ...replica, reason: replica.reason.slice(0, REASON_LENGTH_MAX) })),
    };
  }
}

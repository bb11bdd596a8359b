import { type HealingRecorder, logHealing, type OpenHealing } from '../../../common/base/healing.ts';
import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { Condition, type HealthAdvice, type HealthReport } from '../../../common/protocol/broker-health.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { PARTITIONS_PER_STEP } from '../../controller/controller-result.ts';
import type { TopicElectionConfigs } from '../../controller/partitions/partition-changes.ts';
import type { PartitionIndex } from '../../controller/partitions/partition-index.ts';
import type { ControllerLogWriter } from '../../controller/writer/controller-log-writer.ts';
import type { BrokerHealth } from './broker-health.ts';
import { DRAINED, type Handover, HandoverControlManager } from './handover-control-manager.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';

/** While the reports stay the same, the partitions of sick brokers are looked at no more often than this, in ms. */
const RECHECK_MS = 500;
/** The most partitions that one line of the log names. */
const NAMED_MAX = 10;

export interface HandoversParts {
  /** The configuration in force, with the cluster's dynamic values. */
  readonly config: () => KafkaConfig;
  readonly writer: ControllerLogWriter;
  readonly health: BrokerHealth;
  readonly configs: TopicElectionConfigs;
  readonly index: PartitionIndex;
  readonly healing: HealingRecorder | undefined;
}

/** The active controller's side of handovers: it takes the brokers' reports, advises them, and runs the elections. */
export class Handovers {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly parts: HandoversParts;
  private readonly manager: HandoverControlManager;
  private checkedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, logger: Logger, parts: HandoversParts) {
    this.clock = clock;
    this.logger = logger;
    this.parts = parts;
    this.manager = new HandoverControlManager(parts.configs, parts.index, parts.health);
    this.parts.healing?.addSource(() => this.open());
  }

  /** Takes the report of a heartbeat. Returns the advice for its answer; null if handovers are switched off. */
  onHeartbeat(brokerId: number, epoch: BrokerEpoch, report: HealthReport | null): HealthAdvice | null {
    const { health, writer } = this.parts;
    const config = this.parts.config();
    const cluster = writer.active?.image.cluster;
    if (!config.boolean('healing.handover.enable')) {
      health.clear();
      // Drained brokers hand over all the same.
      if (this.clock.monotonicMs() - this.checkedMs >= RECHECK_MS) this.handOver();
      return null;
    }
    const recoveryMs = config.int('healing.handover.recovery.ms');
    const times = { timeoutMs: config.int('healing.handover.timeout.ms'), recoveryMs };
    const broker = cluster?.broker(brokerId);
    if (cluster === undefined || broker?.epoch !== epoch)
      return { ...times, sickBrokers: [], soundDirectories: [] };
    health.noteContact(cluster, broker, this.clock.monotonicMs(), times);
    const isNews = health.record(brokerId, epoch, report);
    if (isNews || this.clock.monotonicMs() - this.checkedMs >= RECHECK_MS) this.handOver();
    return { ...times, ...health.followersOf(cluster, brokerId) };
  }

  hasMovable(image: MetadataImage, brokerIds: readonly number[]): boolean {
    return this.manager.hasMovable(image, brokerIds);
  }

  /** Starts the elections that are due. */
  handOver(): void {
    const { writer } = this.parts;
    this.checkedMs = this.clock.monotonicMs();
    writer.unasked('handOver', ({ image }) => {
      const result = this.manager.handOver(image);
      if (result.records.length === 0) return;
      writer
        .write('handOver', undefined, () => result)
        .then(
          handovers => {
            this.log(handovers);
            if (handovers.length === PARTITIONS_PER_STEP) this.handOver();
          },
          error => writer.giveUp('handOver', error),
        );
    });
  }

  /** Logs one act for each unfit replica, and one for all partitions that a broker has lost for the same reason. */
  private log(handovers: readonly Handover[]): void {
    const byFinding = new Map<Handover['finding'], Handover[]>();
    const outputs = { logger: this.logger, healing: this.parts.healing };
    const ofDrains = handovers.filter(({ finding }) => finding === DRAINED);
    for (const [brokerId, { length: partitions }] of Map.groupBy(ofDrains, ({ from }) => from))
      this.logger.info('the leaderships of a drained broker have moved to other replicas', {
        brokerId,
        partitions,
      });
    for (const handover of handovers.filter(({ finding }) => finding !== DRAINED)) {
      const { topic, partition, from, to, finding } = handover;
      if (finding.condition === Condition.UNFIT) {
        const message = 'the leadership of a partition has moved away from a replica that cannot lead';
        const evidence = { topic, partition, from, to, reason: finding.reason };
        // The replica's own broker raises the alert if the cause is corruption.
        logHealing(outputs, 'handover', { type: 'topic', name: topic }, message, evidence, 'routine');
      } else if (byFinding.has(finding)) byFinding.get(finding)!.push(handover);
      else byFinding.set(finding, [handover]);
    }
    for (const [{ reason }, all] of byFinding) {
      const { from } = all[0]!;
      const subject = { type: 'broker', name: String(from) } as const;
      const evidence = {
        brokerId: from,
        reason,
        partitions: all.length,
        first: all.slice(0, NAMED_MAX).map(({ topic, partition }) => `${topic}-${partition}`),
        to: [...new Set(all.map(({ to }) => to))],
      };
      const message = 'leaderships have moved away from an unhealthy broker';
      logHealing(outputs, 'handover', subject, message, evidence, 'occasional');
    }
  }

  private *open(): Iterable<OpenHealing> {
    const image = this.parts.writer.active?.image;
    if (image === undefined) return;
    const failing = this.parts.health.failing(image);
    for (const [brokerId, findings] of this.parts.health.findings(image.cluster)) {
      const subject = { type: 'broker', name: String(brokerId) } as const;
      // The commands give a failing broker no replicas.
      const mark = failing.includes(brokerId) ? { isFailing: true } : {};
      const evidence = { brokerId, reasons: findings.map(({ reason }) => reason), ...mark };
      const partitions = this.manager.stuck.get(brokerId);
      if (partitions === undefined) {
        const message =
          'replicas that depend on an unhealthy link or disk take no leadership until it has recovered';
        yield { act: 'handover', state: 'working', subject, message, evidence };
        continue;
      }
      yield {
        act: 'handover',
        state: 'blocked',
        subject,
        message: 'an unhealthy broker still leads partitions, because they have no healthy replica in sync',
        evidence: { ...evidence, partitions },
        advice: "Repair the broker's network or disk, or free disk space. It needs no restart.",
      };
    }
  }
}

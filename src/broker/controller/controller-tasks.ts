import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { metadataRecord } from '../metadata/records/metadata-record.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import type { BrokerHeartbeatManager } from './cluster/broker-heartbeat-manager.ts';
import type { BrokerStateControlManager } from './cluster/broker-state-control-manager.ts';
import type { ActiveState, ControllerLogWriter } from './writer/controller-log-writer.ts';
import { defaultMinIsrRecords } from './configs/default-min-isr.ts';
import { atomicResult, type ControllerResult, inSteps } from './controller-result.ts';
import { CrashedBrokerDetector } from './cluster/crashed-broker-detector.ts';
import type { DelegationTokenControlManager } from './access/delegation-token-control-manager.ts';
import type { ElectionControlManager, ElectionRound } from './partitions/election-control-manager.ts';
import type { LongestLogs } from './partitions/longest-logs.ts';
import type { ControllerHealer } from './controller-healer.ts';

/** How many times per session timeout the controller checks for expired sessions. */
const SESSION_CHECKS = 32;
/** A pause longer than 1/8 of the session timeout extends all sessions. Shorter delays are normal under load. */
const PAUSE_SHARE = 8;
/** How often the controller looks for elections that have waited long enough for replicas, in ms. */
const LAST_RESORT_CHECK_MS = 1_000;

export interface ControllerManagers {
  readonly heartbeats: BrokerHeartbeatManager;
  readonly brokerStates: BrokerStateControlManager;
  readonly elections: ElectionControlManager;
  readonly tokens: DelegationTokenControlManager;
  readonly healer: ControllerHealer;
  readonly longestLogs: LongestLogs;
  /** Writes changes of configs together with all that depends on them. */
  alterConfigs(name: string, alter: (image: MetadataImage) => ControllerResult<void>): Promise<void>;
}

/** The periodic background tasks of the active controller. */
export class ControllerTasks {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly config: KafkaConfig;
  private readonly nodeId: number;
  private readonly writer: ControllerLogWriter;
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly brokerStates: BrokerStateControlManager;
  private readonly elections: ElectionControlManager;
  private readonly tokens: DelegationTokenControlManager;
  private readonly healer: ControllerHealer;
  private readonly longestLogs: LongestLogs;
  private readonly alterConfigs: ControllerManagers['alterConfigs'];
  private readonly timers: Timer[] = [];
  /** The last image in which each topic had the right default of `min.insync.replicas`. */
  private settled: Pick<MetadataImage, 'topics' | 'configs'> | undefined;
  /** The next step of fencing a broker is scheduled. */
  private isFencing = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    nodeId: number,
    writer: ControllerLogWriter,
    managers: ControllerManagers,
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.config = config;
    this.nodeId = nodeId;
    this.writer = writer;
    this.heartbeats = managers.heartbeats;
    this.brokerStates = managers.brokerStates;
    this.elections = managers.elections;
    this.tokens = managers.tokens;
    this.healer = managers.healer;
    this.longestLogs = managers.longestLogs;
    this.alterConfigs = managers.alterConfigs;
  }

  /** Starts the tasks when this node becomes the active controller. */
  start(): void {
    const { config } = this;
    const sessionMs = config.int('broker.session.timeout.ms');
    const checkMs = Math.max(1, Math.floor(sessionMs / SESSION_CHECKS));
    let checkedMs = this.nowMs();
    this.every(checkMs, () => {
      // A very late timer means that this process was paused and could receive no heartbeats.
      const pauseMs = this.nowMs() - checkedMs - checkMs;
      if (pauseMs > sessionMs / PAUSE_SHARE) this.heartbeats.excuse(pauseMs);
      checkedMs = this.nowMs();
      this.fenceStaleBrokers();
      this.followReplicaCounts();
    });
    if (config.boolean('broker.crash.detection.enable')) this.detectCrashes();
    const idleMs = config.int('metadata.max.idle.interval.ms');
    if (idleMs > 0) this.every(idleMs, () => this.writeNoOp(idleMs));
    if (config.boolean('auto.leader.rebalance.enable')) {
      const intervalMs = config.long('leader.imbalance.check.interval.seconds') * 1000;
      this.every(intervalMs, () => this.balanceLeaders());
    }
    this.every(config.long('unclean.leader.election.interval.ms'), () => this.electLeaderless());
    this.electLeaderless();
    this.every(LAST_RESORT_CHECK_MS, () => this.endWaitsForLogs());
    this.every(config.int('broker.heartbeat.interval.ms'), () => {
      this.healer.replaceReplicas();
      this.healer.checkDrains();
    });
    if (this.tokens.isEnabled) {
      this.every(config.long('delegation.token.expiry.check.interval.ms'), () => this.removeExpiredTokens());
    }
  }

  stop(): void {
    for (const timer of this.timers.splice(0)) timer.cancel();
    this.longestLogs.clear();
  }

  /** A reassignment can change the default of a topic's `min.insync.replicas`. */
  private followReplicaCounts(): void {
    const image = this.writer.active?.image;
    if (
      image === undefined ||
      (image.topics === this.settled?.topics && image.configs === this.settled.configs)
    )
      return;
    const recordsFor = (present: MetadataImage) => defaultMinIsrRecords(present, present.topics.topics());
    if (recordsFor(image).length === 0) this.settled = { topics: image.topics, configs: image.configs };
    else
      this.alterConfigs('followReplicaCounts', present => atomicResult(recordsFor(present), undefined)).catch(
        error => this.writer.giveUp('followReplicaCounts', error),
      );
  }

  private endWaitsForLogs(): void {
    const due = this.longestLogs.review(this.writer.active!.image);
    if (due.length === 0) return;
    this.writer
      .write('endWaitsForLogs', undefined, ({ image }) =>
        inSteps(image, due, (present, logs) => this.elections.electAmong(present, logs), undefined),
      )
      .catch(error => this.writer.giveUp('endWaitsForLogs', error));
  }

  private detectCrashes(): void {
    const intervalMs = this.config.int('broker.heartbeat.interval.ms');
    const detector = new CrashedBrokerDetector(this.runtime, this.heartbeats, intervalMs, ({ id }) => {
      this.logger.warn('a broker sends no heartbeats and nobody listens at its addresses: it has ended', {
        brokerId: id,
      });
      this.fenceStaleBrokers();
    });
    this.every(Math.max(1, Math.floor(intervalMs / 2)), () =>
      this.writer.unasked('detectCrashes', ({ image }) => detector.check(image.cluster.brokers.values())),
    );
  }

  private balanceLeaders(): void {
    if (this.writer.active === undefined || !this.elections.areLeadersImbalanced(this.writer.active.image))
      return;
    this.elect('gave partitions back to their preferred leaders', ({ image }) =>
      this.elections.balanceLeaders(image),
    ).then(
      isFull => isFull && this.balanceLeaders(),
      error => this.writer.giveUp('balanceLeaders', error),
    );
  }

  /** Elects leaders for leaderless partitions, uncleanly if the topic allows it. */
  electLeaderless(): void {
    if (this.writer.active === undefined || !this.elections.areSomeLeaderless(this.writer.active.image))
      return;
    this.elect('elected leaders where there were none', ({ image }) =>
      this.elections.electLeaderless(image),
    ).then(
      isFull => isFull && this.electLeaderless(),
      error => this.writer.giveUp('electLeaderless', error),
    );
  }

  /** Runs one round of automatic elections. Resolves to whether another round should follow. */
  private async elect(
    what: string,
    operation: (state: ActiveState) => ControllerResult<ElectionRound>,
  ): Promise<boolean> {
    const { elected, isFull } = await this.writer.write('elect', undefined, operation);
    if (elected > 0) this.logger.info(what, { partitions: elected });
    return isFull;
  }

  private removeExpiredTokens(): void {
    this.writer
      .write('removeExpiredTokens', undefined, ({ image }) => this.tokens.removeExpired(image))
      .then(
        tokens => tokens > 0 && this.logger.info('removed expired delegation tokens', { tokens }),
        error => this.writer.giveUp('removeExpiredTokens', error),
      );
  }

  private fenceStaleBrokers(): void {
    if (this.isFencing) return;
    this.writer.unasked('fenceStaleBrokers', active => {
      const {
        records,
        atomic,
        response: step,
      } = this.brokerStates.fenceStaleBroker(active.image, this.nowMs());
      if (step === undefined) return;
      this.writer.append(records, atomic);
      if (step.isDone) this.logger.warn('fenced a broker that was not heard of', { brokerId: step.brokerId });
      // One step per event loop turn, however often the stale broker check runs meanwhile.
      this.isFencing = true;
      this.runtime.timers.soon(() => {
        this.isFencing = false;
        this.fenceStaleBrokers();
      });
    });
  }

  /**
   * Kafka's controller writes an empty record every 500 ms while nothing else happens, so that other nodes can tell an
   * idle quorum from a lost one. A single node skips this: no other node reads it, and the fsyncs would keep the disk
   * awake.
   */
  private writeNoOp(idleMs: number): void {
    const { active } = this.writer;
    if (active === undefined || this.nowMs() - active.lastWriteMs < idleMs) return;
    const { brokers, controllers } = active.image.cluster;
    const alone = (ids: Iterable<number>): boolean => [...ids].every(id => id === this.nodeId);
    if (alone(brokers.keys()) && alone(controllers.keys())) return;
    this.writer.unasked('writeNoOp', () => this.writer.append([metadataRecord('NoOpRecord', {})], true));
  }

  private every(periodMs: number, task: () => void): void {
    const slot = this.timers.length;
    const run = (): void => {
      this.timers[slot] = this.runtime.timers.after(periodMs, () => {
        if (this.writer.active === undefined) return;
        run();
        task();
      });
    };
    run();
  }

  private nowMs(): number {
    return this.runtime.clock.monotonicMs();
  }
}

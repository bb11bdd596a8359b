import type { HealingRecorder } from '../../common/base/healing.ts';
import type { BrokerEpoch, LeaderEpoch } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { HealthAdvice, HealthReport } from '../../common/protocol/broker-health.ts';
import type { Clock } from '../../common/runtime/runtime.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataRecord } from '../metadata/records/metadata-record.ts';
import type { BrokerHeartbeatManager } from './cluster/broker-heartbeat-manager.ts';
import type { ConfigurationControlManager } from './configs/configuration-control-manager.ts';
import type { TopicElectionConfigs } from './partitions/partition-changes.ts';
import type { PartitionIndex } from './partitions/partition-index.ts';
import type { PlacementStates } from './partitions/placement-states.ts';
import type { ControllerLogWriter } from './writer/controller-log-writer.ts';
import type { DrainNodesRequest, DrainOutcome } from '../../common/protocol/messages/30012-drain-nodes.ts';
import type { StopFinding } from '../metadata/stop-rule.ts';
import type { QuorumStatus } from '../raft/core/ready.ts';
import type { VoterSet } from '../raft/voter-set.ts';

/** The part of self-healing that runs in the active controller. `healing/` implements it. */
export interface ControllerHealer {
  /** Returns a replica's `Condition`, by which elections prefer healthy replicas. */
  readonly conditionOf: NonNullable<TopicElectionConfigs['conditionOf']>;
  /** The brokers whose disks or links are failing. */
  failingBrokers(image: MetadataImage): number[];
  /** Takes the report of a heartbeat. Returns the advice for its answer; null if handovers are switched off. */
  takeHealthReport(brokerId: number, epoch: BrokerEpoch, report: HealthReport | null): HealthAdvice | null;
  /** Notes the free space that a broker's heartbeat tells, in %; -1 if it tells none. */
  takeFreeSpace(brokerId: number, epoch: BrokerEpoch, percent: number): void;
  /** Returns the records to append together with the `records` of an operator's reassignment. */
  onReassignment(image: MetadataImage, records: readonly MetadataRecord[]): MetadataRecord[];
  /** Runs one round of automatic replacement. Called once in each heartbeat interval. */
  replaceReplicas(): void;
  /** Drains nodes if they may stop, or ends their drain. */
  drainNodes(request: DrainNodesRequest): Promise<DrainAnswer>;
  /** Keeps the start times of drains, and resigns if this node is drained. Called once in each heartbeat interval. */
  checkDrains(): void;
  /** Forgets all observations. Called when this controller stops being active. */
  reset(): void;
}

/** The fields of `DrainNodesResponse`. */
export interface DrainAnswer {
  readonly outcome: DrainOutcome;
  readonly revision: string;
  readonly drainedNodes: number[];
  readonly findings: StopFinding[];
}

/** The part of the Raft driver that drains need. */
export interface QuorumLeadership {
  readonly voters: VoterSet;
  status(): QuorumStatus;
  /** `lastChoices` are the voters that should succeed only if no other can. */
  resign(epoch: LeaderEpoch, lastChoices: readonly number[]): void;
}

/** The parts of a controller that its {@link ControllerHealer} works with. */
export interface HealerParts {
  readonly nodeId: number;
  /** Without it, no node can be shown to be running. */
  readonly quorum: QuorumLeadership | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The configuration in force, with the cluster's dynamic values. */
  readonly config: () => KafkaConfig;
  readonly writer: ControllerLogWriter;
  readonly index: PartitionIndex;
  readonly heartbeats: BrokerHeartbeatManager;
  readonly placementStates: PlacementStates;
  readonly configs: ConfigurationControlManager;
  readonly electionConfigs: TopicElectionConfigs;
  readonly healing: HealingRecorder | undefined;
}

import type { BrokerEpoch, Int64, LeaderEpoch, Offset } from '../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { factorChosenRecords } from '../metadata/growing-topics.ts';
import type { MetadataRecord } from '../metadata/records/metadata-record.ts';
import type { WantedLog } from '../../common/protocol/broker-health.ts';
import type { CreateTopicsRequest } from '../../common/protocol/messages/19-create-topics.ts';
import type { DeleteTopicsRequest } from '../../common/protocol/messages/20-delete-topics.ts';
import type { AlterConfigsRequest } from '../../common/protocol/messages/33-alter-configs.ts';
import type { CreatePartitionsRequest } from '../../common/protocol/messages/37-create-partitions.ts';
import type {
  ElectLeadersRequest,
  ElectLeadersResponse,
} from '../../common/protocol/messages/43-elect-leaders.ts';
import type { IncrementalAlterConfigsRequest } from '../../common/protocol/messages/44-incremental-alter-configs.ts';
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from '../../common/protocol/messages/45-alter-partition-reassignments.ts';
import type {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from '../../common/protocol/messages/46-list-partition-reassignments.ts';
import type { AlterClientQuotasRequest } from '../../common/protocol/messages/49-alter-client-quotas.ts';
import type { AlterUserScramCredentialsRequest } from '../../common/protocol/messages/51-alter-user-scram-credentials.ts';
import type {
  AlterPartitionRequest,
  AlterPartitionResponse,
} from '../../common/protocol/messages/56-alter-partition.ts';
import type {
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '../../common/protocol/messages/57-update-features.ts';
import type { AssignmentWithLogs, RegistrationWithLogs } from '../../common/protocol/moved-replicas.ts';
import type { BrokerHeartbeatRequest } from '../../common/protocol/messages/63-broker-heartbeat.ts';
import type { ControllerRegistrationRequest } from '../../common/protocol/messages/70-controller-registration.ts';
import type { AssignReplicasToDirsResponse } from '../../common/protocol/messages/73-assign-replicas-to-dirs.ts';
import type { Input } from '../../common/protocol/schema.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { LeaderAndEpoch } from '../raft/raft-client.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { Acl } from '../../common/security/acl/acl.ts';
import type { AclFilter } from '../../common/security/acl/acl-filter.ts';
import { AclControlManager, type AclResult } from './access/acl-control-manager.ts';
import { activationRecords } from './writer/activation-records.ts';
import { BrokerHeartbeatManager } from './cluster/broker-heartbeat-manager.ts';
import { type AlterQuotasResult, ClientQuotaControlManager } from './access/client-quota-control-manager.ts';
import {
  type BrokerHeartbeatReply,
  BrokerStateControlManager,
} from './cluster/broker-state-control-manager.ts';
import { ClusterControlManager } from './cluster/cluster-control-manager.ts';
import {
  changedConfigs,
  ConfigurationControlManager,
  type ResourceResult,
} from './configs/configuration-control-manager.ts';
import { defaultMinIsrRecords, firstMinIsr, MIN_ISR } from './configs/default-min-isr.ts';
import type { ControllerActivity } from './controller-activity.ts';
import {
  type CommittedMetadata,
  type ControllerLog,
  ControllerLogWriter,
} from './writer/controller-log-writer.ts';
import type { ControllerHealer, HealerParts, QuorumLeadership } from './controller-healer.ts';
import type { ControllerDecision, ControllerResult } from './controller-result.ts';
import { ControllerTasks } from './controller-tasks.ts';
import {
  type CreatedToken,
  DelegationTokenControlManager,
  type TokenCreation,
} from './access/delegation-token-control-manager.ts';
import type { TopicElectionConfigs } from './partitions/partition-changes.ts';
import { ElectionControlManager } from './partitions/election-control-manager.ts';
import { type LogsHeartbeat, LongestLogs } from './partitions/longest-logs.ts';
import { FeatureControlManager, type KRaftVersionAccessor } from './cluster/feature-control-manager.ts';
import { NO_PARTITION_CHANGE_QUOTA, type PartitionChangeQuota } from './topics/partition-change-quota.ts';
import { PartitionIndex } from './partitions/partition-index.ts';
import { type Policies, PolicyChecks } from './policies.ts';
import { ProducerIdControlManager, type ProducerIdsBlock } from './cluster/producer-id-control-manager.ts';
import { PlacementStates } from './partitions/placement-states.ts';
import { ReassignmentControlManager } from './partitions/reassignment-control-manager.ts';
import { ReplicationControlManager } from './partitions/replication-control-manager.ts';
import { type AlterScramResult, ScramControlManager } from './access/scram-control-manager.ts';
import {
  type CreatableTopicResult,
  type CreatePartitionsTopicResult,
  type DeletableTopicResult,
  TopicControlManager,
} from './topics/topic-control-manager.ts';
import type { HealingRecorder } from '../../common/base/healing.ts';
import { MetadataRoom } from './metadata-room.ts';

export interface QuorumControllerOptions {
  readonly config: KafkaConfig;
  /** Returns `config` with the cluster's dynamic values. */
  readonly currentConfig?: () => KafkaConfig;
  readonly clusterId: Uuid;
  /** The incarnation id of this process. */
  readonly incarnationId: Uuid;
  /** Reads the bootstrap records. Called when this controller becomes active and there is no metadata yet. */
  readonly bootstrapRecords: () => readonly MetadataRecord[];
  /** Left out where the level of `kraft.version` cannot change while the quorum runs. */
  readonly kraftVersion?: KRaftVersionAccessor;
  /** The voters of the quorum: a feature goes up only when all of them have registered. */
  readonly voterIds?: () => readonly number[];
  /** The nodes that currently replicate the metadata log. Any other registered controller counts as removed. */
  readonly replicaIds?: () => readonly number[];
  readonly quorum?: QuorumLeadership;
  /** Whether a file system of this node ignores the case of names, as those of macOS and Windows do. */
  readonly diskIgnoresCase?: boolean | undefined;
  /** The user's policies for this node. */
  readonly policies?: Policies | undefined;
  readonly healing?: HealingRecorder | undefined;
  readonly createHealer: (parts: HealerParts) => ControllerHealer;
}

/** The control managers with which a feature builds an operation of its own. */
export interface ControlManagers {
  readonly topics: TopicControlManager;
  readonly configs: ConfigurationControlManager;
  readonly acls: AclControlManager;
}

const REFUSAL_LOG_PERIOD_MS = 10_000;

/**
 * The controller: it changes the metadata while this node leads the quorum. A control manager decides each requested
 * operation, and a {@link ControllerLogWriter} writes the records. Background work is in {@link ControllerTasks}.
 */
export class QuorumController implements MetadataPublisher {
  readonly name = 'quorum-controller';
  readonly healer: ControllerHealer;
  readonly room: MetadataRoom;
  private readonly runtime: Runtime;
  private readonly log: ControllerLog;
  private readonly committed: CommittedMetadata;
  private readonly options: QuorumControllerOptions;
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly configs: ConfigurationControlManager;
  private readonly cluster: ClusterControlManager;
  private readonly brokerStates: BrokerStateControlManager;
  private readonly topics: TopicControlManager;
  private readonly index = new PartitionIndex();
  private readonly replication: ReplicationControlManager;
  private readonly elections: ElectionControlManager;
  private readonly reassignments: ReassignmentControlManager;
  private readonly features: FeatureControlManager;
  private readonly clientQuotas = new ClientQuotaControlManager();
  private readonly scram = new ScramControlManager();
  private readonly tokens: DelegationTokenControlManager;
  private readonly producerIds: ProducerIdControlManager;
  private readonly acls: AclControlManager;
  private readonly writer: ControllerLogWriter;
  private readonly tasks: ControllerTasks;
  private readonly longestLogs: LongestLogs;
  private readonly refusals: LimitedLogger;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    log: ControllerLog,
    committed: CommittedMetadata,
    options: QuorumControllerOptions,
  ) {
    const { config, healing } = options;
    this.runtime = runtime;
    this.log = log;
    this.committed = committed;
    this.options = options;
    this.heartbeats = new BrokerHeartbeatManager(config.int('broker.session.timeout.ms'));
    const ownLogger = logger.child('controller');
    this.refusals = new LimitedLogger(ownLogger, () => runtime.clock.monotonicMs(), REFUSAL_LOG_PERIOD_MS);
    this.room = new MetadataRoom(log.nodeId, runtime.memory.metadata, this.index, this.refusals);
    const policies = new PolicyChecks(runtime.clock, this.refusals, options.policies);
    this.configs = new ConfigurationControlManager(config, policies);
    this.producerIds = new ProducerIdControlManager(runtime.random);
    this.acls = new AclControlManager(runtime.random);
    this.tokens = new DelegationTokenControlManager(runtime, config);
    const currentConfig = options.currentConfig ?? (() => config);
    this.longestLogs = new LongestLogs(runtime.clock, ownLogger, currentConfig, this.index, healing);
    const electionConfigs = this.electionConfigs();
    this.replication = new ReplicationControlManager(electionConfigs, this.index, replica =>
      this.writer.warnOfLoss(
        'the only replica of a partition is on a new disk: unless it was copied there, its records are lost',
        replica,
      ),
    );
    this.elections = new ElectionControlManager(electionConfigs, this.index);
    const placementStates = new PlacementStates(runtime.clock, image => this.healer.failingBrokers(image));
    this.reassignments = new ReassignmentControlManager(electionConfigs, this.index, placementStates);
    this.features = new FeatureControlManager({
      nodeId: log.nodeId,
      minInsyncReplicas: config.int('min.insync.replicas'),
      kraftVersion: options.kraftVersion,
      voterIds: options.voterIds ?? (() => []),
      replicaIds: options.replicaIds,
    });
    this.cluster = new ClusterControlManager(options, this.heartbeats, this.replication);
    this.brokerStates = new BrokerStateControlManager(this.heartbeats, this.replication);
    const topicOptions = {
      defaultPartitions: config.int('num.partitions'),
      defaultReplicationFactor: config.int('default.replication.factor'),
      isFactorSet: config.isSet('default.replication.factor'),
      deleteEnabled: config.boolean('delete.topic.enable'),
      diskIgnoresCase: options.diskIgnoresCase === true,
      room: this.room,
    };
    this.topics = new TopicControlManager(
      runtime.random,
      topicOptions,
      this.configs,
      policies,
      placementStates,
    );
    this.writer = new ControllerLogWriter(runtime, ownLogger, log, committed, this.index, {
      onRenounced: () => {
        this.tasks.stop();
        this.heartbeats.clear();
        this.healer.reset();
      },
      losesNothing: (image, log, leader) => this.longestLogs.losesNothing(image, log, leader),
    });
    const { heartbeats, brokerStates, elections, tokens, longestLogs, writer, index, configs } = this;
    const parts = { healing, writer, index, heartbeats, configs, electionConfigs, placementStates };
    this.healer = options.createHealer({
      ...parts,
      nodeId: log.nodeId,
      quorum: options.quorum,
      clock: runtime.clock,
      logger: ownLogger,
      config: currentConfig,
    });
    const managers = {
      heartbeats,
      brokerStates,
      elections,
      tokens,
      longestLogs,
      healer: this.healer,
      alterConfigs: this.alterConfigs.bind(this),
    };
    this.tasks = new ControllerTasks(runtime, ownLogger, config, log.nodeId, this.writer, managers);
  }

  private electionConfigs(): TopicElectionConfigs {
    const { configs } = this;
    return {
      minInsyncReplicas: (image, topic) => configs.minInsyncReplicas(image, topic),
      uncleanLeaderElection: (image, topic) => configs.uncleanLeaderElection(image, topic),
      conditionOf: (image, replica) => this.healer.conditionOf(image, replica),
      chooseLastResort: (image, topic, resort) => this.longestLogs.choose(image, topic, resort),
    };
  }

  /** Whether this node is the active controller. */
  isActive(): boolean {
    return this.writer.active !== undefined;
  }

  get activity(): ControllerActivity {
    return this.writer.activity;
  }

  /** The epoch that this node leads in, or -1. */
  get curClaimEpoch(): LeaderEpoch {
    return this.writer.active?.epoch ?? -1;
  }

  /** The newest image: the uncommitted one while this node is active. */
  image(): MetadataImage {
    return this.writer.active?.image ?? this.committed.image();
  }

  // Operations. Each rejects with NOT_CONTROLLER or with the errors of its control manager.

  /** Runs an operation of a feature. */
  decide<T>(
    name: string,
    timeoutMs: number | undefined,
    operation: (image: MetadataImage, managers: ControlManagers) => ControllerDecision<T>,
  ): Promise<T> {
    const { topics, configs, acls } = this;
    return this.writer.write(name, timeoutMs, ({ image }) =>
      this.producerIds.withJump(image, operation(image, { topics, configs, acls })),
    );
  }

  /** All topics of the request with an answer each; see {@link TopicControlManager.createTopics}. */
  createTopics(
    request: CreateTopicsRequest,
    quota: PartitionChangeQuota = NO_PARTITION_CHANGE_QUOTA,
  ): Promise<CreatableTopicResult[]> {
    return this.writer.write('createTopics', request.timeoutMs, ({ image }) =>
      this.topics.createTopics(image, request.topics, request.validateOnly, quota),
    );
  }

  deleteTopics(
    request: DeleteTopicsRequest,
    quota: PartitionChangeQuota = NO_PARTITION_CHANGE_QUOTA,
  ): Promise<DeletableTopicResult[]> {
    return this.writer.write('deleteTopics', request.timeoutMs, ({ image }) =>
      this.topics.deleteTopics(image, request, quota),
    );
  }

  createPartitions(
    request: CreatePartitionsRequest,
    quota: PartitionChangeQuota = NO_PARTITION_CHANGE_QUOTA,
  ): Promise<CreatePartitionsTopicResult[]> {
    return this.writer.write('createPartitions', request.timeoutMs, ({ image }) =>
      this.topics.createPartitions(image, request, quota),
    );
  }

  /** `isForwarded`: a broker has checked the request against its file. */
  incrementalAlterConfigs(
    request: IncrementalAlterConfigsRequest,
    isForwarded = false,
  ): Promise<ResourceResult[]> {
    return this.alterConfigs('incrementalAlterConfigs', image =>
      this.room.admitted(image, this.configs.incrementalAlterConfigs(image, request, isForwarded)),
    );
  }

  legacyAlterConfigs(request: AlterConfigsRequest, isForwarded = false): Promise<ResourceResult[]> {
    return this.alterConfigs('legacyAlterConfigs', image =>
      this.room.admitted(image, this.configs.legacyAlterConfigs(image, request, isForwarded)),
    );
  }

  alterClientQuotas(request: AlterClientQuotasRequest): Promise<AlterQuotasResult[]> {
    return this.writer.write('alterClientQuotas', undefined, ({ image }) =>
      this.room.admitted(image, this.clientQuotas.alterClientQuotas(image, request)),
    );
  }

  alterUserScramCredentials(request: AlterUserScramCredentialsRequest): Promise<AlterScramResult[]> {
    return this.writer.write('alterUserScramCredentials', undefined, ({ image }) =>
      this.room.admitted(image, this.scram.alterCredentials(image, request)),
    );
  }

  createDelegationToken(creation: TokenCreation): Promise<CreatedToken> {
    return this.writer.write('createDelegationToken', undefined, ({ image }) =>
      this.room.admitted(image, this.tokens.createToken(image, creation)),
    );
  }

  /** Resolves to the token's new expiry time, in ms since the epoch. */
  renewDelegationToken(hmac: Buffer, renewPeriodMs: Int64, principal: string): Promise<Int64> {
    return this.writer.write('renewDelegationToken', undefined, ({ image }) =>
      this.tokens.renewToken(image, hmac, renewPeriodMs, principal),
    );
  }

  /** Resolves to the token's new expiry time, in ms since the epoch. */
  expireDelegationToken(hmac: Buffer, expiryPeriodMs: Int64, principal: string): Promise<Int64> {
    return this.writer.write('expireDelegationToken', undefined, ({ image }) =>
      this.tokens.expireToken(image, hmac, expiryPeriodMs, principal),
    );
  }

  /** The id of the committed token that has this HMAC. */
  delegationTokenId(hmac: Buffer): string | undefined {
    return this.tokens.idOf(hmac);
  }

  createAcls(acls: readonly Acl[]): Promise<AclResult[]> {
    return this.writer.write('createAcls', undefined, ({ image }) =>
      this.room.admitted(image, this.acls.createAcls(image, acls)),
    );
  }

  deleteAcls(filters: readonly AclFilter[]): Promise<AclResult[]> {
    return this.writer.write('deleteAcls', undefined, ({ image }) => this.acls.deleteAcls(image, filters));
  }

  /** Resolves to the new broker epoch. The response has no room for the reason of a refusal, so that is logged. */
  registerBroker(request: RegistrationWithLogs): Promise<BrokerEpoch> {
    const registered = this.writer.write('registerBroker', undefined, ({ image, nextOffset }) =>
      this.cluster.registerBroker(image, request, nextOffset, this.nowMs()),
    );
    registered.catch(({ code, message: reason }: KafkaError) => {
      if (code === Errors.UNSUPPORTED_VERSION || code === Errors.INVALID_REGISTRATION)
        this.refusals.warn('registration', 'a broker cannot register', { broker: request.brokerId, reason });
    });
    return registered;
  }

  /** The end of the metadata log, and how far a broker has read it by its heartbeats to this controller. */
  progressOf(brokerId: number): { now: Offset; ofHolder: Offset | undefined } {
    const now = this.writer.active?.nextOffset ?? Number.MAX_SAFE_INTEGER;
    return { now, ofHolder: this.heartbeats.metadataOffsetOf(brokerId) };
  }

  processBrokerHeartbeat(request: BrokerHeartbeatRequest & LogsHeartbeat): Promise<BrokerHeartbeatReply> {
    // The logs come first, so that the elections of this heartbeat know them.
    this.writer.unasked('electLongestLogs', ({ image }) =>
      this.writer.append(this.elections.electAmong(image, this.longestLogs.take(image, request)), false),
    );
    return this.writer.write('processBrokerHeartbeat', undefined, ({ image, nextOffset }) =>
      this.brokerStates.processBrokerHeartbeat(image, request, nextOffset, this.nowMs()),
    );
  }

  /** See {@link LongestLogs.wantedOf}. */
  wantedLogsOf(brokerId: number): WantedLog[] {
    const { active } = this.writer;
    return active === undefined ? [] : this.longestLogs.wantedOf(active.image, brokerId);
  }

  unregisterBroker(brokerId: number): Promise<void> {
    return this.writer.write('unregisterBroker', undefined, ({ image }) =>
      this.cluster.unregisterBroker(image, brokerId),
    );
  }

  registerController(request: ControllerRegistrationRequest): Promise<void> {
    return this.writer.write('registerController', undefined, ({ image }) =>
      this.cluster.registerController(image, request),
    );
  }

  unregisterController(controllerId: number): Promise<void> {
    return this.writer.write('unregisterController', undefined, ({ image }) => {
      if (controllerId === this.log.nodeId) {
        const text =
          'the active controller cannot take itself out of the cluster: stop it first, and ask again';
        throw new KafkaError(Errors.INVALID_REQUEST, text);
      }
      return this.cluster.unregisterController(image, controllerId);
    });
  }

  /** `apiVersion` decides how topics are named, how the ISR is given, and some error codes. */
  alterPartition(
    request: AlterPartitionRequest,
    apiVersion: number,
  ): Promise<Input<typeof AlterPartitionResponse>> {
    return this.writer.write('alterPartition', undefined, ({ image }) =>
      this.replication.alterPartition(image, request, apiVersion),
    );
  }

  electLeaders(request: ElectLeadersRequest): Promise<Input<typeof ElectLeadersResponse>> {
    return this.writer.write('electLeaders', request.timeoutMs, ({ image }) =>
      this.elections.electLeaders(image, request),
    );
  }

  alterPartitionReassignments(
    request: AlterPartitionReassignmentsRequest,
  ): Promise<Input<typeof AlterPartitionReassignmentsResponse>> {
    return this.writer.write('alterPartitionReassignments', request.timeoutMs, ({ image }) => {
      const result = this.room.admitted(
        image,
        this.reassignments.alterPartitionReassignments(image, request),
      );
      return {
        ...result,
        records: [
          ...result.records,
          ...this.healer.onReassignment(image, result.records),
          ...factorChosenRecords(image, result.records),
        ],
      };
    });
  }

  listPartitionReassignments(
    request: ListPartitionReassignmentsRequest,
  ): Promise<Input<typeof ListPartitionReassignmentsResponse>> {
    return this.writer.write('listPartitionReassignments', request.timeoutMs, ({ image }) =>
      this.reassignments.listPartitionReassignments(image, request),
    );
  }

  /** `apiVersion` decides how a downgrade is asked for, and how failures are answered. */
  updateFeatures(
    request: UpdateFeaturesRequest,
    apiVersion: number,
  ): Promise<Input<typeof UpdateFeaturesResponse>> {
    return this.writer.write('updateFeatures', request.timeoutMs, ({ image }) =>
      this.features.updateFeatures(image, request, apiVersion),
    );
  }

  assignReplicasToDirs(request: AssignmentWithLogs): Promise<Input<typeof AssignReplicasToDirsResponse>> {
    return this.writer.write('assignReplicasToDirs', undefined, ({ image }) =>
      this.replication.assignReplicasToDirs(image, request),
    );
  }

  allocateProducerIds(brokerId: number, brokerEpoch: BrokerEpoch): Promise<ProducerIdsBlock> {
    return this.writer.write('allocateProducerIds', undefined, ({ image }) =>
      this.producerIds.generateNextBlock(image, brokerId, brokerEpoch),
    );
  }

  // As a publisher of the loader.

  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    this.tokens.onCommitted(delta);
    this.writer.onCommitted(image);
  }

  onControllerChange(leaderAndEpoch: LeaderAndEpoch): void {
    if (this.closed) return;
    const { leaderId, epoch } = leaderAndEpoch;
    if (leaderId === this.log.nodeId) {
      if (this.curClaimEpoch === epoch) return;
      this.writer.renounce();
      this.claim(epoch);
    } else {
      this.writer.renounce();
    }
  }

  close(): void {
    this.closed = true;
    this.writer.renounce();
  }

  private claim(epoch: LeaderEpoch): void {
    this.writer.claim(epoch);
    const records = activationRecords({
      image: this.committed.image(),
      inTransaction: this.committed.inTransaction,
      bootstrapRecords: this.options.bootstrapRecords,
      minInsyncReplicas: firstMinIsr(this.options.config),
    });
    // The quorum may already have another leader. The activation is then abandoned.
    this.writer.unasked('activate', active => {
      this.writer.activate(records);
      this.brokerStates.startSessions(active.image, this.nowMs());
      this.tasks.start();
    });
  }

  /** Alters configs, then rechecks the ELRs and leaderless partitions at once, since both depend on configs. */
  private alterConfigs<T>(name: string, alter: (image: MetadataImage) => ControllerResult<T>): Promise<T> {
    let mayElect = false;
    const response = this.writer.write(name, undefined, ({ image }) => {
      const result = alter(image);
      const changed = changedConfigs(result.records);
      mayElect = changed.has('unclean.leader.election.enable');
      const resources = changed.get(MIN_ISR);
      if (resources === undefined) return result;
      const next = imageAfter(image, result.records);
      const topics = resources.has('')
        ? [...next.topics.topics()]
        : [...resources].flatMap(topic => next.topics.topic(topic) ?? []);
      const defaults = defaultMinIsrRecords(next, topics);
      const eligible = this.replication.minInsyncReplicasUpdates(imageAfter(next, defaults), topics);
      return { ...result, records: [...result.records, ...defaults, ...eligible] };
    });
    if (mayElect) this.tasks.electLeaderless();
    return response;
  }

  private nowMs(): number {
    return this.runtime.clock.monotonicMs();
  }
}

function imageAfter(image: MetadataImage, records: readonly MetadataRecord[]): MetadataImage {
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay(record);
  return delta.apply(image.provenance);
}

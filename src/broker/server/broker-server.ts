import type { CauseJournal } from '../../common/base/cause-journal.ts';
import { type BrokerEpoch, min64 } from '../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import type { NetworkClient } from '../../common/client/connection/network-client.ts';
import { interBrokerClient } from '../../common/client/connection/inter-broker-client.ts';
import { prepareCodecs } from '../../common/compression/codecs.ts';
import { DynamicBrokerConfig } from '../../common/config/dynamic/dynamic-broker-config.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { type TierConfig, tierConfigOf } from '../../common/config/tier/tier-config.ts';
import { currentConsumerGroupConfig } from '../coordinator/group/consumer/consumer-group-config.ts';
import { groupCoordinatorConfigOf } from '../coordinator/group/common/group-coordinator-config.ts';
import { currentShareGroupConfig } from '../coordinator/group/share/share-group-config.ts';
import { currentStreamsGroupConfig } from '../coordinator/group/streams/streams-group-config.ts';
import { GroupCoordinator } from '../coordinator/group-coordinator.ts';
import { shareCoordinatorConfigOf } from '../coordinator/share-state/share-coordinator-config.ts';
import { ShareCoordinator } from '../coordinator/share-coordinator.ts';
import { ProducerIdManager } from '../coordinator/transaction/producer-id-manager.ts';
import { transactionCoordinatorConfigOf } from '../coordinator/transaction/transaction-coordinator-config.ts';
import { TransactionCoordinator } from '../coordinator/transaction-coordinator.ts';
import { cleanerConfigOf } from '../log/cleaner/cleaner-config.ts';
import { BatchOffloader } from '../log/append/batch-offloader.ts';
import { LogManager } from '../log/directories/log-manager.ts';
import { FeatureName } from '../metadata/features.ts';
import { MetadataImage } from '../metadata/image/metadata-image.ts';
import { isRetentionPaused } from '../metadata/retention-pause.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import {
  AlterPartitionRequest,
  AlterPartitionResponse,
} from '../../common/protocol/messages/56-alter-partition.ts';
import { RemoteLeaderEndPoint } from '../replication/follower/leader-end-point.ts';
import { HealthMonitor } from '../replication/health/health-monitor.ts';
import { logEndsOf } from '../replication/health/log-ends.ts';
import { ReplicaManager } from '../replication/replica-manager.ts';
import { brokerEndPoint } from '../replication/replication-options.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { checkAdvertisedListeners } from './broker/advertised-listener-check.ts';
import { AssignmentsManager } from './broker/assignments-manager.ts';
import { AutoTopicCreator } from './broker/auto-topic-creator.ts';
import { BrokerLifecycleManager } from './broker/broker-lifecycle-manager.ts';
import { applyDynamicConfig } from './apply-dynamic-config.ts';
import { BrokerMetadataPublisher } from './broker/broker-metadata-publisher.ts';
import type { BrokerServices } from './broker-services.ts';
import type { BrokerToControllerChannel } from './broker/broker-to-controller-channel.ts';
import { allocateProducerIds, createTopicsOnDemand } from './controller-requests.ts';
import type { ControllerServer } from './controller-server.ts';
import { BrokerMetrics } from './metrics/broker-metrics.ts';
import type { NodeMetrics } from './metrics/node-metrics.ts';
import type { RequestMetrics } from './metrics/request-metrics.ts';
import { CutOffBroker } from './broker/cut-off-broker.ts';
import { logDescriptorsMax, openLogFilesMax } from './network/descriptor-limit.ts';
import { clientFields, noteChanges } from './broker/administrative-causes.ts';
import { fixedPartitionCount } from './broker/fixed-partition-count.ts';
import { EndOffsetReader } from './broker/end-offset-reader.ts';
import { ForwardingManager } from './broker/forwarding-manager.ts';
import { AdvertisedApis, HandlerTable } from './network/handler-table.ts';
import { brokerHandlers, ownHandlers } from './handlers/index.ts';
import { InternalTopicGrowth } from './broker/internal-topic-growth.ts';
import { BootstrapListeners } from './network/bootstrap-listeners.ts';
import { connectionRateLimits, listenerLimits } from './network/listener-limits.ts';
import { supportedFeatures } from './quorum/node-endpoints.ts';
import { BrokerListeners } from './broker/broker-listeners.ts';
import { BrokerRepairer } from './broker/broker-repairer.ts';
import { BrokerConfigCheck } from './broker/broker-config-check.ts';
import { declareDamagedUnfit, scrubConfigOf } from './broker/damaged-replicas.ts';
import { LeaderChannel, type OpenLeaderChannel } from './broker/leader-channel.ts';
import { LeadershipConfirmer } from './broker/leadership-confirmer.ts';
import { probeBroker } from './broker/probe-broker.ts';
import { ReplicaPartitionWriter } from './broker/partition-writer.ts';
import { type RequestInterceptor, RequestRouter } from './network/request-router.ts';
import { RecordChecks } from './record-checks/record-checks.ts';
import { RequestFence } from './request-fence.ts';
import type { RuntimeLoggerManager } from './runtime-logger-manager.ts';
import { QuotaManagers } from './quotas/quota-managers.ts';
import { ShareStateChannel } from './share-channels/share-state-channel.ts';
import { createSharePartitions } from './share-channels/share-partitions.ts';
import type { NodeIdentity } from './node-identity.ts';
import type { SharedServer } from './shared-server.ts';
import { SocketServer } from './network/socket-server.ts';
import type { TlsStores } from './network/tls-stores.ts';
import { ClientTelemetry } from './telemetry/client-telemetry.ts';
import type { RunningTier } from './tier/broker-tier.ts';
import { TransactionChannels } from './transactions/transaction-channels.ts';

/** The time that requests in progress have to complete when the broker stops. */
const STOP_GRACE_MS = 2_000;
/** The longest time to wait for the controller's permission to stop. A single broker gets it immediately. */
const CONTROLLED_SHUTDOWN_MS = 30_000;
/** The longest time to wait for permission to stop if no controller answers: the quorum may be gone for good. */
const CONTROLLED_SHUTDOWN_SILENCE_MS = 5_000;
/**
 * The longest time to wait for permission to stop if too few voters can be reached to elect a controller. This is the
 * case when the last node of a cluster stops.
 */
const CONTROLLED_SHUTDOWN_HOPELESS_MS = 1_500;
const ALTER_PARTITION_TIMEOUT_MS = 60_000;
const LOG_PERIOD_MS = 10_000;
/**
 * Accept answers to Fetch of any size, because a leader returns the first batch whole even if it is larger than
 * requested.
 */
const FETCH_FRAME_MAX_BYTES = 0x7fff_ffff;
/** The default size limit for the answers of other brokers. Most have a few bytes per partition. */
const FRAME_MAX_BYTES = 0x400_0000;

/** Heartbeats can name cordoned log directories from version 2 of this API on. */
const BROKER_HEARTBEAT_API = 63;
/** Not advertised without a metrics listener, because pushed metrics would go nowhere. Apache Kafka does the same. */
const TELEMETRY_APIS: ReadonlySet<number> = new Set([
  ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS,
  ApiKeys.PUSH_TELEMETRY,
]);
const ALTER_PARTITION = { request: AlterPartitionRequest, response: AlterPartitionResponse };

export interface BrokerServerOptions {
  readonly loggers: RuntimeLoggerManager;
  readonly causes: CauseJournal;
  readonly interceptRequest: RequestInterceptor | undefined;
  readonly tls: TlsStores;
  /** Undefined if metrics are disabled. */
  readonly metrics: NodeMetrics | undefined;
  /** Undefined if requests are not measured. */
  readonly requests: RequestMetrics | undefined;
  /** Called after a failure that the node cannot recover from. */
  readonly onFatal: (error: Error) => void;
}

/** The parts of a running broker. They are created at start and closed at stop. */
interface BrokerParts {
  readonly services: BrokerServices;
  readonly lifecycle: BrokerLifecycleManager;
  readonly assignments: AssignmentsManager;
  readonly socketServer: SocketServer;
  readonly listeners: BrokerListeners;
  readonly bootstrapListeners: BootstrapListeners;
  readonly metrics: BrokerMetrics | undefined;
  readonly transactionChannels: TransactionChannels;
  readonly shareState: ShareStateChannel;
  readonly endOffsets: EndOffsetReader;
  readonly leadership: LeadershipConfirmer;
  readonly health: HealthMonitor;
  /** The connections of the health monitor. */
  readonly probes: NetworkClient;
  readonly channels: readonly BrokerToControllerChannel[];
}

/**
 * The broker of a node: its logs and replicas, its coordinators, and the listeners for clients and other brokers. It
 * registers with the active controller and applies the metadata that the node reads.
 */
export class BrokerServer {
  /** The ports in use, by listener name. */
  readonly ports = new Map<string, number>();
  private readonly runtime: Runtime;
  private readonly staticConfig: KafkaConfig;
  private readonly logger: Logger;
  private readonly limitedLogger: LimitedLogger;
  private readonly identity: NodeIdentity;
  private readonly options: BrokerServerOptions;
  private readonly logManager: LogManager;
  private readonly dynamicConfig: DynamicBrokerConfig;
  /** `undefined` if the broker has no tiered storage. */
  private readonly tierConfig: TierConfig | undefined;
  private tier: RunningTier | undefined;
  private repairer: BrokerRepairer | undefined;
  private metadata: () => MetadataImage = () => MetadataImage.EMPTY;
  private parts: BrokerParts | undefined;
  /** Settles when the logs are loaded. They must not be closed before. */
  private loading: Promise<void> | undefined;
  private stopping = false;

  constructor(
    runtime: Runtime,
    config: KafkaConfig,
    logger: Logger,
    identity: NodeIdentity,
    options: BrokerServerOptions,
  ) {
    this.runtime = runtime;
    this.staticConfig = config;
    this.logger = logger;
    this.limitedLogger = new LimitedLogger(
      logger.child('requests'),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
    this.identity = identity;
    this.options = options;
    this.dynamicConfig = new DynamicBrokerConfig(config);
    this.tierConfig = tierConfigOf(config);
    this.logManager = this.createLogManager();
  }

  /** The services for request handlers; `undefined` until the broker is created and after its stop. */
  get services(): BrokerServices | undefined {
    return this.parts?.services;
  }

  /** A description of the event that the start is waiting for. */
  get waitsFor(): string | undefined {
    if (this.parts !== undefined) return this.parts.lifecycle.waitsFor;
    return this.logState === 'loading' ? 'logs are being loaded' : "the cluster's metadata is being read";
  }

  get logState(): 'closed' | 'loading' | 'loaded' {
    if (this.parts !== undefined) return 'loaded';
    return this.loading === undefined ? 'closed' : 'loading';
  }

  /** The reasons why this started broker is not ready. Tracked only on a node with metrics. */
  readinessProblems(): string[] {
    return this.parts?.metrics?.readinessProblems() ?? [];
  }

  /** Locks the log directories. Throws `LockedError`. */
  lockDirectories(): void {
    this.logManager.lockDirectories();
  }

  /** Starts the broker. Resolves when the controller has unfenced it and requests are served. */
  async start(shared: SharedServer, controllerServer: ControllerServer | undefined): Promise<void> {
    const { logManager } = this;
    // Load the codecs while the logs are loaded. Only the coordinators need them, which start later.
    const codecsReady = prepareCodecs();
    // Recovery depends on the configuration of each topic, and the last snapshot may be older than the logs. Wait until
    // the quorum has committed or truncated every record of the local metadata log.
    const knownEnd = shared.raft.logEndOffset();
    await shared.loader.whenRead(() => min64(knownEnd, shared.raft.logEndOffset()));
    if (this.stopping) return;
    this.metadata = () => shared.loader.image();
    applyDynamicConfig(this.logger, this.dynamicConfig, this.identity.nodeId, this.metadata());
    this.loading = logManager.startup();
    await this.loading;
    await codecsReady;
    const tierModule = this.tierConfig && (await import('./tier/broker-tier.ts'));
    if (this.stopping) return;
    const parts = this.createParts(shared, controllerServer);
    const { services, lifecycle, assignments, socketServer, metrics } = parts;
    const { publisher, internalTopicGrowth, listeners } = parts;
    if (tierModule !== undefined) {
      this.tier = new tierModule.RunningTier(services, this.tierConfig!, {
        hasSession: () => lifecycle.hasSession,
        incarnationId: this.identity.incarnationId,
      });
    }
    // Connections are accepted from now on, but not served until the start is complete.
    await listeners.start();
    if (this.stopping) return;
    // A controller in this process answers requests when an image is published. Add all publishers before it, so that
    // they have applied the image by then.
    shared.loader.addPublisher(lifecycle, controllerServer?.lastPublisher);
    declareDamagedUnfit(logManager, services.replicaManager.unfit);
    await lifecycle.start(() => {
      shared.loader.addPublisher(assignments, lifecycle);
      shared.loader.addPublisher(services.quotas, lifecycle);
      shared.loader.addPublisher(services.recordChecks, lifecycle);
      shared.loader.addPublisher(publisher, lifecycle);
      shared.loader.addPublisher(internalTopicGrowth, lifecycle);
      if (this.tier !== undefined) shared.loader.addPublisher(this.tier, lifecycle);
    });
    if (this.stopping) return;
    services.replicaManager.startup();
    this.logManager.startCleanup();
    this.tier?.start();
    this.repairer = new BrokerRepairer(services, this.interBrokerClient('repair', FETCH_FRAME_MAX_BYTES));
    this.repairer.start();
    await parts.bootstrapListeners.open(this.staticConfig.bootstrapListeners);
    socketServer.serve();
    metrics?.start();
    if (!this.staticConfig.advertisesDialledAddress) this.checkAdvertised(listeners);
  }

  /** Checks the advertised addresses in the background. The start does not wait for it. */
  private checkAdvertised({ advertised }: BrokerListeners): void {
    const addresses = advertised.map(({ name, host, port }) => {
      const tls = this.options.tls.client(name)?.();
      return { listenerName: name, host, port, tls };
    });
    checkAdvertisedListeners(this.runtime, this.logger, this.identity, addresses);
  }

  /** Moves all leaderships to other brokers, then closes listeners, coordinators and replicas. */
  async stop(): Promise<void> {
    this.stopping = true;
    const { parts } = this;
    if (parts === undefined) return;
    const { services, lifecycle, assignments, socketServer, transactionChannels, channels } = parts;
    const { shareState, endOffsets } = parts;
    this.tier?.beginStop();
    // From now on, clients that bootstrap reach the other brokers of the machine.
    await parts.bootstrapListeners.close();
    if (this.staticConfig.boolean('controlled.shutdown.enable')) {
      await lifecycle.controlledShutdown({
        totalMs: CONTROLLED_SHUTDOWN_MS,
        silenceMs: CONTROLLED_SHUTDOWN_SILENCE_MS,
        hopelessMs: CONTROLLED_SHUTDOWN_HOPELESS_MS,
        isHopeless: () => services.quorum.isMajorityUnreachable(),
      });
    }
    parts.metrics?.close();
    lifecycle.close();
    assignments.close();
    await parts.listeners.close();
    await socketServer.stop(STOP_GRACE_MS);
    services.recordChecks.close();
    await Promise.all([this.repairer?.stop(), this.tier?.stop()]);
    services.transactionCoordinator.shutdown();
    transactionChannels.close();
    services.sharePartitions.shutdown();
    shareState.close();
    endOffsets.close();
    parts.leadership.close();
    parts.probes.close();
    services.shareCoordinator.shutdown();
    services.groupCoordinator.shutdown();
    await services.replicaManager.shutdown();
    for (const channel of channels) channel.close();
  }

  /** Closes the logs and releases the locks of their directories. The last step of a stop. */
  async closeLogs(): Promise<void> {
    await this.loading?.catch(() => {
      // The caller of {@link start} gets the error.
    });
    const { previousBrokerEpoch } = this;
    const brokerEpoch = this.parts?.lifecycle.brokerEpoch ?? -1;
    // If this process never registered, it has not changed the logs. Keep the broker epoch of the previous process
    // then.
    await this.logManager.shutdown(brokerEpoch === -1 ? previousBrokerEpoch : brokerEpoch);
    this.parts = undefined;
  }

  /** -1 after an unclean stop. A clean one counts as such if a log has lost committed records since. */
  private get previousBrokerEpoch(): BrokerEpoch {
    const { allLogs, previousBrokerEpoch } = this.logManager;
    return [...allLogs].some(log => log.lacksCommittedRecords) ? -1 : previousBrokerEpoch;
  }

  private createLogManager(): LogManager {
    const { staticConfig: config, dynamicConfig } = this;
    return new LogManager(this.runtime, this.logger, {
      logDirs: config.logDirs,
      defaultConfig: dynamicConfig.logConfig(new Map()),
      configOf: topic => dynamicConfig.logConfig(this.metadata().configs.topic(topic)),
      directoryIds: this.identity.directoryIds,
      unreadable: this.identity.unreadable,
      maxOpenFiles: openLogFilesMax(this.runtime.disk),
      maxDescriptors: logDescriptorsMax(this.runtime.disk),
      flushSchedulerIntervalMs: config.long('log.flush.scheduler.interval.ms'),
      flushOffsetCheckpointMs: config.int('log.flush.offset.checkpoint.interval.ms'),
      flushStartOffsetCheckpointMs: config.int('log.flush.start.offset.checkpoint.interval.ms'),
      highWatermarkCheckpointMs: config.long('replica.high.watermark.checkpoint.interval.ms'),
      retentionCheckMs: config.long('log.retention.check.interval.ms'),
      minFreeBytes: () => dynamicConfig.current.long('log.dirs.min.free.bytes'),
      cordonedLogDirs: () => dynamicConfig.current.cordonedLogDirs,
      producerIdExpirationMs: () => dynamicConfig.current.int('producer.id.expiration.ms'),
      verifiesTransactions: () => dynamicConfig.current.boolean('transaction.partition.verification.enable'),
      producerIdExpirationCheckMs: config.int('producer.id.expiration.check.interval.ms'),
      hasTier: this.tierConfig !== undefined,
      remoteOf: log => this.tier?.remoteOf(log),
      scrubConfig: () => scrubConfigOf(dynamicConfig.current),
      mayRepair: () => dynamicConfig.current.boolean('healing.repair.enable'),
      hasCopies: ({ topic, partition }) =>
        this.tierConfig !== undefined ||
        this.metadata().topics.partition(topic, partition)?.replicas.length !== 1,
      cleanerConfig: () => cleanerConfigOf(dynamicConfig.current),
      onLogDirFailure: (logDir, error, remaining) => this.onLogDirFailure(logDir, error, remaining),
    });
  }

  private onLogDirFailure(logDir: string, error: Error, remaining: number): void {
    this.parts?.services.replicaManager.onLogDirFailure(logDir);
    const directoryId = this.identity.directoryIds.get(logDir);
    if (directoryId !== undefined) this.parts?.lifecycle.propagateDirectoryFailure(directoryId);
    if (remaining === 0 || logDir === this.staticConfig.metadataLogDir) this.options.onFatal(error);
  }

  private createParts(shared: SharedServer, controllerServer: ControllerServer | undefined) {
    const { runtime, logger, logManager, staticConfig, dynamicConfig } = this;
    const { nodeId, clusterId } = this.identity;
    const { loader, quorum } = shared;
    const metadata = () => loader.image();
    const requestTimeoutMs = staticConfig.int('request.timeout.ms');
    const controllerChannel = shared.controllerChannel(`broker-${nodeId}`);
    const forwardingChannel = shared.controllerChannel(`broker-${nodeId}-forwarding`);
    const controllerQueries = shared.controllerChannel(`broker-${nodeId}-queries`);
    const heartbeatChannel = shared.controllerChannel(`broker-${nodeId}-heartbeat`);
    const lifecycle = this.createLifecycle(heartbeatChannel);
    const assignments = new AssignmentsManager(
      runtime,
      logger,
      controllerChannel,
      nodeId,
      () => lifecycle.brokerEpoch,
    );

    const openLeaderChannel: OpenLeaderChannel = (purpose, limits) =>
      new LeaderChannel({
        nodeId,
        timers: runtime.timers,
        metadata,
        listenerName: staticConfig.interBrokerListenerName,
        timeoutMs: limits?.timeoutMs ?? requestTimeoutMs,
        client: this.interBrokerClient(purpose, limits?.maxFrameBytes),
      });
    const transactionChannels = new TransactionChannels(runtime, logger, openLeaderChannel, () => services);
    const replicaManager = new ReplicaManager(runtime, logger, logManager, {
      brokerId: nodeId,
      topicConfig: topic => dynamicConfig.logConfig(metadata().configs.topic(topic)),
      metadata,
      config: () => dynamicConfig.current,
      brokerEpoch: () => lifecycle.brokerEpoch,
      leaderEndPoint: (leaderId, fetcherId) =>
        new RemoteLeaderEndPoint(
          leaderId,
          this.interBrokerClient(`fetcher-${fetcherId}`, FETCH_FRAME_MAX_BYTES),
          () => brokerEndPoint(metadata(), leaderId, staticConfig.interBrokerListenerName),
          () => staticConfig.int('replica.socket.timeout.ms'),
        ),
      transactionVerifier: transactionChannels.verifier,
      alterPartition: body =>
        controllerChannel.send(ALTER_PARTITION, body, { timeoutMs: ALTER_PARTITION_TIMEOUT_MS }),
      onDirectoryAssigned: (topicId, partition, directoryId) =>
        assignments.assign(topicId, partition, directoryId),
    });
    const probes = this.interBrokerClient('probe');
    const health = new HealthMonitor(runtime, {
      brokerId: nodeId,
      cluster: () => metadata().cluster,
      logs: () => logManager.allLogs,
      directoryIdOf: logDir => logManager.directoryIdOf(logDir),
      unfit: replicaManager.unfit,
      probe: (id, timeoutMs) =>
        probeBroker(
          probes,
          nodeId,
          brokerEndPoint(metadata(), id, staticConfig.interBrokerListenerName),
          timeoutMs,
        ),
      onChange: () => lifecycle.onHealthChanged(),
    });
    const leadership = new LeadershipConfirmer(runtime.timers, {
      nodeId,
      brokerEpoch: () => lifecycle.brokerEpoch,
      addressOf: id => brokerEndPoint(metadata(), id, staticConfig.interBrokerListenerName),
      client: this.interBrokerClient('leadership'),
      controller: shared.controllerChannel(`broker-${nodeId}-leadership`),
    });
    const writer = new ReplicaPartitionWriter(replicaManager, transactionChannels.verifier, leadership, () =>
      this.dynamicConfig.current.boolean('healing.coordinator.skip.enable'),
    );
    const shareState = new ShareStateChannel(runtime, logger, openLeaderChannel, () => services);
    const endOffsets = new EndOffsetReader(openLeaderChannel('end-offsets'), replicaManager);
    const isExpiryPaused = () => isRetentionPaused(metadata());
    logManager.retentionHolds.isPaused = isExpiryPaused;
    const groupCoordinator = new GroupCoordinator(runtime, logger, {
      config: { ...groupCoordinatorConfigOf(staticConfig), isExpiryPaused },
      consumerConfig: currentConsumerGroupConfig(() => dynamicConfig.current),
      shareConfig: currentShareGroupConfig(() => dynamicConfig.current),
      sharePersister: shareState.ofGroupCoordinator,
      endOffsets: partitions => endOffsets.read(partitions),
      streamsConfig: currentStreamsGroupConfig(() => dynamicConfig.current),
      metadata,
      writer,
      reader: writer,
      partitionCount: fixedPartitionCount(() => metadata().topics.topic(InternalTopic.CONSUMER_OFFSETS)),
    });
    const transactionCoordinator = new TransactionCoordinator(runtime, logger, {
      config: transactionCoordinatorConfigOf(staticConfig),
      writer,
      reader: writer,
      markerWriter: transactionChannels.markers,
      producerIds: new ProducerIdManager(() =>
        allocateProducerIds(controllerChannel, nodeId, lifecycle.brokerEpoch, requestTimeoutMs),
      ),
      partitionCount: fixedPartitionCount(() => metadata().topics.topic(InternalTopic.TRANSACTION_STATE)),
      transactionVersion: () => metadata().features.level(FeatureName.TRANSACTION_VERSION),
    });
    const shareCoordinator = new ShareCoordinator(runtime, logger, {
      config: shareCoordinatorConfigOf(staticConfig),
      metadata,
      writer,
      reader: writer,
      partitionCount: fixedPartitionCount(() => metadata().topics.topic(InternalTopic.SHARE_GROUP_STATE)),
    });
    const sharePartitions = createSharePartitions(runtime, logger, {
      dynamicConfig,
      metadata,
      replicaManager,
      persister: shareState.ofPartitionLeader,
      retentionHolds: logManager.retentionHolds,
      controllerChannel,
      channel: openLeaderChannel('dead-letters'),
    });
    const topicCreator = new AutoTopicCreator(names => {
      const brokerCount = metadata().cluster.brokers.size;
      return createTopicsOnDemand(controllerChannel, names, staticConfig, brokerCount, requestTimeoutMs);
    }, this.limitedLogger);
    const handlers = new HandlerTable([...brokerHandlers, ...ownHandlers]);
    const quotas = new QuotaManagers(runtime.clock, logger, staticConfig, connectionRateLimits(staticConfig));
    const tier = () => this.tier;
    const isStoreClaimed = async () => (await tier()?.isStoreClaimed()) === true;
    const configCheck = new BrokerConfigCheck(
      nodeId,
      this.options.tls,
      dynamicConfig,
      metadata,
      isStoreClaimed,
    );
    const services: BrokerServices = {
      runtime,
      logger,
      loggers: this.options.loggers,
      nodeId,
      clusterId,
      // Heartbeats keep the connection of this channel open, so it always knows the controller's versions.
      apis: new AdvertisedApis(
        handlers,
        () => heartbeatChannel.controllerVersions(),
        this.options.metrics === undefined ? TELEMETRY_APIS : undefined,
      ),
      get config() {
        return dynamicConfig.current;
      },
      metadata,
      kraftVersion: () => shared.kraftVersion.level,
      quorum,
      authorizer: shared.authorizer,
      modules: shared.modules,
      quotas,
      controllerChannel,
      controllerQueries,
      openLeaderChannel,
      forwarding: new ForwardingManager(forwardingChannel, controllerServer?.services, {
        defaultTimeoutMs: requestTimeoutMs,
        checkOf: (apiKey, request) => configCheck.of(apiKey, request),
        onAnswer: (...answered) => noteChanges(this.options.causes, ...answered),
      }),
      causes: this.options.causes,
      autoCreateTopics: (names, client, create) =>
        topicCreator.request(names, client && clientFields(client), create),
      topicCreationFailure: name => topicCreator.failureOf(name),
      replicaManager,
      batchOffloader: new BatchOffloader(runtime),
      leadership,
      recordChecks: new RecordChecks({
        runtime,
        logger: logger.child('record-checks'),
        metadata,
        ownAddress: () => brokerEndPoint(metadata(), nodeId, staticConfig.interBrokerListenerName),
        connect: () => this.interBrokerClient('schemas', FETCH_FRAME_MAX_BYTES),
        hasSession: () => lifecycle.hasSession,
        maxDecompressedBytes: () => dynamicConfig.current.int('batch.decompressed.max.bytes'),
      }),
      logManager,
      groupCoordinator,
      transactionCoordinator,
      shareCoordinator,
      shareStatePersister: shareState.ofPartitionLeader,
      clientTelemetry: new ClientTelemetry(runtime, {
        configs: () => metadata().configs,
        maxBytes: () => dynamicConfig.current.int('telemetry.max.bytes'),
      }),
      sharePartitions,
      get tier() {
        return tier();
      },
    };
    const publisher = new BrokerMetadataPublisher(logger, dynamicConfig, {
      nodeId,
      logManager,
      replicaManager,
      groupCoordinator,
      transactionCoordinator,
      shareCoordinator,
    });
    const socketServer = new SocketServer(
      runtime,
      logger,
      listenerLimits(runtime, staticConfig),
      quotas.connections,
    );
    const router = new RequestRouter(handlers, services, this.limitedLogger, {
      fence: new RequestFence(services),
      entriesMax: staticConfig.int('socket.request.max.entries'),
      turns: runtime.turns.answers,
      intercept: this.options.interceptRequest,
      requestQuota: quotas.request,
      metrics: this.options.requests,
    });
    this.options.metrics?.setAuthorizer(services.authorizer);
    const metrics = this.options.metrics && new BrokerMetrics(this.options.metrics, services, socketServer);
    const listeners = new BrokerListeners(logger, this.ports, {
      socketServer,
      router,
      tls: this.options.tls,
      services,
      staticConfig,
    });
    dynamicConfig.subscribe(config => {
      socketServer.setConnectionLimits(listenerLimits(runtime, config));
      quotas.connections.setLimits(connectionRateLimits(config));
      logManager.onConfigChanged();
      lifecycle.onConfigChanged();
      this.options.tls.update(config);
      listeners.onConfigChanged();
      replicaManager.onConfigChanged();
    });
    const channels = [controllerChannel, forwardingChannel, controllerQueries, heartbeatChannel];
    this.parts = {
      services,
      lifecycle,
      assignments,
      socketServer,
      listeners,
      bootstrapListeners: new BootstrapListeners(runtime, logger, socketServer),
      metrics,
      transactionChannels,
      shareState,
      endOffsets,
      leadership,
      health,
      probes,
      channels,
    };
    const internalTopicGrowth = new InternalTopicGrowth(
      runtime,
      logger,
      controllerChannel,
      staticConfig,
      nodeId,
    );
    return {
      ...this.parts,
      publisher,
      internalTopicGrowth,
    };
  }

  private createLifecycle(channel: BrokerToControllerChannel): BrokerLifecycleManager {
    const { staticConfig: config } = this;
    const { nodeId, clusterId, directoryIds, incarnationId } = this.identity;
    const cutOff = new CutOffBroker(this.runtime.clock, this.logger, {
      brokerId: nodeId,
      sessionTimeoutMs: config.int('broker.session.timeout.ms'),
      isEnabled: () => this.dynamicConfig.current.boolean('healing.handover.enable'),
      partitions: () => this.parts?.services.replicaManager.partitions() ?? [],
      connections: () => this.parts?.socketServer.openConnections() ?? [],
    });
    return new BrokerLifecycleManager(this.runtime, this.logger, channel, {
      brokerId: nodeId,
      clusterId,
      // Called after the listeners are bound, when the ports are known.
      registration: () => ({
        brokerId: nodeId,
        clusterId,
        incarnationId,
        listeners: this.parts?.listeners.advertised ?? [],
        features: supportedFeatures(),
        rack: config.optionalString('broker.rack'),
        isMigratingZkBroker: false,
        logDirs: config.logDirs.flatMap(logDir => directoryIds.get(logDir) ?? []),
        previousBrokerEpoch: this.previousBrokerEpoch,
      }),
      cordonedDirectories: () =>
        this.dynamicConfig.current.cordonedLogDirs.flatMap(logDir => directoryIds.get(logDir) ?? []),
      onSessionLost: () => cutOff.onSessionLost(),
      freePercent: () => this.logManager.freePercent,
      isCordoningKnown: () => (channel.controllerVersions()?.get(BROKER_HEARTBEAT_API)?.maxVersion ?? 0) >= 2,
      health: {
        report: () => this.parts?.health.report() ?? null,
        onAdvice: advice => {
          this.parts?.health.onAdvice(advice);
          this.parts?.services.replicaManager.onAdvice(advice);
        },
      },
      logEnds: wanted =>
        logEndsOf(wanted, this.metadata().topics, (topic, index) => {
          const partition = this.parts?.services.replicaManager.partition(topic, index);
          return partition?.isOffline === false ? partition.log : undefined;
        }),
      heartbeatIntervalMs: config.int('broker.heartbeat.interval.ms'),
      sessionTimeoutMs: config.int('broker.session.timeout.ms'),
      registrationTimeoutMs: config.int('initial.broker.registration.timeout.ms'),
    });
  }

  private interBrokerClient(purpose: string, maxFrameBytes = FRAME_MAX_BYTES): NetworkClient {
    const tls = this.options.tls.client(this.staticConfig.interBrokerListenerName);
    return interBrokerClient(this.runtime, this.logger, this.staticConfig, { purpose, maxFrameBytes, tls });
  }
}

import type { CauseJournal } from '../../../common/base/cause-journal.ts';
import { min64 } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { bytesText } from '../../../common/base/text/bytes-text.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { BrokerLogManager } from '../services/broker-log-manager.ts';
import { cleanerConfigOf } from '../../log/cleaner/cleaner-config.ts';
import { readCleanStop, writeCleanStop } from '../../log/directories/clean-stop-checkpoint.ts';
import { BatchOffloader } from '../../log/append/batch-offloader.ts';
import { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ALTER_PARTITION } from '../../../common/protocol/messages/56-alter-partition.ts';
import { retentionPauseHold } from '../../metadata/retention-pause.ts';
import { RemoteLeaderEndPoint } from '../../replication/follower/leader-end-point.ts';
import { mirrorsOf } from '../../metadata/mirrors.ts';
import { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { checkAdvertisedListeners } from '../../membership/advertised-listener-check.ts';
import { AssignmentsManager } from '../../membership/assignments-manager.ts';
import { AutoTopicCreator } from '../../auto-topics/auto-topic-creator.ts';
import { FoundLogs } from '../../membership/found-logs.ts';
import { BrokerLifecycleManager } from '../../membership/broker-lifecycle-manager.ts';
import { RegistrationGate } from '../../membership/registration-gate.ts';
import { replacedProcess } from '../../membership/registration-texts.ts';
import { applyDynamicConfig } from './apply-dynamic-config.ts';
import { keptPolicyOf } from './kept-policy.ts';
import { BrokerMetadataPublisher } from './broker-metadata-publisher.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import { placeableCount } from '../../controller/partitions/replica-placer.ts';
import { createTopicsOnDemand } from '../../channels/controller/controller-requests.ts';
import type { ControllerServer, RoleOptions } from './controller-server.ts';
import { BrokerMetrics } from '../metrics/broker-metrics.ts';
import type { Readiness } from '../metrics/metrics-listener.ts';
import { logDescriptorsMax, openLogFilesMax } from '../network/descriptor-limit.ts';
import { clientFields, noteChanges } from '../../access/administrative-causes.ts';
import { ForwardingManager, resourcesOf } from '../services/forwarding-manager.ts';
import { AdvertisedApis, HandlerTable } from '../network/handler-table.ts';
import { brokerHandlers, ownHandlers } from '../handlers/index.ts';
import { TopicGrowth } from '../../auto-topics/topic-growth.ts';
import { BootstrapListeners } from '../network/bootstrap-listeners.ts';
import { connectionRateLimits, listenerLimits } from '../network/listener-limits.ts';
import { supportedFeatures } from '../../quorum/node-endpoints.ts';
import { BrokerListeners } from './broker-listeners.ts';
import { BrokerConfigCheck } from '../services/broker-config-check.ts';
import { RequestRouter } from '../network/request-router.ts';
import { RequestFence } from '../handlers/request-fence.ts';
import { QuotaManagers } from '../quotas/quota-managers.ts';
import type { NodeIdentity } from '../../membership/node-identity.ts';
import type { SharedServer } from './shared-server.ts';
import { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import { ClientTelemetry } from '../../telemetry/client-telemetry.ts';
import { TransactionChannels } from './transaction-channels.ts';
import type { BrokerFeature } from './features/broker-feature.ts';
import {
  type BrokerContext,
  createBrokerContext,
  FETCH_FRAME_MAX_BYTES,
  type LoadedBroker,
} from './broker-context.ts';
import { HealingFeature } from './features/healing-feature.ts';
import { MirrorFeature } from './features/mirror-feature.ts';
import { recordChecksFeature } from './features/record-checks-feature.ts';
import { ShareDeliveryFeature } from './features/share-delivery-feature.ts';
import { TierFeature } from './features/tier-feature.ts';
import { MetadataFreshness } from '../../quorum/metadata-freshness.ts';
import { PendingChanges } from '../../quorum/pending-changes.ts';
import { createCoordinators } from './broker-coordinators.ts';
import { rightsOf } from '../handlers/rights.ts';
import { RecentTraffic } from '../quotas/recent-traffic.ts';
import { RefusedWrites } from '../services/refused-writes.ts';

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

/** Heartbeats can name cordoned log directories from version 2 of this API on. */
const BROKER_HEARTBEAT_API = 63;
/** Not advertised without a metrics listener, because pushed metrics would go nowhere. Apache Kafka does the same. */
const TELEMETRY_APIS: ReadonlySet<number> = new Set([
  ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS,
  ApiKeys.PUSH_TELEMETRY,
]);

export interface BrokerServerOptions extends RoleOptions {
  readonly tls: TlsStores;
  /** Called after a failure that the node cannot recover from. */
  readonly onFatal: (error: Error) => void;
}

type ControllerChannels = Readonly<
  Record<'own' | 'forwarding' | 'queries' | 'heartbeat', BrokerToControllerChannel>
>;

/** The parts of a running broker. They are created at start and closed at stop. */
interface BrokerParts extends LoadedBroker {
  readonly assignments: AssignmentsManager;
  readonly listeners: BrokerListeners;
  readonly bootstrapListeners: BootstrapListeners;
  readonly metrics: BrokerMetrics | undefined;
  readonly coordinators: { close(): void };
  readonly channels: ControllerChannels;
}

/**
 * The broker of a node: its logs and replicas, its coordinators, and the listeners for clients and other brokers. It
 * registers with the active controller and applies the metadata that the node reads.
 */
export class BrokerServer {
  /** The ports in use, by listener name. */
  readonly ports = new Map<string, number>();
  private readonly context: BrokerContext;
  private readonly limitedLogger: LimitedLogger;
  private readonly options: BrokerServerOptions;
  private readonly logManager: BrokerLogManager;
  private readonly features: ReturnType<typeof createFeatures>;
  private readonly handlers = new HandlerTable([...brokerHandlers, ...ownHandlers]);
  private metadata: () => MetadataImage = () => MetadataImage.EMPTY;
  private parts: BrokerParts | undefined;
  /** Unlike {@link parts}, it stays after the stop, for callbacks that come late. */
  private createdParts: LoadedBroker | undefined;
  /** Settles when the logs are loaded. They must not be closed before. */
  private loading: Promise<void> | undefined;
  /** `undefined` until the logs are loaded. */
  private found: FoundLogs | undefined;
  private stopping = false;
  /** Set when the features have begun to stop. */
  private featuresStopped: Promise<unknown> | undefined;

  constructor(
    runtime: Runtime,
    config: KafkaConfig,
    logger: Logger,
    identity: NodeIdentity,
    options: BrokerServerOptions,
  ) {
    const basis = { runtime, logger, identity, staticConfig: config, metadata: () => this.metadata() };
    this.context = createBrokerContext({ ...basis, parts: () => this.createdParts! }, options.tls);
    this.limitedLogger = new LimitedLogger(
      logger.child('requests'),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
    this.options = options;
    this.features = createFeatures(this.context, options.causes);
    this.logManager = this.createLogManager();
    options.causes.healing.addSource(() =>
      this.parts?.lifecycle.expulsion?.isReplaced === true ? [replacedProcess(identity.nodeId)] : [],
    );
  }

  /** The services for request handlers; `undefined` until the broker is created and after its stop. */
  get services(): BrokerServices | undefined {
    return this.parts?.services;
  }

  /** A description of the event that the start is waiting for. */
  get waitsFor(): string | undefined {
    if (this.parts !== undefined) return this.parts.lifecycle.waitsFor;
    if (this.logState !== 'loading') return "the cluster's metadata is being read";
    const directories = Array.from(this.logManager.loadProgress.values(), progress => {
      const { logDir, foldersDone, folders, recoveredBytes } = progress;
      const recovery = recoveredBytes === 0 ? '' : `, recovering ${bytesText(recoveredBytes)} so far`;
      return `${foldersDone} of ${folders} in ${logDir}${recovery}`;
    });
    return directories.length === 0
      ? 'logs are being loaded'
      : `logs are being loaded: ${directories.join('; ')}`;
  }

  get logState(): 'closed' | 'loading' | 'loaded' {
    if (this.parts !== undefined) return 'loaded';
    return this.loading === undefined ? 'closed' : 'loading';
  }

  /** Says what to do if this process has lost its registration; else `undefined`. */
  get expulsion(): string | undefined {
    return this.parts?.lifecycle.expulsion?.text;
  }

  /** The reasons why this started broker is not ready. Tracked only on a node with metrics. */
  readinessProblems(kind: Readiness): string[] {
    return this.parts?.metrics?.readinessProblems(kind) ?? [];
  }

  /** Locks the log directories. Throws `LockedError`. */
  lockDirectories(): void {
    this.logManager.lockDirectories();
  }

  /** Starts the broker. Resolves when the controller has unfenced it and requests are served. */
  async start(shared: SharedServer, controllerServer: ControllerServer | undefined): Promise<void> {
    const { runtime, logger, nodeId, staticConfig, dynamicConfig } = this.context;
    const features = this.features.all;
    // Recovery depends on the configuration of each topic, and the last snapshot may be older than the logs. Wait until
    // the quorum has committed or truncated every record of the local metadata log.
    const knownEnd = shared.raft.logEndOffset();
    await shared.loader.whenRead(() => min64(knownEnd, shared.raft.logEndOffset()));
    if (this.stopping) return;
    this.metadata = () => shared.loader.image();
    applyDynamicConfig(logger, dynamicConfig, nodeId, this.metadata());
    this.loading = this.loadLogs();
    await this.loading;
    await Promise.all(features.map(feature => feature.load?.()));
    if (this.stopping) return;
    const parts = this.createParts(shared, controllerServer);
    this.parts = parts;
    this.createdParts = parts;
    const { services, lifecycle, assignments, socketServer, listeners, metrics } = parts;
    for (const feature of features) feature.attach?.(parts);
    const roles = new BrokerMetadataPublisher(logger, dynamicConfig, services);
    const publishers = [
      assignments,
      ...features.flatMap(feature => feature.publisherBeforeReplicas ?? []),
      roles,
      new TopicGrowth(runtime, logger, services.controllerChannel, staticConfig, nodeId),
      ...features.flatMap(feature => feature.publisherAfterReplicas ?? []),
    ];
    // Connections are accepted from now on, but not served until the start is complete.
    await listeners.start();
    if (this.stopping) return;
    // A controller in this process answers requests when an image is published. Add all publishers before it, so that
    // they have applied the image by then.
    shared.loader.addPublisher(lifecycle, controllerServer?.lastPublisher);
    await lifecycle.start(() => {
      const gate = new RegistrationGate(nodeId, lifecycle.brokerEpoch, publishers, () => {
        roles.resignAll();
        for (const feature of features) feature.onRegistrationLost?.();
        this.stopFeatures().catch(this.options.onFatal);
      });
      shared.loader.addPublisher(services.quotas, lifecycle);
      shared.loader.addPublisher(gate, lifecycle);
    });
    if (this.stopping) return;
    if (lifecycle.expulsion !== undefined)
      throw new KafkaError(Errors.STALE_BROKER_EPOCH, lifecycle.expulsion.text);
    services.replicaManager.startup();
    this.logManager.startCleanup();
    this.logManager.startExpiry(keptPolicyOf(this.context, shared.topicHistory!));
    shared.topicHistory!.mayForget = () => !this.logManager.hasOfflineLogDirs;
    for (const feature of features) feature.start?.();
    await parts.bootstrapListeners.open(staticConfig.bootstrapListeners);
    socketServer.serve();
    metrics?.start();
    if (!staticConfig.advertisesDialledAddress) this.checkAdvertised(listeners);
  }

  /** Checks the advertised addresses in the background. The start does not wait for it. */
  private checkAdvertised({ advertised }: BrokerListeners): void {
    const addresses = advertised.map(({ name, host, port }) => {
      const tls = this.options.tls.client(name)?.();
      return { listenerName: name, host, port, tls };
    });
    checkAdvertisedListeners(this.context.runtime, this.context.logger, this.context.identity, addresses);
  }

  /** Moves all leaderships to other brokers, then closes listeners, coordinators and replicas. */
  async stop(): Promise<void> {
    this.stopping = true;
    const { parts } = this;
    if (parts === undefined) return;
    const { services, lifecycle, assignments, socketServer } = parts;
    const features = this.features.all.toReversed();
    if (this.featuresStopped === undefined) for (const feature of features) feature.beginStop?.();
    // From now on, clients that bootstrap reach the other brokers of the machine.
    await parts.bootstrapListeners.close();
    if (this.context.staticConfig.boolean('controlled.shutdown.enable')) {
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
    await this.stopFeatures();
    for (const feature of features) feature.close?.();
    parts.coordinators.close();
    await services.replicaManager.shutdown();
    for (const channel of Object.values(parts.channels)) channel.close();
  }

  private stopFeatures(): Promise<unknown> {
    this.featuresStopped ??= Promise.all(this.features.all.toReversed().map(feature => feature.stop?.()));
    return this.featuresStopped;
  }

  /** Closes the logs and releases the locks of their directories. The last step of a stop. */
  async closeLogs(): Promise<void> {
    await this.loading?.catch(() => {
      // The caller of {@link start} gets the error.
    });
    const { logManager } = this;
    const { runtime, logger, staticConfig } = this.context;
    const brokerEpoch = this.parts?.lifecycle.brokerEpoch ?? -1;
    // If this process never registered, it has not changed the logs. Keep the broker epoch of the previous process
    // then.
    if (brokerEpoch === -1) await logManager.shutdown(this.found?.previousBrokerEpoch ?? -1);
    else {
      await logManager.shutdown(brokerEpoch, logDirs => {
        const logs = [...logManager.allLogs].filter(log => logDirs.includes(log.logDirectory));
        const { metadataLogDir } = staticConfig;
        const own = staticConfig.logDirs.includes(metadataLogDir) ? [] : [metadataLogDir];
        return writeCleanStop(runtime.disk, logger, [...logDirs, ...own], brokerEpoch, logs);
      });
    }
    this.parts = undefined;
  }

  private async loadLogs(): Promise<void> {
    const { logManager } = this;
    const { runtime, logger, nodeId, staticConfig } = this.context;
    await logManager.startup(this.metadata().cluster.broker(nodeId)?.directories);
    const directories = new Set([staticConfig.metadataLogDir, ...logManager.onlineLogDirs]);
    const lastStop = readCleanStop(runtime.disk, logger, directories);
    this.found = new FoundLogs(logManager, lastStop, this.metadata(), nodeId);
    await this.found.restoreOffsets();
  }

  private createLogManager(): BrokerLogManager {
    const { runtime, logger, identity, staticConfig: config, dynamicConfig } = this.context;
    return new BrokerLogManager(runtime, logger, {
      ...(Object.assign(
        {},
        ...this.features.all.map(feature => feature.logOptions),
      ) as BrokerFeature['logOptions']),
      logDirs: config.logDirs,
      defaultConfig: dynamicConfig.logConfig(new Map()),
      configOf: this.context.topicConfig,
      directoryIds: identity.directoryIds,
      unreadable: identity.unreadable,
      maxOpenFiles: openLogFilesMax(runtime.disk),
      maxDescriptors: logDescriptorsMax(runtime.disk),
      flushSchedulerIntervalMs: config.long('log.flush.scheduler.interval.ms'),
      flushOffsetCheckpointMs: config.int('log.flush.offset.checkpoint.interval.ms'),
      flushStartOffsetCheckpointMs: config.int('log.flush.start.offset.checkpoint.interval.ms'),
      highWatermarkCheckpointMs: config.long('replica.high.watermark.checkpoint.interval.ms'),
      retentionCheckMs: config.long('log.retention.check.interval.ms'),
      minFreeBytes: () => dynamicConfig.current.long('log.dirs.min.free.bytes'),
      queueBytes: () => dynamicConfig.current.int('log.dirs.queue.bytes'),
      cordonedLogDirs: () => dynamicConfig.current.cordonedLogDirs,
      producerIdExpirationMs: () => dynamicConfig.current.int('producer.id.expiration.ms'),
      verifiesTransactions: () => dynamicConfig.current.boolean('transaction.partition.verification.enable'),
      producerIdExpirationCheckMs: config.int('producer.id.expiration.check.interval.ms'),
      cleanerConfig: () => cleanerConfigOf(dynamicConfig.current),
      onLogDirFailure: (logDir, error, remaining) => this.onLogDirFailure(logDir, error, remaining),
    });
  }

  private onLogDirFailure(logDir: string, error: Error, remaining: number): void {
    this.parts?.services.replicaManager.onLogDirFailure(logDir);
    const directoryId = this.context.identity.directoryIds.get(logDir);
    if (directoryId !== undefined) this.parts?.lifecycle.propagateDirectoryFailure(directoryId);
    if (remaining === 0 || logDir === this.context.staticConfig.metadataLogDir) this.options.onFatal(error);
  }

  private createParts(shared: SharedServer, controllerServer: ControllerServer | undefined): BrokerParts {
    const { context, logManager } = this;
    const { runtime, logger, nodeId, staticConfig, metadata, brokerEpoch } = context;
    const controllerChannel = shared.controllerChannel(`broker-${nodeId}`);
    const channels = {
      own: controllerChannel,
      forwarding: shared.controllerChannel(`broker-${nodeId}-forwarding`),
      queries: shared.controllerChannel(`broker-${nodeId}-queries`),
      heartbeat: shared.controllerChannel(`broker-${nodeId}-heartbeat`),
    };
    const lifecycle = this.createLifecycle(channels.heartbeat, controllerServer);
    const assignments = new AssignmentsManager(runtime, logger, controllerChannel, nodeId, brokerEpoch);
    const transactionChannels = new TransactionChannels(context);
    const pendingChanges = new PendingChanges(shared.raft, shared.loader);
    const freshness = new MetadataFreshness(shared.raft, shared.network, shared.loader);
    const replicaManager = new ReplicaManager(runtime, logger, logManager, {
      ...context,
      brokerId: nodeId,
      incarnationId: context.identity.incarnationId,
      mayShareProducerIds: () => {
        const { producerIds, configs } = context.metadata();
        return producerIds.hasJumped || mirrorsOf(configs).size > 0;
      },
      leaderEndPoint: (leaderId, fetcherId) =>
        new RemoteLeaderEndPoint(
          leaderId,
          context.connect(`fetcher-${fetcherId}`, FETCH_FRAME_MAX_BYTES),
          () => context.addressOf(leaderId),
          () => staticConfig.int('replica.socket.timeout.ms'),
        ),
      transactionVerifier: transactionChannels.verifier,
      leadership: {
        confirm: partition => services.leadership.confirm(partition),
        pendingChange: (topicId, partition) => pendingChanges.offsetOf(topicId, partition),
        isMetadataCurrentAt: timeMs => freshness.isCurrentAt(timeMs),
      },
      alterPartition: body =>
        controllerChannel.send(ALTER_PARTITION, body, { timeoutMs: ALTER_PARTITION_TIMEOUT_MS }),
      onDirectoryAssigned: (topicId, partition, directoryId) =>
        assignments.assign(topicId, partition, directoryId, this.found!.has(topicId, partition)),
    });
    logManager.holds.push(retentionPauseHold(metadata));
    const core = { replicaManager, controllerChannel };
    const coordinators = createCoordinators(context, shared, core, transactionChannels);
    const services: BrokerServices = this.createServices(shared, controllerServer, channels, {
      ...core,
      ...coordinators.services,
    });
    const network = this.createNetwork(services);
    context.dynamicConfig.subscribe(config => {
      network.socketServer.setConnectionLimits(listenerLimits(runtime, config));
      services.quotas.connections.setLimits(connectionRateLimits(config));
      logManager.onConfigChanged();
      lifecycle.onConfigChanged();
      this.options.tls.update(config);
      network.listeners.onConfigChanged();
      replicaManager.onConfigChanged();
    });
    return { services, lifecycle, assignments, coordinators, channels, ...network };
  }

  private createServices(
    shared: SharedServer,
    controllerServer: ControllerServer | undefined,
    channels: ControllerChannels,
    core: Pick<BrokerServices, 'replicaManager' | 'controllerChannel'> &
      ReturnType<typeof createCoordinators>['services'],
  ): BrokerServices {
    const { runtime, logger, nodeId, staticConfig, dynamicConfig, metadata, requestTimeoutMs } = this.context;
    const { tier, shareDelivery, recordChecks, mirror } = this.features;
    const topicCreator = new AutoTopicCreator(names => {
      const brokerCount = placeableCount(metadata().cluster.brokers);
      return createTopicsOnDemand(channels.own, names, staticConfig, brokerCount, requestTimeoutMs);
    }, this.limitedLogger);
    const quotas = new QuotaManagers(runtime.clock, logger, staticConfig, connectionRateLimits(staticConfig));
    const isStoreClaimed = async () => (await tier.running?.isStoreClaimed()) === true;
    const configCheck = new BrokerConfigCheck(this.context, this.options.tls, isStoreClaimed);
    return {
      ...core,
      runtime,
      logger,
      loggers: this.options.loggers,
      nodeId,
      clusterId: this.context.identity.clusterId,
      // Heartbeats keep the connection of this channel open, so it always knows the controller's versions.
      apis: new AdvertisedApis(
        this.handlers,
        () => channels.heartbeat.controllerVersions(),
        this.options.metrics === undefined ? TELEMETRY_APIS : undefined,
      ),
      get config() {
        return dynamicConfig.current;
      },
      metadata,
      kraftVersion: () => shared.kraftVersion.level,
      quorum: shared.quorum,
      tls: shared.tls,
      authorizer: shared.authorizer,
      modules: shared.modules,
      quotas,
      traffic: new RecentTraffic(runtime.clock.monotonicMs()),
      refusedWrites: new RefusedWrites(runtime.clock, logger.child('requests')),
      controllerQueries: channels.queries,
      openLeaderChannel: this.context.openLeaderChannel,
      forwarding: new ForwardingManager(channels.forwarding, controllerServer?.services, {
        defaultTimeoutMs: requestTimeoutMs,
        authorizer: shared.authorizer,
        mayCreate: (context, name) =>
          metadata().topics.topic(name) === undefined &&
          rightsOf(context, shared.authorizer)
            .coveredBy('Create Cluster')
            .allowsQuietly('Create Topic', name),
        checksOf: (apiKey, request) => [
          configCheck.of(apiKey, request),
          recordChecks.checks.checkOfDemands(resourcesOf(apiKey, request)),
        ],
        onAnswer: (...answered) => noteChanges(this.options.causes, ...answered),
      }),
      causes: this.options.causes,
      autoCreateTopics: (names, client, create) =>
        topicCreator.request(names, client && clientFields(client), create),
      topicCreationFailure: name => topicCreator.failureOf(name),
      batchOffloader: new BatchOffloader(runtime),
      logManager: this.logManager,
      recordChecks: recordChecks.checks,
      clientTelemetry: new ClientTelemetry(runtime, {
        configs: () => metadata().configs,
        maxBytes: () => dynamicConfig.current.int('telemetry.max.bytes'),
      }),
      connectionUses: () => this.parts?.socketServer.connectionUses ?? [],
      get sharePartitions() {
        return shareDelivery.partitions!;
      },
      get mirrors() {
        return mirror.mirrors!;
      },
      get tier() {
        return tier.running;
      },
    };
  }

  private createNetwork(services: BrokerServices) {
    const { runtime, logger, staticConfig } = this.context;
    const { quotas } = services;
    const socketServer = new SocketServer(
      runtime,
      logger,
      listenerLimits(runtime, staticConfig),
      quotas.connections,
    );
    const router = new RequestRouter(this.handlers, services, this.limitedLogger, {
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
    const bootstrapListeners = new BootstrapListeners(runtime, logger, socketServer);
    return { socketServer, listeners, bootstrapListeners, metrics };
  }

  private createLifecycle(
    channel: BrokerToControllerChannel,
    controllerServer: ControllerServer | undefined,
  ): BrokerLifecycleManager {
    const { runtime, logger, staticConfig: config } = this.context;
    const { nodeId, clusterId, directoryIds, incarnationId, place } = this.context.identity;
    return new BrokerLifecycleManager(runtime, logger, channel, {
      ...this.features.healing.heartbeatOptions(),
      brokerId: nodeId,
      clusterId,
      place,
      // A copy of a voter must not take the id of its broker when the original restarts.
      mayRegister: () => controllerServer?.refusal === undefined,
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
        previousBrokerEpoch: this.found!.previousBrokerEpoch,
        intactLogs: this.found!.intactLogs,
      }),
      cordonedDirectories: () =>
        this.context.config().cordonedLogDirs.flatMap(logDir => directoryIds.get(logDir) ?? []),
      freePercent: () => this.logManager.freePercent,
      metadataLimitBytes: () => this.context.runtime.memory.metadata.limitBytes,
      isCordoningKnown: () => (channel.controllerVersions()?.get(BROKER_HEARTBEAT_API)?.maxVersion ?? 0) >= 2,
      heartbeatIntervalMs: config.int('broker.heartbeat.interval.ms'),
      sessionTimeoutMs: config.int('broker.session.timeout.ms'),
      registrationTimeoutMs: config.int('initial.broker.registration.timeout.ms'),
    });
  }
}

/** `all` has the order in which the features start. */
function createFeatures(context: BrokerContext, causes: CauseJournal) {
  const shareDelivery = new ShareDeliveryFeature(context);
  const tier = new TierFeature(context);
  const healing = new HealingFeature(context, causes.healing, tier.logOptions.hasTier);
  const recordChecks = recordChecksFeature(context);
  const mirror = new MirrorFeature(context);
  const all: readonly BrokerFeature[] = [shareDelivery, tier, healing, recordChecks, mirror];
  return { all, shareDelivery, tier, healing, recordChecks, mirror };
}

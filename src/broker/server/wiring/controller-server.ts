import { join } from 'node:path';
import type { CauseJournal } from '../../../common/base/cause-journal.ts';
import { LimitedLogger, type Logger, silentLogger } from '../../../common/base/logger.ts';
import { type EndPoint, type HostAndPort, isWildcardHost } from '../../../common/config/listeners.ts';
import { DynamicBrokerConfig } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Policies } from '../../controller/policies.ts';
import { createHealer } from '../../healing/create-healer.ts';
import { QuorumController } from '../../controller/quorum-controller.ts';
import { BOOTSTRAP_CHECKPOINT, readBootstrapMetadata } from '../../metadata/records/bootstrap-metadata.ts';
import type { MetadataPublisher } from '../../metadata/loader/metadata-publisher.ts';
import type { VoterEndpoint } from '../../raft/voter-set.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { applyDynamicConfig } from './apply-dynamic-config.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import { ControllerRegistrationManager } from '../../membership/controller-registration-manager.ts';
import { RivalClaims } from '../../membership/rival-claims.ts';
import { VoterClaim } from '../../membership/voter-claim.ts';
import type { ControllerServices } from '../services/controller-services.ts';
import { HandlerTable } from '../network/handler-table.ts';
import { controllerHandlers, ownControllerHandlers } from '../handlers/index.ts';
import { connectionRateLimits, listenerLimits } from '../network/listener-limits.ts';
import { controllerMetrics } from '../metrics/controller-metrics.ts';
import type { NodeMetrics } from '../metrics/node-metrics.ts';
import type { RequestMetrics } from '../metrics/request-metrics.ts';
import { METADATA_DIRECTORY } from '../../quorum/metadata-log-names.ts';
import { registeredListener, supportedFeatures } from '../../quorum/node-endpoints.ts';
import { FIRST_SNAPSHOT_FILE } from '../../quorum/snapshot-files.ts';
import { QuotaManagers } from '../quotas/quota-managers.ts';
import { type RequestInterceptor, RequestRouter } from '../network/request-router.ts';
import type { RuntimeLoggerManager } from '../services/runtime-logger-manager.ts';
import { RequestFence } from '../handlers/request-fence.ts';
import type { SharedServer } from './shared-server.ts';
import { SaslListener } from '../network/sasl-listener.ts';
import { SocketServer } from '../network/socket-server.ts';
import { ignoresCase } from '../../log/directories/meta-properties.ts';

/** The time that requests in progress have to complete when the controller stops. */
const STOP_GRACE_MS = 2_000;
const LOG_PERIOD_MS = 10_000;

/** The parts of a node that its controller and its broker both get. */
export interface RoleOptions {
  readonly loggers: RuntimeLoggerManager;
  readonly causes: CauseJournal;
  readonly interceptRequest: RequestInterceptor | undefined;
  /** Undefined if metrics are disabled. */
  readonly metrics: NodeMetrics | undefined;
  /** Undefined if requests are not measured. */
  readonly requests: RequestMetrics | undefined;
}

/**
 * The controller of a node. It decides on changes of the metadata while the node leads the quorum, and serves voters,
 * brokers and administrators on the controller listeners. The listeners open before there is a quorum, because the
 * quorum forms through them. Until then, requests to the active controller are answered with NOT_CONTROLLER.
 */
export class ControllerServer {
  readonly services: ControllerServices;
  /** The ports in use, by listener name. */
  readonly ports = new Map<string, number>();
  private readonly config: KafkaConfig;
  private readonly shared: SharedServer;
  private readonly controller: QuorumController;
  private readonly socketServer: SocketServer;
  private readonly router: RequestRouter<ControllerServices>;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private channel: BrokerToControllerChannel | undefined;
  private claim: VoterClaim | undefined;
  private readonly caughtUp = Promise.withResolvers<void>();
  /** Resolves when this node has read all committed metadata. */
  readonly whenCaughtUp = this.caughtUp.promise;

  constructor(
    runtime: Runtime,
    config: KafkaConfig,
    logger: Logger,
    shared: SharedServer,
    { loggers, causes, interceptRequest, metrics, requests }: RoleOptions,
    policies: Policies | undefined,
  ) {
    const { identity, loader, network, raft } = shared;
    const { nodeId, clusterId } = identity;
    this.runtime = runtime;
    this.logger = logger;
    this.config = config;
    this.shared = shared;
    const bootstrapFiles = [join(METADATA_DIRECTORY, FIRST_SNAPSHOT_FILE), BOOTSTRAP_CHECKPOINT].map(file =>
      join(config.metadataLogDir, file),
    );
    const readBootstrap = () => readBootstrapMetadata(runtime.disk, bootstrapFiles);
    // An empty metadata log needs these files as soon as the node leads the quorum, so report errors in them now.
    if (shared.hasEmptyLog) readBootstrap();
    const controller = new QuorumController(runtime, logger, raft, loader, {
      healing: causes.healing,
      createHealer,
      config,
      currentConfig: () => dynamicConfig.current,
      clusterId,
      incarnationId: identity.incarnationId,
      diskIgnoresCase: [config.metadataLogDir, ...config.logDirs].some(each =>
        ignoresCase(runtime.disk, each),
      ),
      bootstrapRecords: readBootstrap,
      kraftVersion: {
        finalized: () => network.membership.finalizedKRaftVersion(),
        upgrade: (level, validateOnly) => network.membership.upgradeKRaftVersion(level, validateOnly),
      },
      voterIds: () => raft.voters.ids,
      replicaIds: () => raft.status().replicas.map(replica => replica.id),
      quorum: raft,
      policies,
    });
    this.controller = controller;
    const dynamicConfig = new DynamicBrokerConfig(config);
    const handlers = new HandlerTable([...controllerHandlers, ...ownControllerHandlers]);
    const quotas = new QuotaManagers(runtime.clock, logger, config, connectionRateLimits(config));
    this.services = {
      runtime,
      logger,
      loggers,
      tls: shared.tls,
      causes,
      nodeId,
      clusterId,
      get config() {
        return dynamicConfig.current;
      },
      apis: handlers,
      metadata: () => loader.image(),
      kraftVersion: () => shared.kraftVersion.level,
      quorum: shared.quorum,
      authorizer: shared.authorizer,
      modules: shared.modules,
      quotas,
      controller,
      raft: network.requests,
      membership: network.membership,
      members: network.members,
      rivals: new RivalClaims(runtime.clock, { logger: logger.child('controller'), healing: causes.healing }),
    };
    const limitedLogger = new LimitedLogger(
      logger.child('requests'),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
    this.router = new RequestRouter(handlers, this.services, limitedLogger, {
      fence: new RequestFence(this.services),
      entriesMax: config.int('socket.request.max.entries'),
      turns: runtime.turns.answers,
      intercept: interceptRequest,
      requestQuota: quotas.request,
      metrics: requests,
    });
    this.socketServer = new SocketServer(
      runtime,
      logger,
      listenerLimits(runtime, config, 'controller'),
      quotas.connections,
    );
    metrics?.addSocketServer(this.socketServer);
    metrics?.setAuthorizer(this.services.authorizer);
    metrics?.registry.add(controllerMetrics(runtime.clock, controller, this.services));
    // The controller answers requests when an image is published, so all other publishers of this node must come before
    // it.
    loader.addPublisher(controller);
    loader.addPublisher(quotas, controller);
    loader.addPublisher(this.configPublisher(dynamicConfig, quotas), controller);
  }

  private configPublisher(
    dynamicConfig: DynamicBrokerConfig,
    { connections }: QuotaManagers,
  ): MetadataPublisher {
    const { runtime, logger, shared, socketServer } = this;
    const { nodeId } = shared.identity;
    dynamicConfig.subscribe(config => {
      socketServer.setConnectionLimits(listenerLimits(runtime, config, 'controller'));
      connections.setLimits(connectionRateLimits(config));
      shared.tls.update(config);
    });
    // If the process also has a broker, the broker logs the changes.
    const quiet = dynamicConfig.staticConfig.processRoles.has('broker') ? silentLogger : logger;
    return {
      name: 'controller-config',
      onMetadataUpdate: ({ configs }, image) => {
        if (configs !== undefined) applyDynamicConfig(quiet, dynamicConfig, nodeId, image);
      },
    };
  }

  /** The publisher that answers requests when metadata is published. Other publishers must be added before it. */
  get lastPublisher(): QuorumController {
    return this.controller;
  }

  /** Binds the listeners. Connections are not served until {@link serve}. */
  async listen(): Promise<void> {
    for (const endPoint of this.config.controllerListeners) {
      const { listenerName, host, port } = endPoint;
      const sasl = SaslListener.of(endPoint, this.services);
      const tls = this.shared.tls.listener(listenerName);
      const logins = this.shared.modules?.loginsAt(listenerName);
      const endpoint = { listenerName, kind: 'controller' as const, host, port, sasl, tls, logins };
      this.ports.set(listenerName, await this.socketServer.listen(endpoint, this.router));
    }
  }

  /** The addresses at which other nodes reach this controller. */
  endpoints(): VoterEndpoint[] {
    return this.registeredListeners().map(({ name, host, port }) => ({ name, host, port }));
  }

  /** The address at which this process reaches its own controller listener, independent of the advertised one. */
  ownAddress(): HostAndPort {
    const { controllerListeners, controllerListenerNames, advertisedControllerListeners } = this.config;
    // Nodes connect to the first of `controller.listener.names`, wherever `listeners` has it.
    const isUsed = ({ listenerName }: EndPoint): boolean => listenerName === controllerListenerNames[0];
    const { listenerName, host } = controllerListeners.find(isUsed) ?? controllerListeners[0]!;
    return {
      host: host === '' || isWildcardHost(host) ? '127.0.0.1' : host,
      port: this.ports.get(listenerName)!,
      // The certificate is valid for the advertised host.
      serverName: (advertisedControllerListeners.find(isUsed) ?? advertisedControllerListeners[0]!).host,
    };
  }

  /** Says what to do if another process is the voter with this node's id; else `undefined`. */
  get refusal(): string | undefined {
    return this.claim?.refusal;
  }

  /**
   * Starts to serve requests, and registers this controller as soon as there is a quorum. `onRefused` is called if
   * another process remains the voter with this node's id.
   */
  serve(onRefused: (error: Error) => void): void {
    const { runtime, logger, shared } = this;
    const { identity, raft, unconfirmedPlace } = shared;
    const { nodeId, incarnationId } = identity;
    if (unconfirmedPlace !== undefined) {
      this.claim = new VoterClaim(runtime, logger, shared.controllerChannel(`controller-${nodeId}-claim`), {
        identity,
        members: shared.network.members,
        fetchTimeoutMs: this.config.int('controller.quorum.fetch.timeout.ms'),
        patienceMs: this.config.int('initial.broker.registration.timeout.ms'),
        onConfirmed: () => unconfirmedPlace.store(),
        onRefused,
      });
      this.claim.start();
    }
    this.channel = shared.controllerChannel(`controller-${nodeId}-registration`);
    const request = {
      controllerId: nodeId,
      incarnationId,
      zkMigrationReady: false,
      listeners: this.registeredListeners(),
      features: supportedFeatures(),
    };
    const mayRegister = (): boolean => raft.isConfirmed || !raft.isVoter;
    const registration = new ControllerRegistrationManager(
      runtime,
      logger,
      this.channel,
      request,
      mayRegister,
    );
    shared.loader.addPublisher(registration, this.controller);
    shared.loader.addPublisher(
      { name: 'controller-start', onMetadataUpdate: () => this.caughtUp.resolve() },
      this.controller,
    );
    this.socketServer.serve();
  }

  /** Closes the listeners. Call it after the node has left the quorum. */
  async stop(): Promise<void> {
    this.channel?.close();
    this.claim?.close();
    this.controller.close();
    await this.socketServer.stop(STOP_GRACE_MS);
  }

  private registeredListeners() {
    return this.config.advertisedControllerListeners.map(endPoint =>
      registeredListener(endPoint, this.ports),
    );
  }
}

import { CauseJournal } from '../../../common/base/cause-journal.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { LoggingController } from '../../../common/base/logging-controller.ts';
import { VERSION } from '../../../common/base/version.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Policies } from '../../controller/policies.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { journalBytesIn } from '../../log/journal/journal-files.ts';
import { isNoRoom } from '../../log/disk/log-dir-space.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { BrokerServer } from './broker-server.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { ControllerServer } from './controller-server.ts';
import type { ControllerServices } from '../services/controller-services.ts';
import type { QuorumAccess } from '../../quorum/quorum-access.ts';
import { CatchUpWatch } from '../metrics/catch-up-watch.ts';
import { healingMetrics } from '../metrics/healing-metrics.ts';
import type { Readiness } from '../metrics/metrics-listener.ts';
import { NodeMetrics } from '../metrics/node-metrics.ts';
import { quorumMetrics } from '../metrics/quorum-metrics.ts';
import { RequestMetrics, type RequestSpans } from '../metrics/request-metrics.ts';
import type { RequestInterceptor } from '../network/request-router.ts';
import { RuntimeLoggerManager } from '../services/runtime-logger-manager.ts';
import { loadIdentity } from '../../membership/node-identity.ts';
import type { NodeStatus } from './node-status.ts';
import { SharedServer } from './shared-server.ts';
import { StartupWatch } from './startup-watch.ts';
import type { SecurityModules } from '../../access/modules/security-modules.ts';
import { checkKerberos } from '../network/check-kerberos.ts';
import { requireQuorumTls } from '../network/quorum-tls.ts';
import { TlsStores } from '../network/tls-stores.ts';
import { closeDirectories } from '../../membership/close-directories.ts';

export interface KafkaRaftServerOptions {
  /** Called before each request is handled, on every listener. See {@link RequestInterceptor}. */
  readonly interceptRequest?: RequestInterceptor;
  /**
   * Manages the log levels of the given logger. By default the node creates one, which logs everything until a level is
   * changed.
   */
  readonly logging?: LoggingController;
  /** The policies that the controller applies to new topics and changed configurations. */
  readonly policies?: Policies | undefined;
  /** The modules that check passwords, map logins and decide requests. */
  readonly securityModules?: SecurityModules | undefined;
  /** Gets each request that has ended, to trace it. */
  readonly spans?: RequestSpans | undefined;
  /** Whether {@link KafkaRaftServer.status} names missing controllers after the start too. */
  readonly tracksStatus?: boolean;
}

/**
 * One node: a broker, a controller, or both in one process.
 *
 * ```
 * start   directories locked and checked ─ metadata log opened ─ controller listener bound ─ quorum joined ┐
 *           ┌──────────────────────────────────────────────────────────────────────────────────────────────┘
 *           ├ controller: metadata read ─ registered
 *           └ broker: metadata read ─ logs loaded ─ listeners bound ─ registered ─ unfenced ─ requests served
 * stop    broker: leaderships moved to others ─ listeners and coordinators closed
 *           ─ leadership of the quorum handed over ─ controller listener closed ─ logs closed, locks released
 * ```
 */
export class KafkaRaftServer {
  private readonly runtime: Runtime;
  private readonly config: KafkaConfig;
  private readonly logger: Logger;
  private readonly options: KafkaRaftServerOptions;
  private readonly loggers: RuntimeLoggerManager;
  private readonly causes: CauseJournal;
  private readonly tls: TlsStores;
  /** Undefined if requests are neither counted nor traced. */
  private readonly requests: RequestMetrics | undefined;
  /** Undefined if `metrics.listener` has no value. */
  private readonly metrics: NodeMetrics | undefined;
  private shared: SharedServer | undefined;
  private controllerServer: ControllerServer | undefined;
  private brokerServer: BrokerServer | undefined;
  private watch: StartupWatch | undefined;
  private catchUp: CatchUpWatch | undefined;
  /** Whether the start has had to wait for other nodes. */
  private hasWaited = false;
  private stoppingPart = '';
  private phase: 'new' | 'starting' | 'started' | 'stopping' = 'new';
  private stopped: Promise<void> | undefined;
  private readonly failure = Promise.withResolvers<Error>();
  private rejectStart: (error: unknown) => void = () => {};

  /** Resolves with the error if the node fails permanently and stops. The process should then exit. */
  readonly failed = this.failure.promise;

  constructor(runtime: Runtime, config: KafkaConfig, logger: Logger, options: KafkaRaftServerOptions = {}) {
    this.runtime = runtime;
    this.config = config;
    const logging = options.logging ?? new LoggingController(logger, 'DEBUG');
    this.logger = logging.root;
    this.causes = new CauseJournal(() => runtime.clock.wallMs());
    logging.causes = this.causes;
    this.loggers = new RuntimeLoggerManager(config.nodeId, logging);
    this.options = options;
    this.tls = new TlsStores(runtime, this.logger);
    const { metricsListener } = config;
    const { spans } = options;
    if (metricsListener !== undefined || spans !== undefined) {
      this.requests = new RequestMetrics(runtime.clock, spans);
    }
    this.metrics =
      metricsListener &&
      new NodeMetrics(runtime, this.logger, metricsListener, this.tls, this.requests!, kind =>
        this.readinessProblems(kind),
      );
    this.metrics?.registry.add(healingMetrics(this.causes.healing));
  }

  /** The port at which metrics are published; `undefined` if they are not. */
  get metricsPort(): number | undefined {
    return this.metrics?.port;
  }

  /** The port in use for a listener; `undefined` before it is bound. */
  port(listenerName: string): number | undefined {
    return this.brokerServer?.ports.get(listenerName) ?? this.controllerServer?.ports.get(listenerName);
  }

  /** The services for request handlers of the broker; `undefined` without a broker, and until it is created. */
  get services(): BrokerServices | undefined {
    return this.brokerServer?.services;
  }

  /** The services for request handlers of the controller; `undefined` without a controller, and before the start. */
  get controllerServices(): ControllerServices | undefined {
    return this.controllerServer?.services;
  }

  get logState(): BrokerServer['logState'] {
    return this.brokerServer?.logState ?? 'closed';
  }

  get quorum(): QuorumAccess | undefined {
    return this.shared?.quorum;
  }

  /** The parts that broker and controller share; `undefined` before the start and after the stop. */
  get sharedServer(): SharedServer | undefined {
    return this.shared;
  }

  /** The latest committed metadata image of this node; `undefined` before the start and after the stop. */
  metadata(): MetadataImage | undefined {
    return this.shared?.loader.image();
  }

  status(): NodeStatus {
    if (this.phase === 'stopping') return { phase: 'stopping', text: `stopping the ${this.stoppingPart}` };
    if (this.exclusion !== undefined) return { phase: 'up', text: `not serving: ${this.exclusion}` };
    const obstacle = this.watch?.obstacle;
    if (this.phase === 'started') return { phase: 'up', text: obstacle ?? this.servingText() };
    const { brokerServer } = this;
    this.hasWaited ||= obstacle !== undefined;
    const isOpen =
      brokerServer !== undefined && brokerServer.ports.size >= this.config.brokerListeners.length;
    const step = brokerServer?.waitsFor ?? "the cluster's metadata is being read";
    return {
      phase: isOpen || this.hasWaited ? 'up' : 'starting',
      text: obstacle === undefined ? `starting: ${step}` : `waiting: ${obstacle}`,
    };
  }

  /** Says what to do if the cluster does not count this process as the node with its id; else `undefined`. */
  private get exclusion(): string | undefined {
    return this.controllerServer?.refusal ?? this.brokerServer?.expulsion;
  }

  private servingText(): string {
    const { services, config } = this;
    if (services === undefined) return 'serving';
    if (!services.metadata().cluster.isActive(config.nodeId))
      return 'not serving: the controller has fenced this broker, or it is not registered';
    this.catchUp ??= new CatchUpWatch(this.runtime.timers, config.nodeId, services.replicaManager);
    const lacking = this.catchUp.lacking('usual');
    return lacking === 0 ? 'serving' : `catching up: ${lacking} replicas are not in sync yet`;
  }

  /**
   * Starts the node. Resolves when a broker is unfenced and serves requests, and a controller has read the metadata.
   * Waits if there is no quorum, and logs every few seconds what is missing.
   *
   * Rejects with `LockedError`, `MetaPropertiesError`, disk or network errors, or with the `KafkaError` with which the
   * cluster refuses the node, after stopping everything that was started. Rejects with BROKER_NOT_AVAILABLE if
   * {@link stop} was called.
   */
  async start(): Promise<void> {
    if (this.phase !== 'new') throw new Error('a node is started once');
    this.phase = 'starting';
    const startMs = this.runtime.clock.monotonicMs();
    const interrupted = new Promise<never>((_resolve, reject) => {
      this.rejectStart = reject;
    });
    try {
      await Promise.race([this.startParts(), interrupted]);
    } catch (error) {
      await this.stop();
      throw this.explained(error);
    }
    this.phase = 'started';
    if (this.options.tracksStatus === true) this.watch?.onStarted();
    else this.watch?.close();
    this.logger.info('started', {
      nodeId: this.config.nodeId,
      version: VERSION,
      roles: [...this.config.processRoles].join(','),
      ports: Object.fromEntries([
        ...(this.brokerServer?.ports ?? []),
        ...(this.controllerServer?.ports ?? []),
      ]),
      ms: Math.round(this.runtime.clock.monotonicMs() - startMs),
    });
  }

  /** Stops the node. Resolves when everything is on disk and closed. Can be called several times. */
  stop(): Promise<void> {
    this.stopped ??= this.stopParts();
    return this.stopped;
  }

  private async startParts(): Promise<void> {
    const { runtime, config, logger, loggers, causes, options, tls, metrics, requests } = this;
    const ofRoles = { loggers, causes, interceptRequest: options.interceptRequest, metrics, requests };
    const identity = loadIdentity(runtime, logger, config);
    // A slow disk must not hold up the start.
    void closeDirectories(runtime.disk, logger, config);
    await tls.load(config);
    await checkKerberos(runtime, logger, config);
    if (this.isStopping()) return;
    await metrics?.listen(config.metricsPassword);
    if (this.isStopping()) return;
    if (config.processRoles.has('broker')) {
      this.brokerServer = new BrokerServer(runtime, config, logger, identity, {
        ...ofRoles,
        tls,
        onFatal: error => this.fail(error),
      });
      this.brokerServer.lockDirectories();
    }
    const shared = new SharedServer(runtime, logger, config, identity, {
      healing: causes.healing,
      directoriesLocked: this.brokerServer === undefined ? [] : config.logDirs,
      tls,
      modules: options.securityModules,
      onFatal: error => this.fail(error),
    });
    this.shared = shared;
    metrics?.registry.add(
      quorumMetrics(runtime.clock, shared.raft, shared.network.traffic, () => shared.loader.image()),
    );
    if (config.processRoles.has('controller')) {
      this.controllerServer = new ControllerServer(
        runtime,
        config,
        logger,
        shared,
        ofRoles,
        options.policies,
      );
    }
    const { brokerServer, controllerServer } = this;
    await controllerServer?.listen();
    if (this.isStopping()) return;
    await shared.start(controllerServer?.endpoints() ?? [], controllerServer?.ownAddress());
    if (this.isStopping()) return;
    controllerServer?.serve(error => this.rejectStart(error));
    this.watch = new StartupWatch(runtime, logger, config, shared, {
      waitsFor: () => brokerServer?.waitsFor,
      isLoadingLogs: () => brokerServer?.logState === 'loading',
      onFatal: error => this.rejectStart(error),
    });
    this.watch.start();
    await Promise.all([
      controllerServer?.whenCaughtUp,
      brokerServer?.start(shared, controllerServer),
      requireQuorumTls(tls, config, shared.quorum.voterEndpoints(), controllerServer?.whenCaughtUp),
    ]);
  }

  /**
   * Adds an explanation to the error of a full disk, which does not name the disk. The start cannot succeed until
   * somebody frees space.
   */
  private explained(error: unknown): unknown {
    if (!isNoRoom(error)) return error;
    const { metadataLogDir, logDirs } = this.config;
    let journalBytes = 0;
    const directories = [...new Set([metadataLogDir, ...logDirs])].map(directory => {
      try {
        journalBytes += journalBytesIn(this.runtime.disk, directory);
        return `${directory} (${this.runtime.disk.spaceSync(directory).usableBytes} bytes are free)`;
      } catch {
        return directory;
      }
    });
    const text =
      `a disk is full, and a start has to write some files: ${directories.join(', ')}. ` +
      `Free ${10 + Math.ceil(journalBytes / 1e6)} MB there, of what is not the data of this node, and start again: ` +
      `it then deletes the records whose retention is over. (${(error as Error).message})`;
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, text);
  }

  /** The reasons why the node is not ready; empty if it is ready. */
  private readinessProblems(kind: Readiness = 'usual'): string[] {
    if (this.phase === 'stopping') return ['the node stops'];
    if (this.exclusion !== undefined) return [this.exclusion];
    if (this.phase !== 'started') return [this.brokerServer?.waitsFor ?? 'the node starts'];
    return this.brokerServer?.readinessProblems(kind) ?? [];
  }

  private isStopping(): boolean {
    return this.phase === 'stopping';
  }

  private async stopParts(): Promise<void> {
    const wasStarted = this.phase === 'started';
    this.phase = 'stopping';
    this.rejectStart(new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'the node stops before it has started'));
    this.watch?.close();
    this.tls.close();
    const { brokerServer, controllerServer, shared } = this;
    await this.stopPart('broker', () => brokerServer?.stop());
    await this.stopPart('metadata quorum', () => shared?.stop());
    await this.stopPart('controller', () => controllerServer?.stop());
    await this.stopPart('logs', () => brokerServer?.closeLogs());
    await this.stopPart('metadata directory lock', () => shared?.releaseLock());
    await this.stopPart('metrics', () => this.metrics?.close());
    this.brokerServer = undefined;
    this.controllerServer = undefined;
    this.shared = undefined;
    this.logger.info(wasStarted ? 'stopped' : 'stopped before the start was done');
  }

  private async stopPart(part: string, run: () => Promise<void> | void): Promise<void> {
    this.stoppingPart = part;
    try {
      await run();
    } catch (error) {
      this.logger.error('a part of the node could not be stopped cleanly', { part, error: String(error) });
    }
  }

  /** Stops the node after a permanent failure. */
  private fail(error: Error): void {
    this.logger.error('the node stops because of a failure', { error: error.message });
    this.failure.resolve(error);
    this.rejectStart(error);
    this.stop();
  }
}

import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { MetadataImage } from '../../broker/metadata/image/metadata-image.ts';
import type { QuorumController } from '../../broker/controller/quorum-controller.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { within } from '../../common/runtime/waits.ts';
import type { ForcedChange } from '../../broker/coordinator/group/forced-changes.ts';
import type { RequestInterceptor } from '../../broker/server/network/request-router.ts';
import type { NodeModules } from '../nodes/module-loader.ts';
import { KafkaRaftServer } from '../../broker/server/wiring/kafka-raft-server.ts';
import { requestSpans } from '../../broker/server/metrics/request-spans.ts';
import type { NodeState } from './cluster.ts';
import type { FaultNetwork } from './fault-network.ts';
import { Incarnation } from './incarnation.ts';
import { checkDelay } from './option-check.ts';

/** How long the methods of a cluster and of its nodes wait. */
export const PATIENCE_MS = 30_000;

export interface NodeSettings {
  readonly config: KafkaConfig;
  /** The host of the node's client listener, or of its controller listener if the node is not a broker. */
  readonly host: string;
  readonly port: number;
  readonly directory: string;
}

/** The parts of the cluster that a node uses. */
export interface NodeSurroundings {
  readonly runtime: Runtime;
  readonly network: FaultNetwork;
  readonly logger: Logger;
  readonly interceptRequest: RequestInterceptor;
  /** Resolves when the cluster has unfenced the node, so that it can lead partitions. */
  whenKnown(node: ClusterNode): Promise<void>;
  isClosed(): boolean;
  /** The modules that the node's configuration names. */
  readonly modules: NodeModules;
}

/** One node of a cluster in this process: a broker, a controller, or both. */
export class ClusterNode {
  readonly id: number;
  readonly rack: string | undefined;
  readonly isBroker: boolean;
  readonly isController: boolean;
  readonly host: string;
  readonly port: number;
  /** `host:port` */
  readonly address: string;
  /** The directory of the node's logs. */
  readonly directory: string;
  private readonly config: KafkaConfig;
  private readonly surroundings: NodeSurroundings;
  private life: { readonly incarnation: Incarnation; readonly server: KafkaRaftServer } | undefined;
  private current: NodeState = 'stopped';
  private readonly onKilled = new Set<() => void>();
  /** The number of calls of {@link kill}. Each cancels the starts that were asked for before it. */
  private kills = 0;
  /** Runs the starts and stops one after the other. */
  private queue: Promise<void> = Promise.resolve();

  constructor({ config, host, port, directory }: NodeSettings, surroundings: NodeSurroundings) {
    this.id = config.nodeId;
    this.rack = config.optionalString('broker.rack') ?? undefined;
    this.isBroker = config.processRoles.has('broker');
    this.isController = config.processRoles.has('controller');
    this.host = host;
    this.port = port;
    this.address = `${host}:${port}`;
    this.directory = directory;
    this.config = config;
    this.surroundings = surroundings;
  }

  get state(): NodeState {
    return this.current;
  }

  /** The newest metadata that the node has seen; `undefined` while it does not run. */
  get metadata(): MetadataImage | undefined {
    return this.life?.server.metadata();
  }

  /** The node's controller; `undefined` if the node is down or is not a controller. */
  get controller(): QuorumController | undefined {
    return this.life?.server.controllerServices?.controller;
  }

  /** The id of the active controller as this node knows it; `undefined` if it knows none or is down. */
  get activeController(): number | undefined {
    return this.life?.server.quorum?.leaderAndEpoch().leaderId;
  }

  /**
   * Starts a stopped node. Resolves when it serves and the other nodes know it. Rejects with the error of the start.
   */
  start(): Promise<void> {
    const { kills } = this;
    return this.enqueue(async () => {
      if (this.life === undefined) await this.begin(kills);
    });
  }

  /** Stops cleanly: the node hands over its leaderships, then writes and closes its files. */
  stop(): Promise<void> {
    return this.enqueue(() => this.end());
  }

  /**
   * Ends the node like `kill -9`: its connections break, and it writes and sends nothing more. Resolves when its files
   * are closed.
   */
  kill(): Promise<void> {
    const { life } = this;
    this.kills++;
    if (life === undefined) return this.queue;
    this.life = undefined;
    this.current = 'killed';
    const ended = life.incarnation.kill();
    // Work in progress can no longer finish, so reject it.
    for (const reject of this.onKilled) reject();
    this.onKilled.clear();
    return this.enqueue(() => ended);
  }

  /** Stops the node if it runs, and starts it again on the same directory and ports. */
  restart(): Promise<void> {
    const { kills } = this;
    return this.enqueue(async () => {
      await this.end();
      await this.begin(kills);
    });
  }

  slowDown(ms: number): void {
    checkDelay('slowDown', ms);
    if (!this.isBroker) throw new RangeError(`slowDown: node ${this.id} is no broker, and has no clients`);
    this.surroundings.network.delayPort(this.port, ms);
  }

  /** Forces a change on a group. Rejects if the node is down or does not coordinate the group. */
  async force(groupId: string, change: ForcedChange): Promise<string[]> {
    const coordinator = this.life?.server.services?.groupCoordinator;
    if (coordinator === undefined) throw new Error(`node ${this.id} is down`);
    return this.unlessKilled(coordinator.force(groupId, change));
  }

  private enqueue(change: () => Promise<void>): Promise<void> {
    const done = this.queue.then(change);
    this.queue = done.catch(() => {});
    return done;
  }

  private async begin(kills: number): Promise<void> {
    const { runtime, network, logger, interceptRequest, whenKnown, modules } = this.surroundings;
    const incarnation = new Incarnation(this.id, runtime, network.viewOf(this.id), logger);
    const spans = await requestSpans(runtime.clock, incarnation.logger, this.id);
    if (this.surroundings.isClosed()) throw new Error(`node ${this.id} cannot start: the cluster is closed`);
    if (this.kills !== kills) throw new Error(`node ${this.id} was killed`);
    const server = new KafkaRaftServer(incarnation, this.config, incarnation.logger, {
      interceptRequest,
      ...modules,
      spans,
    });
    const life = { incarnation, server };
    this.life = life;
    this.current = 'starting';
    server.failed.then(() => {
      // The server has already logged the cause of its failure.
      if (this.life === life) this.stop().catch(() => {});
    });
    try {
      const started = this.unlessKilled(server.start()).then(() => true);
      // The recovery of logs takes as long as it takes, so only a whole wait without it counts.
      let before = server.logState;
      while ((await within(runtime.timers, PATIENCE_MS, started)) === undefined) {
        const hasLoaded = server.logState === 'loading' || server.logState !== before;
        before = server.logState;
        if (hasLoaded) continue;
        throw new Error(
          `node ${this.id} does not serve after ${PATIENCE_MS / 1000} s. It needs a majority of the controllers: start ` +
            'them together, with Promise.all. A used directory needs the brokers and controllers of its first cluster',
        );
      }
      await this.unlessKilled(whenKnown(this));
    } catch (error) {
      if (this.life === life) {
        this.life = undefined;
        this.current = 'stopped';
        await incarnation.kill();
      }
      throw error;
    }
    this.current = 'running';
  }

  private async end(): Promise<void> {
    const { life } = this;
    if (life === undefined) return;
    await this.unlessKilled(life.server.stop()).catch((error: unknown) => {
      if (this.life === life) throw error;
    });
    if (this.life !== life) return;
    this.life = undefined;
    this.current = 'stopped';
    await life.incarnation.kill();
  }

  /** Settles like `work`, but rejects if the node is killed first. */
  private unlessKilled<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onKilled = (): void => reject(new Error(`node ${this.id} was killed`));
      this.onKilled.add(onKilled);
      void work.then(resolve, reject).finally(() => this.onKilled.delete(onKilled));
    });
  }
}

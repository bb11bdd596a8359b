import type { Logger } from '../../../common/base/logger.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { SaslLogin } from '../../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_CLUSTER } from '../../../common/protocol/messages/60-describe-cluster.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { Scheduler } from '../../../common/runtime/scheduler.ts';
import type { SharedServer } from './shared-server.ts';

export interface StartupWatchOptions {
  /** Returns a description of the event that the broker is waiting for; `undefined` if there is none. */
  readonly waitsFor: () => string | undefined;
  readonly isLoadingLogs: () => boolean;
  /** Called if the node can never start with its current configuration. */
  readonly onFatal: (error: Error) => void;
}

/** A controller that this node needs, with the result of a connection attempt. */
export interface ProbedController extends HostAndPort {
  /** The node id; `undefined` for an address from `controller.quorum.bootstrap.servers`. */
  readonly id: number | undefined;
  /** Whether this is the node itself, to which no attempt is made. */
  readonly isSelf: boolean;
  /** The cluster id that the controller has returned. */
  readonly clusterId?: string;
  /** The reason why the controller cannot be reached. */
  readonly problem?: string;
}

/** The time before the first check. Most starts are complete by then. */
const FIRST_LOOK_MS = 2_000;
const PERIOD_MS = 5_000;
/** The interval after the start. A look costs nothing while there is a quorum. */
const STARTED_PERIOD_MS = 2_000;
const PROBE_TIMEOUT_MS = 1_500;
const CONTROLLER_ENDPOINTS = 2;
const ENDPOINT_TYPE_MAX_VERSION = 1;

/**
 * Logs every few seconds what the start of a node is waiting for. If that is the quorum, it connects to each controller
 * to find out which ones are missing, and whether they belong to another cluster. It can go on after the start, without
 * logging, to name the missing controllers when the quorum is lost.
 */
export class StartupWatch {
  private readonly scheduler: Scheduler;
  private readonly logger: Logger;
  private readonly config: KafkaConfig;
  private readonly shared: SharedServer;
  private readonly options: StartupWatchOptions;
  private readonly client: NetworkClient;
  private isStarted = false;
  /** The finding of the last look, and the end of the metadata log at that time. */
  private last: { readonly obstacle: string | undefined; readonly endOffset: Offset } | undefined;

  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    shared: SharedServer,
    options: StartupWatchOptions,
  ) {
    this.scheduler = new Scheduler(runtime.timers);
    this.logger = logger.child('startup');
    this.config = config;
    this.shared = shared;
    this.options = options;
    this.client = new NetworkClient(runtime, this.logger, {
      clientId: `node-${config.nodeId}-startup`,
      connectTimeoutMs: PROBE_TIMEOUT_MS,
      maxFrameBytes: config.int('socket.request.max.bytes'),
      tls: shared.tls.client(config.controllerListenerNames[0]),
      sasl: SaslLogin.at(runtime, this.logger, config, config.controllerListenerNames[0]),
    });
  }

  start(): void {
    this.scheduler.repeat(FIRST_LOOK_MS, async () => {
      await this.look().catch((error: unknown) => {
        if (this.scheduler.isStopped) return;
        this.logger.error('cannot determine what the start is waiting for', { error: String(error) });
      });
      return this.isStarted ? STARTED_PERIOD_MS : PERIOD_MS;
    });
  }

  /** The reason why the node cannot go on without other nodes; `undefined` if none is known. */
  get obstacle(): string | undefined {
    const isOver = this.isStarted ? this.hasQuorum() : this.options.isLoadingLogs();
    return isOver ? undefined : this.last?.obstacle;
  }

  onStarted(): void {
    this.isStarted = true;
    this.last = undefined;
  }

  close(): void {
    this.scheduler.shutdown();
    this.client.close();
  }

  private hasQuorum(): boolean {
    const { quorum } = this.shared;
    return quorum.leaderAndEpoch().leaderId !== undefined && !quorum.isMajorityUnreachable();
  }

  private async look(): Promise<void> {
    const { isStarted } = this;
    if (isStarted ? this.hasQuorum() : this.options.isLoadingLogs()) {
      this.last = undefined;
      if (!isStarted) this.logger.info('still starting', { waitsFor: this.options.waitsFor() });
      return;
    }
    const controllers = await Promise.all(this.targets().map(target => this.probe(target)));
    if (this.scheduler.isStopped || this.isStarted !== isStarted) return;
    const { clusterId } = this.shared.identity;
    const stranger = isStarted ? undefined : otherCluster(controllers, clusterId);
    if (stranger !== undefined) {
      const { metadataLogDir } = this.config;
      this.options.onFatal(
        new KafkaError(
          Errors.INCONSISTENT_CLUSTER_ID,
          `${metadataLogDir}/meta.properties says that this node is of cluster ${clusterId}, but ${stranger}: one of ` +
            'the two was formatted with another id than the rest of its cluster, or the addresses of the ' +
            'controllers in the configuration are those of another cluster',
        ),
      );
      return;
    }
    const { leaderId } = this.shared.quorum.leaderAndEpoch();
    const isCutOff = isOutOfReach(controllers, clusterId, leaderId);
    const hasMetadata = leaderId !== undefined && this.shared.loader.image().highestOffset >= 0;
    const step = hasMetadata && !isCutOff && !isStarted ? this.options.waitsFor() : undefined;
    const waitsFor = step ?? quorumText(controllers, clusterId, leaderId);
    const endOffset = this.shared.raft.logEndOffset();
    // An election or a first fetch gets the time between two looks.
    const isStuck = isCutOff || endOffset === this.last?.endOffset;
    this.last = { obstacle: isStuck ? waitsFor : undefined, endOffset };
    if (!isStarted) this.logger.warn('still starting', { waitsFor, controller: leaderId });
  }

  private targets(): ProbedController[] {
    const { nodeId, quorumBootstrapServers } = this.config;
    const { quorum } = this.shared;
    const voters = quorum.voterEndpoints();
    if (voters.length > 0) return voters.map(voter => ({ ...voter, isSelf: voter.id === nodeId }));
    const leader = quorum.leaderEndpoint();
    if (leader !== undefined) return [{ ...leader, isSelf: false }];
    return quorumBootstrapServers.map(server => ({ ...server, id: undefined, isSelf: false }));
  }

  private async probe(target: ProbedController): Promise<ProbedController> {
    if (target.isSelf) return target;
    const { host, port } = target;
    try {
      const { clusterId, errorCode } = await this.client.send(
        { host, port },
        DESCRIBE_CLUSTER,
        { endpointType: CONTROLLER_ENDPOINTS },
        { timeoutMs: PROBE_TIMEOUT_MS, maxVersion: ENDPOINT_TYPE_MAX_VERSION },
      );
      if (errorCode === Errors.MISMATCHED_ENDPOINT_TYPE) {
        return { ...target, problem: 'that is the listener of a broker, not of a controller' };
      }
      return { ...target, clusterId };
    } catch (error) {
      return { ...target, problem: problemOf(error) };
    }
  }
}

/** Returns the system's error code if there is one, since administrators search for it; else the message. */
function problemOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return /\bE(AI_)?[A-Z]{3,}\b/.exec(message)?.[0] ?? message;
}

function nameOf({ id, host, port }: ProbedController): string {
  return id === undefined ? `the controller at ${host}:${port}` : `controller ${id} at ${host}:${port}`;
}

/**
 * Describes why a node cannot find a quorum. `leaderId`: the leader, if one is known but its metadata has not arrived
 * yet.
 */
export function quorumText(
  controllers: readonly ProbedController[],
  clusterId: string,
  leaderId: number | undefined,
): string {
  if (leaderId !== undefined && !isOutOfReach(controllers, clusterId, leaderId))
    return `the metadata log of controller ${leaderId}, the leader, is being read`;
  if (controllers.length === 0) {
    return 'no quorum: neither the log nor the configuration names a controller; this node has to be added to a quorum';
  }
  const problems = controllers.flatMap(each => {
    if (each.problem !== undefined) return [`cannot reach ${nameOf(each)} (${each.problem})`];
    return isOfOtherCluster(each, clusterId)
      ? [`${nameOf(each)} is of another cluster, ${each.clusterId}`]
      : [];
  });
  const isBootstrap = controllers.every(({ id }) => id === undefined);
  const reachable = controllers.filter(each => isReachable(each, clusterId)).length;
  const needed = Math.floor(controllers.length / 2) + 1;
  const count = isBootstrap
    ? `${reachable} of ${controllers.length} bootstrap servers reachable`
    : `${reachable} of ${controllers.length} voters reachable; a quorum needs ${needed}`;
  if (problems.length === 0) return `no quorum: ${count}; they have not elected a leader yet`;
  if (leaderId !== undefined && reachable >= needed)
    return `controller ${leaderId} is the leader: ${problems.join(', ')}`;
  return `no quorum: ${problems.join(', ')}; ${count}`;
}

/** Whether this node cannot reach the leader, or too few controllers to have one. */
function isOutOfReach(
  controllers: readonly ProbedController[],
  clusterId: string,
  leaderId: number | undefined,
): boolean {
  const reachable = controllers.filter(each => isReachable(each, clusterId));
  const leader = controllers.find(({ id }) => id !== undefined && id === leaderId);
  if (leader !== undefined && !leader.isSelf) return !reachable.includes(leader);
  return reachable.length <= controllers.length / 2;
}

function isReachable(controller: ProbedController, clusterId: string): boolean {
  return controller.problem === undefined && !isOfOtherCluster(controller, clusterId);
}

/**
 * Returns an error text if a majority of the controllers belongs to the same other cluster. If only a few do, their
 * configuration is wrong, not that of this node.
 */
export function otherCluster(
  controllers: readonly ProbedController[],
  clusterId: string,
): string | undefined {
  const strangers = controllers.filter(each => isOfOtherCluster(each, clusterId));
  const majority = Math.floor(controllers.length / 2) + 1;
  for (const [other, members] of Map.groupBy(strangers, each => each.clusterId)) {
    if (members.length < majority) continue;
    return `${members.map(nameOf).join(' and ')} ${members.length === 1 ? 'is' : 'are'} of cluster ${other}`;
  }
  return undefined;
}

function isOfOtherCluster({ clusterId }: ProbedController, own: string): boolean {
  return clusterId !== undefined && clusterId !== '' && clusterId !== own;
}

import { groupBy } from '../../common/base/collections/lists.ts';
import type { Logger } from '../../common/base/logger.ts';
import { NetworkClient } from '../../common/client/connection/network-client.ts';
import { SaslLogin } from '../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import {
  DescribeClusterRequest,
  DescribeClusterResponse,
} from '../../common/protocol/messages/60-describe-cluster.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { Scheduler } from '../../common/runtime/scheduler.ts';
import type { SharedServer } from './shared-server.ts';

export interface StartupWatchOptions {
  /** Returns a description of the event that the broker is waiting for; `undefined` if there is none. */
  readonly waitsFor: () => string | undefined;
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
const PROBE_TIMEOUT_MS = 1_500;
const CONTROLLER_ENDPOINTS = 2;
const ENDPOINT_TYPE_MAX_VERSION = 1;

const DESCRIBE_CLUSTER = { request: DescribeClusterRequest, response: DescribeClusterResponse };

/**
 * Logs every few seconds what the start of a node is waiting for. If that is the quorum, it connects to each controller
 * to find out which ones are missing, and whether they belong to another cluster.
 */
export class StartupWatch {
  private readonly scheduler: Scheduler;
  private readonly logger: Logger;
  private readonly config: KafkaConfig;
  private readonly shared: SharedServer;
  private readonly options: StartupWatchOptions;
  private readonly client: NetworkClient;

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
      return PERIOD_MS;
    });
  }

  close(): void {
    this.scheduler.shutdown();
    this.client.close();
  }

  private async look(): Promise<void> {
    const waitsFor = this.options.waitsFor();
    const { leaderId } = this.shared.quorum.leaderAndEpoch();
    if (leaderId !== undefined && this.shared.loader.image().highestOffset >= 0) {
      this.logger.warn('still starting', { waitsFor, controller: leaderId });
      return;
    }
    const controllers = await Promise.all(this.targets().map(target => this.probe(target)));
    if (this.scheduler.isStopped) return;
    const { clusterId } = this.shared.identity;
    const stranger = otherCluster(controllers, clusterId);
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
    this.logger.warn('still starting', { waitsFor: quorumText(controllers, clusterId, leaderId) });
  }

  private targets(): ProbedController[] {
    const { nodeId, quorumBootstrapServers } = this.config;
    const voters = this.shared.quorum.voterEndpoints();
    if (voters.length > 0) return voters.map(voter => ({ ...voter, isSelf: voter.id === nodeId }));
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
  return /\bE[A-Z]{3,}\b/.exec(message)?.[0] ?? message;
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
  if (leaderId !== undefined) return `the metadata log of controller ${leaderId}, the leader, is being read`;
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
  const reachable = controllers.filter(
    each => each.problem === undefined && !isOfOtherCluster(each, clusterId),
  ).length;
  const needed = Math.floor(controllers.length / 2) + 1;
  const count = isBootstrap
    ? `${reachable} of ${controllers.length} bootstrap servers reachable`
    : `${reachable} of ${controllers.length} voters reachable; a quorum needs ${needed}`;
  if (problems.length === 0) return `no quorum: ${count}; they have not elected a leader yet`;
  return `no quorum: ${problems.join(', ')}; ${count}`;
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
  for (const [other, members] of groupBy(strangers, each => each.clusterId)) {
    if (members.length < majority) continue;
    return `${members.map(nameOf).join(' and ')} ${members.length === 1 ? 'is' : 'are'} of cluster ${other}`;
  }
  return undefined;
}

function isOfOtherCluster({ clusterId }: ProbedController, own: string): boolean {
  return clusterId !== undefined && clusterId !== '' && clusterId !== own;
}

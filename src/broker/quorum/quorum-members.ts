import { type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Clock } from '../../common/runtime/runtime.ts';
import type { LeaderAndEpoch } from '../raft/raft-client.ts';
import type { RaftDriver } from '../raft/driver/raft-driver.ts';
import type { QuorumStatus } from '../raft/core/ready.ts';
import { type ReplicaKey, type VoterEndpoint, VoterSet, voterNode } from '../raft/voter-set.ts';
import type { ControllerEndpoint, QuorumAccess } from './quorum-access.ts';
import type { NodeEndpoint } from './raft-network-messages.ts';

/** The id of the first address in `controller.quorum.bootstrap.servers`. The next ones are lower, as in Kafka. */
const FIRST_BOOTSTRAP_ID = -2;
/** The most addresses of other nodes that are remembered from the messages of peers. */
const LEARNED_MAX = 64;

/**
 * The members of the metadata quorum, their addresses, and the leader. The address of the leader comes from its own
 * messages in this epoch, that of another voter from the voter set or the configuration, and any other from the
 * messages of peers.
 */
export class QuorumMembers implements QuorumAccess {
  /** The ids of the addresses in `controller.quorum.bootstrap.servers`. */
  readonly bootstrapIds: readonly number[];
  /** The voters in `controller.quorum.voters`. */
  readonly staticVoters: VoterSet;
  readonly self: ReplicaKey;
  readonly clusterId: Uuid;
  /** The first of `controller.listener.names`, in upper case. */
  readonly listenerName: string;
  /** The nodes that did not answer the last request, and have not fetched since. */
  readonly unreachable = new Set<number>();

  /** When a leader has last served a fetch of this node. Monotonic clock, ms. */
  followedMs = Number.NEGATIVE_INFINITY;

  private readonly clock: Clock;
  /** See {@link heardMs}. */
  private readonly heard = new Map<number, number>();
  private attached: RaftDriver | undefined;
  private endpoints: readonly VoterEndpoint[] = [];
  private readonly learned = new Map<number, HostAndPort>();
  /** The endpoint of the leader, from its own messages or those of its followers. */
  private leaderAt: (ControllerEndpoint & { readonly epoch: number }) | undefined;
  private readonly leaderListeners = new Set<() => void>();

  constructor(
    clock: Clock,
    config: KafkaConfig,
    ids: { readonly clusterId: Uuid; readonly directoryId: Uuid },
  ) {
    this.clock = clock;
    this.clusterId = ids.clusterId;
    this.self = { id: config.nodeId, directoryId: ids.directoryId };
    this.listenerName = config.controllerListenerNames[0] ?? '';
    this.bootstrapIds = config.quorumBootstrapServers.map((_, index) => FIRST_BOOTSTRAP_ID - index);
    this.staticVoters = new VoterSet(
      config.quorumVoters.map(({ nodeId, host, port }) =>
        voterNode(nodeId, ZERO_UUID, [{ name: this.listenerName, host, port }]),
      ),
    );
  }

  /**
   * Sets the driver and the endpoints of this node: the advertised controller listeners with the ports in use. A node
   * without a controller has none.
   */
  attach(driver: RaftDriver, endpoints: readonly VoterEndpoint[]): void {
    this.attached = driver;
    this.endpoints = endpoints;
    driver.watchLeader(() => this.tellLeader());
  }

  /** The Raft driver; `undefined` before {@link attach}. */
  get driver(): RaftDriver | undefined {
    return this.attached;
  }

  /** Returns the driver. Throws `KafkaError` if it has not started yet, since requests can arrive before that. */
  started(): RaftDriver {
    if (this.attached?.hasStarted !== true) {
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'this node has not joined the metadata quorum yet');
    }
    return this.attached;
  }

  /** Throws INCONSISTENT_CLUSTER_ID if a peer belongs to another cluster. */
  checkCluster(clusterId: string | null): void {
    if (clusterId === null || clusterId === this.clusterId) return;
    throw new KafkaError(
      Errors.INCONSISTENT_CLUSTER_ID,
      `this node belongs to the cluster ${this.clusterId}`,
    );
  }

  // Signs of life.

  /** A node has fetched from this one under its id. */
  onFetchedBy(id: number): void {
    // A leader sends nothing to a voter that fetches, so no answer would show that the voter is back.
    this.unreachable.delete(id);
    if (this.voters.get(id) !== undefined) this.heard.set(id, this.clock.monotonicMs());
  }

  /** A leader has served a fetch of this node. */
  onServedBy(leaderId: number): void {
    this.followedMs = this.clock.monotonicMs();
    if (this.voters.get(leaderId) !== undefined) this.heard.set(leaderId, this.followedMs);
  }

  /** When a process has last acted as this voter towards this node, as its follower or leader. Monotonic clock, ms. */
  heardMs(voterId: number): number | undefined {
    return this.heard.get(voterId);
  }

  // Implementation of QuorumAccess.

  leaderAndEpoch(): LeaderAndEpoch {
    return this.attached?.hasStarted === true
      ? this.attached.leaderAndEpoch()
      : { leaderId: undefined, epoch: 0 };
  }

  leaderEndpoint(): ControllerEndpoint | undefined {
    const { leaderId } = this.leaderAndEpoch();
    return leaderId === undefined ? undefined : this.endpointOf(leaderId);
  }

  voterEndpoints(): readonly ControllerEndpoint[] {
    return this.voters.ids.flatMap(id => this.endpointOf(id) ?? []);
  }

  isMajorityUnreachable(): boolean {
    const { voters, unreachable } = this;
    return voters.size > 0 && voters.ids.filter(id => !unreachable.has(id)).length < voters.majority;
  }

  onLeaderChange(listener: () => void): () => void {
    this.leaderListeners.add(listener);
    return () => this.leaderListeners.delete(listener);
  }

  status(): QuorumStatus {
    return this.started().status();
  }

  private get voters(): VoterSet {
    return this.attached?.hasStarted === true ? this.attached.voters : this.staticVoters;
  }

  private tellLeader(): void {
    for (const listener of [...this.leaderListeners]) listener();
  }

  // Endpoints.

  /** The endpoint of a node's controller listener; `undefined` if it is unknown. */
  endpointOf(id: number): ControllerEndpoint | undefined {
    const own = id === this.self.id ? this.ownEndpoint : undefined;
    const { leaderAt } = this;
    const saidByLeader = leaderAt?.id === id && leaderAt.epoch === this.leaderAndEpoch().epoch;
    const address =
      own ??
      (saidByLeader ? leaderAt : undefined) ??
      this.listenerOf(this.voters.get(id)?.endpoints ?? []) ??
      this.staticVoters.get(id)?.endpoints[0] ??
      this.learned.get(id);
    return address === undefined ? undefined : { id, host: address.host, port: address.port };
  }

  /** Selects the listener that members of the quorum use: the first of `controller.listener.names`. */
  listenerOf(endpoints: readonly VoterEndpoint[]): VoterEndpoint | undefined {
    return endpoints.find(({ name }) => name.toUpperCase() === this.listenerName);
  }

  /**
   * Returns the endpoint of a node at one of its controller listeners, or `undefined` if it is unknown. While the
   * cluster changes to another listener, some nodes still use the previous one.
   */
  endpointAt(id: number, listenerName: string): HostAndPort | undefined {
    if (listenerName === this.listenerName) return this.endpointOf(id);
    const endpoints = id === this.self.id ? this.endpoints : (this.voters.get(id)?.endpoints ?? []);
    return endpoints.find(({ name }) => name.toUpperCase() === listenerName);
  }

  /** The endpoints of all controller listeners of this node. */
  get ownEndpoints(): readonly VoterEndpoint[] {
    return this.endpoints;
  }

  /** The endpoint at which other members of the quorum reach this node. */
  get ownEndpoint(): VoterEndpoint | undefined {
    return this.listenerOf(this.endpoints);
  }

  /** The endpoint of this node in the voter set of the log; `undefined` if the voters are configuration. */
  get listedEndpoint(): VoterEndpoint | undefined {
    const listed = this.voters.get(this.self.id);
    return listed?.directoryId === this.self.directoryId ? this.listenerOf(listed.endpoints) : undefined;
  }

  /** This node as an entry of the voter set, with its endpoints and supported versions. */
  get ownVoter() {
    return voterNode(this.self.id, this.self.directoryId, this.endpoints);
  }

  /** Stores the endpoints of nodes and the leader of `epoch`, as received from a peer. */
  learn(leaderId: number | undefined, epoch: number, nodes: readonly NodeEndpoint[]): void {
    for (const { nodeId, host, port } of nodes) {
      if (nodeId < 0 || host === '' || port === 0) continue;
      this.learned.delete(nodeId);
      if (this.learned.size >= LEARNED_MAX) this.learned.delete(this.learned.keys().next().value!);
      this.learned.set(nodeId, { host, port });
      if (nodeId !== leaderId || epoch < (this.leaderAt?.epoch ?? 0)) continue;
      const { leaderAt } = this;
      const isNew =
        leaderAt?.id !== nodeId ||
        leaderAt.host !== host ||
        leaderAt.port !== port ||
        leaderAt.epoch !== epoch;
      this.leaderAt = { id: nodeId, host, port, epoch };
      const current = this.leaderAndEpoch();
      if (isNew && current.leaderId === nodeId && current.epoch === epoch) this.tellLeader();
    }
  }
}

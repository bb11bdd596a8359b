import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import { type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import { SOFTWARE } from '../../common/client/connection/client-connection.ts';
import type { NetworkClient } from '../../common/client/connection/network-client.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { FeatureName } from '../metadata/features.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { Api } from '../../common/protocol/api.ts';
import { errorName, Errors, KafkaError, invalidRequest } from '../../common/protocol/errors.ts';
import { API_VERSIONS } from '../../common/protocol/messages/18-api-versions.ts';
import type {
  DescribeQuorumRequest,
  DescribeQuorumResponse,
} from '../../common/protocol/messages/55-describe-quorum.ts';
import {
  ADD_RAFT_VOTER,
  type AddRaftVoterRequest,
  type AddRaftVoterResponse,
} from '../../common/protocol/messages/80-add-raft-voter.ts';
import {
  REMOVE_RAFT_VOTER,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse,
} from '../../common/protocol/messages/81-remove-raft-voter.ts';
import {
  UPDATE_RAFT_VOTER,
  type UpdateRaftVoterRequest,
  type UpdateRaftVoterResponse,
} from '../../common/protocol/messages/82-update-raft-voter.ts';
import type { Input, Message } from '../../common/protocol/schema.ts';
import type { RaftDriver } from '../raft/driver/raft-driver.ts';
import type { ReplicaStatus } from '../raft/core/ready.ts';
import { type VoterEndpoint, type VoterNode, VoterSet, voterNode } from '../raft/voter-set.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import { sleep } from '../../common/runtime/waits.ts';
import type { ControllerEndpoint } from './quorum-access.ts';
import type { QuorumMembers } from './quorum-members.ts';
import { VoterPast } from './voter-past.ts';

type Answer<Response> = Promise<Input<Response>>;

const LOG_PERIOD_MS = 30_000;
/** The time without a leader after which that is logged. */
const LEADERLESS_MS = 5_000;
/** The longest time for a change of the voters, independent of the timeout in its request. */
const CHANGE_MAX_MS = 10 * 60_000;
/** The pause before a new voter that did not answer is asked again. */
const ASK_AGAIN_MS = 200;
const KRAFT_VERSION_WITH_VOTERS = 1;

/**
 * Manages the membership of the metadata quorum. Answers DescribeQuorum, AddRaftVoter, RemoveRaftVoter and
 * UpdateRaftVoter (KIP-853). It also checks this node's own entry periodically, once per
 * `controller.quorum.fetch.timeout.ms`: corrects it in the voter set, adds this node if
 * `controller.quorum.auto.join.enable` is set and its disk has never been a voter, and logs a missing leader.
 */
export class QuorumMembership {
  private readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  private readonly members: QuorumMembers;
  private readonly client: NetworkClient;
  private readonly isController: boolean;
  private readonly joins: boolean;
  private readonly past: VoterPast;
  private hasLoggedRemoval = false;
  private readonly periodMs: number;
  private readonly requestTimeoutMs: number;
  private timer: Timer | undefined;
  private busy = false;
  private leaderlessSinceMs: number | undefined;
  /** The epoch whose leader has the current data of this voter. Used while the voters come from the configuration. */
  private reportedEpoch = -1;
  /** The data that other voters have reported. An upgrade of `kraft.version` turns them into records. */
  private readonly reported = new Map<number, VoterNode>();

  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    members: QuorumMembers,
    client: NetworkClient,
  ) {
    this.runtime = runtime;
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.members = members;
    this.client = client;
    this.isController = config.processRoles.has('controller');
    this.joins = this.isController && config.boolean('controller.quorum.auto.join.enable');
    this.past = new VoterPast(runtime.disk, config.metadataLogDir, members.self.directoryId);
    this.periodMs = config.int('controller.quorum.fetch.timeout.ms');
    this.requestTimeoutMs = config.int('controller.quorum.request.timeout.ms');
  }

  start(): void {
    this.timer = this.runtime.timers.after(this.periodMs, () => {
      this.start();
      this.maintain();
    });
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  // The membership of this node.

  private maintain(): void {
    const { driver } = this.members;
    if (driver?.isRunning !== true || this.busy) return;
    const { leaderId, epoch } = driver.leaderAndEpoch();
    const { clock } = this.runtime;
    if (leaderId === undefined) {
      this.leaderlessSinceMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - this.leaderlessSinceMs >= LEADERLESS_MS) this.logLeaderless(driver);
      return;
    }
    this.leaderlessSinceMs = undefined;
    const task = this.isController ? this.dueTask(driver, leaderId, epoch) : undefined;
    if (task === undefined) return;
    this.busy = true;
    task().then(
      () => {
        this.busy = false;
      },
      (error: unknown) => {
        this.busy = false;
        this.logger.warn('membership', 'could not update the entry of this node in the voter set yet', {
          reason: error instanceof Error ? error.message : String(error),
        });
      },
    );
  }

  private logLeaderless(driver: RaftDriver): void {
    const { voters } = driver;
    const known = this.members.voterEndpoints();
    this.logger.warn(
      'leaderless',
      voters.size === 0
        ? 'no leader of the metadata quorum has been found: none of controller.quorum.bootstrap.servers names one'
        : 'the metadata quorum has no leader: more of its voters must run and reach each other',
      {
        voters: voters.ids.map(id => addressText(id, known)),
        needed: voters.majority,
      },
    );
  }

  private dueTask(driver: RaftDriver, leaderId: number, epoch: number): (() => Promise<void>) | undefined {
    const { self, ownVoter } = this.members;
    const leads = leaderId === self.id;
    const listed = driver.voters.get(self.id);
    // A copy of the voter must not give the voter its own address.
    if (driver.isVoter && !driver.isConfirmed) return undefined;
    if (driver.kraftVersion < KRAFT_VERSION_WITH_VOTERS) {
      if (!driver.isVoter || this.reportedEpoch === epoch || leads) return undefined;
      return () => this.reportOwnVoter(epoch);
    }
    const mayJoin = this.joins && !this.hasBeenVoter(driver);
    if (driver.isVoter) {
      if (listed === undefined || sameVoter(listed, ownVoter)) return undefined;
      if (!leads) return () => this.reportOwnVoter(epoch);
      return () => driver.updateVoter(ownVoter, { timeoutMs: this.requestTimeoutMs, ackWhenCommitted: true });
    }
    if (!mayJoin || leads) return undefined;
    // An entry with this node's id and another directory id is from before its disk was replaced. Remove it first.
    return listed === undefined ? () => this.join(ownVoter) : () => this.leave(listed);
  }

  /** Only a committed voter set counts: a new leader may undo an addition, and the node must then join again. */
  private hasBeenVoter(driver: RaftDriver): boolean {
    try {
      if (driver.hasCommittedVoter(this.members.self)) this.past.noteVoter();
      if (!this.past.hasBeenVoter()) return false;
    } catch (error) {
      this.logger.warn('past', 'could not read or store whether this node has been a voter', {
        reason: String(error),
      });
      return true;
    }
    if (!driver.isVoter && !this.hasLoggedRemoval) {
      const text =
        "this node was removed from the voters, and does not join by itself: 'odradek quorum add' adds it";
      this.logger.warn('removed', text, {});
    }
    this.hasLoggedRemoval = !driver.isVoter;
    return true;
  }

  private async reportOwnVoter(epoch: number): Promise<void> {
    const { ownVoter, clusterId } = this.members;
    const { errorCode } = await this.askLeader(UPDATE_RAFT_VOTER, {
      clusterId,
      currentLeaderEpoch: epoch,
      voterId: ownVoter.id,
      voterDirectoryId: ownVoter.directoryId,
      listeners: ownVoter.endpoints,
      kRaftVersionFeature: {
        minSupportedVersion: ownVoter.minKRaftVersion,
        maxSupportedVersion: ownVoter.maxKRaftVersion,
      },
    });
    throwIfRefused(errorCode, null);
    this.reportedEpoch = epoch;
  }

  private async join({ id, directoryId, endpoints }: VoterNode): Promise<void> {
    const { errorCode, errorMessage } = await this.askLeader(ADD_RAFT_VOTER, version => ({
      clusterId: this.members.clusterId,
      timeoutMs: this.requestTimeoutMs,
      voterId: id,
      voterDirectoryId: directoryId,
      listeners: endpoints,
      ...(version >= 1 ? { ackWhenCommitted: false } : {}),
    }));
    if (errorCode !== Errors.DUPLICATE_VOTER) throwIfRefused(errorCode, errorMessage);
  }

  private async leave({ id, directoryId }: VoterNode): Promise<void> {
    const { errorCode, errorMessage } = await this.askLeader(REMOVE_RAFT_VOTER, {
      clusterId: this.members.clusterId,
      voterId: id,
      voterDirectoryId: directoryId,
    });
    if (errorCode !== Errors.VOTER_NOT_FOUND) throwIfRefused(errorCode, errorMessage);
  }

  private async askLeader<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
  ) {
    const leader = this.members.leaderEndpoint();
    if (leader === undefined) {
      throw new KafkaError(Errors.NETWORK_EXCEPTION, 'the address of the leader is not known');
    }
    const answer = await this.client.send(leader, api, body, { timeoutMs: this.requestTimeoutMs });
    if ('errorCode' in answer && answer.errorCode === Errors.NOT_LEADER_OR_FOLLOWER)
      this.client.doubt(leader);
    return answer;
  }

  // Requests of other nodes.

  describeQuorum(request: DescribeQuorumRequest, apiVersion: number): Input<typeof DescribeQuorumResponse> {
    const driver = this.leadingDriver();
    const status = driver.status();
    const wallMs = this.runtime.clock.wallMs();
    const monotonicMs = this.runtime.clock.monotonicMs();
    const toWall = (ms: number): number => (ms < 0 ? -1 : Math.round(wallMs - (monotonicMs - ms)));
    const stateOf = (replica: ReplicaStatus) => ({
      replicaId: replica.id,
      ...(apiVersion >= 2 ? { replicaDirectoryId: replica.directoryId } : {}),
      logEndOffset: replica.logEndOffset,
      lastFetchTimestamp: toWall(replica.lastFetchMs),
      lastCaughtUpTimestamp: toWall(replica.lastCaughtUpMs),
    });
    const { voters } = status;
    const isOfMetadata = request.topics.some(({ topicName }) => topicName === InternalTopic.CLUSTER_METADATA);
    return {
      topics: request.topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => {
          if (topicName !== InternalTopic.CLUSTER_METADATA || partitionIndex !== 0) {
            return { partitionIndex, errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION };
          }
          return {
            partitionIndex,
            leaderId: status.leaderId ?? -1,
            leaderEpoch: status.epoch,
            highWatermark: status.highWatermark ?? -1,
            currentVoters: status.replicas.filter(replica => replica.isVoter).map(stateOf),
            observers: status.replicas.filter(replica => !replica.isVoter).map(stateOf),
          };
        }),
      })),
      ...(apiVersion >= 2 && isOfMetadata
        ? { nodes: voters.voters.map(({ id, endpoints }) => ({ nodeId: id, listeners: endpoints })) }
        : {}),
    };
  }

  async addRaftVoter(request: AddRaftVoterRequest): Answer<typeof AddRaftVoterResponse> {
    this.members.checkCluster(request.clusterId);
    this.leadingDriver();
    const { voterId, voterDirectoryId, listeners } = request;
    const endpoint = this.checkVoter(voterId, voterDirectoryId, listeners);
    const driver = this.changeableDriver();
    if (driver.voters.get(voterId) !== undefined) {
      throw new KafkaError(Errors.DUPLICATE_VOTER, `node ${voterId} is a voter already: remove it first`);
    }
    const timeoutMs = Math.max(1, Math.min(request.timeoutMs, CHANGE_MAX_MS));
    const begunMs = this.runtime.clock.monotonicMs();
    const [min, max] = await this.kraftVersionsOf(endpoint, timeoutMs);
    if (driver.kraftVersion < min || driver.kraftVersion > max) {
      throw invalidRequest(
        `node ${voterId} supports kraft.version ${min} to ${max}, the quorum is at ${driver.kraftVersion}`,
      );
    }
    const leftMs = Math.max(1, timeoutMs - (this.runtime.clock.monotonicMs() - begunMs));
    await driver.addVoter(voterNode(voterId, voterDirectoryId, copied(listeners), min, max), {
      timeoutMs: leftMs,
      ackWhenCommitted: request.ackWhenCommitted,
    });
    return { errorMessage: null };
  }

  async removeRaftVoter(request: RemoveRaftVoterRequest): Answer<typeof RemoveRaftVoterResponse> {
    this.members.checkCluster(request.clusterId);
    const driver = this.changeableDriver();
    const { voterId: id, voterDirectoryId: directoryId } = request;
    if (driver.voters.get(id)?.directoryId !== directoryId) {
      throw new KafkaError(Errors.VOTER_NOT_FOUND, `no voter has id ${id} and directory id ${directoryId}`);
    }
    if (driver.voters.size === 1) {
      throw invalidRequest(`node ${id} is the only voter: add another one first`);
    }
    await driver.removeVoter(
      { id, directoryId },
      { timeoutMs: this.requestTimeoutMs, ackWhenCommitted: true },
    );
    return {};
  }

  async updateRaftVoter(request: UpdateRaftVoterRequest): Answer<typeof UpdateRaftVoterResponse> {
    const currentLeader = this.currentLeader();
    try {
      await this.applyUpdate(request);
      return { ...currentLeader };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return { errorCode: error.code, ...this.currentLeader() };
    }
  }

  private async applyUpdate(request: UpdateRaftVoterRequest): Promise<void> {
    this.members.checkCluster(request.clusterId);
    const driver = this.leadingDriver();
    const { epoch } = driver.leaderAndEpoch();
    if (request.currentLeaderEpoch !== epoch) {
      const older = request.currentLeaderEpoch < epoch;
      throw new KafkaError(older ? Errors.FENCED_LEADER_EPOCH : Errors.UNKNOWN_LEADER_EPOCH);
    }
    const { voterId, voterDirectoryId, listeners, kRaftVersionFeature } = request;
    this.checkVoter(voterId, voterDirectoryId, listeners);
    const { minSupportedVersion: min, maxSupportedVersion: max } = kRaftVersionFeature;
    const voter = voterNode(voterId, voterDirectoryId, copied(listeners), min, max);
    if (driver.kraftVersion < KRAFT_VERSION_WITH_VOTERS) {
      if (driver.voters.get(voterId) === undefined) throw new KafkaError(Errors.VOTER_NOT_FOUND);
      this.reported.set(voterId, voter);
      return;
    }
    await driver.updateVoter(voter, { timeoutMs: this.requestTimeoutMs, ackWhenCommitted: true });
  }

  // kraft.version.

  /** The finalized level of `kraft.version`. */
  finalizedKRaftVersion(): number {
    return this.members.driver?.hasStarted === true ? this.members.driver.kraftVersion : 0;
  }

  /**
   * Raises `kraft.version` to 1: writes the voters of the configuration as records, with the directory ids and
   * endpoints that they have reported. The records are appended when it returns. Throws INVALID_UPDATE_VERSION.
   */
  upgradeKRaftVersion(level: number, validateOnly: boolean): void {
    const driver = this.leadingDriver();
    const { kraftVersion, voters } = driver;
    const refuse = (why: string): never => {
      throw new KafkaError(Errors.INVALID_UPDATE_VERSION, why);
    };
    if (level === kraftVersion) return;
    if (level < kraftVersion) refuse(`kraft.version cannot go down from ${kraftVersion} to ${level}`);
    if (level > KRAFT_VERSION_WITH_VOTERS) refuse(`kraft.version ${level} is not known to this node`);
    const { self, ownVoter } = this.members;
    const upgraded = voters.ids.map(id => (id === self.id ? ownVoter : this.reported.get(id)));
    const missing = voters.ids.filter((_, index) => upgraded[index] === undefined);
    if (missing.length > 0) {
      refuse(
        `the voters ${missing.join(', ')} have not said yet whether they support kraft.version ${level}`,
      );
    }
    const known = upgraded.filter(voter => voter !== undefined);
    for (const { id, minKRaftVersion: min, maxKRaftVersion: max } of known) {
      if (level < min || level > max) refuse(`voter ${id} supports kraft.version ${min} to ${max}`);
    }
    if (validateOnly) return;
    const refused = driver.upgradeVoters(new VoterSet(known), level);
    if (refused !== undefined) throw new KafkaError(refused, 'the quorum cannot be upgraded now: try again');
  }

  // Checks.

  private leadingDriver(): RaftDriver {
    const driver = this.members.started();
    if (!driver.isRunning || driver.leaderAndEpoch().leaderId !== this.members.self.id) {
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'this node does not lead the metadata quorum');
    }
    return driver;
  }

  /** Returns the driver if this node leads. Throws UNSUPPORTED_VERSION while the voters come from the configuration. */
  private changeableDriver(): RaftDriver {
    const driver = this.leadingDriver();
    if (driver.kraftVersion < KRAFT_VERSION_WITH_VOTERS) {
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        'the voters are given by controller.quorum.voters (kraft.version 0): raise kraft.version to 1 to change them',
      );
    }
    return driver;
  }

  /**
   * Checks the data of a new voter. Returns the endpoint at which the members of the quorum will reach it. Throws
   * INVALID_REQUEST.
   */
  private checkVoter(id: number, directoryId: Uuid, listeners: readonly VoterEndpoint[]): VoterEndpoint {
    if (id < 0 || directoryId === ZERO_UUID) {
      throw invalidRequest('a voter has a node id and the id of its metadata directory');
    }
    const endpoint = this.members.listenerOf(listeners);
    if (endpoint === undefined || endpoint.host === '' || endpoint.port === 0) {
      throw invalidRequest(
        `node ${id} names no address for the listener ${this.members.listenerName}, which the voters use`,
      );
    }
    return endpoint;
  }

  /**
   * Returns the lowest and the highest `kraft.version` that a new voter supports. Asks it repeatedly until the timeout,
   * since it may still be starting.
   */
  private async kraftVersionsOf(to: VoterEndpoint, timeoutMs: number): Promise<[number, number]> {
    const { clock, timers } = this.runtime;
    const endMs = clock.monotonicMs() + timeoutMs;
    for (;;) {
      try {
        const leftMs = Math.max(1, endMs - clock.monotonicMs());
        const response = await this.client.send(to, API_VERSIONS, SOFTWARE, { timeoutMs: leftMs });
        throwIfRefused(response.errorCode, null);
        const feature = response.supportedFeatures.find(({ name }) => name === FeatureName.KRAFT_VERSION);
        return feature === undefined ? [0, 0] : [feature.minVersion, feature.maxVersion];
      } catch (error) {
        if (clock.monotonicMs() + ASK_AGAIN_MS >= endMs) {
          const reason = error instanceof Error ? error.message : String(error);
          throw new KafkaError(
            Errors.REQUEST_TIMED_OUT,
            `the new voter cannot be asked what it supports: ${reason}`,
          );
        }
        await sleep(timers, ASK_AGAIN_MS);
      }
    }
  }

  private currentLeader() {
    const { leaderId, epoch } = this.members.leaderAndEpoch();
    if (leaderId === undefined) return {};
    const { host, port } = this.members.endpointOf(leaderId) ?? { host: '', port: 0 };
    return { currentLeader: { leaderId, leaderEpoch: epoch, host, port } };
  }
}

/** Copies endpoints out of a request, because the voter set keeps them. */
function copied(endpoints: readonly VoterEndpoint[]): VoterEndpoint[] {
  return endpoints.map(({ name, host, port }) => ({ name, host, port }));
}

function sameVoter(a: VoterNode, b: VoterNode): boolean {
  return (
    a.minKRaftVersion === b.minKRaftVersion &&
    a.maxKRaftVersion === b.maxKRaftVersion &&
    a.endpoints.length === b.endpoints.length &&
    a.endpoints.every(endpoint =>
      b.endpoints.some(
        ({ name, host, port }) => name === endpoint.name && host === endpoint.host && port === endpoint.port,
      ),
    )
  );
}

function throwIfRefused(errorCode: number, message: string | null): void {
  if (errorCode !== Errors.NONE) throw new KafkaError(errorCode, message ?? errorName(errorCode));
}

function addressText(id: number, known: readonly ControllerEndpoint[]): string {
  const endpoint = known.find(each => each.id === id);
  return endpoint === undefined ? `${id}` : `${id}@${endpoint.host}:${endpoint.port}`;
}

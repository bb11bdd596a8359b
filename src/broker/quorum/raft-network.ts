import { Backoff } from '../../common/base/backoff.ts';
import type { LeaderEpoch, Offset } from '../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import { type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import { ClientTraffic } from '../../common/client/connection/client-connection.ts';
import { ConnectionRefusedError, NetworkClient } from '../../common/client/connection/network-client.ts';
import { SaslLogin } from '../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { errorName, Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { RaftDriver } from '../raft/driver/raft-driver.ts';
import type { RaftMessage, RaftRequest } from '../raft/core/raft-message.ts';
import type { RaftTransport } from '../raft/driver/raft-transport.ts';
import type { VoterEndpoint } from '../raft/voter-set.ts';
import type { Runtime, Timer, TlsSettings } from '../../common/runtime/runtime.ts';
import { BootstrapServers } from './bootstrap-servers.ts';
import { HistoryCheck, OtherHistoryError } from './history-check.ts';
import { QuorumMembers } from './quorum-members.ts';
import { QuorumMembership } from './quorum-membership.ts';
import { QuorumRequests } from './quorum-requests.ts';
import { exchangeOf, type Received, RefusedError } from './raft-network-messages.ts';
import { isSameAddress, VoterSearch } from './voter-search.ts';

/**
 * The space in a Fetch response for its first batch, which is returned whole even if it is larger than requested. Kafka
 * limits it to 8 MiB.
 */
const FRAME_SLACK_BYTES = 16 * 1024 * 1024;
const LOG_PERIOD_MS = 30_000;
/** The pause after a request that could not be sent. It grows with each failure in a row. */
const RECONNECT_BACKOFF = new Backoff(20, 200);

/**
 * The high watermark of the leader of `epoch`, at `timeMs` (monotonic clock) or later. The high watermark of a new leader
 * may be too low, until the first record of its epoch is committed.
 */
export interface CommitPoint {
  readonly timeMs: number;
  readonly epoch: LeaderEpoch;
  readonly highWatermark: Offset;
}

/**
 * Sends the messages of the Raft core as requests to the controller listeners of other nodes. {@link requests} handles
 * the requests of those nodes.
 *
 * Order of use: create the `RaftNetwork`; create a `RaftDriver` with it as `transport`, and with `bootstrapIds` and
 * `staticVoters` of {@link members}; bind the controller listener; call {@link attach} and `driver.start()`; serve
 * connections. To stop, call `driver.shutdown()`, which hands over the leadership through this network, then
 * {@link close}.
 */
export class RaftNetwork implements RaftTransport {
  readonly members: QuorumMembers;
  readonly requests: QuorumRequests;
  readonly membership: QuorumMembership;
  readonly traffic = new ClientTraffic();
  /** The high watermark in the leader's latest answer to a fetch, with the time at which that fetch left. */
  lastCommitPoint: CommitPoint | undefined;

  private readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  /** The connections for all requests except fetches. */
  private readonly client: NetworkClient;
  /** The connections for fetches, which the leader can hold for a while. Other requests must not wait behind them. */
  private readonly fetchClient: NetworkClient;
  private readonly requestTimeoutMs: number;
  private readonly fetchMaxBytes: number;
  private readonly fetchSnapshotMaxBytes: number;
  /** The number of failures in a row, by node id. */
  private readonly failures = new Map<number, number>();
  private readonly backoffs = new Set<Timer>();
  private readonly history = new HistoryCheck({
    readFirstBatch: () => this.members.driver?.readFirstBatch(),
    fetch: (request, to) => this.exchange(request, to),
  });
  private readonly bootstrap: BootstrapServers;
  private readonly search: VoterSearch;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    ids: { readonly clusterId: Uuid; readonly directoryId: Uuid },
    tls?: () => TlsSettings,
  ) {
    this.runtime = runtime;
    const log = logger.child('raft');
    this.logger = new LimitedLogger(log, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.requestTimeoutMs = config.int('controller.quorum.request.timeout.ms');
    this.fetchMaxBytes = config.int('controller.quorum.fetch.max.bytes');
    this.fetchSnapshotMaxBytes = config.int('controller.quorum.fetch.snapshot.max.bytes');
    const options = {
      clientId: `raft-client-${config.nodeId}`,
      connectTimeoutMs: this.requestTimeoutMs,
      maxFrameBytes: Math.max(this.fetchMaxBytes, this.fetchSnapshotMaxBytes) + FRAME_SLACK_BYTES,
      tls,
      traffic: this.traffic,
      sasl: SaslLogin.at(runtime, log, config, config.controllerListenerNames[0]),
    };
    this.client = new NetworkClient(runtime, log, options);
    this.fetchClient = new NetworkClient(runtime, log, options);
    this.members = new QuorumMembers(runtime.clock, config, ids);
    this.bootstrap = new BootstrapServers(runtime, config.quorumBootstrapServers);
    this.search = new VoterSearch(this.bootstrap);
    this.requests = new QuorumRequests(this.members, this.logger);
    this.membership = new QuorumMembership(runtime, log, config, this.members, this.client);
  }

  /** See `QuorumMembers.attach`. */
  attach(driver: RaftDriver, endpoints: readonly VoterEndpoint[]): void {
    this.members.attach(driver, endpoints);
    this.membership.start();
  }

  /** Closes all connections. Pending requests are rejected. */
  close(): void {
    this.closed = true;
    this.membership.stop();
    this.client.close();
    this.fetchClient.close();
    for (const timer of this.backoffs) timer.cancel();
    this.backoffs.clear();
    this.requests.close();
  }

  send(message: RaftMessage, records: Buffer | undefined): void {
    switch (message.type) {
      case 'vote':
      case 'beginQuorumEpoch':
      case 'endQuorumEpoch':
      case 'fetch':
      case 'fetchSnapshot':
        this.sendRequest(message);
        return;
      default:
        this.requests.answer(message, records);
    }
  }

  private sendRequest(request: RaftRequest): void {
    const { members, search } = this;
    if (request.type === 'beginQuorumEpoch') search.end();
    const maySearch = request.type === 'vote' && request.voter.directoryId !== ZERO_UUID;
    const to =
      (maySearch ? search.addressOf(request.to) : undefined) ??
      this.bootstrap.next(members.bootstrapIds.indexOf(request.to)) ??
      members.endpointOf(request.to);
    if (to === undefined || this.closed) {
      this.failed(request, new KafkaError(Errors.NETWORK_EXCEPTION, 'its address is not known'), undefined);
      return;
    }
    const miss = (isOtherNode: boolean): void => {
      if (maySearch) search.miss(request.to, to, isOtherNode);
    };
    if (isSameAddress(to, members.ownEndpoint)) {
      // The address in `controller.quorum.bootstrap.servers` is that of this node.
      miss(true);
      this.failed(request, undefined, to);
      return;
    }
    const sentMs = this.runtime.clock.monotonicMs();
    this.exchange(request, to)
      .then(response => (request.type === 'fetch' ? this.history.admit(request, response, to) : response))
      .then(response => {
        const { error } = response.message;
        if (error === Errors.INVALID_VOTER_KEY) miss(true);
        else if (request.type === 'fetch' && error === Errors.NONE) {
          search.end();
          members.onServedBy(response.message.leaderId ?? request.to);
        }
        if (mayBeOtherNode(response.message)) this.clientFor(request).doubt(to);
        this.received(request, response);
        this.noteCommitPoint(response.message, sentMs);
      })
      .catch((error: unknown) => {
        if (!lacksPreVotes(error)) miss(false);
        if (error instanceof RefusedError) this.clientFor(request).doubt(to);
        this.failed(request, error, to);
      });
  }

  private exchange(request: RaftRequest, to: HostAndPort): Promise<Received> {
    const { fetchMaxBytes, fetchSnapshotMaxBytes } = this;
    const { clusterId, ownEndpoints: endpoints } = this.members;
    const sender = { clusterId, endpoints, fetchMaxBytes, fetchSnapshotMaxBytes };
    const exchange = exchangeOf(request, sender);
    return this.clientFor(request)
      .send(to, exchange.api, version => exchange.body(version), { timeoutMs: this.requestTimeoutMs })
      .then(response => exchange.received(response as never));
  }

  private clientFor({ type }: RaftRequest): NetworkClient {
    return type === 'fetch' || type === 'fetchSnapshot' ? this.fetchClient : this.client;
  }

  private received(request: RaftRequest, { message, records, endpoints }: Received): void {
    this.failures.delete(request.to);
    this.members.unreachable.delete(request.to);
    this.members.learn(message.leaderId, message.epoch, endpoints);
    this.members.driver?.receive(message, records);
  }

  private noteCommitPoint(message: RaftMessage, sentMs: number): void {
    if (message.type !== 'fetchResponse' || message.error !== Errors.NONE) return;
    const { epoch, highWatermark } = message;
    if (epoch === this.members.driver?.leaderAndEpoch().epoch)
      this.lastCommitPoint = { timeMs: sentMs, epoch, highWatermark };
  }

  /** Reports a failed request to the core after a pause, which grows with each failure in a row. */
  private failed(request: RaftRequest, error: unknown, to: HostAndPort | undefined): void {
    if (this.closed) return;
    const { from, correlationId, epoch } = request;
    this.history.distrust(request.to);
    if (request.type === 'vote' && lacksPreVotes(error)) {
      const answer = { error: Errors.UNSUPPORTED_VERSION, leaderId: undefined, epoch, voteGranted: false };
      this.members.driver?.receive(
        { type: 'voteResponse', from: request.to, to: from, correlationId, ...answer },
        undefined,
      );
      return;
    }
    if (error !== undefined) this.logFailure(request, error, to);
    const failures = this.failures.get(request.to) ?? 0;
    this.failures.set(request.to, failures + 1);
    this.members.unreachable.add(request.to);
    const timer = this.runtime.timers.after(RECONNECT_BACKOFF.delayMs(failures), () => {
      this.backoffs.delete(timer);
      this.members.driver?.requestFailed(request.to, correlationId, error instanceof ConnectionRefusedError);
    });
    this.backoffs.add(timer);
  }

  private logFailure(request: RaftRequest, error: unknown, to: HostAndPort | undefined): void {
    const where = { ...(request.to < 0 ? {} : { id: request.to }), ...to };
    if (error instanceof RefusedError && error.code === Errors.INCONSISTENT_CLUSTER_ID) {
      this.logger.error(
        `cluster ${request.to}`,
        'a node that this configuration names belongs to another cluster: correct controller.quorum.voters or ' +
          'controller.quorum.bootstrap.servers, or format the storage of one of the two with the cluster id of the other',
        { ...where, ownClusterId: this.members.clusterId },
      );
      return;
    }
    if (error instanceof OtherHistoryError) {
      this.logger.error(
        `history ${request.to}`,
        'a controller has begun the cluster anew with the same id, so this node keeps its data and does not follow. Stop ' +
          'that controller, and mount its volume if it has one. To begin anew, empty the directories of all nodes',
        where,
      );
      return;
    }
    const reason =
      error instanceof RefusedError
        ? errorName(error.code)
        : error instanceof Error
          ? error.message
          : String(error);
    this.logger.warn(
      `unreachable ${request.to}`,
      'a member of the metadata quorum does not answer; this node keeps asking',
      { ...where, request: request.type, reason },
    );
  }
}

/** Whether a node that was not meant would give this answer: it is another voter, or it does not lead. */
function mayBeOtherNode({ error }: Received['message']): boolean {
  return error === Errors.INVALID_VOTER_KEY || error === Errors.NOT_LEADER_OR_FOLLOWER;
}

function lacksPreVotes(error: unknown): boolean {
  return error instanceof KafkaError && error.code === Errors.UNSUPPORTED_VERSION;
}

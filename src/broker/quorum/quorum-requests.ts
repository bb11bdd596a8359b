import type { LimitedLogger } from '../../common/base/logger.ts';
import { METADATA_TOPIC_ID, type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { Errors, invalidRequest, KafkaError } from '../../common/protocol/errors.ts';
import type { FetchRequest, FetchResponse } from '../../common/protocol/messages/01-fetch.ts';
import type { VoteRequest, VoteResponse } from '../../common/protocol/messages/52-vote.ts';
import type {
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse,
} from '../../common/protocol/messages/53-begin-quorum-epoch.ts';
import type {
  EndQuorumEpochRequest,
  EndQuorumEpochResponse,
} from '../../common/protocol/messages/54-end-quorum-epoch.ts';
import type {
  FetchSnapshotRequest,
  FetchSnapshotResponse,
} from '../../common/protocol/messages/59-fetch-snapshot.ts';
import type { Input } from '../../common/protocol/schema.ts';
import type { RaftRequest, RaftResponse } from '../raft/core/raft-message.ts';
import type { ReplicaKey } from '../raft/voter-set.ts';
import type { QuorumMembers } from './quorum-members.ts';
import { inMetadataTopic, type NodeEndpoint, snapshotIdFields } from './raft-network-messages.ts';

/** The properties of a request from another node, beside its body. */
export interface PeerRequest {
  readonly apiVersion: number;
  readonly listenerName: string;
  readonly clientAddress: string;
  /** Calls `callback` if the connection closes before the request is answered. */
  onClose(callback: () => void): void;
}

type Answer<Response> = Promise<Input<Response>>;

/** An answer of the Raft core that has to be sent. */
interface Reply<Response extends RaftResponse = RaftResponse> {
  readonly message: Response;
  readonly records: Buffer | undefined;
}

/** A request for the Raft core, before it gets a correlation id. */
type Incoming = RaftRequest extends infer R
  ? R extends RaftRequest
    ? Omit<R, 'to' | 'correlationId'>
    : never
  : never;

type ReplyTo<Request extends Incoming> = Reply<Extract<RaftResponse, { type: `${Request['type']}Response` }>>;

const METADATA_TOPIC = InternalTopic.CLUSTER_METADATA;
/** The longest time for which a Fetch is held, independent of its own `maxWaitMs`. */
const MAX_WAIT_MS = 60_000;
/** The versions from which the responses contain the leader's endpoint. */
const VOTE_ENDPOINTS_VERSION = 1;
const FETCH_ENDPOINTS_VERSION = 16;
const FETCH_SNAPSHOT_ENDPOINTS_VERSION = 1;

/**
 * Handles the requests of other members of the metadata quorum. Passes them to the Raft core as messages, and converts
 * its answers to responses.
 */
export class QuorumRequests {
  private readonly members: QuorumMembers;
  private readonly logger: LimitedLogger;
  /** The requests that wait for an answer of the core, by correlation id. */
  private readonly pending = new Map<number, (reply: Reply | undefined) => void>();
  private nextIncoming = 0;
  private closed = false;

  constructor(members: QuorumMembers, logger: LimitedLogger) {
    this.members = members;
    this.logger = logger;
  }

  /** Stops answering. Pending requests are rejected. */
  close(): void {
    this.closed = true;
    const { pending } = this;
    for (const [correlationId, reply] of [...pending]) {
      pending.delete(correlationId);
      reply(undefined);
    }
  }

  /** Called by the core with the answer to a request. */
  answer(message: RaftResponse, records: Buffer | undefined): void {
    const reply = this.pending.get(message.correlationId);
    this.pending.delete(message.correlationId);
    reply?.({ message, records });
  }

  /** Passes a request to the core. Resolves with its answer, and rejects if there will be none. */
  private ask<Request extends Incoming>(context: PeerRequest, request: Request): Promise<ReplyTo<Request>> {
    return new Promise((resolve, reject) => {
      const driver = this.members.started();
      if (!driver.isRunning || this.closed) throw stopping();
      const correlationId = this.nextIncoming++;
      this.pending.set(correlationId, reply => {
        if (reply === undefined) reject(stopping());
        else resolve(reply as ReplyTo<Request>);
      });
      context.onClose(() => this.pending.delete(correlationId));
      if (request.type === 'fetch') this.members.onFetchedBy(request.from);
      driver.receive({ ...request, to: this.members.self.id, correlationId } as RaftRequest, undefined);
    });
  }

  /** The voter that a request is meant for. Version 0 does not name it, and `-1` means any. */
  private addressee(voterId: number, directoryId: Uuid): ReplicaKey {
    return { id: voterId === -1 ? this.members.self.id : voterId, directoryId };
  }

  /** The leader's endpoint at the listener of the request, for response versions that have a field for it. */
  private nodeEndpoints(
    leaderId: number | undefined,
    { apiVersion, listenerName }: PeerRequest,
    fromVersion: number,
  ): { nodeEndpoints?: NodeEndpoint[] } {
    if (apiVersion < fromVersion || leaderId === undefined) return {};
    const endpoint = this.members.endpointAt(leaderId, listenerName);
    if (endpoint === undefined) return {};
    return { nodeEndpoints: [{ nodeId: leaderId, host: endpoint.host, port: endpoint.port }] };
  }

  async handleVote(request: VoteRequest, context: PeerRequest): Answer<typeof VoteResponse> {
    this.members.checkCluster(request.clusterId);
    const partition = metadataPartition(
      request.topics,
      topic => topic.topicName,
      each => each.partitionIndex,
    );
    if (partition.replicaId < 0 || partition.replicaEpoch < 0)
      throw invalidRequest('no candidate has such an id or epoch');
    const { message } = await this.ask(context, {
      type: 'vote',
      from: partition.replicaId,
      epoch: partition.replicaEpoch,
      candidate: { id: partition.replicaId, directoryId: partition.replicaDirectoryId },
      voter: this.addressee(request.voterId, partition.voterDirectoryId),
      lastEpoch: partition.lastOffsetEpoch,
      lastOffset: partition.lastOffset,
      preVote: partition.preVote,
    });
    const { voteGranted } = message;
    return {
      topics: inMetadataTopic({ partitionIndex: 0, ...leaderFields(message), voteGranted }),
      ...this.nodeEndpoints(message.leaderId, context, VOTE_ENDPOINTS_VERSION),
    };
  }

  async handleBeginQuorumEpoch(
    request: BeginQuorumEpochRequest,
    context: PeerRequest,
  ): Answer<typeof BeginQuorumEpochResponse> {
    const { leaderId, leaderEpoch: epoch, voterDirectoryId } = this.quorumEpochOf(request);
    const endpoint = this.members.listenerOf(request.leaderEndpoints);
    if (endpoint !== undefined) this.members.learn(leaderId, epoch, [{ nodeId: leaderId, ...endpoint }]);
    const voter = this.addressee(request.voterId, voterDirectoryId);
    return this.tellQuorumEpoch(
      { type: 'beginQuorumEpoch', from: leaderId, epoch, leaderId, voter },
      context,
    );
  }

  async handleEndQuorumEpoch(
    request: EndQuorumEpochRequest,
    context: PeerRequest,
  ): Answer<typeof EndQuorumEpochResponse> {
    const partition = this.quorumEpochOf(request);
    const { leaderId, leaderEpoch: epoch, preferredSuccessors } = partition;
    const preferredCandidates =
      context.apiVersion === 0
        ? preferredSuccessors.map(id => ({ id, directoryId: ZERO_UUID }))
        : partition.preferredCandidates.map(({ candidateId, candidateDirectoryId }) => ({
            id: candidateId,
            directoryId: candidateDirectoryId,
          }));
    return this.tellQuorumEpoch(
      { type: 'endQuorumEpoch', from: leaderId, epoch, leaderId, preferredCandidates },
      context,
    );
  }

  /** Reads the fields of BeginQuorumEpoch and EndQuorumEpoch. Throws INCONSISTENT_CLUSTER_ID and INVALID_REQUEST. */
  private quorumEpochOf<Partition extends QuorumEpochPartition>(request: {
    readonly clusterId: string | null;
    readonly topics: readonly { readonly topicName: string; readonly partitions: readonly Partition[] }[];
  }): Partition {
    this.members.checkCluster(request.clusterId);
    const partition = metadataPartition<Partition, (typeof request.topics)[number]>(
      request.topics,
      topic => topic.topicName,
      each => each.partitionIndex,
    );
    if (partition.leaderId < 0 || partition.leaderEpoch < 0) {
      throw invalidRequest('no leader has such an id or epoch');
    }
    return partition;
  }

  private async tellQuorumEpoch(
    request: Extract<Incoming, { type: 'beginQuorumEpoch' | 'endQuorumEpoch' }>,
    context: PeerRequest,
  ) {
    const { message } = await this.ask(context, request);
    return {
      topics: inMetadataTopic({ partitionIndex: 0, ...leaderFields(message) }),
      ...this.nodeEndpoints(message.leaderId, context, VOTE_ENDPOINTS_VERSION),
    };
  }

  async handleFetch(request: FetchRequest, context: PeerRequest): Answer<typeof FetchResponse> {
    this.members.checkCluster(request.clusterId);
    const { apiVersion } = context;
    const partition = metadataPartition(
      request.topics,
      ({ topic, topicId }) => (apiVersion < 13 ? topic : topicId === METADATA_TOPIC_ID ? METADATA_TOPIC : ''),
      each => each.partition,
    );
    const { fetchOffset, lastFetchedEpoch, currentLeaderEpoch, replicaDirectoryId, highWatermark } =
      partition;
    if (fetchOffset < 0 || lastFetchedEpoch < 0 || currentLeaderEpoch < 0 || request.maxWaitMs < 0) {
      throw invalidRequest('offset, epochs and wait of a fetch from the metadata log must not be negative');
    }
    const id = apiVersion < 15 ? request.replicaId : request.replicaState.replicaId;
    this.checkReplica(id, replicaDirectoryId, context);
    const { message, records } = await this.ask(context, {
      type: 'fetch',
      from: id,
      epoch: currentLeaderEpoch,
      replica: { id, directoryId: replicaDirectoryId },
      fetchOffset,
      lastFetchedEpoch,
      highWatermark,
      maxWaitMs: Math.min(request.maxWaitMs, MAX_WAIT_MS),
      maxBytes: Math.max(0, request.maxBytes),
    });
    const { divergingEpoch, snapshotId } = message;
    return {
      responses: inMetadataTopic({
        partitionIndex: 0,
        errorCode: message.error,
        highWatermark: message.highWatermark,
        logStartOffset: message.logStartOffset,
        currentLeader: { leaderId: message.leaderId ?? -1, leaderEpoch: message.epoch },
        ...(divergingEpoch === undefined
          ? {}
          : { divergingEpoch: { epoch: divergingEpoch.epoch, endOffset: divergingEpoch.offset } }),
        ...(snapshotId === undefined ? {} : { snapshotId: snapshotIdFields(snapshotId) }),
        records: records ?? NO_RECORDS,
      }),
      ...this.nodeEndpoints(message.leaderId, context, FETCH_ENDPOINTS_VERSION),
    };
  }

  async handleFetchSnapshot(
    request: FetchSnapshotRequest,
    context: PeerRequest,
  ): Answer<typeof FetchSnapshotResponse> {
    this.members.checkCluster(request.clusterId);
    const partition = metadataPartition(
      request.topics,
      topic => topic.name,
      each => each.partition,
    );
    const { currentLeaderEpoch, snapshotId, position, replicaDirectoryId } = partition;
    if (typeof position !== 'number' || position < 0) throw invalidRequest('no snapshot has such a position');
    this.checkReplica(request.replicaId, replicaDirectoryId, context);
    const { message } = await this.ask(context, {
      type: 'fetchSnapshot',
      from: request.replicaId,
      epoch: currentLeaderEpoch,
      replica: { id: request.replicaId, directoryId: replicaDirectoryId },
      snapshotId: { offset: snapshotId.endOffset, epoch: snapshotId.epoch },
      position,
      maxBytes: Math.max(0, request.maxBytes),
    });
    const { size = 0, bytes = NO_RECORDS } = message;
    const outside = message.error === Errors.NONE && position >= size;
    return {
      topics: inMetadataTopic({
        index: 0,
        errorCode: outside ? Errors.POSITION_OUT_OF_RANGE : message.error,
        snapshotId,
        currentLeader: { leaderId: message.leaderId ?? -1, leaderEpoch: message.epoch },
        size,
        position,
        unalignedRecords: bytes,
      }),
      ...this.nodeEndpoints(message.leaderId, context, FETCH_SNAPSHOT_ENDPOINTS_VERSION),
    };
  }

  /** Refuses the requests of a replica with the same id as this node, which would be confused with this node's own. */
  private checkReplica(id: number, directoryId: Uuid, { clientAddress }: PeerRequest): void {
    if (id !== this.members.self.id) return;
    if (directoryId !== this.members.self.directoryId) {
      this.logger.error(
        'node id taken',
        'another node uses the node id of this one: give one of them another node.id',
        { id, clientAddress },
      );
    }
    throw invalidRequest(`node id ${id} is taken: it is that of the node which was asked`);
  }
}

const NO_RECORDS = Buffer.alloc(0);

/** The common fields of BeginQuorumEpoch and EndQuorumEpoch. */
interface QuorumEpochPartition {
  readonly partitionIndex: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

/** Returns the metadata partition of a request. Throws INVALID_REQUEST if the request has any other partition. */
function metadataPartition<Partition, Topic extends { readonly partitions: readonly Partition[] }>(
  topics: readonly Topic[],
  nameOf: (topic: Topic) => string,
  indexOf: (partition: Topic['partitions'][number]) => number,
): Topic['partitions'][number] {
  const [topic, ...others] = topics;
  const partition = topic?.partitions[0];
  const isOne = others.length === 0 && topic?.partitions.length === 1;
  if (!isOne || partition === undefined || nameOf(topic) !== METADATA_TOPIC || indexOf(partition) !== 0) {
    throw invalidRequest(`controllers have one partition, ${METADATA_TOPIC}-0`);
  }
  return partition;
}

function leaderFields(message: RaftResponse) {
  return { errorCode: message.error, leaderId: message.leaderId ?? -1, leaderEpoch: message.epoch };
}

function stopping(): KafkaError {
  return new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'this node is stopping');
}

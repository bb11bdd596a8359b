import { METADATA_TOPIC_ID, type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { Api } from '../../common/protocol/api.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { FETCH, type FetchRequest, type FetchResponse } from '../../common/protocol/messages/01-fetch.ts';
import { VOTE, type VoteRequest, type VoteResponse } from '../../common/protocol/messages/52-vote.ts';
import {
  BEGIN_QUORUM_EPOCH,
  type BeginQuorumEpochRequest,
  type BeginQuorumEpochResponse,
} from '../../common/protocol/messages/53-begin-quorum-epoch.ts';
import {
  END_QUORUM_EPOCH,
  type EndQuorumEpochRequest,
  type EndQuorumEpochResponse,
} from '../../common/protocol/messages/54-end-quorum-epoch.ts';
import {
  FETCH_SNAPSHOT,
  type FetchSnapshotRequest,
  type FetchSnapshotResponse,
} from '../../common/protocol/messages/59-fetch-snapshot.ts';
import type { Infer, Input, Message } from '../../common/protocol/schema.ts';
import type { OffsetAndEpoch } from '../raft/raft-client.ts';
import type * as raft from '../raft/core/raft-message.ts';
import type { VoterEndpoint } from '../raft/voter-set.ts';

/** The address of a node in a response. */
export interface NodeEndpoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

/** The fields that identify the sender in every request. */
export interface Sender {
  readonly clusterId: Uuid;
  readonly endpoints: readonly VoterEndpoint[];
  /** The approximate size limit for the records of one Fetch, and for the part of a snapshot in one FetchSnapshot. */
  readonly fetchMaxBytes: number;
  readonly fetchSnapshotMaxBytes: number;
}

/** A received response: the message for the Raft core, and the endpoints in it. */
export interface Received {
  readonly message: raft.RaftResponse;
  readonly records?: Buffer | undefined;
  /** The endpoints of nodes that the peer has sent. */
  readonly endpoints: readonly NodeEndpoint[];
}

/** The peer has refused the whole request, so that the response has no information about the quorum. */
export class RefusedError extends Error {
  readonly code: number;

  constructor(code: number) {
    super(`error ${code}`);
    this.name = 'RefusedError';
    this.code = code;
  }
}

/** The conversion of one request of the Raft core to a Kafka request, and of its response. */
export interface Exchange<Req extends Message = Message, Res extends Message = Message> {
  readonly api: Api<Req, Res>;
  body(version: number): Input<Req>;
  /** Converts the response. Throws {@link RefusedError}. */
  received(response: Infer<Res>): Received;
}

/** The first version of Fetch with the last fetched epoch, which followers of the quorum need. */
export const FETCH_MIN_VERSION = 12;
const PRE_VOTE_MIN_VERSION = 2;

/** Returns the topics of a message about the metadata partition. Each API has its own field for the topic's name. */
export function inMetadataTopic<Partition>(partition: Partition) {
  const name = InternalTopic.CLUSTER_METADATA;
  return [{ name, topic: name, topicName: name, topicId: METADATA_TOPIC_ID, partitions: [partition] }];
}

export function exchangeOf(request: raft.RaftRequest, sender: Sender): Exchange {
  switch (request.type) {
    case 'vote':
      return voteExchange(request, sender) as unknown as Exchange;
    case 'beginQuorumEpoch':
      return beginExchange(request, sender) as unknown as Exchange;
    case 'endQuorumEpoch':
      return endExchange(request, sender) as unknown as Exchange;
    case 'fetch':
      return fetchExchange(request, sender) as unknown as Exchange;
    case 'fetchSnapshot':
      return fetchSnapshotExchange(request, sender) as unknown as Exchange;
  }
}

/** Converts the common fields of a response. The sender is the node to which the request was sent. */
function common(
  request: raft.RaftRequest,
  partition: { errorCode: number },
  leader: { leaderId: number; leaderEpoch: number },
) {
  return {
    from: request.to,
    to: request.from,
    correlationId: request.correlationId,
    error: partition.errorCode,
    leaderId: leader.leaderId < 0 ? undefined : leader.leaderId,
    epoch: leader.leaderEpoch < 0 ? request.epoch : leader.leaderEpoch,
  };
}

/** Returns the only partition of a response. Throws {@link RefusedError}. */
function onlyPartition<Partition>(
  errorCode: number,
  topics: readonly { readonly partitions: readonly Partition[] }[],
): Partition {
  if (errorCode !== Errors.NONE) throw new RefusedError(errorCode);
  const partition = topics[0]?.partitions[0];
  if (partition === undefined) throw new RefusedError(Errors.UNKNOWN_SERVER_ERROR);
  return partition;
}

function voteExchange(
  request: raft.VoteRequest,
  { clusterId }: Sender,
): Exchange<typeof VoteRequest, typeof VoteResponse> {
  return {
    api: VOTE,
    body(version) {
      if (version === 0 && request.voter.directoryId !== ZERO_UUID)
        throw new KafkaError(Errors.INVALID_VOTER_KEY, 'Vote version 0 cannot name a dynamic voter');
      if (request.preVote && version < PRE_VOTE_MIN_VERSION) {
        throw new KafkaError(Errors.UNSUPPORTED_VERSION, `Vote version ${version} has no pre-votes`);
      }
      const partition = {
        partitionIndex: 0,
        replicaEpoch: request.epoch,
        replicaId: request.candidate.id,
        replicaDirectoryId: request.candidate.directoryId,
        voterDirectoryId: request.voter.directoryId,
        lastOffsetEpoch: request.lastEpoch,
        lastOffset: request.lastOffset,
        preVote: request.preVote,
      };
      return {
        clusterId,
        voterId: request.voter.id,
        topics: inMetadataTopic(partition),
      };
    },
    received({ errorCode, topics, nodeEndpoints }) {
      const partition = onlyPartition(errorCode, topics);
      const { voteGranted } = partition;
      return {
        message: { type: 'voteResponse', ...common(request, partition, partition), voteGranted },
        endpoints: nodeEndpoints,
      };
    },
  };
}

function beginExchange(
  request: raft.BeginQuorumEpochRequest,
  { clusterId, endpoints }: Sender,
): Exchange<typeof BeginQuorumEpochRequest, typeof BeginQuorumEpochResponse> {
  return {
    api: BEGIN_QUORUM_EPOCH,
    body: () => ({
      clusterId,
      voterId: request.voter.id,
      topics: inMetadataTopic({
        partitionIndex: 0,
        voterDirectoryId: request.voter.directoryId,
        leaderId: request.leaderId,
        leaderEpoch: request.epoch,
      }),
      leaderEndpoints: endpoints,
    }),
    received: response => quorumEpochReceived(request, 'beginQuorumEpochResponse', response),
  };
}

function endExchange(
  request: raft.EndQuorumEpochRequest,
  { clusterId, endpoints }: Sender,
): Exchange<typeof EndQuorumEpochRequest, typeof EndQuorumEpochResponse> {
  return {
    api: END_QUORUM_EPOCH,
    body: () => ({
      clusterId,
      topics: inMetadataTopic({
        partitionIndex: 0,
        leaderId: request.leaderId,
        leaderEpoch: request.epoch,
        preferredSuccessors: request.preferredCandidates.map(({ id }) => id),
        preferredCandidates: request.preferredCandidates.map(({ id, directoryId }) => ({
          candidateId: id,
          candidateDirectoryId: directoryId,
        })),
      }),
      leaderEndpoints: endpoints,
    }),
    received: response => quorumEpochReceived(request, 'endQuorumEpochResponse', response),
  };
}

/** Converts the response of BeginQuorumEpoch or EndQuorumEpoch, which have the same fields. */
function quorumEpochReceived(
  request: raft.BeginQuorumEpochRequest | raft.EndQuorumEpochRequest,
  type: 'beginQuorumEpochResponse' | 'endQuorumEpochResponse',
  { errorCode, topics, nodeEndpoints }: BeginQuorumEpochResponse | EndQuorumEpochResponse,
): Received {
  const partition = onlyPartition(errorCode, topics);
  return {
    message: { type, ...common(request, partition, partition) },
    endpoints: nodeEndpoints,
  };
}

function fetchExchange(
  request: raft.FetchRequest,
  { clusterId, fetchMaxBytes }: Sender,
): Exchange<typeof FetchRequest, typeof FetchResponse> {
  return {
    api: FETCH,
    body(version) {
      if (version < FETCH_MIN_VERSION) {
        throw new KafkaError(
          Errors.UNSUPPORTED_VERSION,
          `Fetch version ${version} has no last fetched epoch`,
        );
      }
      const { id, directoryId } = request.replica;
      return {
        clusterId,
        ...(version < 15 ? { replicaId: id } : { replicaState: { replicaId: id } }),
        maxWaitMs: request.maxWaitMs,
        maxBytes: request.maxBytes ?? fetchMaxBytes,
        topics: inMetadataTopic({
          partition: 0,
          currentLeaderEpoch: request.epoch,
          fetchOffset: request.fetchOffset,
          lastFetchedEpoch: request.lastFetchedEpoch,
          replicaDirectoryId: directoryId,
          highWatermark: request.highWatermark,
        }),
      };
    },
    received({ errorCode, responses, nodeEndpoints }) {
      const partition = onlyPartition(errorCode, responses);
      const { divergingEpoch, snapshotId, highWatermark, logStartOffset, records } = partition;
      return {
        message: {
          type: 'fetchResponse',
          ...common(request, partition, partition.currentLeader),
          highWatermark,
          logStartOffset,
          ...(divergingEpoch.epoch < 0
            ? {}
            : { divergingEpoch: { epoch: divergingEpoch.epoch, offset: divergingEpoch.endOffset } }),
          ...(snapshotId.epoch < 0 || snapshotId.endOffset < 0
            ? {}
            : { snapshotId: { epoch: snapshotId.epoch, offset: snapshotId.endOffset } }),
        },
        records: records === null || records.length === 0 ? undefined : records,
        endpoints: nodeEndpoints,
      };
    },
  };
}

function fetchSnapshotExchange(
  request: raft.FetchSnapshotRequest,
  { clusterId, fetchSnapshotMaxBytes }: Sender,
): Exchange<typeof FetchSnapshotRequest, typeof FetchSnapshotResponse> {
  return {
    api: FETCH_SNAPSHOT,
    body: () => ({
      clusterId,
      replicaId: request.replica.id,
      maxBytes: fetchSnapshotMaxBytes,
      topics: inMetadataTopic({
        partition: 0,
        currentLeaderEpoch: request.epoch,
        snapshotId: snapshotIdFields(request.snapshotId),
        position: request.position,
        replicaDirectoryId: request.replica.directoryId,
      }),
    }),
    received({ errorCode, topics, nodeEndpoints }) {
      const partition = onlyPartition(errorCode, topics);
      const { snapshotId, position, size, unalignedRecords } = partition;
      return {
        message: {
          type: 'fetchSnapshotResponse',
          ...common(request, partition, partition.currentLeader),
          snapshotId: { offset: snapshotId.endOffset, epoch: snapshotId.epoch },
          // The conversion is exact up to 2^53 bytes. No snapshot is larger, and a wrong position matches no request.
          position: Number(position),
          size: Number(size),
          bytes: unalignedRecords,
        },
        endpoints: nodeEndpoints,
      };
    },
  };
}

export function snapshotIdFields({ offset, epoch }: OffsetAndEpoch) {
  return { endOffset: offset, epoch };
}

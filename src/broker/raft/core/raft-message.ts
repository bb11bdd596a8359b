import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { LogEntry } from './log-summary.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';
import type { ReplicaKey } from '../voter-set.ts';

/**
 * The messages between replicas, as the core sees them. They have the fields of Kafka's Vote (0-2), BeginQuorumEpoch,
 * EndQuorumEpoch, Fetch and FetchSnapshot that the core needs; the transport adds and checks topics, cluster id and
 * endpoints. A response has the `correlationId` of its request, which is unique among the requests of one run of the
 * sender's process. The core ignores a response that matches no request in flight.
 */
export type RaftMessage = RaftRequest | RaftResponse;

interface Envelope {
  readonly from: number;
  readonly to: number;
  readonly correlationId: number;
}

export interface VoteRequest extends Envelope {
  readonly type: 'vote';
  /** The epoch in which the candidate runs; in a pre-vote the epoch before that. */
  readonly epoch: LeaderEpoch;
  readonly candidate: ReplicaKey;
  /** The replica that is asked. A node with this id but another directory id refuses its vote (M12). */
  readonly voter: ReplicaKey;
  readonly lastEpoch: LeaderEpoch;
  /** The candidate's log end offset; exclusive. */
  readonly lastOffset: Offset;
  readonly preVote: boolean;
}

export interface BeginQuorumEpochRequest extends Envelope {
  readonly type: 'beginQuorumEpoch';
  readonly epoch: LeaderEpoch;
  readonly leaderId: number;
  readonly voter: ReplicaKey;
}

export interface EndQuorumEpochRequest extends Envelope {
  readonly type: 'endQuorumEpoch';
  readonly epoch: LeaderEpoch;
  readonly leaderId: number;
  /** The other voters, in descending order of their progress. */
  readonly preferredCandidates: readonly ReplicaKey[];
}

export interface FetchRequest extends Envelope {
  readonly type: 'fetch';
  readonly epoch: LeaderEpoch;
  readonly replica: ReplicaKey;
  /** The offset of the first record that the replica wants. All records below it are on its disk. */
  readonly fetchOffset: Offset;
  readonly lastFetchedEpoch: LeaderEpoch;
  /** The high watermark that the replica knows; -1 for none. The leader answers at once if it has a higher one. */
  readonly highWatermark: Offset;
  readonly maxWaitMs: number;
  /**
   * The most bytes of records to return, if there is a limit. The first batch is returned whole even if it is larger.
   */
  readonly maxBytes?: number;
}

export interface FetchSnapshotRequest extends Envelope {
  readonly type: 'fetchSnapshot';
  readonly epoch: LeaderEpoch;
  readonly replica: ReplicaKey;
  readonly snapshotId: OffsetAndEpoch;
  /** The byte position in the snapshot to read from. */
  readonly position: number;
  /** The most bytes to return, if there is a limit. */
  readonly maxBytes?: number;
}

export type RaftRequest =
  VoteRequest | BeginQuorumEpochRequest | EndQuorumEpochRequest | FetchRequest | FetchSnapshotRequest;

interface ResponseEnvelope extends Envelope {
  /** Kafka's error code. */
  readonly error: number;
  /** The leader that the sender knows. */
  readonly leaderId: number | undefined;
  readonly epoch: LeaderEpoch;
}

export interface VoteResponse extends ResponseEnvelope {
  readonly type: 'voteResponse';
  readonly voteGranted: boolean;
}

export interface BeginQuorumEpochResponse extends ResponseEnvelope {
  readonly type: 'beginQuorumEpochResponse';
}

export interface EndQuorumEpochResponse extends ResponseEnvelope {
  readonly type: 'endQuorumEpochResponse';
}

export interface FetchResponse extends ResponseEnvelope {
  readonly type: 'fetchResponse';
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** The logs differ: the largest epoch of the leader's log not above the replica's last epoch, and its end offset. */
  readonly divergingEpoch?: OffsetAndEpoch;
  /** The leader's log no longer has the records. This snapshot replaces them. */
  readonly snapshotId?: OffsetAndEpoch;
  /** Set by the sending core: the driver reads records from this offset on and sends them along. */
  readonly readFrom?: Offset;
  /** Set by the sending core: `maxBytes` of the request, for the driver that reads the bytes. */
  readonly maxBytes?: number;
  /** Set by the receiving driver: the records that came along. */
  readonly entries?: readonly LogEntry[];
}

export interface FetchSnapshotResponse extends ResponseEnvelope {
  readonly type: 'fetchSnapshotResponse';
  readonly snapshotId: OffsetAndEpoch;
  readonly position: number;
  /** Set by the sending core: `maxBytes` of the request, for the driver that reads the bytes. */
  readonly maxBytes?: number;
  /** The size of the whole snapshot in bytes. The sending driver sets it, and `bytes`. */
  readonly size?: number;
  readonly bytes?: Buffer;
}

export type RaftResponse =
  VoteResponse | BeginQuorumEpochResponse | EndQuorumEpochResponse | FetchResponse | FetchSnapshotResponse;

import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { LogEntry, LogSummaryInit, VoterSetAtOffset } from './log-summary.ts';
import type { ElectionState } from './quorum-state.ts';
import type { LeaderAndEpoch, OffsetAndEpoch } from '../raft-client.ts';
import type { RaftMessage } from './raft-message.ts';
import type { ReplicaKey, VoterNode, VoterSet } from '../voter-set.ts';

export interface RaftCoreOptions {
  readonly self: ReplicaKey;
  /** The node has no controller, so it cannot become a voter. */
  readonly isBrokerOnly?: boolean;
  /** Whether the replica starts without a confirmation: see `RaftReplica.isConfirmed`. */
  readonly isUnconfirmed?: boolean;
  /**
   * Nodes that may know the leader, in addition to the voters. A negative id stands for an address whose node id is not
   * known; voters ask these addresses too.
   */
  readonly bootstrapIds?: readonly number[];
  /** An election times out after a random time between this and twice this. */
  readonly electionTimeoutMs: number;
  readonly electionBackoffMaxMs: number;
  readonly fetchTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly retryBackoffMs: number;
  /** How long a leader may hold a fetch of this replica while there are no new records. */
  readonly fetchMaxWaitMs: number;
  /**
   * A leader sends its log, and not its snapshot, to a replica that lacks fewer of the snapshot's offsets than this.
   * Default 10,000: an idle cluster writes as many records in 83 minutes.
   */
  readonly snapshotLeadMin?: number;
  /** Returns an integer in [0, bound). The core has no other source of randomness. */
  readonly random: (bound: number) => number;
  /**
   * The correlation id of the first request. It should differ from run to run of the process if the transport may
   * deliver responses to requests of an earlier run.
   */
  readonly firstCorrelationId?: number;
}

/** Kafka's default timeouts. */
export const DEFAULT_TIMEOUTS = {
  electionTimeoutMs: 1000,
  electionBackoffMaxMs: 1000,
  fetchTimeoutMs: 2000,
  requestTimeoutMs: 2000,
  retryBackoffMs: 20,
  fetchMaxWaitMs: 500,
} as const;

/** The durable state with which a replica starts. */
export interface RaftCoreInit {
  readonly election: ElectionState;
  readonly log: LogSummaryInit;
}

/** A data batch to append. Control batches come from the core itself. */
export interface AppendBatch {
  readonly recordCount: number;
  readonly payload: unknown;
}

export type RaftEvent =
  /** Time has passed. */
  | { readonly type: 'tick' }
  | { readonly type: 'receive'; readonly message: RaftMessage }
  /** The request to `peer` will get no response. `refused`: the host of `peer` refuses connections. */
  | {
      readonly type: 'requestFailed';
      readonly peer: number;
      readonly correlationId: number;
      readonly refused: boolean;
    }
  /** Appends batches. Allowed only while this replica leads in `epoch`. */
  | { readonly type: 'append'; readonly epoch: LeaderEpoch; readonly batches: readonly AppendBatch[] }
  /** All records below `endOffset` are on disk. `truncations`: the value in `LogSummary` when the flush began. */
  | { readonly type: 'flushed'; readonly endOffset: Offset; readonly truncations: number }
  /** This node has written the snapshot `id` of its own log. */
  | { readonly type: 'snapshotCreated'; readonly id: OffsetAndEpoch; readonly sizeInBytes: number }
  /** The file of the snapshot `id` is corrupt. */
  | { readonly type: 'snapshotCorrupt'; readonly id: OffsetAndEpoch }
  /** The records below `startOffset` were deleted; a snapshot holds their content. */
  | { readonly type: 'logStartAdvanced'; readonly startOffset: Offset }
  /** The fetched snapshot is on disk and has replaced the log. `voters`: the voter set in it, if it has one. */
  | {
      readonly type: 'snapshotInstalled';
      readonly id: OffsetAndEpoch;
      readonly sizeInBytes: number;
      readonly voters: VoterSetAtOffset | undefined;
    }
  /** The fetched snapshot is invalid, or the disk has no room for it. */
  | { readonly type: 'snapshotRefused' }
  /** The disk is full, or all that the core has ordered is written again. See `RaftReplica.hasRoom`. */
  | { readonly type: 'room'; readonly hasRoom: boolean }
  /** No other process acts as this replica. See `RaftReplica.isConfirmed`. */
  | { readonly type: 'confirm' }
  /**
   * Gives up leadership of `epoch`. No effect if this replica does not lead in it. `lastChoices` are the voters that
   * should succeed only if no other can.
   */
  | { readonly type: 'resign'; readonly epoch: LeaderEpoch; readonly lastChoices?: readonly number[] }
  | { readonly type: 'addVoter'; readonly voter: VoterNode }
  | { readonly type: 'removeVoter'; readonly voter: ReplicaKey }
  /** Replaces the endpoints and the supported versions of a voter. */
  | { readonly type: 'updateVoter'; readonly voter: VoterNode }
  /** Raises `kraft.version` and writes the voters of the configuration into the log as records. */
  | { readonly type: 'upgradeVoters'; readonly voters: VoterSet; readonly kraftVersion: number };

/**
 * The orders of a step. The driver executes `persist`, `truncateTo`, `appends` and `snapshotChunk` in this order, and
 * then sends `messages`. By then `persist` must be durable, and the appends must be readable. The appends need not be
 * durable yet: the core sends no message that depends on their flush before it gets the event `flushed`.
 */
export interface Ready {
  readonly persist: ElectionState | undefined;
  /** The new end of the log: the records from this offset on are removed. */
  readonly truncateTo: Offset | undefined;
  readonly appends: readonly LogEntry[];
  readonly snapshotChunk:
    | {
        readonly id: OffsetAndEpoch;
        readonly position: number;
        readonly bytes: Buffer;
        readonly last: boolean;
      }
    | undefined;
  readonly messages: readonly RaftMessage[];
  /** The new high watermark; `undefined` if it has not moved. */
  readonly highWatermark: Offset | undefined;
  /** The new leader and epoch; `undefined` if neither has changed. */
  readonly leaderAndEpoch: LeaderAndEpoch | undefined;
  /** Kafka's error code if the event was a change of the voters that cannot be made now. */
  readonly refused: number | undefined;
  /** The time, on the clock of `nowMs`, at which the core needs a `tick`; `Infinity` for never. */
  readonly nextDeadlineMs: number;
}

/** The state of the quorum for DescribeQuorum and metrics. */
export interface QuorumStatus {
  readonly state: string;
  /** The node that this one has voted for in the epoch. */
  readonly votedId: number | undefined;
  readonly leaderId: number | undefined;
  readonly epoch: LeaderEpoch;
  readonly highWatermark: Offset | undefined;
  readonly voters: VoterSet;
  readonly replicas: readonly ReplicaStatus[];
}

export interface ReplicaStatus extends ReplicaKey {
  readonly isVoter: boolean;
  readonly logEndOffset: Offset;
  /** The time of its last fetch, on the clock of `nowMs`; -1 if there was none. For the leader itself: now. */
  readonly lastFetchMs: number;
  /** The time of its last fetch at the leader's log end offset, with the conventions of {@link lastFetchMs}. */
  readonly lastCaughtUpMs: number;
}

import type { LeaderEpoch } from '../../../common/base/int64.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';
import type { LeaderState } from './leader-state.ts';
import { type ReplicaKey, sameReplica, type VoterSet } from '../voter-set.ts';

/**
 * The state of a replica in its current epoch. The epoch never decreases. Within one epoch a replica votes for one
 * candidate and follows one leader.
 *
 * | from        | on                                                            | to                      |
 * |-------------|---------------------------------------------------------------|-------------------------|
 * | any         | a higher epoch, leader unknown                                | Unattached              |
 * | any         | a higher epoch, leader known                                  | Follower                |
 * | Unattached  | grants a vote                                                 | Unattached (Voted)      |
 * | Unattached  | learns the leader of its epoch                                | Follower                |
 * | Unattached  | election timeout, as a voter                                  | Prospective             |
 * | Prospective | grants a vote, if it has not voted and knows no leader        | Prospective (Voted)     |
 * | Prospective | a majority grants its pre-vote, and it is confirmed           | Candidate, epoch + 1    |
 * | Prospective | a majority refuses, or election timeout; leader known         | Follower                |
 * | Prospective | a majority refuses, or election timeout; leader unknown       | Unattached              |
 * | Prospective | learns the leader of its epoch                                | Follower                |
 * | Candidate   | a majority grants its vote                                    | Leader                  |
 * | Candidate   | a majority refuses (after a backoff), or election timeout     | Prospective             |
 * | Candidate   | learns the leader of its epoch                                | Follower                |
 * | Leader      | no majority has fetched for 1.5 fetch timeouts; `resign`      | Resigned                |
 * | Follower    | fetch timeout, or its leader's process has ended; as a voter  | Prospective             |
 * | Follower    | fetch timeout, as an observer                                 | Unattached              |
 * | Follower    | EndQuorumEpoch from its leader                                | Unattached, runs soon   |
 * | Resigned    | election timeout, as a voter                                  | Prospective             |
 *
 * Voted means Unattached or Prospective with a `votedKey`. An observer is a replica that is not in the newest voter set
 * of its log: it is only Unattached or Follower, and never runs for leader. A sole voter needs no votes of others, and
 * goes from any state to Leader in one step. A voter with a full disk resigns or ends its election, and then behaves as
 * an observer.
 */
export type EpochState =
  | UnattachedState
  | ProspectiveState
  | CandidateState
  | { readonly name: 'leader'; readonly leader: LeaderState }
  | FollowerState
  | ResignedState;

export interface UnattachedState {
  readonly name: 'unattached';
  readonly leaderId: number | undefined;
  readonly votedKey: ReplicaKey | undefined;
  readonly electionDeadlineMs: number;
}

export interface ProspectiveState {
  readonly name: 'prospective';
  readonly leaderId: number | undefined;
  readonly votedKey: ReplicaKey | undefined;
  readonly votes: VoteTally;
  readonly electionDeadlineMs: number;
  /** The number of elections lost in a row. The backoff after a lost election grows with it. */
  readonly retries: number;
}

export interface CandidateState {
  readonly name: 'candidate';
  readonly votes: VoteTally;
  /** Set to an earlier time, the end of the backoff, when a majority has refused. */
  electionDeadlineMs: number;
  /** A majority has refused its vote. */
  rejected: boolean;
  readonly retries: number;
}

export interface FollowerState {
  readonly name: 'follower';
  readonly leaderId: number;
  readonly votedKey: ReplicaKey | undefined;
  fetchDeadlineMs: number;
  /** The leader has answered a fetch. From then on the follower refuses pre-votes. */
  hasFetched: boolean;
  /**
   * The snapshot that is being fetched, up to byte `position`. `installing`: it is complete, and the driver is putting
   * it in place of the log.
   */
  snapshot: { readonly id: OffsetAndEpoch; position: number; installing: boolean } | undefined;
}

export interface ResignedState {
  readonly name: 'resigned';
  readonly electionDeadlineMs: number;
  /** The other voters, in descending order of their progress. */
  readonly preferredCandidates: readonly ReplicaKey[];
  /** The voters that have answered EndQuorumEpoch. */
  readonly acknowledged: Set<number>;
}

/** The content of the `quorum-state` file. It must be durable before the replica sends a message that depends on it. */
export interface ElectionState {
  readonly epoch: LeaderEpoch;
  readonly leaderId: number | undefined;
  readonly votedKey: ReplicaKey | undefined;
}

/**
 * The highest epoch that a replica takes over from a message. No quorum gets there by its own elections, and after the
 * highest epoch that fits into a request there could be no further election.
 */
export const EPOCH_MAX = 0x7fff_0000;

export const NO_ELECTION: ElectionState = { epoch: 0, leaderId: undefined, votedKey: undefined };

export function sameElection(a: ElectionState, b: ElectionState): boolean {
  return (
    a.epoch === b.epoch &&
    a.leaderId === b.leaderId &&
    a.votedKey?.id === b.votedKey?.id &&
    a.votedKey?.directoryId === b.votedKey?.directoryId
  );
}

/**
 * The leader that was elected in the current epoch, if it is known. A leader that has resigned is still the elected
 * one: it must not vote for another candidate in this epoch, not even after a restart.
 */
export function electedLeaderOf(state: EpochState, nodeId: number): number | undefined {
  switch (state.name) {
    case 'leader':
    case 'resigned':
      return nodeId;
    case 'follower':
    case 'unattached':
    case 'prospective':
      return state.leaderId;
    case 'candidate':
      return undefined;
  }
}

/** The candidate that the replica has voted for in its current epoch. */
export function votedKeyOf(state: EpochState, self: ReplicaKey): ReplicaKey | undefined {
  switch (state.name) {
    case 'candidate':
      return self;
    case 'unattached':
    case 'prospective':
    case 'follower':
      return state.votedKey;
    default:
      return undefined;
  }
}

/**
 * Whether the replica may vote for `candidate` in its current epoch. `logUpToDate`: the candidate's log is at least as
 * far as the log of this replica.
 */
export function canGrantVote(
  state: EpochState,
  candidate: ReplicaKey,
  logUpToDate: boolean,
  preVote: boolean,
): boolean {
  switch (state.name) {
    case 'unattached':
    case 'prospective':
      if (preVote) return logUpToDate;
      if (state.votedKey !== undefined) return sameReplica(state.votedKey, candidate);
      return state.leaderId === undefined && logUpToDate;
    case 'candidate':
    case 'resigned':
      return preVote && logUpToDate;
    case 'follower':
      return preVote && logUpToDate && !state.hasFetched;
    case 'leader':
      return false;
  }
}

/** The answers of the voters in one election. */
export class VoteTally {
  private readonly granted = new Set<number>();
  private readonly rejected = new Set<number>();

  record(id: number, granted: boolean): void {
    if (this.granted.has(id) || this.rejected.has(id)) return;
    (granted ? this.granted : this.rejected).add(id);
  }

  hasAnswered(id: number): boolean {
    return this.granted.has(id) || this.rejected.has(id);
  }

  isWon(voters: VoterSet): boolean {
    return this.count(this.granted, voters) >= voters.majority;
  }

  isLost(voters: VoterSet): boolean {
    return voters.size - this.count(this.rejected, voters) < voters.majority;
  }

  /** The voters that have granted their vote, in ascending order. */
  get grantedIds(): number[] {
    return [...this.granted].sort((a, b) => a - b);
  }

  private count(ids: ReadonlySet<number>, voters: VoterSet): number {
    let count = 0;
    for (const id of ids) if (voters.get(id) !== undefined) count++;
    return count;
  }
}

import { Errors } from '../../../common/protocol/errors.ts';
import type { CurrentStep } from './current-step.ts';
import { compareOffsetAndEpoch } from './log-summary.ts';
import {
  type CandidateState,
  canGrantVote,
  EPOCH_MAX,
  type ProspectiveState,
  type ResignedState,
  type UnattachedState,
} from './quorum-state.ts';
import type {
  BeginQuorumEpochRequest,
  EndQuorumEpochRequest,
  VoteRequest,
  VoteResponse,
} from './raft-message.ts';
import type { RaftReplica } from './raft-replica.ts';
import { type ReplicaKey, sameReplica } from '../voter-set.ts';

/** The states in which a replica sends requests that concern an election. */
type ElectingState = ProspectiveState | CandidateState | ResignedState;

/**
 * Elections: asks for votes and gives them, handles announcements of new and resigned leaders, and makes the timeout
 * transitions of the leaderless states. `quorum-state.ts` has the table of transitions.
 */
export class Elections {
  private readonly replica: RaftReplica;
  private readonly step: CurrentStep;

  constructor(replica: RaftReplica, step: CurrentStep) {
    this.replica = replica;
    this.step = step;
  }

  // Timeouts and requests.

  /** Makes the next transition that is due; returns whether there was one. */
  handleTimeout(state: UnattachedState | ElectingState): boolean {
    switch (state.name) {
      case 'unattached':
      case 'resigned':
        return this.startElection(state);
      case 'prospective':
        return this.endPreVote(state);
      case 'candidate':
        return this.endElection(state);
    }
  }

  /** A voter runs for leader when the election timeout is over, a sole voter at once. */
  private startElection(state: UnattachedState | ResignedState): boolean {
    const { replica } = this;
    if (this.step.nowMs < state.electionDeadlineMs && !replica.voters.isOnly(replica.self)) return false;
    if (replica.mayRun) replica.becomeProspective(0);
    else if (state.name === 'resigned') replica.detach(replica.self.id, undefined);
    else return false;
    return true;
  }

  private endPreVote(state: ProspectiveState): boolean {
    const { replica } = this;
    const { voters } = replica;
    if (!replica.mayRun || this.step.nowMs >= state.electionDeadlineMs || state.votes.isLost(voters)) {
      const { leaderId, votedKey } = state;
      if (leaderId === undefined || leaderId === replica.self.id) replica.detach(leaderId, votedKey);
      else replica.becomeFollower(replica.epoch, leaderId);
      return true;
    }
    if (!state.votes.isWon(voters) || !replica.isConfirmed) return false;
    replica.becomeCandidate(state.retries);
    return true;
  }

  private endElection(state: CandidateState): boolean {
    const { replica } = this;
    const { nowMs } = this.step;
    if (state.votes.isWon(replica.voters)) {
      replica.becomeLeader(state.votes);
      return true;
    }
    if (!state.rejected && state.votes.isLost(replica.voters)) {
      state.rejected = true;
      const backoffEndMs = nowMs + replica.electionBackoff(state.retries);
      state.electionDeadlineMs = Math.min(state.electionDeadlineMs, backoffEndMs);
    }
    if (nowMs < state.electionDeadlineMs) return false;
    if (replica.isVoter) replica.becomeProspective(state.retries + 1);
    else replica.detach(undefined, replica.self);
    return true;
  }

  /** Sends Vote requests, or EndQuorumEpoch after a resignation, to the voters that have not answered. */
  sendRequests(state: ElectingState): void {
    for (const peer of this.unanswered(state)) {
      if (!this.step.isReady(peer.id)) continue;
      if (state.name === 'resigned') this.sendEndQuorumEpoch(peer, state);
      else this.sendVote(peer, state.name === 'prospective');
    }
  }

  /** When {@link handleTimeout} or {@link sendRequests} has something to do again. */
  nextDeadlineMs(state: ElectingState): number {
    let deadlineMs = state.electionDeadlineMs;
    for (const peer of this.unanswered(state)) {
      deadlineMs = Math.min(deadlineMs, this.step.readyAtMs(peer.id));
    }
    return deadlineMs;
  }

  private unanswered(state: ElectingState): readonly ReplicaKey[] {
    const { self, voters } = this.replica;
    return voters.voters.filter(({ id }) => {
      if (id === self.id) return false;
      return state.name === 'resigned' ? !state.acknowledged.has(id) : !state.votes.hasAnswered(id);
    });
  }

  private sendVote({ id, directoryId }: ReplicaKey, preVote: boolean): void {
    const { replica } = this;
    this.step.request(id, {
      type: 'vote',
      epoch: replica.epoch,
      candidate: replica.self,
      voter: { id, directoryId },
      lastEpoch: replica.log.lastEpoch,
      lastOffset: replica.log.endOffset,
      preVote,
    });
  }

  private sendEndQuorumEpoch({ id }: ReplicaKey, { preferredCandidates }: ResignedState): void {
    const { replica } = this;
    this.step.request(id, {
      type: 'endQuorumEpoch',
      epoch: replica.epoch,
      leaderId: replica.self.id,
      preferredCandidates,
    });
  }

  // Messages.

  handleVote(request: VoteRequest): void {
    const { replica } = this;
    const { epoch, candidate, preVote } = request;
    const refuse = (error: number): void =>
      this.step.respond(request, { type: 'voteResponse', ...replica.response(error), voteGranted: false });
    this.confirmBy(request);
    if (epoch < replica.epoch) {
      refuse(Errors.FENCED_LEADER_EPOCH);
      return;
    }
    if (epoch > EPOCH_MAX || request.lastEpoch > epoch || request.lastOffset < 0) {
      refuse(Errors.INVALID_REQUEST);
      return;
    }
    if (epoch > replica.epoch) replica.becomeUnattached(epoch);
    if (!sameReplica(request.voter, replica.self)) {
      refuse(Errors.INVALID_VOTER_KEY);
      return;
    }
    const candidateEnd = { offset: request.lastOffset, epoch: request.lastEpoch };
    const logUpToDate = compareOffsetAndEpoch(candidateEnd, replica.log.end) >= 0;
    const voteGranted = replica.hasRoom && canGrantVote(replica.state, candidate, logUpToDate, preVote);
    if (voteGranted && !preVote) replica.voteFor(candidate);
    this.step.respond(request, { type: 'voteResponse', ...replica.response(Errors.NONE), voteGranted });
  }

  handleVoteResponse({ from, error, voteGranted }: VoteResponse): void {
    const { state } = this.replica;
    if (state.name !== 'prospective' && state.name !== 'candidate') return;
    if (error === Errors.UNSUPPORTED_VERSION && state.name === 'prospective') {
      // This voter does not know pre-votes. It must not prevent the election.
      state.votes.record(from, true);
    } else if (error !== Errors.NONE && error !== Errors.INVALID_VOTER_KEY) {
      this.step.pause(from);
    } else {
      state.votes.record(from, voteGranted && error === Errors.NONE);
    }
  }

  /** BeginQuorumEpoch: the sender leads the epoch. EndQuorumEpoch: the sender led it and has resigned. */
  handleQuorumEpoch(request: BeginQuorumEpochRequest | EndQuorumEpochRequest): void {
    const { replica } = this;
    const { epoch, leaderId } = request;
    const begins = request.type === 'beginQuorumEpoch';
    const respond = (error: number): void => {
      const type = begins ? 'beginQuorumEpochResponse' : 'endQuorumEpochResponse';
      this.step.respond(request, { type, ...replica.response(error) });
    };
    if (begins) this.confirmBy(request);
    if (epoch < replica.epoch) {
      respond(Errors.FENCED_LEADER_EPOCH);
      return;
    }
    // Accept the leader before comparing the voter key: the leader is the same for all replicas, even if the request
    // was meant for a replica that had this node's id before its disk was replaced.
    if (epoch > EPOCH_MAX || leaderId !== request.from || !replica.learnLeader(leaderId, epoch, begins)) {
      respond(Errors.INVALID_REQUEST);
      return;
    }
    if (begins) {
      respond(sameReplica(request.voter, replica.self) ? Errors.NONE : Errors.INVALID_VOTER_KEY);
      return;
    }
    respond(Errors.NONE);
    this.succeed(request);
  }

  /** A request that another voter has sent to the address of this voter shows that this process is at that address. */
  private confirmBy({ from, voter }: VoteRequest | BeginQuorumEpochRequest): void {
    const { replica } = this;
    if (from !== replica.self.id && sameReplica(voter, replica.self)) replica.confirm();
  }

  /**
   * The leader of this follower has resigned. The first of the candidates that it prefers runs at once; the others wait
   * long enough for the first one to win.
   */
  private succeed({ leaderId, preferredCandidates }: EndQuorumEpochRequest): void {
    const { replica } = this;
    const { state } = replica;
    if (state.name !== 'follower' || state.leaderId !== leaderId) return;
    const position = preferredCandidates.findIndex(candidate => sameReplica(candidate, replica.self));
    const delayMs =
      position === 0 ? 0 : replica.electionBackoff(position < 0 ? preferredCandidates.length : position);
    replica.detach(leaderId, state.votedKey, this.step.nowMs + delayMs);
  }
}

import { invariant } from '../../../common/base/assert.ts';
import { Backoff } from '../../../common/base/backoff.ts';
import { add64, type LeaderEpoch, max64, type Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { ControlRecord } from '../control-record.ts';
import type { CurrentStep, Unaddressed } from './current-step.ts';
import { LeaderState } from './leader-state.ts';
import { type LogEntry, LogSummary } from './log-summary.ts';
import {
  type ElectionState,
  type EpochState,
  electedLeaderOf,
  type UnattachedState,
  VoteTally,
  votedKeyOf,
} from './quorum-state.ts';
import type { LeaderAndEpoch, OffsetAndEpoch } from '../raft-client.ts';
import type { FetchResponse } from './raft-message.ts';
import type { RaftCoreInit, RaftCoreOptions } from './ready.ts';
import { type ReplicaKey, sameReplica, type VoterSet } from '../voter-set.ts';

/**
 * The state of one replica of the quorum: its epoch, its state in that epoch, its log and the high watermark. The
 * other parts of the core read it here and change it through the methods below. The table in `quorum-state.ts` lists
 * the transitions and their causes.
 */
export class RaftReplica {
  readonly self: ReplicaKey;
  readonly log: LogSummary;
  /**
   * False while the driver cannot store the core's orders. The replica then promises nothing: it does not vote or run
   * for leader, and fetches as a reader without an id, which no leader counts.
   */
  hasRoom = true;
  private hasConfirmation: boolean;
  private readonly options: RaftCoreOptions;
  private readonly step: CurrentStep;
  private currentEpoch: LeaderEpoch;
  private epochState: EpochState;
  private committed: Offset | undefined;

  constructor(options: RaftCoreOptions, init: RaftCoreInit, step: CurrentStep) {
    this.options = options;
    this.step = step;
    this.self = options.self;
    this.hasConfirmation = options.isUnconfirmed !== true;
    this.log = new LogSummary(init.log);
    this.currentEpoch = Math.max(init.election.epoch, this.log.lastEpoch);
    const snapshotOffset = init.log.latestSnapshotId?.offset ?? 0;
    if (snapshotOffset > 0) this.committed = snapshotOffset;
    this.epochState = this.initialState(init.election);
  }

  get epoch(): LeaderEpoch {
    return this.currentEpoch;
  }

  /** The state in the current epoch. A transition replaces the object. */
  get state(): EpochState {
    return this.epochState;
  }

  get isLeader(): boolean {
    return this.epochState.name === 'leader';
  }

  /** Exclusive; `undefined` after a start, until the replica learns it. */
  get highWatermark(): Offset | undefined {
    return this.committed;
  }

  /** The leader to report to other nodes. A leader that has resigned is reported as unknown. */
  get leaderAndEpoch(): LeaderAndEpoch {
    const elected = electedLeaderOf(this.epochState, this.self.id);
    const leads = elected !== undefined && (elected !== this.self.id || this.isLeader);
    return { leaderId: leads ? elected : undefined, epoch: this.currentEpoch };
  }

  /** The newest voter set in the log, committed or not. */
  get voters(): VoterSet {
    return this.log.voters.voters;
  }

  get isVoter(): boolean {
    return this.voters.has(this.self);
  }

  /**
   * False while this process may be a copy of the voter with its key (M13). Other voters send their requests to the
   * voter's address, and only one process is there, so such a request confirms it. Until then a voter fetches as a reader
   * without an id, and does not go beyond the pre-vote, which confirms the others when all voters start together.
   */
  get isConfirmed(): boolean {
    return this.hasConfirmation || this.voters.isOnly(this.self);
  }

  confirm(): void {
    this.hasConfirmation = true;
  }

  get mayRun(): boolean {
    return this.isVoter && this.hasRoom;
  }

  /** The disk is full: gives up leadership, or the attempt to get it. */
  loseRoom(): void {
    this.hasRoom = false;
    if (this.isLeader) this.becomeResigned();
    else if (this.epochState.name === 'candidate') this.detach(undefined, this.self);
    // The driver has not sent the requests of the step that found the disk full.
    else this.step.requests.reset();
  }

  // The log and the high watermark.

  append(entry: LogEntry): void {
    this.log.append(entry);
    this.step.appends.push(entry);
  }

  /** Appends one control batch in the current epoch. */
  appendControls(controls: readonly ControlRecord[]): void {
    const baseOffset = this.log.endOffset;
    const lastOffset = add64(baseOffset, controls.length - 1);
    this.append({ baseOffset, lastOffset, epoch: this.currentEpoch, controls });
  }

  /** Removes the records from `offset` on, none of which may be committed. Returns false if there are none. */
  truncateTo(offset: Offset): boolean {
    const floor = max64(this.committed ?? 0, this.log.startOffset);
    invariant(offset >= floor, 'M4', () => `the leader's log parts from ours at ${offset}, below ${floor}`);
    if (offset >= this.log.endOffset) return false;
    this.log.truncateTo(offset);
    this.step.truncateTo = offset;
    return true;
  }

  /** Moves the high watermark to `offset` if that is higher; returns whether it was. */
  raiseHighWatermark(offset: Offset): boolean {
    if (offset < 0 || (this.committed !== undefined && offset <= this.committed)) return false;
    this.committed = offset;
    return true;
  }

  /** This node has written the snapshot `id` of its own log. */
  snapshotCreated(id: OffsetAndEpoch, sizeInBytes: number): void {
    invariant(id.offset <= (this.committed ?? -1), 'M8', 'a snapshot above the high watermark');
    if (id.offset === this.log.corruptSnapshotOffset) this.log.corruptSnapshotOffset = undefined;
    // A newer snapshot may have come from the leader while this one was written.
    if (id.offset <= (this.log.latestSnapshotId?.offset ?? -1)) return;
    this.log.latestSnapshotId = id;
    this.log.latestSnapshotBytes = sizeInBytes;
  }

  /** This node has deleted the records below `startOffset`. */
  logStartAdvanced(startOffset: Offset): void {
    const covered = this.log.latestSnapshotId?.offset ?? -1;
    invariant(startOffset <= covered, 'M8', 'no snapshot covers the prefix');
    this.log.advanceStart(startOffset);
  }

  // Transitions.

  private initialState(election: ElectionState): EpochState {
    // The log has a later epoch than quorum-state: the file is old or missing, and this replica may have voted in that
    // epoch for a candidate that it no longer knows.
    if (election.epoch < this.currentEpoch) return this.unattached(undefined, undefined);
    if (election.leaderId === this.self.id) {
      // A leader does not go on leading after a crash: its disk may have lost records that it appended in this epoch.
      return {
        name: 'resigned',
        electionDeadlineMs: this.electionDeadline(),
        preferredCandidates: [],
        acknowledged: new Set(this.voters.ids),
      };
    }
    const wasCandidate = election.votedKey !== undefined && sameReplica(election.votedKey, this.self);
    if (wasCandidate && this.isVoter && this.isConfirmed) {
      return {
        name: 'candidate',
        votes: this.ownVote(),
        electionDeadlineMs: this.electionDeadline(),
        rejected: false,
        retries: 0,
      };
    }
    const { leaderId, votedKey } = election;
    if (leaderId === undefined) return this.unattached(undefined, votedKey);
    return this.following(leaderId, votedKey);
  }

  private following(leaderId: number, votedKey: ReplicaKey | undefined): EpochState {
    return {
      name: 'follower',
      leaderId,
      votedKey,
      fetchDeadlineMs: this.step.nowMs + this.options.fetchTimeoutMs,
      hasFetched: false,
      snapshot: undefined,
    };
  }

  private unattached(
    leaderId: number | undefined,
    votedKey: ReplicaKey | undefined,
    electionDeadlineMs = this.electionDeadline(),
  ): UnattachedState {
    return { name: 'unattached', leaderId, votedKey, electionDeadlineMs };
  }

  private ownVote(): VoteTally {
    const votes = new VoteTally();
    votes.record(this.self.id, true);
    return votes;
  }

  private enter(epoch: LeaderEpoch, state: EpochState): void {
    const previous = this.epochState;
    // A leader needs no record of its vote: it knows the leader of its epoch, and so votes for no other.
    const vote =
      epoch === this.currentEpoch && state.name !== 'leader' ? votedKeyOf(previous, this.self) : undefined;
    invariant(vote === undefined || vote === votedKeyOf(state, this.self), 'M2', 'a vote is forgotten');
    if (previous.name === 'leader') {
      for (const { request } of previous.leader.parked.values()) {
        const response = this.fetchResponse(Errors.NOT_LEADER_OR_FOLLOWER);
        this.step.respond(request, { ...response, leaderId: undefined });
      }
    }
    this.currentEpoch = epoch;
    this.epochState = state;
    this.step.requests.reset();
  }

  /** Enters a later epoch, whose leader is not known. */
  becomeUnattached(epoch: LeaderEpoch): void {
    this.enter(epoch, this.unattached(undefined, undefined));
  }

  /**
   * Stops following or running for leader within the current epoch. `leaderId` and `votedKey` are the elected leader
   * and the vote of this epoch, which the replica must not forget. A voter runs for leader at `electionDeadlineMs`,
   * or after a random election timeout if that is left out.
   */
  detach(leaderId: number | undefined, votedKey: ReplicaKey | undefined, electionDeadlineMs?: number): void {
    this.enter(this.currentEpoch, this.unattached(leaderId, votedKey, electionDeadlineMs));
  }

  becomeFollower(epoch: LeaderEpoch, leaderId: number): void {
    const votedKey = epoch === this.currentEpoch ? votedKeyOf(this.epochState, this.self) : undefined;
    this.enter(epoch, this.following(leaderId, votedKey));
  }

  /** Asks for pre-votes. A sole voter needs none and becomes the leader. `retries`: elections lost in a row. */
  becomeProspective(retries: number): void {
    if (this.voters.isOnly(this.self)) {
      this.becomeCandidate(0);
      return;
    }
    this.enter(this.currentEpoch, {
      name: 'prospective',
      leaderId: electedLeaderOf(this.epochState, this.self.id),
      votedKey: votedKeyOf(this.epochState, this.self),
      votes: this.ownVote(),
      electionDeadlineMs: this.electionDeadline(),
      retries,
    });
  }

  /** Runs for leader in the next epoch. A sole voter has won at once. */
  becomeCandidate(retries: number): void {
    invariant(this.isVoter, 'M9', 'an observer runs for leader');
    invariant(this.hasRoom, 'M2', 'a replica that cannot store its vote runs for leader');
    invariant(this.isConfirmed, 'M13', 'a replica that may be a copy runs for leader');
    // A sole voter stays confirmed when it adds other voters.
    this.confirm();
    const votes = this.ownVote();
    this.enter(this.currentEpoch + 1, {
      name: 'candidate',
      votes,
      electionDeadlineMs: this.electionDeadline(),
      rejected: false,
      retries,
    });
    if (votes.isWon(this.voters)) this.becomeLeader(votes);
  }

  /** Leads the current epoch, which begins in the log with a LeaderChange record. */
  becomeLeader(votes: VoteTally): void {
    const isElected = this.epochState.name === 'candidate' && votes.isWon(this.voters);
    invariant(isElected, 'M1', 'a replica leads without the votes of a majority');
    const leader = new LeaderState(this.currentEpoch, this.log.endOffset, this.step.nowMs);
    this.enter(this.currentEpoch, { name: 'leader', leader });
    const { offset, voters, kraftVersion } = this.log.voters;
    const controls: ControlRecord[] = [
      { type: 'leaderChange', leaderId: this.self.id, voters: voters.ids, grantingVoters: votes.grantedIds },
    ];
    // Offset -1: only the snapshot that formatting wrote names the voters. Other replicas learn them from the log.
    if (offset === -1 && kraftVersion > 0) {
      controls.push({ type: 'kraftVersion', level: kraftVersion }, { type: 'voters', voters });
    }
    this.appendControls(controls);
  }

  becomeResigned(lastChoices: readonly number[] = []): void {
    invariant(this.epochState.name === 'leader', 'M1', 'only a leader resigns');
    const preferredCandidates = this.epochState.leader
      .successors(this.voters, this.self)
      .sort((a, b) => Number(lastChoices.includes(a.id)) - Number(lastChoices.includes(b.id)));
    this.enter(this.currentEpoch, {
      name: 'resigned',
      electionDeadlineMs: this.electionDeadline(),
      preferredCandidates,
      acknowledged: new Set(),
    });
  }

  /** Records that this replica votes for `candidate` in the current epoch, if it has not voted in it yet. */
  voteFor(candidate: ReplicaKey): void {
    const state = this.epochState;
    if (state.name !== 'unattached' && state.name !== 'prospective') return;
    if (state.votedKey !== undefined) return;
    this.epochState = { ...state, votedKey: candidate, electionDeadlineMs: this.electionDeadline() };
  }

  /**
   * Records that `leaderId` leads `epoch`, as a message says. `fromLeader`: the leader itself sent the message. Returns
   * false if this replica knows another leader of that epoch. An epoch has one leader (M1), so the caller must not
   * believe the rest of the message either.
   */
  learnLeader(leaderId: number | undefined, epoch: LeaderEpoch, fromLeader: boolean): boolean {
    if (epoch < this.currentEpoch || leaderId === this.self.id) return true;
    if (epoch > this.currentEpoch) {
      if (leaderId === undefined) this.becomeUnattached(epoch);
      else this.becomeFollower(epoch, leaderId);
      return true;
    }
    if (leaderId === undefined) return true;
    const known = electedLeaderOf(this.epochState, this.self.id);
    if (known !== undefined && known !== leaderId) return false;
    if (this.epochState.name === 'follower') return true;
    // A prospective replica has lost contact to the leader it knows. Another replica that still names this leader does
    // not restore the contact.
    if (this.epochState.name === 'prospective' && known !== undefined && !fromLeader) return true;
    this.becomeFollower(epoch, leaderId);
    return true;
  }

  // Timeouts.

  /** The end of a new election timeout, which is random so that voters do not run at the same time. */
  private electionDeadline(): number {
    const { electionTimeoutMs, random } = this.options;
    return this.step.nowMs + electionTimeoutMs + random(electionTimeoutMs);
  }

  /** A random wait before the next election, in ms. Its upper bound doubles with each election lost in a row. */
  electionBackoff(retries: number): number {
    const { retryBackoffMs, electionBackoffMaxMs, random } = this.options;
    const bound = new Backoff(retryBackoffMs, electionBackoffMaxMs).delayMs(retries + 1);
    return 1 + random(Math.max(1, bound));
  }

  // Fields of responses.

  /** The fields that every response has: the error code, and the leader that this replica knows. */
  response(error: number): { error: number; leaderId: number | undefined; epoch: LeaderEpoch } {
    return { error, ...this.leaderAndEpoch };
  }

  /** A FetchResponse without records. */
  fetchResponse(error: number): Unaddressed<FetchResponse> {
    return {
      type: 'fetchResponse',
      ...this.response(error),
      highWatermark: this.committed ?? -1,
      logStartOffset: this.log.startOffset,
    };
  }
}

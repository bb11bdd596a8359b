import { invariant } from '../../../common/base/assert.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { CurrentStep } from './current-step.ts';
import { Elections } from './elections.ts';
import { FollowerReplication } from './follower-replication.ts';
import { LeaderReplication } from './leader-replication.ts';
import type { LeaderState } from './leader-state.ts';
import type { LogSummary } from './log-summary.ts';
import {
  type ElectionState,
  EPOCH_MAX,
  type EpochState,
  electedLeaderOf,
  sameElection,
  votedKeyOf,
} from './quorum-state.ts';
import { quorumStatus } from './quorum-status.ts';
import type { LeaderAndEpoch } from '../raft-client.ts';
import type { RaftMessage, RaftResponse } from './raft-message.ts';
import { RaftReplica } from './raft-replica.ts';
import type { QuorumStatus, RaftCoreInit, RaftCoreOptions, RaftEvent, Ready } from './ready.ts';
import type { VoterSet } from '../voter-set.ts';

/**
 * One replica of the metadata quorum (KRaft: KIP-595, 630, 853, 996) without effects: {@link step} takes an event and
 * the time, changes the state, and returns what to write and to send.
 *
 *     event ─> RaftCore ─┬─> Elections             votes, and who leads
 *                        ├─> FollowerReplication   fetches from the leader
 *                        └─> LeaderReplication     appends, serves fetches, high watermark
 *                               │ all three change
 *                               ├─> RaftReplica    epoch, state and log
 *                               └─> CurrentStep    orders and messages ─> Ready
 *
 * `quorum-state.ts` has the table of transitions, `docs/contributors/RAFT.md` describes the whole.
 */
export class RaftCore {
  readonly log: LogSummary;
  private readonly replica: RaftReplica;
  private readonly current: CurrentStep;
  private readonly elections: Elections;
  private readonly follower: FollowerReplication;
  private readonly leader: LeaderReplication;
  /** The election state that the driver has been told to persist, or has read at the start. */
  private persisted: ElectionState;
  private reportedLeader: LeaderAndEpoch = { leaderId: undefined, epoch: -1 };
  private reportedHighWatermark: Offset | undefined;

  /** Call {@link start} before anything else. */
  constructor(options: RaftCoreOptions, init: RaftCoreInit, nowMs: number) {
    this.current = new CurrentStep(options, nowMs);
    this.replica = new RaftReplica(options, init, this.current);
    this.log = this.replica.log;
    this.elections = new Elections(this.replica, this.current);
    this.follower = new FollowerReplication(this.replica, this.current, options);
    this.leader = new LeaderReplication(this.replica, this.current, options, (offset, leader) =>
      this.mayCommit(offset, leader),
    );
    this.persisted = init.election;
  }

  get epoch(): LeaderEpoch {
    return this.replica.epoch;
  }

  get stateName(): EpochState['name'] {
    return this.replica.state.name;
  }

  get isLeader(): boolean {
    return this.replica.isLeader;
  }

  /** Exclusive; `undefined` after a start, until the replica learns it. */
  get highWatermark(): Offset | undefined {
    return this.replica.highWatermark;
  }

  get leaderAndEpoch(): LeaderAndEpoch {
    return this.replica.leaderAndEpoch;
  }

  /** The offset at which the current epoch begins; `undefined` unless this replica leads. */
  get epochStartOffset(): Offset | undefined {
    const { state } = this.replica;
    return state.name === 'leader' ? state.leader.epochStartOffset : undefined;
  }

  /** The newest voter set in the log, committed or not. */
  get voters(): VoterSet {
    return this.replica.voters;
  }

  get isVoter(): boolean {
    return this.replica.isVoter;
  }

  /** See `RaftReplica.isConfirmed`. */
  get isConfirmed(): boolean {
    return this.replica.isConfirmed;
  }

  /** False while this replica has resigned as leader and a voter has not acknowledged that yet. */
  get hasHandedOver(): boolean {
    const { state, self, voters } = this.replica;
    if (state.name !== 'resigned') return true;
    return voters.ids.every(id => id === self.id || state.acknowledged.has(id));
  }

  status(): QuorumStatus {
    return quorumStatus(this.replica, this.current.nowMs);
  }

  /** The first step. It makes a sole voter the leader of a new epoch. */
  start(nowMs: number): Ready {
    return this.run(nowMs, undefined);
  }

  step(event: RaftEvent, nowMs: number): Ready {
    return this.run(nowMs, event);
  }

  /**
   * M5: the records of earlier epochs are committed only together with a record of the leader's own epoch. A method of
   * its own, so that tests can replace it by a wrong rule.
   */
  protected mayCommit(offset: Offset, leader: LeaderState): boolean {
    return offset > leader.epochStartOffset;
  }

  // The frame of a step.

  private run(nowMs: number, event: RaftEvent | undefined): Ready {
    const { current, replica } = this;
    current.begin(nowMs);
    const epochBefore = replica.epoch;
    const refused = event === undefined ? undefined : this.handle(event);
    current.requests.expire(current.nowMs);
    // Each timeout leads to a state whose deadline lies in the future, so this ends after a few rounds.
    for (let round = 0; this.handleTimeout(); round++)
      invariant(round < 8, 'liveness', 'timeouts chase each other');
    this.sendRequests();
    invariant(replica.epoch >= epochBefore, 'M7', 'the epoch went back');
    return this.finish(refused);
  }

  /** Collects the orders of the step, and the changes since the last `Ready`. */
  private finish(refused: number | undefined): Ready {
    const { current, replica } = this;
    const election: ElectionState = {
      epoch: replica.epoch,
      leaderId: electedLeaderOf(replica.state, replica.self.id),
      votedKey: votedKeyOf(replica.state, replica.self),
    };
    const mustPersist = !sameElection(election, this.persisted);
    if (mustPersist) this.persisted = election;
    const leader = replica.leaderAndEpoch;
    const leaderChanged =
      leader.leaderId !== this.reportedLeader.leaderId || leader.epoch !== this.reportedLeader.epoch;
    this.reportedLeader = leader;
    const { highWatermark } = replica;
    const highWatermarkMoved = highWatermark !== this.reportedHighWatermark;
    this.reportedHighWatermark = highWatermark;
    return {
      persist: mustPersist ? election : undefined,
      truncateTo: current.truncateTo,
      appends: current.appends,
      snapshotChunk: current.snapshotChunk,
      messages: current.messages,
      highWatermark: highWatermarkMoved ? highWatermark : undefined,
      leaderAndEpoch: leaderChanged ? leader : undefined,
      refused,
      nextDeadlineMs: this.nextDeadlineMs(),
    };
  }

  // Timeouts and requests of each state.

  /** Makes at most one transition that is due; returns whether there was one. */
  private handleTimeout(): boolean {
    const { state } = this.replica;
    switch (state.name) {
      case 'leader':
        return this.leader.handleTimeout(state.leader);
      case 'follower':
        return this.follower.handleTimeout(state);
      default:
        return this.elections.handleTimeout(state);
    }
  }

  private sendRequests(): void {
    const { state } = this.replica;
    switch (state.name) {
      case 'leader':
        this.leader.sendBeginQuorumEpoch(state.leader);
        return;
      case 'follower':
        this.follower.sendFetch(state);
        return;
      case 'unattached':
        this.follower.sendDiscovery();
        return;
      default:
        this.elections.sendRequests(state);
    }
  }

  private nextDeadlineMs(): number {
    const { state } = this.replica;
    switch (state.name) {
      case 'leader':
        return this.leader.nextDeadlineMs(state.leader);
      case 'follower':
        return this.follower.nextDeadlineMs(state);
      case 'unattached':
        return this.follower.nextDiscoveryMs(state);
      default:
        return this.elections.nextDeadlineMs(state);
    }
  }

  // Events.

  /** Returns Kafka's error code if the event is a change of the voters that cannot be made now. */
  private handle(event: RaftEvent): number | undefined {
    const { replica, current } = this;
    switch (event.type) {
      case 'tick':
        return undefined;
      case 'receive':
        if (event.message.to === replica.self.id) this.receive(event.message);
        return undefined;
      case 'requestFailed':
        if (!current.requests.complete(event.peer, event.correlationId)) return undefined;
        current.pause(event.peer);
        if (event.refused) this.follower.connectionRefused(event.peer);
        return undefined;
      case 'resign':
        if (replica.isLeader && event.epoch === replica.epoch) replica.becomeResigned(event.lastChoices);
        return undefined;
      case 'confirm':
        replica.confirm();
        return undefined;
      case 'room':
        if (event.hasRoom) replica.hasRoom = true;
        else replica.loseRoom();
        return undefined;
      case 'addVoter':
      case 'removeVoter':
      case 'updateVoter':
      case 'upgradeVoters':
        return this.leader.changeVoters(event);
      case 'append':
        this.leader.append(event.epoch, event.batches);
        return undefined;
      case 'flushed':
        this.log.flushed(event.endOffset, event.truncations);
        this.leader.maybeAdvanceHighWatermark();
        return undefined;
      case 'snapshotCreated':
        replica.snapshotCreated(event.id, event.sizeInBytes);
        return undefined;
      case 'snapshotCorrupt':
        replica.log.corruptSnapshotOffset = event.id.offset;
        return undefined;
      case 'logStartAdvanced':
        replica.logStartAdvanced(event.startOffset);
        return undefined;
      case 'snapshotInstalled':
        this.follower.snapshotInstalled(event.id, event.sizeInBytes, event.voters);
        return undefined;
      case 'snapshotRefused':
        this.follower.snapshotRefused();
        return undefined;
    }
  }

  private receive(message: RaftMessage): void {
    switch (message.type) {
      case 'vote':
        this.elections.handleVote(message);
        return;
      case 'beginQuorumEpoch':
      case 'endQuorumEpoch':
        this.elections.handleQuorumEpoch(message);
        return;
      case 'fetch':
        this.leader.handleFetch(message);
        return;
      case 'fetchSnapshot':
        this.leader.handleFetchSnapshot(message);
        return;
      default:
        if (this.current.requests.complete(message.from, message.correlationId)) this.handleResponse(message);
    }
  }

  private handleResponse(response: RaftResponse): void {
    const { replica, current } = this;
    const epochBefore = replica.epoch;
    const stateBefore = replica.state;
    if (response.epoch > EPOCH_MAX || !replica.learnLeader(response.leaderId, response.epoch, false)) {
      current.pause(response.from);
      return;
    }
    // The response was to a request of another state.
    if (replica.epoch !== epochBefore || replica.state !== stateBefore) return;
    if (response.type === 'voteResponse') {
      this.elections.handleVoteResponse(response);
      return;
    }
    if (response.error !== Errors.NONE) {
      if (response.error === Errors.SNAPSHOT_NOT_FOUND && stateBefore.name === 'follower') {
        stateBefore.snapshot = undefined;
      }
      current.pause(response.from);
      return;
    }
    if (response.epoch === epochBefore) this.handleSuccess(response, stateBefore);
  }

  private handleSuccess(response: RaftResponse, state: EpochState): void {
    const followsSender = state.name === 'follower' && response.from === state.leaderId;
    switch (response.type) {
      case 'beginQuorumEpochResponse':
        if (state.name === 'leader') state.leader.acknowledged.add(response.from);
        return;
      case 'endQuorumEpochResponse':
        if (state.name === 'resigned') state.acknowledged.add(response.from);
        return;
      case 'fetchResponse':
        if (followsSender) this.follower.handleFetchResponse(state, response);
        else this.current.pause(response.from);
        return;
      case 'fetchSnapshotResponse':
        if (followsSender) this.follower.handleFetchSnapshotResponse(state, response);
    }
  }
}

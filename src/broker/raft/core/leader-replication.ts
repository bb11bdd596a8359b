import { invariant } from '../../../common/base/assert.ts';
import { add64, diff64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { CurrentStep } from './current-step.ts';
import type { LeaderState } from './leader-state.ts';
import { compareOffsetAndEpoch } from './log-summary.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';
import type { FetchRequest, FetchSnapshotRequest } from './raft-message.ts';
import type { RaftReplica } from './raft-replica.ts';
import type { AppendBatch, RaftCoreOptions } from './ready.ts';
import { planVoterChange, type VoterChange } from './voter-changes.ts';

const DEFAULT_SNAPSHOT_LEAD_MIN = 10_000;
/** A record of the log costs a replica at least as much work as this many bytes of a snapshot. */
const RECORD_COST_BYTES = 50;

/** Whether the leader may move the high watermark to `offset`, below which a majority of the voters has all records. */
export type CommitRule = (offset: Offset, leader: LeaderState) => boolean;

/**
 * Replication on the leader's side: appends, serves the fetches of the other replicas, and moves the high watermark.
 *
 * A fetch says that all records below its offset are on the disk of the follower. The high watermark is the highest
 * offset below which a majority of the voters has all records on disk, subject to the {@link CommitRule}.
 */
export class LeaderReplication {
  private readonly replica: RaftReplica;
  private readonly step: CurrentStep;
  private readonly options: RaftCoreOptions;
  private readonly mayCommit: CommitRule;

  constructor(replica: RaftReplica, step: CurrentStep, options: RaftCoreOptions, mayCommit: CommitRule) {
    this.replica = replica;
    this.step = step;
    this.options = options;
    this.mayCommit = mayCommit;
  }

  // Timeouts and requests.

  /** Answers held fetches whose wait is over. Resigns without a majority of the voters; returns whether it did. */
  handleTimeout(leader: LeaderState): boolean {
    const { nowMs } = this.step;
    for (const [id, { request, deadlineMs }] of leader.parked) {
      if (deadlineMs > nowMs) continue;
      leader.parked.delete(id);
      this.respondFetch(request);
    }
    if (nowMs < this.checkQuorumDeadlineMs(leader)) return false;
    this.replica.becomeResigned();
    return true;
  }

  /** Sends BeginQuorumEpoch, every half fetch timeout, to the voters that do not fetch from this leader. */
  sendBeginQuorumEpoch(leader: LeaderState): void {
    const { replica, step } = this;
    const { nowMs } = step;
    if (nowMs < leader.beginDeadlineMs) return;
    const periodMs = this.options.fetchTimeoutMs / 2;
    leader.beginDeadlineMs = nowMs + periodMs;
    leader.forgetSilentObservers(replica.voters, nowMs);
    for (const { id, directoryId } of replica.voters.voters) {
      if (id === replica.self.id || !step.isReady(id)) continue;
      const lastFetchMs = leader.progress(id)?.lastFetchMs ?? Number.NEGATIVE_INFINITY;
      if (leader.acknowledged.has(id) && lastFetchMs >= nowMs - periodMs) continue;
      step.request(id, {
        type: 'beginQuorumEpoch',
        epoch: replica.epoch,
        leaderId: replica.self.id,
        voter: { id, directoryId },
      });
    }
  }

  /** When {@link handleTimeout} or {@link sendBeginQuorumEpoch} has something to do again. */
  nextDeadlineMs(leader: LeaderState): number {
    const { self, voters } = this.replica;
    let deadlineMs = this.checkQuorumDeadlineMs(leader);
    if (voters.ids.some(id => id !== self.id)) deadlineMs = Math.min(deadlineMs, leader.beginDeadlineMs);
    for (const parked of leader.parked.values()) deadlineMs = Math.min(deadlineMs, parked.deadlineMs);
    return deadlineMs;
  }

  private checkQuorumDeadlineMs(leader: LeaderState): number {
    const { self, voters } = this.replica;
    return leader.checkQuorumDeadlineMs(voters, self, this.options.fetchTimeoutMs * 1.5);
  }

  // Appends.

  append(epoch: LeaderEpoch, batches: readonly AppendBatch[]): void {
    const { replica } = this;
    invariant(replica.isLeader && epoch === replica.epoch, 'M1', 'an append without leadership');
    for (const { recordCount, payload } of batches) {
      const baseOffset = replica.log.endOffset;
      const lastOffset = add64(baseOffset, recordCount - 1);
      replica.append({ baseOffset, lastOffset, epoch, controls: [], payload });
    }
    this.answerParkedFetches();
  }

  /** Appends the records of a change of the voters. Returns Kafka's error code if the change cannot be made now. */
  changeVoters(change: VoterChange): number | undefined {
    const { replica } = this;
    const { self, state, highWatermark, log } = replica;
    const leader = state.name === 'leader' ? state.leader : undefined;
    const planned = planVoterChange(change, { self, leader, highWatermark, current: log.voters });
    if (typeof planned === 'number') return planned;
    replica.appendControls(planned);
    this.answerParkedFetches();
    return undefined;
  }

  // Fetches.

  handleFetch(request: FetchRequest): void {
    const { replica, step } = this;
    const { state, log } = replica;
    const error = this.leaderError(request.epoch);
    if (error !== Errors.NONE || state.name !== 'leader') {
      step.respond(request, replica.fetchResponse(error));
      return;
    }
    const { fetchOffset, lastFetchedEpoch } = request;
    const hasEmptyLog = fetchOffset === 0 && lastFetchedEpoch === 0;
    if (!hasEmptyLog || log.startOffset !== 0) {
      const snapshotId = log.latestSnapshotId;
      if (snapshotId !== undefined && log.isBehindStart(fetchOffset, lastFetchedEpoch)) {
        step.respond(request, { ...replica.fetchResponse(Errors.NONE), snapshotId });
        return;
      }
      const known = log.endOffsetForEpoch(lastFetchedEpoch);
      if (known.epoch !== lastFetchedEpoch || known.offset < fetchOffset) {
        step.respond(request, { ...replica.fetchResponse(Errors.NONE), divergingEpoch: known });
        return;
      }
    }
    const shortcut = this.shortcutFor(request);
    if (shortcut !== undefined) {
      step.respond(request, { ...replica.fetchResponse(Errors.NONE), snapshotId: shortcut });
      return;
    }
    if (request.replica.id >= 0) {
      state.leader.recordFetch(request.replica, fetchOffset, log.endOffset, step.nowMs);
    }
    this.answerEarlierFetch(state.leader, request);
    this.maybeAdvanceHighWatermark();
    // The new high watermark may have committed the removal of this leader.
    if (replica.state !== state) step.respond(request, replica.fetchResponse(Errors.NOT_LEADER_OR_FOLLOWER));
    else if (this.hasNews(request) || request.maxWaitMs <= 0) this.respondFetch(request);
    else {
      const deadlineMs = step.nowMs + request.maxWaitMs;
      state.leader.parked.set(parkingKey(request), { request, deadlineMs });
    }
  }

  /**
   * The latest snapshot, if a replica whose log is a prefix of this one catches up sooner with it: an empty replica, as
   * in Apache Kafka, or one that is far behind. A reader without an id gets the records that it asks for: it compares
   * histories, or its disk is full.
   */
  private shortcutFor({ replica, fetchOffset }: FetchRequest): OffsetAndEpoch | undefined {
    const { latestSnapshotId: id, latestSnapshotBytes, corruptSnapshotOffset } = this.replica.log;
    if (id === undefined || replica.id < 0 || id.offset <= fetchOffset || id.offset === corruptSnapshotOffset)
      return undefined;
    const { snapshotLeadMin = DEFAULT_SNAPSHOT_LEAD_MIN } = this.options;
    const lead = diff64(id.offset, fetchOffset);
    const isFarBehind = lead >= snapshotLeadMin && lead * RECORD_COST_BYTES >= latestSnapshotBytes;
    return fetchOffset === 0 || isFarBehind ? id : undefined;
  }

  handleFetchSnapshot(request: FetchSnapshotRequest): void {
    const { replica, step } = this;
    const { snapshotId, position } = request;
    const { latestSnapshotId } = replica.log;
    let error = this.leaderError(request.epoch);
    // An older snapshot than the latest may still exist. The driver looks for it when it reads the bytes.
    const mayExist =
      latestSnapshotId !== undefined && compareOffsetAndEpoch(latestSnapshotId, snapshotId) >= 0;
    if (error === Errors.NONE && !mayExist) error = Errors.SNAPSHOT_NOT_FOUND;
    if (error === Errors.NONE && replica.state.name === 'leader' && request.replica.id >= 0) {
      // Offset -1: the replica is alive, which counts for the quorum check, but its log has not advanced.
      replica.state.leader.recordFetch(request.replica, -1, replica.log.endOffset, step.nowMs);
    }
    step.respond(request, {
      type: 'fetchSnapshotResponse',
      ...replica.response(error),
      snapshotId,
      position,
      ...(request.maxBytes === undefined ? {} : { maxBytes: request.maxBytes }),
    });
  }

  /** Kafka's error code for a request of `epoch` that only a leader can serve; NONE if this replica can. */
  private leaderError(epoch: LeaderEpoch): number {
    const { replica } = this;
    if (epoch < replica.epoch) return Errors.FENCED_LEADER_EPOCH;
    if (epoch > replica.epoch) return Errors.UNKNOWN_LEADER_EPOCH;
    return replica.isLeader ? Errors.NONE : Errors.NOT_LEADER_OR_FOLLOWER;
  }

  /** A replica that fetches again no longer waits for its earlier fetch. */
  private answerEarlierFetch(leader: LeaderState, request: FetchRequest): void {
    const key = parkingKey(request);
    const earlier = leader.parked.get(key);
    if (earlier === undefined) return;
    leader.parked.delete(key);
    this.respondFetch(earlier.request);
  }

  /** Answers the held fetches for which there are new records or a new high watermark. */
  private answerParkedFetches(): void {
    const { state } = this.replica;
    if (state.name !== 'leader') return;
    for (const [id, { request }] of state.leader.parked) {
      if (!this.hasNews(request)) continue;
      state.leader.parked.delete(id);
      this.respondFetch(request);
    }
  }

  private hasNews({ fetchOffset, highWatermark }: FetchRequest): boolean {
    const { replica } = this;
    return fetchOffset < replica.log.endOffset || (replica.highWatermark ?? -1) > highWatermark;
  }

  private respondFetch(request: FetchRequest): void {
    const { replica } = this;
    const { fetchOffset, maxBytes } = request;
    this.step.respond(request, {
      ...replica.fetchResponse(Errors.NONE),
      ...(fetchOffset < replica.log.endOffset ? { readFrom: fetchOffset } : {}),
      ...(maxBytes === undefined ? {} : { maxBytes }),
    });
  }

  // The high watermark.

  /** Looks for a new high watermark, after a fetch or after a flush of the leader's own log. */
  maybeAdvanceHighWatermark(): void {
    const { replica } = this;
    const { state, self, voters, log } = replica;
    if (state.name !== 'leader') return;
    const majority = state.leader.majorityOffset(voters, self, log.durableEndOffset);
    if (!this.mayCommit(majority, state.leader) || !replica.raiseHighWatermark(majority)) return;
    this.answerParkedFetches();
    // The record that removes this leader from the voters is committed: the others elect a new one.
    if (!replica.isVoter && log.voters.offset < majority) replica.becomeResigned();
  }
}

/**
 * The key of a held fetch. A replica has one fetch at a time, so its id is the key. Readers that are not replicas all
 * have the id -1 and are told apart by the correlation id.
 */
function parkingKey({ replica, correlationId }: FetchRequest): number {
  return replica.id >= 0 ? replica.id : -1 - correlationId;
}

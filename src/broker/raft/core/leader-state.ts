import { compare64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import type { FetchRequest } from './raft-message.ts';
import type { ReplicaKey, VoterSet } from '../voter-set.ts';

/** The progress of another replica, as its fetches show it. */
export interface ReplicaProgress {
  readonly key: ReplicaKey;
  /** All records below this offset are on the replica's disk. -1 until its first valid fetch. */
  fetchOffset: Offset;
  lastFetchMs: number;
  /** The time of the last fetch at the leader's log end offset; -1 if there was none. */
  lastCaughtUpMs: number;
}

/** A fetch that the leader holds until there are new records, a new high watermark, or its wait is over. */
export interface ParkedFetch {
  readonly request: FetchRequest;
  readonly deadlineMs: number;
}

/** The leader forgets the progress of an observer that has not fetched for this time. */
const OBSERVER_SESSION_MS = 5 * 60_000;

/** The state that a leader keeps for its epoch: the progress of the other replicas, and the fetches that it holds. */
export class LeaderState {
  readonly epoch: LeaderEpoch;
  /**
   * The offset of the LeaderChange record. The high watermark must pass it before any other record is committed (M5).
   */
  readonly epochStartOffset: Offset;
  /** The held fetches. The key is the id of the replica, or a negative number for a reader that is not a replica. */
  readonly parked = new Map<number, ParkedFetch>();
  /** The replicas that know this leader: they have answered BeginQuorumEpoch, or have fetched. */
  readonly acknowledged = new Set<number>();
  /** When the leader next sends BeginQuorumEpoch to the voters that do not fetch from it. */
  beginDeadlineMs: number;
  private readonly startMs: number;
  private readonly replicas = new Map<number, ReplicaProgress>();

  constructor(epoch: LeaderEpoch, epochStartOffset: Offset, nowMs: number) {
    this.epoch = epoch;
    this.epochStartOffset = epochStartOffset;
    this.startMs = nowMs;
    this.beginDeadlineMs = nowMs;
  }

  /** Records a valid fetch. `endOffset` is the leader's log end offset. */
  recordFetch(key: ReplicaKey, fetchOffset: Offset, endOffset: Offset, nowMs: number): void {
    this.acknowledged.add(key.id);
    let replica = this.replicas.get(key.id);
    if (replica === undefined || replica.key.directoryId !== key.directoryId) {
      replica = { key, fetchOffset: -1, lastFetchMs: nowMs, lastCaughtUpMs: -1 };
      this.replicas.set(key.id, replica);
    }
    replica.lastFetchMs = nowMs;
    if (fetchOffset > replica.fetchOffset) replica.fetchOffset = fetchOffset;
    if (fetchOffset >= endOffset) replica.lastCaughtUpMs = nowMs;
  }

  progress(id: number): ReplicaProgress | undefined {
    return this.replicas.get(id);
  }

  allProgress(): Iterable<ReplicaProgress> {
    return this.replicas.values();
  }

  /** The highest offset below which a majority of `voters` has all records on disk. */
  majorityOffset(voters: VoterSet, self: ReplicaKey, durableEndOffset: Offset): Offset {
    const offsets = voters.voters.map(voter => {
      if (voter.id === self.id && voters.has(self)) return durableEndOffset;
      return this.voterProgress(voter.id, voters)?.fetchOffset ?? -1;
    });
    offsets.sort((a, b) => compare64(b, a));
    return offsets[voters.majority - 1] ?? -1;
  }

  /**
   * The time at which the leader has had no majority of `voters` for `timeoutMs`, unless another voter fetches before.
   * `Infinity` for a leader that is a majority by itself.
   */
  checkQuorumDeadlineMs(voters: VoterSet, self: ReplicaKey, timeoutMs: number): number {
    const needed = voters.majority - (voters.has(self) ? 1 : 0);
    if (needed <= 0) return Number.POSITIVE_INFINITY;
    const lastFetches = voters.voters
      .filter(voter => voter.id !== self.id)
      .map(voter => Math.max(this.startMs, this.voterProgress(voter.id, voters)?.lastFetchMs ?? 0))
      .sort((a, b) => b - a);
    return (lastFetches[needed - 1] ?? this.startMs) + timeoutMs;
  }

  /** The other voters, in descending order of their progress. */
  successors(voters: VoterSet, self: ReplicaKey): ReplicaKey[] {
    return voters.voters
      .filter(voter => voter.id !== self.id)
      .sort((a, b) => compare64(this.offsetOf(b.id), this.offsetOf(a.id)) || a.id - b.id)
      .map(({ id, directoryId }) => ({ id, directoryId }));
  }

  forgetSilentObservers(voters: VoterSet, nowMs: number): void {
    for (const [id, replica] of this.replicas) {
      if (voters.get(id) === undefined && nowMs - replica.lastFetchMs > OBSERVER_SESSION_MS)
        this.replicas.delete(id);
    }
  }

  /** The progress of voter `id`. `undefined` if the replica with this id has another directory id than the voter. */
  voterProgress(id: number, voters: VoterSet): ReplicaProgress | undefined {
    const replica = this.replicas.get(id);
    return replica !== undefined && voters.has(replica.key) ? replica : undefined;
  }

  private offsetOf(id: number): Offset {
    return this.replicas.get(id)?.fetchOffset ?? -1;
  }
}

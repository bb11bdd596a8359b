import { max64, min64 } from '../../../common/base/int64.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import type { CurrentStep } from './current-step.ts';
import { compareOffsetAndEpoch, type VoterSetAtOffset } from './log-summary.ts';
import type { FollowerState, UnattachedState } from './quorum-state.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';
import type { FetchResponse, FetchSnapshotResponse } from './raft-message.ts';
import type { RaftReplica } from './raft-replica.ts';
import type { RaftCoreOptions } from './ready.ts';
import type { ReplicaKey } from '../voter-set.ts';

const NO_BYTES = Buffer.alloc(0);
/** The key of a fetcher that is not a replica. */
const READER: ReplicaKey = { id: -1, directoryId: ZERO_UUID };

/**
 * Replication on the side of the replica that fetches. A follower fetches from its leader the data that its log lacks:
 * records, or a snapshot if the leader names one. An unattached replica sends the same fetch to
 * nodes that may know the leader.
 */
export class FollowerReplication {
  private readonly replica: RaftReplica;
  private readonly step: CurrentStep;
  private readonly options: RaftCoreOptions;

  constructor(replica: RaftReplica, step: CurrentStep, options: RaftCoreOptions) {
    this.replica = replica;
    this.step = step;
    this.options = options;
  }

  // A follower's timeouts and requests.

  /** Stops following a leader that has been silent for the fetch timeout; returns whether it did. */
  handleTimeout(follower: FollowerState): boolean {
    const { replica } = this;
    if (follower.snapshot?.installing === true) return false;
    // A follower that becomes the sole voter by a record that it has just fetched does not run at once: the leader gets
    // the time to see that this record is committed.
    const mayWait = follower.hasFetched || !replica.voters.isOnly(replica.self);
    if (this.step.nowMs < follower.fetchDeadlineMs && mayWait) return false;
    if (replica.mayRun) replica.becomeProspective(0);
    else replica.detach(follower.leaderId, follower.votedKey);
    return true;
  }

  /**
   * The host of `peer` refuses connections. If `peer` is the leader and has served this follower before, its process
   * has ended, and the follower does not wait for the rest of the fetch timeout. If only this follower is refused, the
   * other voters still refuse its pre-votes.
   */
  connectionRefused(peer: number): void {
    const { replica } = this;
    const { state } = replica;
    if (state.name !== 'follower' || state.leaderId !== peer || !state.hasFetched) return;
    const backoffEndMs = this.step.nowMs + replica.electionBackoff(0);
    state.fetchDeadlineMs = Math.min(state.fetchDeadlineMs, backoffEndMs);
  }

  /** Fetches from the leader, if no fetch is in flight. */
  sendFetch(follower: FollowerState): void {
    const { leaderId, snapshot } = follower;
    if (!this.mayFetch(follower) || !this.step.isReady(leaderId)) return;
    if (snapshot === undefined) this.requestRecords(leaderId);
    else this.requestSnapshot(leaderId, snapshot);
  }

  /** When {@link handleTimeout} or {@link sendFetch} has something to do again. */
  nextDeadlineMs(follower: FollowerState): number {
    return Math.min(
      this.mayFetch(follower) ? this.step.readyAtMs(follower.leaderId) : Number.POSITIVE_INFINITY,
      follower.snapshot?.installing === true ? Number.POSITIVE_INFINITY : follower.fetchDeadlineMs,
    );
  }

  /** A follower waits for its fsync, so that its fetch counts. With a full disk there is no fsync to wait for. */
  private mayFetch({ snapshot }: FollowerState): boolean {
    return snapshot?.installing !== true && (!this.replica.hasRoom || !this.awaitsFsync);
  }

  /** A broker's fetches never count. If it waited for its disk, it would learn of its successor after the others. */
  private get awaitsFsync(): boolean {
    const { log, isVoter } = this.replica;
    return log.durableEndOffset !== log.endOffset && (isVoter || this.options.isBrokerOnly !== true);
  }

  /**
   * A fetch under a controller's id states that all records below its offset are on disk. That also holds in the search
   * for a leader, because the asked node may be the leader. A reader's fetch states nothing.
   */
  private get fetcher(): ReplicaKey {
    const { hasRoom, self, isVoter, isConfirmed } = this.replica;
    return hasRoom && !this.awaitsFsync && (isConfirmed || !isVoter) ? self : READER;
  }

  private requestRecords(to: number): void {
    const { epoch, log, highWatermark } = this.replica;
    this.step.request(to, {
      type: 'fetch',
      epoch,
      replica: this.fetcher,
      fetchOffset: log.endOffset,
      lastFetchedEpoch: log.lastEpoch,
      highWatermark: highWatermark ?? -1,
      maxWaitMs: this.maxWaitMs,
    });
  }

  /** The longest time for which the leader may hold a fetch. The response must come before the fetch timeout. */
  private get maxWaitMs(): number {
    return Math.min(this.options.fetchMaxWaitMs, Math.floor(this.options.fetchTimeoutMs / 2));
  }

  private requestSnapshot(to: number, { id, position }: NonNullable<FollowerState['snapshot']>): void {
    const { epoch } = this.replica;
    this.step.request(to, { type: 'fetchSnapshot', epoch, replica: this.fetcher, snapshotId: id, position });
  }

  // The search for a leader.

  /** Asks one of the nodes that may know the leader, chosen at random, unless another one is being asked. */
  sendDiscovery(): void {
    const ids = this.discoveryTargets();
    if (ids.length === 0 || !ids.every(id => this.step.isReady(id))) return;
    this.requestRecords(ids[this.options.random(ids.length)]!);
  }

  /** When an unattached replica asks the next node for the leader, or runs for leader itself. */
  nextDiscoveryMs({ electionDeadlineMs }: UnattachedState): number {
    const ids = this.discoveryTargets();
    return Math.min(
      ids.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...ids.map(id => this.step.readyAtMs(id))),
      this.replica.mayRun ? electionDeadlineMs : Number.POSITIVE_INFINITY,
    );
  }

  /**
   * An observer asks the voters and all bootstrap servers. A voter hears from a new leader without asking. It asks only
   * bootstrap servers with negative ids, the addresses in the configuration, because the voters that its log names may
   * all have been replaced.
   */
  private discoveryTargets(): readonly number[] {
    const { self, voters, mayRun } = this.replica;
    const bootstrapIds = this.options.bootstrapIds ?? [];
    const ids = new Set(mayRun ? bootstrapIds.filter(id => id < 0) : [...voters.ids, ...bootstrapIds]);
    ids.delete(self.id);
    return [...ids];
  }

  // Responses.

  /** Handles the leader's response: records, a diverging epoch, or the id of a snapshot to fetch. */
  handleFetchResponse(follower: FollowerState, response: FetchResponse): void {
    const { replica } = this;
    const { snapshotId, divergingEpoch } = response;
    if (!this.isPlausible(response)) {
      this.step.pause(response.from);
      return;
    }
    this.leaderHasServed(follower);
    follower.hasFetched = true;
    if (divergingEpoch !== undefined) {
      if (!this.truncateToDivergence(divergingEpoch)) this.step.pause(response.from);
      return;
    }
    if (snapshotId !== undefined) {
      follower.snapshot = { id: snapshotId, position: 0, installing: false };
      return;
    }
    this.appendFetched(response);
    replica.raiseHighWatermark(min64(response.highWatermark, replica.log.endOffset));
  }

  /** Whether a correct leader can have sent this response. If not, it is ignored. */
  private isPlausible({ divergingEpoch, snapshotId }: FetchResponse): boolean {
    if (divergingEpoch !== undefined) {
      return divergingEpoch.epoch <= this.replica.log.lastEpoch && divergingEpoch.offset >= 0;
    }
    return snapshotId === undefined || this.isAhead(snapshotId);
  }

  /** Whether the snapshot is ahead of the log and includes all committed records. */
  private isAhead({ offset, epoch }: OffsetAndEpoch): boolean {
    const { log, highWatermark } = this.replica;
    if (offset <= max64(highWatermark ?? 0, log.startOffset)) return false;
    return epoch > log.lastEpoch || offset > log.endOffset;
  }

  private leaderHasServed(follower: FollowerState): void {
    follower.fetchDeadlineMs = this.step.nowMs + this.options.fetchTimeoutMs;
  }

  /** Truncates the log to where it may still equal the leader's; returns whether that removed records. */
  private truncateToDivergence({ epoch, offset }: OffsetAndEpoch): boolean {
    const own = this.replica.log.endOffsetForEpoch(epoch);
    return this.replica.truncateTo(own.epoch === epoch ? min64(own.offset, offset) : own.offset);
  }

  /** Appends the entries that continue the log. If none does, the next fetch waits for the retry backoff. */
  private appendFetched({ from, entries = [] }: FetchResponse): void {
    const { replica } = this;
    const { log } = replica;
    const end = log.endOffset;
    for (const entry of entries) {
      if (entry.baseOffset !== log.endOffset) break;
      if (entry.epoch < log.lastEpoch || entry.epoch > replica.epoch) break;
      replica.append(entry);
    }
    if (entries.length > 0 && log.endOffset === end) this.step.pause(from);
  }

  /** Hands a part of a snapshot on to the driver, which writes it. */
  handleFetchSnapshotResponse(follower: FollowerState, response: FetchSnapshotResponse): void {
    const { snapshot } = follower;
    if (snapshot === undefined) return;
    const { bytes = NO_BYTES, size = -1, position } = response;
    const isNext =
      position === snapshot.position && compareOffsetAndEpoch(response.snapshotId, snapshot.id) === 0;
    if (!isNext || bytes.length === 0 || position + bytes.length > size) {
      // The next fetch asks which snapshot the leader has by then. This response does not extend the fetch timeout.
      follower.snapshot = undefined;
      this.step.pause(response.from);
      return;
    }
    this.leaderHasServed(follower);
    snapshot.position += bytes.length;
    const last = snapshot.position === size;
    snapshot.installing = last;
    this.step.snapshotChunk = { id: snapshot.id, position, bytes, last };
  }

  // The driver's answers to the last part of a snapshot.

  /** The snapshot `id` is on disk, in place of the log. `voters`: the voter set in it, if it has one. */
  snapshotInstalled(id: OffsetAndEpoch, sizeInBytes: number, voters: VoterSetAtOffset | undefined): void {
    const { replica } = this;
    replica.log.replaceBySnapshot(id, sizeInBytes, voters ?? replica.log.voters);
    replica.raiseHighWatermark(id.offset);
    if (replica.state.name === 'follower') replica.state.snapshot = undefined;
  }

  /**
   * The fetched snapshot is not installed. The follower begins again with a fetch, after as long as one may be held.
   */
  snapshotRefused(): void {
    const { state } = this.replica;
    if (state.name !== 'follower') return;
    state.snapshot = undefined;
    this.step.pause(state.leaderId, this.maxWaitMs);
  }
}

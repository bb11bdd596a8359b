import { type BrokerEpoch, type LeaderEpoch, max64, type Offset } from '../../../common/base/int64.ts';

const UNKNOWN: Offset = -1;

/** A follower's fetch session. Its fetches also count for the unchanged partitions that they do not list. */
export interface FetchSource {
  /** When the follower last fetched, on the monotonic clock, ms. */
  lastFetchMs: number;
}

/** One partition's data in a follower's fetch. */
export interface FollowerFetch {
  /** The follower has all records below this offset. */
  readonly fetchOffset: Offset;
  /** Its log start offset; -1 if it does not say. */
  readonly logStartOffset: Offset;
  /** -1 where the version of Fetch has none. */
  readonly brokerEpoch: BrokerEpoch;
  /** The follower's current leader epoch; -1 if not sent. */
  readonly currentLeaderEpoch: LeaderEpoch;
  /** Monotonic, ms. */
  readonly nowMs: number;
  /** The leader's log end offset at the time of the fetch. */
  readonly leaderEndOffset: Offset;
  readonly connectionId: string | undefined;
  /** The session it came in, if there is one. */
  readonly source: FetchSource | undefined;
}

/**
 * A replica on another broker, as the leader knows it from its fetches.
 *  A follower in a fetch session does not name a partition that has nothing new. While it is at the end of the leader's
 * log, the time of the session's last fetch is when it was last caught up; {@link onLeaderAppend} records that time
 * before the leader's log grows.
 */
export class Replica {
  readonly brokerId: number;
  /** -1 until it has fetched from this leader. */
  logEndOffset: Offset = UNKNOWN;
  /** -1 while it is not known. */
  logStartOffset: Offset = UNKNOWN;
  /** The broker epoch of the last fetch: undefined before the first fetch, -1 if not sent. */
  brokerEpoch: BrokerEpoch | undefined;
  /** When the replica was last dropped from the ISR early, because it was unhealthy. Monotonic clock, ms. */
  droppedEarlyMs = Number.NEGATIVE_INFINITY;
  /** When the controller last took the replica out of the ISR, as at a restart. Monotonic clock, ms. */
  removedMs = Number.NEGATIVE_INFINITY;
  /** When the replica was last caught up, unless {@link source} has a later time. Monotonic clock, ms. */
  private caughtUpMs = Number.NEGATIVE_INFINITY;
  private lastFetchMs = Number.NEGATIVE_INFINITY;
  private leaderEndAtLastFetch: Offset = UNKNOWN;
  /** When {@link logEndOffset} last changed. Monotonic clock, ms. */
  private movedMs = Number.NEGATIVE_INFINITY;
  private source: FetchSource | undefined;
  /** The connection of the last fetch that has arrived, whether it has counted or not. */
  private connectionId: string | undefined;

  constructor(brokerId: number) {
    this.brokerId = brokerId;
  }

  /**
   * Resets the state for a new leader epoch. With `isNewLeader` the replica's offsets are forgotten too. An ISR member
   * gets the full allowed lag time, counted from `nowMs`.
   */
  reset(nowMs: number, isNewLeader: boolean, isInSync: boolean, leaderEndOffset: Offset): void {
    this.caughtUpMs = isInSync ? nowMs : Number.NEGATIVE_INFINITY;
    this.lastFetchMs = isInSync && !isNewLeader ? nowMs : Number.NEGATIVE_INFINITY;
    this.leaderEndAtLastFetch = isNewLeader ? UNKNOWN : leaderEndOffset;
    this.source = undefined;
    if (!isNewLeader) return;
    this.logEndOffset = UNKNOWN;
    this.logStartOffset = UNKNOWN;
    this.brokerEpoch = undefined;
  }

  /**
   * Notes that a fetch has arrived, and returns whether it is certain that no later one has overtaken it (R13). That
   * holds if the previous fetch came on the same connection: the follower has sent this one after the answer to it.
   */
  noteArrival(connectionId: string | undefined): boolean {
    const previous = this.connectionId;
    this.connectionId = connectionId;
    return previous === undefined || previous === connectionId;
  }

  update(fetch: FollowerFetch): void {
    const { fetchOffset, leaderEndOffset, nowMs } = fetch;
    if (fetchOffset >= leaderEndOffset) this.caughtUpMs = Math.max(this.caughtUpMs, nowMs);
    else if (this.leaderEndAtLastFetch >= 0 && fetchOffset >= this.leaderEndAtLastFetch) {
      // The follower has reached the leader's log end offset of its previous fetch, so it was caught up then.
      this.caughtUpMs = Math.max(this.caughtUpMs, this.lastFetchMs);
    }
    if (fetchOffset !== this.logEndOffset) this.movedMs = nowMs;
    this.logStartOffset = fetch.logStartOffset;
    this.logEndOffset = fetchOffset;
    this.leaderEndAtLastFetch = leaderEndOffset;
    this.lastFetchMs = nowMs;
    this.brokerEpoch = fetch.brokerEpoch;
    if (fetch.source !== undefined) this.source = fetch.source;
  }

  /** The leader's log is about to grow from `leaderEndOffset`. */
  onLeaderAppend(leaderEndOffset: Offset): void {
    const { source } = this;
    if (source === undefined || this.logEndOffset < leaderEndOffset) return;
    this.caughtUpMs = Math.max(this.caughtUpMs, source.lastFetchMs);
    this.lastFetchMs = this.caughtUpMs;
    this.leaderEndAtLastFetch = max64(this.leaderEndAtLastFetch, leaderEndOffset);
  }

  /** The session does not fetch this partition any more. */
  detach(source: FetchSource, leaderEndOffset: Offset): void {
    if (this.source !== source) return;
    this.onLeaderAppend(leaderEndOffset);
    this.source = undefined;
  }

  /** Whether it has fetched from this leader within `lagMaxMs`. */
  isFetching(nowMs: number, lagMaxMs: number): boolean {
    return nowMs - Math.max(this.lastFetchMs, this.source?.lastFetchMs ?? this.lastFetchMs) <= lagMaxMs;
  }

  /** When the replica was last caught up; minus infinity if never. Monotonic clock, ms. */
  lastCaughtUpMs(leaderEndOffset: Offset): number {
    const isAtEnd = this.source !== undefined && this.logEndOffset >= leaderEndOffset;
    return isAtEnd ? Math.max(this.caughtUpMs, this.source!.lastFetchMs) : this.caughtUpMs;
  }

  /** When the replica last got further or was caught up; minus infinity if never. Monotonic clock, ms. */
  lastProgressMs(leaderEndOffset: Offset): number {
    return Math.max(this.movedMs, this.lastCaughtUpMs(leaderEndOffset));
  }

  /** Whether it is at the end of the leader's log, or was within `lagMaxMs` (`replica.lag.time.max.ms`). */
  isCaughtUp(leaderEndOffset: Offset, nowMs: number, lagMaxMs: number): boolean {
    return this.logEndOffset === leaderEndOffset || nowMs - this.caughtUpMs <= lagMaxMs;
  }
}

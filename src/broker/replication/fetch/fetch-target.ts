import type { Int64, LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { FetchIsolation } from '../../log/state/read-limit.ts';
import type { FetchPartition, FetchPartitionResult } from './fetch-params.ts';
import type { Partition } from '../partition/partition.ts';
import type { PartitionProgress, PartitionWatcher } from '../partition/partition-waits.ts';
import type { BatchRoom } from '../../../common/runtime/batch-room.ts';
import type { Timer } from '../../../common/runtime/runtime.ts';

/** The session or fetch that is notified when a target may have more to read. */
export interface FetchTargetOwner {
  readonly isFollower: boolean;
  onTargetProgress(target: FetchTarget, progress: PartitionProgress): void;
}

/**
 * Records of a target that are on their way from the disk. Several fetches of a session may wait for them: the slices
 * of `read` belong to the target, and each fetch makes slices of its own.
 */
export interface PendingLoad {
  readonly fetchOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  readonly isolation: FetchIsolation;
  readonly sendsFiles: boolean;
  /** Never rejects: a failure is in the result. */
  readonly read: Promise<TargetRead>;
  /** Undefined for a follower. */
  readonly room: BatchRoom | undefined;
  /** Set when a response was sent without these records. They then count against the budget until `release`. */
  late?: { readonly bytes: number; isRunning: boolean; release(): void };
  /** Drops late records that no fetch takes. */
  timer?: Timer;
}

/**
 * One fetched partition: its request parameters, the offsets last sent, and the local replica. In a session it lives
 * until the session drops the partition.
 */
export class FetchTarget implements PartitionWatcher {
  wanted: FetchPartition;
  owner: FetchTargetOwner;
  /** The current request lists this partition, and the follower's state has not been updated yet. */
  isNamed = true;
  /** The next request of the follower's session updates the follower's state, even if it omits this partition. */
  awaitsNextFetch = false;
  /** The last read was at the end of the partition, which has reported no progress since. */
  isIdle = false;
  /** In a session: the last read had no news for the fetcher, and nothing has changed since. */
  isKnown = false;
  /** How far the log was compacted when a follower was last told. */
  cleanOffset: Offset = 0;
  private load: PendingLoad | undefined;
  private highWatermark: Int64 = -1;
  private logStartOffset: Int64 = -1;
  private watched: Partition | undefined;

  constructor(wanted: FetchPartition, owner: FetchTargetOwner) {
    this.wanted = wanted;
    this.owner = owner;
  }

  /** The replica here, once it has been read. */
  get partition(): Partition | undefined {
    return this.watched;
  }

  /** In a session: the read from disk that is under way, or that came too late for an answer. */
  get pendingLoad(): PendingLoad | undefined {
    return this.load;
  }

  /** Replaces the pending load. The former one is released after its waiting fetches have made their own slices. */
  setPendingLoad(load: PendingLoad | undefined): void {
    const former = this.load;
    former?.timer?.cancel();
    void former?.read.then(read => {
      releaseRead(read);
      former.room?.release();
      former.late?.release();
    });
    this.load = load;
  }

  /** Starts reporting the progress of `partition` to the owner; undefined stops it. */
  watch(partition: Partition | undefined): void {
    if (partition === this.watched) return;
    this.setPendingLoad(undefined);
    this.watched?.unwatch(this);
    this.watched = partition;
    partition?.watch(this, this.owner.isFollower);
  }

  onPartitionProgress(progress: PartitionProgress): void {
    this.isIdle = false;
    this.isKnown = false;
    this.owner.onTargetProgress(this, progress);
  }

  /** Whether `result` has anything that the fetcher has not been sent yet. */
  isNews(result: FetchPartitionResult): boolean {
    return (
      (result.data?.sizeInBytes ?? 0) > 0 ||
      result.errorCode !== Errors.NONE ||
      result.divergingEpoch !== undefined ||
      result.preferredReadReplica >= 0 ||
      result.cleanOffset !== undefined ||
      result.highWatermark !== this.highWatermark ||
      result.logStartOffset !== this.logStartOffset
    );
  }

  /** Whether the log start offset has advanced since it was last sent. */
  isNewStart(result: FetchPartitionResult): boolean {
    return this.logStartOffset >= 0 && result.logStartOffset > this.logStartOffset;
  }

  /**
   * Makes the next result count as news if the follower says that it lacks the log start that it was sent. It takes no
   * offsets from an answer with a divergence, for example.
   */
  repeatMissedStart(): void {
    const { logStartOffset } = this.wanted;
    if (logStartOffset >= 0 && logStartOffset < this.logStartOffset) this.highWatermark = -1;
  }

  /** Records that `result` was sent in a response. */
  told(result: FetchPartitionResult): void {
    // After an error the next result is always sent, because the client has dropped its state.
    this.highWatermark = result.errorCode === Errors.NONE ? result.highWatermark : -1;
    this.logStartOffset = result.logStartOffset;
    this.cleanOffset = result.errorCode === Errors.NONE ? (result.cleanOffset ?? this.cleanOffset) : 0;
    this.isKnown = false;
  }
}

/** The result of reading a target. Its owner sends the records or drops them, and then calls {@link releaseRead}. */
export interface TargetRead {
  readonly target: FetchTarget;
  readonly result: FetchPartitionResult;
}

/** `read` with only its offsets. The caller still releases `read`. */
export function withoutRecords({ target, result }: TargetRead): TargetRead {
  return { target, result: { ...result, data: undefined } };
}

/** Lets the pool reuse the memory of the records in `read`. */
export function releaseRead({ result }: TargetRead): void {
  if (result.data !== undefined) for (const slice of result.data.slices) slice.release();
}

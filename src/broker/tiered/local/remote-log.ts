import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';
import type { RemoteState } from '../../log/remote-part.ts';
import type { FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import type { TimestampAndOffset } from '../../log/read/timestamp-and-offset.ts';

/** The last offset that is in the tier, inclusive, and its leader epoch. */
export interface LastCopied {
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/** Records that a replica keeps on its disk because the store has lost their copies. */
export interface KeptCopy {
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  /** The replica could catch up with its leader only by dropping them, and so stays behind. */
  readonly isHeldBack: boolean;
}

export interface RemoteRead {
  /** At or above the log start offset, and below the local start offset. */
  readonly startOffset: Offset;
  /** Batches at or above this offset are left out: the high watermark or the last stable offset. */
  readonly maxOffset: Offset;
  readonly maxBytes: number;
  /** Returns the first batch even if it is larger than `maxBytes`. */
  readonly minOneMessage: boolean;
  /** Also returns the aborted transactions, wherever their markers are. */
  readonly onlyCommitted: boolean;
  /** The most bytes that may be downloaded ahead for a reader that reads in order. Default 0. */
  readonly aheadBytesMax?: number;
}

/**
 * The part of one replica's log that is in tiered storage (KIP-405). Only finished segments that agree with the leader
 * epochs of that replica count.
 *
 * Promises reject with `KafkaError`: REPLICA_NOT_AVAILABLE until {@link isLoaded}; KAFKA_STORAGE_ERROR if the store
 * fails, or an object is missing or corrupt; OFFSET_OUT_OF_RANGE if the log start has passed the offset meanwhile.
 */
export interface RemoteLog {
  /** Whether the broker knows the remote segments of the partition. Until then nothing counts as copied. */
  readonly isLoaded: boolean;
  /** `undefined` if nothing is copied. */
  readonly lastCopied: LastCopied | undefined;
  /** Whether every offset in [`from`, `to`) is in the tier, as far as this replica knows. */
  isCopied(from: Offset, to: Offset): boolean;
  /**
   * Whether this broker has just seen the copies of these offsets in the store. If not, it looks for them, and applies
   * the local retention again. A local segment may be deleted only if this and {@link isCopied} hold.
   */
  isConfirmed(from: Offset, to: Offset): boolean;
  readonly keptCopy?: KeptCopy | undefined;
  /** False while the broker is over its quota or its memory for remote reads. A fetch then gets no remote records. */
  readonly mayRead: boolean;
  /**
   * Reads whole batches from the one that contains `startOffset`. The slices are loaded and belong to the caller.
   * Returns `undefined` if compaction has left no record from there up to the local start offset. A download goes on
   * when its caller has given up, and serves the next read.
   */
  read(request: RemoteRead): Promise<FetchDataInfo | undefined>;
  /** The first record from the log start up to the local start whose timestamp is >= `target`. */
  offsetByTimestamp(target: Timestamp): Promise<TimestampAndOffset | undefined>;
  /** The remote record with the highest timestamp from the log start up to `below`, if that timestamp is >= `atLeast`. */
  offsetOfMaxTimestamp(atLeast: Timestamp, below: Offset): Promise<TimestampAndOffset | undefined>;
  /**
   * The state after the segment that has `offset` in `leaderEpoch`; of several, after the one that ends first. Does not
   * use the epochs of this replica.
   */
  stateAfter(offset: Offset, leaderEpoch: LeaderEpoch): Promise<RemoteState>;
}

/** The part of a {@link RemoteLog} that reads records. */
export type RemoteRecordSource = Pick<
  RemoteLog,
  'mayRead' | 'read' | 'offsetByTimestamp' | 'offsetOfMaxTimestamp'
>;

import type { BrokerEpoch, Int64, LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { AbortedTransaction, FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import type { LastWrite } from '../../log/segment/last-write.ts';
import type { Removals } from '../../log/state/removal-history.ts';
import type { FetchIsolation } from '../../log/state/read-limit.ts';

/** The replica id of a fetcher that is not a replica. */
export const CONSUMER = -1;

/** The request-level parameters of a fetch. */
export interface FetchParams {
  /** The reads of one connection share a limit on their downloads from the tier, and are in order. */
  readonly connectionId?: string | undefined;
  /** The broker id of a follower, or {@link CONSUMER}. */
  readonly replicaId: number;
  /** The follower's broker epoch; -1 if not sent. */
  readonly replicaEpoch: BrokerEpoch;
  /** How long it may wait for `minBytes`, ms. */
  readonly maxWaitMs: number;
  readonly minBytes: number;
  /** The limit for all partitions together. The first batch of the first non-empty partition may exceed it. */
  readonly maxBytes: number;
  /** Applies to consumers only; a follower reads up to the log end offset. */
  readonly isolation: FetchIsolation;
  /** The consumer's rack, or ''. Set only if the consumer may be redirected to a follower (KIP-392). */
  readonly clientRack: string | undefined;
  /**
   * A higher high watermark alone does not complete the fetch; it goes out with the next response. True for followers,
   * unless consumers read from them: a response per advance would double the replication requests.
   */
  readonly ignoresHighWatermark: boolean;
  /** Whether the answer can carry ranges of files. `DiskReader` decides which records stay in theirs. */
  readonly sendsFiles?: boolean;
  /** Whether the consumer may read a topic; left out where everybody may read everything. */
  readonly mayRead?: ((topic: string) => boolean) | undefined;
}

/** The fetch parameters of one partition. */
export interface FetchPartition {
  /** Undefined where a topic id names no topic of this cluster. */
  readonly topic: string | undefined;
  /** `ZERO_UUID` in a fetch by name, which reads whichever topic has the name. */
  readonly topicId: Uuid;
  readonly partition: number;
  /** -1 if the client does not say. */
  readonly currentLeaderEpoch: LeaderEpoch;
  readonly fetchOffset: Offset;
  /** The epoch of the last record that the fetcher has; -1 if it does not say. */
  readonly lastFetchedEpoch: LeaderEpoch;
  /** The follower's log start offset; -1 if not sent. */
  readonly logStartOffset: Offset;
  readonly maxBytes: number;
}

export interface FetchPartitionResult {
  readonly errorCode: number;
  /** -1 where it is not known. */
  readonly highWatermark: Int64;
  readonly lastStableOffset: Int64;
  readonly logStartOffset: Int64;
  /** Undefined with an error, a divergence or a preferred replica. */
  readonly data: FetchDataInfo | undefined;
  readonly abortedTransactions: readonly AbortedTransaction[] | undefined;
  /** Set where the fetcher's log has diverged: the largest epoch in common, and its end. */
  readonly divergingEpoch: { readonly epoch: LeaderEpoch; readonly endOffset: Offset } | undefined;
  /** The broker id of the replica that the consumer should read from; -1 for this one. */
  readonly preferredReadReplica: number;
  /** This fetcher has nothing to read at or after the fetch offset. */
  readonly isAtEnd: boolean;
  /** Only for a follower that reads the compacted part of the log. */
  readonly removals?: Removals;
  /** Only for a follower that has not been told yet how far the log is compacted. */
  readonly cleanOffset?: Offset;
  /** Only for a follower that reads old records. */
  readonly lastWrite?: LastWrite;
}

export function failedFetch(errorCode: number): FetchPartitionResult {
  return {
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    data: undefined,
    abortedTransactions: undefined,
    divergingEpoch: undefined,
    preferredReadReplica: -1,
    isAtEnd: false,
  };
}

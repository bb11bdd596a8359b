import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';

/** A partition of `__remote_log_metadata`, and the leader epoch in which the asked broker must lead it. */
export interface LedPartition {
  readonly index: number;
  readonly leaderEpoch: LeaderEpoch;
}

export interface CatalogPosition extends LedPartition {
  /** The offset of the next record. */
  readonly offset: Offset;
  /** The leader epoch of the record before it; -1 if it is unknown. */
  readonly lastEpoch: LeaderEpoch;
}

export interface CatalogFetch {
  readonly leader: number;
  readonly topicId: Uuid;
  readonly positions: readonly CatalogPosition[];
  readonly maxWaitMs: number;
  /** Ends the wait. The answer is then of no use. */
  readonly signal: AbortSignal;
}

export interface FetchedRecords {
  readonly index: number;
  readonly errorCode: number;
  readonly logStartOffset: Offset;
  /** Whether the leader's log lacks the record before the position. */
  readonly hasDiverged: boolean;
  /** Committed batches. The last one may be cut off. */
  readonly records: Buffer;
}

export interface ListedOffset {
  readonly index: number;
  readonly errorCode: number;
  readonly offset: Offset;
}

/** Single requests to the leaders of `__remote_log_metadata`, this broker included. They reject with `KafkaError`. */
export interface CatalogChannel {
  /** Resolves if the topic exists now. */
  createTopic(): Promise<void>;
  fetch(request: CatalogFetch): Promise<FetchedRecords[]>;
  /** `latest` is at or above every offset that a leader has committed. */
  listOffsets(
    leader: number,
    partitions: readonly LedPartition[],
    end: 'earliest' | 'latest',
  ): Promise<ListedOffset[]>;
  /**
   * Appends a batch with `acks=all`, and returns its base offset. If the batch is on its way for long, it is not
   * appended after a later batch of this broker, nor after the end of `decidedIn`.
   */
  append(
    leader: number,
    topicId: Uuid,
    index: number,
    batch: Buffer,
    decidedIn?: Leadership,
  ): Promise<Offset>;
  close(): void;
}

import type { Offset } from '../../common/base/int64.ts';
import type { ReadRecord } from '../../common/client/consumer/fetched-records.ts';
import type { DecodedParts } from '../decoding/decoded.ts';

/** A search gives one `start`, then hits and progress, then one `end`. */
export type SearchEvent = SearchStart | SearchHit | SearchProgress | SearchEnd;

export interface SearchStart {
  readonly type: 'start';
  readonly partitions: number;
  /** The number of partitions that are not searched, because their offsets could not be looked up. */
  readonly unreadPartitions: number;
  /** The offsets to read. Markers and compacted records have offsets too, so there may be fewer records. */
  readonly totalOffsets: number;
  /** How many of them are only in remote storage. */
  readonly remoteOffsets: number;
  /** These two are as in {@link SearchEnd}. */
  readonly unstableOffsets: number;
  readonly waitingOffsets: number;
  /** The cursor with which a query that `follows` begins exactly where the partitions end now. */
  readonly followCursor: string;
}

export interface SearchHit extends DecodedParts {
  readonly type: 'hit';
  /** The record with its original bytes. */
  readonly record: ReadRecord;
}

export interface SearchCounts {
  readonly totalOffsets: number;
  /** The offsets that the cursor has passed, so a resumed search counts none of them again. */
  readonly readOffsets: number;
  /** The bytes that were fetched. */
  readonly readBytes: number;
  readonly hits: number;
  /** Records that may be hits, but could not be decoded or checked. They make a search incomplete. */
  readonly undecodable: number;
  /** Records to which the expression does not apply, such as records without its field. They are no hits. */
  readonly inapplicable: number;
  readonly firstUndecodable: RecordProblem | undefined;
  readonly firstInapplicable: RecordProblem | undefined;
  readonly elapsedMs: number;
}

/** Comes about four times a second. */
export interface SearchProgress extends SearchCounts {
  readonly type: 'progress';
  /** Continues after the hits that came before this event. */
  readonly cursor: string;
  /** In a search that follows: the offsets that open transactions are holding back now. */
  readonly unstableOffsets: number;
  /** In a search that follows: the offsets that `delivery.delay.ms` was hiding at most some seconds ago. */
  readonly waitingOffsets: number;
  /** The ranges that the search has had to pass over so far. */
  readonly unread: readonly UnreadRange[];
  /** The partitions that have failed for some seconds, and that the search is still trying. */
  readonly stalled: readonly { readonly partition: number; readonly reason: string }[];
}

/** Offsets of a partition that a search has not read. */
export interface UnreadRange {
  readonly partition: number;
  /** Inclusive. */
  readonly fromOffset: Offset;
  /** Inclusive; -1 if the offsets of the partition could not be looked up, so that none of it was read. */
  readonly toOffset: Offset;
  readonly reason: string;
}

export interface RecordProblem {
  readonly partition: number;
  readonly offset: Offset;
  readonly reason: string;
}

export interface SearchEnd extends SearchCounts {
  readonly type: 'end';
  /**
   * - `complete`: every record was checked.
   * - `stopped`: the limit was reached or the search was cancelled, and records are left.
   * - `incomplete`: the search went as far as it could, but has `unread` ranges, `undecodable` records,
   *   `unstableOffsets`, `waitingOffsets` or earlier gaps.
   */
  readonly outcome: 'complete' | 'stopped' | 'incomplete';
  /** The ranges that could not be read. A stopped search may have some too. */
  readonly unread: readonly UnreadRange[];
  /** The search was resumed, and an earlier part has passed records that it could not read or check. */
  readonly hasEarlierGaps: boolean;
  /**
   * With `onlyCommitted`: the offsets from the first open transaction of each partition on, when the search began. They
   * are not searched, also not with the cursor.
   */
  readonly unstableOffsets: number;
  /** The offsets that `delivery.delay.ms` hid when the search began. They are not searched. */
  readonly waitingOffsets: number;
  /** Continues with the records that are left; `undefined` if another attempt would find nothing more. */
  readonly cursor: string | undefined;
}

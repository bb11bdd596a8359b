import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';

/** The result of a look-up for ListOffsets. */
export interface TimestampAndOffset {
  /** -1 for the special timestamps that do not select a record. */
  readonly timestamp: Timestamp;
  /** -1 if there is none, as for LATEST_TIERED without tiered storage. */
  readonly offset: Offset;
  /** -1 if it is unknown. */
  readonly leaderEpoch: LeaderEpoch;
}

import type { LeaderEpoch, Offset, Timestamp } from '../../common/base/int64.ts';
import type { FetchDataInfo } from './read/fetch-data-info.ts';
import type { TimestampAndOffset } from './read/timestamp-and-offset.ts';
import type { EpochEntry } from './state/leader-epoch-file-cache.ts';
import type { FetchIsolation } from './state/read-limit.ts';

/** The state with which a replica starts after the end of a remote segment. */
export interface RemoteState {
  /** The offset after the segment. The replica continues here. */
  readonly nextOffset: Offset;
  /** All leader epochs below `nextOffset`. */
  readonly epochs: readonly EpochEntry[];
  /** The content of the `.snapshot` file at `nextOffset`; `undefined` if the segment was stored without one. */
  readonly producerSnapshot: Buffer | undefined;
}

/** The records from `logStartOffset` up to `localLogStartOffset`, which are not on this disk. */
export interface RemotePart {
  /** See `UnifiedLog.read`. `startOffset` is below the local start. */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    connectionId?: string,
  ): FetchDataInfo;
  /** See `UnifiedLog.fetchOffsetByTimestamp`. */
  fetchOffsetByTimestamp(
    target: Timestamp,
    isolation?: FetchIsolation,
  ): Promise<TimestampAndOffset | undefined>;
  /** The state after the remote segment that has `offset` in `leaderEpoch`; `undefined` until the tier is open. */
  stateAfter(offset: Offset, leaderEpoch: LeaderEpoch): Promise<RemoteState> | undefined;
  /** The state with which a copy of this log starts. */
  stateAtLocalStart(): Promise<RemoteState>;
  /** Empties the log, which then continues at `state.nextOffset`. Rejects if `isWanted` turns false. */
  startAfter(state: RemoteState, logStartOffset: Offset, isWanted: () => boolean): Promise<void>;
}

import { add64, max64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ListOffsetsTimestamp, type TimestampAndOffset } from '../../log/read/log-offset-lookup.ts';
import type { RemoteLog, RemoteRecordSource } from './remote-log.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

const NO_OFFSET: TimestampAndOffset = { timestamp: -1, offset: -1, leaderEpoch: -1 };

/** The error of a request for remote records while the broker cannot find them. */
export function tierNotReadyError(reason: string): KafkaError {
  return new KafkaError(Errors.REPLICA_NOT_AVAILABLE, `the records are in the tier, and ${reason}`);
}

/** The answer for LATEST_TIERED (KIP-1005). Throws REPLICA_NOT_AVAILABLE if there is one, but it is not known yet. */
export function latestTiered(log: UnifiedLog, remote: RemoteLog | undefined): TimestampAndOffset {
  if (remote?.isLoaded !== true && log.logStartOffset < log.localLogStartOffset) {
    throw tierNotReadyError('this broker has not loaded the list of remote segments yet');
  }
  const last = remote?.lastCopied;
  return last === undefined
    ? NO_OFFSET
    : { timestamp: -1, offset: last.offset, leaderEpoch: last.leaderEpoch };
}

/** The answer for EARLIEST_PENDING_UPLOAD (KIP-1023); offset -1 while it is not known. */
export function earliestPendingUpload(log: UnifiedLog, remote: RemoteLog | undefined): TimestampAndOffset {
  const last = remote?.lastCopied;
  if (last === undefined && log.logStartOffset < log.localLogStartOffset) return NO_OFFSET;
  const offset = max64(add64(last?.offset ?? -1, 1), log.logStartOffset);
  return { timestamp: -1, offset, leaderEpoch: log.epochs.epochForOffset(offset) ?? -1 };
}

/**
 * Returns the record of the tier that beats `local`, the result of the same look-up in the local segments; else `local`.
 * The local look-up must come first: a segment that leaves the disk in between is then searched twice, not never.
 * Only records below `bound` count for the highest timestamp.
 */
export async function bestOfBoth(
  remote: RemoteRecordSource,
  target: Timestamp,
  local: TimestampAndOffset | undefined,
  bound: Offset,
): Promise<TimestampAndOffset | undefined> {
  const found =
    target === ListOffsetsTimestamp.MAX_TIMESTAMP
      ? await remote.offsetOfMaxTimestamp(local?.timestamp ?? 0, bound)
      : await remote.offsetByTimestamp(target);
  return found ?? local;
}

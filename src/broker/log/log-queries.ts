import { max64, type Offset, type Timestamp } from '../../common/base/int64.ts';
import { type FetchIsolation, isReadCommitted } from './state/read-limit.ts';
import { abortedSteps, withTransactionIndex } from './read/aborted-transactions.ts';
import type { LogSegment } from './segment/log-segment.ts';
import type { FetchDataInfo } from './read/fetch-data-info.ts';
import type { LocalLog } from './local-log.ts';
import {
  isDeleted,
  legacyFetchOffsetsBefore,
  offsetByTimestamp,
  readsRecords,
  type TimestampAndOffset,
} from './read/log-offset-lookup.ts';
import { type ReadSteps, runInTurns } from './segment/read-steps.ts';
import { SegmentGoneError } from './segment/segment-indexes.ts';
import type { AbortedTxn, TransactionIndex } from './segment/transaction-index.ts';

/** Reads one log for clients and followers: records, offsets by timestamp, aborted transactions. */
export class LogQueries {
  private readonly local: LocalLog;

  constructor(local: LocalLog) {
    this.local = local;
  }

  /** See `UnifiedLog.read`. */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
  ): FetchDataInfo {
    const { local } = this;
    const maxOffset = local.endOfRead(startOffset, isolation);
    const committed = isReadCommitted(isolation);
    if (startOffset >= maxOffset || (maxBytes <= 0 && !minOneMessage)) {
      const segment = local.segments.floor(startOffset) ?? local.segments.active;
      return {
        fetchOffset: { offset: startOffset, segmentBaseOffset: segment.baseOffset },
        slices: [],
        sizeInBytes: 0,
        abortedTransactions: committed ? [] : undefined,
      };
    }
    return local.reader.plan(
      { startOffset, maxBytes, maxOffset, minOneMessage, isolation },
      committed ? (start, end) => abortedSteps(local, max64(startOffset, start), end) : undefined,
    );
  }

  /** Reads from below the log start. Throws OFFSET_OUT_OF_RANGE if the segment is gone. */
  readDeleted(startOffset: Offset, maxBytes: number): Pick<FetchDataInfo, 'slices'> {
    const { local } = this;
    local.checkOnline();
    if (startOffset < local.segments.first!.baseOffset) local.endOfRead(startOffset, 'logEnd');
    return local.reader.plan({
      startOffset,
      maxBytes,
      maxOffset: local.logEndOffset,
      minOneMessage: true,
      isolation: 'logEnd',
    });
  }

  /** See `UnifiedLog.fetchOffsetByTimestamp`. */
  fetchOffsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation,
  ): TimestampAndOffset | undefined | Promise<TimestampAndOffset | undefined> {
    const steps = this.offsetByTimestamp(target, isolation);
    if (!readsRecords(target)) return runInTurns(steps);
    const { timeSearches } = this.local.dir;
    if (!timeSearches.hasFree) return timeSearches.run(async () => runInTurns(steps));
    const found = runInTurns(steps);
    return found instanceof Promise ? timeSearches.run(() => found) : found;
  }

  private *offsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation,
  ): ReadSteps<TimestampAndOffset | undefined> {
    const { local } = this;
    for (;;) {
      local.checkOnline();
      const { life } = local;
      try {
        const found = yield* offsetByTimestamp(local, target, local.upperBound(isolation));
        if (local.life === life && !isDeleted(found, local)) return found;
      } catch (error) {
        // The error may come from a file that was truncated or removed since the last step. Then start again.
        if (local.life === life && !(error instanceof SegmentGoneError)) throw local.dir.storageError(error);
      }
    }
  }

  /** For ListOffsets v0. See {@link legacyFetchOffsetsBefore}. */
  legacyFetchOffsetsBefore(timestamp: Timestamp, maxOffsets: number): Offset[] {
    const { local } = this;
    local.checkOnline();
    return local.dir.onDisk(() => legacyFetchOffsetsBefore(local, timestamp, maxOffsets));
  }

  /** The content of a segment's `.txnindex`. See {@link withTransactionIndex}. */
  transactionIndexSteps(segment: LogSegment) {
    return withTransactionIndex(this.local, segment, index => index.content());
  }

  /** The aborted transactions that overlap [`from`, `to`), in the order of their markers. */
  async collectAbortedTxns(from: Offset, to: Offset): Promise<AbortedTxn[]> {
    const { local } = this;
    try {
      for (;;) {
        local.checkOnline();
        const found = await runInTurns(abortedSteps(local, from, to));
        if (found !== undefined) return found;
      }
    } catch (error) {
      throw local.dir.storageError(error);
    }
  }

  /** See {@link withTransactionIndex}. */
  withTransactionIndex<T>(
    segment: LogSegment,
    steps: (index: TransactionIndex) => ReadSteps<T>,
  ): ReadSteps<T | undefined> {
    return withTransactionIndex(this.local, segment, steps);
  }
}

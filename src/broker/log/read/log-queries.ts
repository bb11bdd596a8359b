import type { Offset, Timestamp } from '../../../common/base/int64.ts';
import {
  abortedTransactions,
  collectAbortedTxns,
  readTransactionIndexes,
  type TransactionalLog,
} from './aborted-transactions.ts';
import type { FetchDataInfo, FetchIsolation, LogOffsetMetadata } from './fetch-data-info.ts';
import type { LocalLog } from '../local-log.ts';
import type { LogEnvironment } from '../log-environment.ts';
import {
  legacyFetchOffsetsBefore,
  offsetByTimestamp,
  type OffsetLookupLog,
  SegmentGoneError,
  type TimestampAndOffset,
} from './log-offset-lookup.ts';
import type { LogOffsets } from '../log-offsets.ts';
import { type ReadSteps, runInTurns } from '../segment/read-steps.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';

interface QueriedLog extends OffsetLookupLog, TransactionalLog {
  /** Changes whenever a running look-up may have read data that is no longer valid. */
  readonly life: number;
}

/** Reads one log for clients and followers: records, offsets by timestamp, aborted transactions. */
export class LogQueries {
  private readonly environment: LogEnvironment;
  private readonly log: QueriedLog;
  private readonly local: LocalLog;
  private readonly offsets: LogOffsets;

  constructor(environment: LogEnvironment, log: QueriedLog, local: LocalLog, offsets: LogOffsets) {
    this.environment = environment;
    this.log = log;
    this.local = local;
    this.offsets = offsets;
  }

  /** See `UnifiedLog.read`. */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    ignoresDelay = false,
  ): FetchDataInfo {
    const { local, offsets } = this;
    local.checkOnline();
    offsets.checkInRange(startOffset);
    const committed = isolation === 'txnCommitted';
    const bound = offsets.upperBound(isolation, ignoresDelay);
    const maxOffset = committed ? this.log.damage.decidedEnd(startOffset, bound) : bound;
    if (startOffset >= maxOffset || (maxBytes <= 0 && !minOneMessage)) {
      return {
        fetchOffset: this.offsetMetadata(startOffset),
        slices: [],
        sizeInBytes: 0,
        abortedTransactions: committed ? [] : undefined,
      };
    }
    const { fetchOffset, slices, sizeInBytes, upperBound } = local.reader.plan(
      startOffset,
      maxBytes,
      maxOffset,
      minOneMessage,
      isolation,
    );
    const unread = committed
      ? local.dir.onDisk(() => readTransactionIndexes(this.log, startOffset, upperBound))
      : undefined;
    if (unread !== undefined) {
      for (const slice of slices) slice.release();
      const waiting = local.reader.emptyAfterIndexes(unread, sizeInBytes);
      return { fetchOffset, slices: [waiting], sizeInBytes, abortedTransactions: [] };
    }
    const aborted = committed
      ? local.dir.onDisk(() => abortedTransactions(this.environment, this.log, startOffset, upperBound))
      : undefined;
    return { fetchOffset, slices, sizeInBytes, abortedTransactions: aborted };
  }

  /** See `UnifiedLog.readDeleted`. */
  readDeleted(startOffset: Offset, maxBytes: number): Pick<FetchDataInfo, 'slices'> {
    const { local } = this;
    local.checkOnline();
    if (startOffset < local.segments.first!.baseOffset) this.offsets.checkInRange(startOffset);
    return local.reader.plan(startOffset, maxBytes, local.logEndOffset, true, 'logEnd');
  }

  /** See `UnifiedLog.offsetMetadata`. */
  offsetMetadata(offset: Offset): LogOffsetMetadata {
    const { local } = this;
    return local.reader.offsetMetadata(offset, local.logEndOffset);
  }

  /** See `UnifiedLog.fetchOffsetByTimestamp`. */
  fetchOffsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation,
  ): TimestampAndOffset | undefined | Promise<TimestampAndOffset | undefined> {
    return runInTurns(this.offsetByTimestamp(target, isolation));
  }

  private *offsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation,
  ): ReadSteps<TimestampAndOffset | undefined> {
    const { local, log, offsets } = this;
    for (;;) {
      local.checkOnline();
      const { life } = log;
      try {
        const found = yield* offsetByTimestamp(log, target, offsets.upperBound(isolation));
        if (log.life === life) return found;
      } catch (error) {
        // The error may come from a file that was truncated or removed since the last step. Then start again.
        if (log.life === life && !(error instanceof SegmentGoneError)) throw local.dir.storageError(error);
      }
    }
  }

  /** See `UnifiedLog.legacyFetchOffsetsBefore`. */
  legacyFetchOffsetsBefore(timestamp: Timestamp, maxOffsets: number): Offset[] {
    const { local, log } = this;
    local.checkOnline();
    return local.dir.onDisk(() => legacyFetchOffsetsBefore(log, timestamp, maxOffsets));
  }

  /** See `UnifiedLog.readTransactionIndexes`. */
  readTransactionIndexes(from: Offset, to: Offset): Promise<void> | undefined {
    const { local, log } = this;
    const segment = local.dir.onDisk(() => readTransactionIndexes(log, from, to));
    return segment && local.reader.indexesRead(segment);
  }

  /** See `UnifiedLog.collectAbortedTxns`. */
  collectAbortedTxns(from: Offset, to: Offset): AbortedTxn[] {
    const { environment, local, log } = this;
    return local.dir.onDisk(() => collectAbortedTxns(environment, log, from, to));
  }
}

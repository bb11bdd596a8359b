import type { Offset, Timestamp } from '../../../common/base/int64.ts';
import { abortedSteps, type TransactionalLog } from './aborted-transactions.ts';
import type { FetchDataInfo, FetchIsolation } from './fetch-data-info.ts';
import type { LocalLog } from '../local-log.ts';
import type { LogEnvironment } from '../log-environment.ts';
import {
  legacyFetchOffsetsBefore,
  offsetByTimestamp,
  type OffsetLookupLog,
  type TimestampAndOffset,
} from './log-offset-lookup.ts';
import type { LogOffsets } from '../log-offsets.ts';
import { type ReadSteps, runInTurns } from '../segment/read-steps.ts';
import { SegmentGoneError } from '../segment/segment-indexes.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';

type QueriedLog = OffsetLookupLog & TransactionalLog;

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
      committed ? end => abortedSteps(this.environment, this.log, startOffset, end) : undefined,
    );
  }

  /** See `UnifiedLog.readDeleted`. */
  readDeleted(startOffset: Offset, maxBytes: number): Pick<FetchDataInfo, 'slices'> {
    const { local } = this;
    local.checkOnline();
    if (startOffset < local.segments.first!.baseOffset) this.offsets.checkInRange(startOffset);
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

  /** See `UnifiedLog.collectAbortedTxns`. */
  async collectAbortedTxns(from: Offset, to: Offset): Promise<AbortedTxn[]> {
    const { environment, local, log } = this;
    try {
      for (;;) {
        local.checkOnline();
        const found = await runInTurns(abortedSteps(environment, log, from, to));
        if (found !== undefined) return found;
      }
    } catch (error) {
      throw local.dir.storageError(error);
    }
  }
}

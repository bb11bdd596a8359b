import { readInt32BE } from '../../common/base/bytes/big-endian.ts';
import { invariant } from '../../common/base/assert.ts';
import { diff64, type LeaderEpoch, type Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { NO_PRODUCER_ID } from '../../common/record/record.ts';
import { BATCH_LENGTH_POSITION, LOG_OVERHEAD, RecordBatch } from '../../common/record/record-batch.ts';
import { storedBatch } from '../../common/record/stored-batch.ts';
import type { LocalLog } from './local-log.ts';
import type { LogCutter } from './log-cutter.ts';
import type { LogAppendInfo } from './append/log-append-info.ts';
import { updateProducerState } from './producers/log-replay.ts';
import type { LogRoller } from './log-roller.ts';
import type { LastWrite } from './segment/last-write.ts';
import { MAX_RELATIVE_OFFSET } from './segment/log-segment.ts';
import { validateAndAssignOffsets } from './append/log-validator.ts';
import type { AppendOrigin } from './producers/append-origin.ts';
import { type AppendedRecords, PendingAppend } from './append/pending-append.ts';
import type { BatchMetadata } from './producers/producer-state-entry.ts';
import { startOfBatchAround, runsOf, validateReplicated } from './append/replicated-records.ts';
import type { VerificationGuard } from './producers/verification-guard.ts';

/** The log's verdict on records that it does not refuse. Call `append` at once, or never to refuse them. */
export interface AppendVerdict {
  /** The first batch, unless it is a duplicate or there is none. */
  readonly newBatch?: RecordBatch;
  append(): LogAppendInfo;
}

export interface AppendOptions {
  /** Where the records come from. Default `client`. */
  readonly origin?: Exclude<AppendOrigin, 'replication'>;
  /** For a marker: the version of the transaction that it ends (KIP-890). Default 0. */
  readonly transactionVersion?: number;
  /** The guard that `UnifiedLog.maybeStartTransactionVerification` returned for these records. */
  readonly verificationGuard?: VerificationGuard | undefined;
}

/**
 * The first half of every append to one log: validates the records, assigns offsets, updates producer state, leader
 * epochs and indexes, and stages the bytes for {@link AppendQueue}.
 */
export class LogAppender {
  private readonly cutter: LogCutter;
  private readonly local: LocalLog;
  private readonly roller: LogRoller;

  constructor(local: LocalLog, roller: LogRoller, cutter: LogCutter) {
    this.cutter = cutter;
    this.local = local;
    this.roller = roller;
  }

  /** See `UnifiedLog.checkAppend`. */
  check(records: Buffer, leaderEpoch: LeaderEpoch, options: AppendOptions = {}): AppendVerdict {
    const { local } = this;
    local.checkOnline();
    local.dir.space?.checkNotFull();
    const origin = options.origin ?? 'client';
    const nowMs = local.environment.runtime.clock.wallMs();
    const valid = validateAndAssignOffsets(records, {
      origin,
      topic: local.topicPartition.topic,
      firstOffset: local.stagedEndOffset,
      leaderEpoch,
      nowMs,
      config: local.config,
    });
    if (valid.recordCount === 0)
      return { append: () => PendingAppend.empty(leaderEpoch, local.logStartOffset, local.stagedEndOffset) };
    const { segmentBytes } = local.config;
    if (valid.records.length > segmentBytes) {
      throw new KafkaError(
        Errors.RECORD_LIST_TOO_LARGE,
        `${valid.records.length} bytes do not fit in a segment of ${segmentBytes}`,
      );
    }
    const first = new RecordBatch(valid.records, 0);
    if (first.producerId !== NO_PRODUCER_ID) {
      if (origin === 'client') {
        const duplicate = local.producerState.findDuplicate(first);
        if (duplicate !== undefined)
          return { append: () => this.duplicateOf(duplicate, leaderEpoch, valid.recordCount) };
      }
      this.validateProducers(valid.records, origin, options);
    }
    return { newBatch: first, append: () => this.stage(valid, leaderEpoch, nowMs, valid.firstOffset) };
  }

  /** See `UnifiedLog.appendAsFollower`. */
  appendAsFollower(records: Buffer, leaderHighWatermark?: Offset, lastWrite?: LastWrite): LogAppendInfo {
    const { local } = this;
    const { logStartOffset } = local;
    local.checkOnline();
    local.dir.space?.checkNotFull();
    const { stagedEndOffset } = local;
    const around =
      stagedEndOffset === logStartOffset ? startOfBatchAround(records, logStartOffset) : undefined;
    const whole = validateReplicated(records, around ?? stagedEndOffset);
    if (around !== undefined)
      this.cutter.truncateFullyAndStartAt(
        around,
        logStartOffset,
        local.producerState.activeProducers.values(),
      );
    const nowMs = local.environment.runtime.clock.wallMs();
    if (leaderHighWatermark === undefined || stagedEndOffset < leaderHighWatermark)
      local.producerState.onCatchingUp(stagedEndOffset);
    let pending: LogAppendInfo | undefined;
    for (const run of runsOf(whole, local.config.segmentBytes)) {
      // One fetch can return batches of several leader epochs.
      let endWithoutGaps = local.stagedEndOffset;
      for (const batch of run.batches) {
        local.assignEpochStartOffset(batch.partitionLeaderEpoch, batch.baseOffset);
        if (batch.baseOffset === endWithoutGaps) endWithoutGaps = batch.nextOffset;
      }
      pending = this.stage(run, run.leaderEpoch, nowMs, leaderHighWatermark);
      const { active } = local.segments;
      active.isCopied = true;
      if (lastWrite !== undefined && run.lastOffset < lastWrite.endOffset)
        active.recordsWrittenMs = nowMs - Number(lastWrite.ageMs);
      if (endWithoutGaps < local.stagedEndOffset) local.manifest.onGapCopied();
    }
    return (
      pending ??
      PendingAppend.empty(local.leaderEpochCache.latestEpoch ?? -1, logStartOffset, local.stagedEndOffset)
    );
  }

  private validateProducers(records: Buffer, origin: AppendOrigin, options: AppendOptions): void {
    const { local } = this;
    for (let at = 0; at < records.length;) {
      const batch = new RecordBatch(records, at);
      if (batch.isTransactional && origin !== 'raftLeader' && local.environment.verifiesTransactions()) {
        local.producerState.checkVerified(batch, options.verificationGuard);
      }
      local.producerState.validate(batch, origin, options.transactionVersion);
      at = batch.end;
    }
  }

  private stage(
    append: AppendedRecords,
    leaderEpoch: LeaderEpoch,
    nowMs: number,
    freshFrom: Offset | undefined,
  ): LogAppendInfo {
    const { local } = this;
    const { records, firstOffset, lastOffset, maxTimestamp } = append;
    const { stagedEndOffset, producerState } = local;
    invariant(firstOffset >= stagedEndOffset, 'S1', () => `offset ${firstOffset} below ${stagedEndOffset}`);
    this.local.assignEpochStartOffset(leaderEpoch, firstOffset);
    if (local.shouldRoll(records.length, lastOffset, maxTimestamp, nowMs)) {
      // In a compacted log the new records can start above the log end offset. The new segment must start at the log
      // end offset nevertheless: after a crash, recovery would take a gap between two segments for lost records.
      const fits = diff64(lastOffset, stagedEndOffset) <= MAX_RELATIVE_OFFSET;
      this.roller.roll(fits ? stagedEndOffset : firstOffset);
    }
    const segment = local.segments.active;
    const position = segment.stage(records, local.config.indexIntervalBytes);
    segment.lastStagedMs = nowMs;
    segment.recordsWrittenMs = undefined;
    segment.isCopied = false;
    this.local.readLimit?.onAppend(records, freshFrom);
    for (let at = 0; at < records.length;) {
      updateProducerState(producerState, storedBatch(records, at), segment);
      at += readInt32BE(records, at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
    }
    const pending = PendingAppend.staged(append, leaderEpoch, this.local.logStartOffset, segment, position);
    producerState.updateMapEndOffset(pending.endOffset);
    local.stage(pending);
    return pending;
  }

  private duplicateOf(batch: BatchMetadata, leaderEpoch: LeaderEpoch, recordCount: number): LogAppendInfo {
    const pending = PendingAppend.duplicateOf(batch, leaderEpoch, recordCount, this.local.logStartOffset);
    // The original batch may still wait for its write or for `flush.messages`. The duplicate must be answered after it.
    if (batch.lastOffset < this.local.durableEndOffset) pending.settle();
    else this.local.stage(pending);
    return pending;
  }
}

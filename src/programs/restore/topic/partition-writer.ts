import { diff64, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { delayOf } from '../../../common/config/topic/topic-config.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { UnreadableBatchError } from '../../../common/record/unreadable-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import { backedUpBatches } from './backed-up-batches.ts';
import { batchRuns } from './batch-runs.ts';
import type { RestoredContent } from './expiring-records.ts';
import { producerMaskOf } from './restore-mark.ts';
import { RETRY_MS, type RestoreTarget } from './restore-target.ts';
import { closingMarkers, type CopyRules, restoredBatches } from './restored-batches.ts';
import { backedUpBytes, restoredEnd, type TopicPlan } from './topic-plan.ts';

/** Copies one partition from the backup into the new topic. The end of the leader's log is its only record of progress. */
export class PartitionWriter {
  /** The records that this run has written. */
  records = 0;
  /** The end of the log when this run began. */
  resumedAt: Offset | undefined;
  /** The end of the log, with the markers of its open transactions. It is known when {@link write} has resolved. */
  endOffset: Offset = 0;
  private readonly target: RestoreTarget;
  private readonly topic: TopicPlan;
  private readonly plan: PartitionPlan;
  private readonly onOffsets: (count: number) => void;
  private readonly rules: CopyRules;
  private countedTo: Offset;
  private startOffset: Offset;

  constructor(
    target: RestoreTarget,
    topic: TopicPlan,
    plan: PartitionPlan,
    onOffsets: (count: number) => void,
  ) {
    this.target = target;
    this.topic = topic;
    this.plan = plan;
    this.onOffsets = onOffsets;
    this.countedTo = plan.logStartOffset;
    this.startOffset = plan.logStartOffset;
    const { cut, source } = topic;
    this.rules = {
      cut: cut.partitions.get(plan.name),
      producerMask: producerMaskOf(target.mark),
      timeMs: source.newestMs,
      isDelayed: delayOf(source.image.configs.topic(topic.topic)) > 0,
    };
  }

  /** Resolves when the partition is complete, with whether it lacked anything. */
  async write(): Promise<boolean> {
    const { plan } = this;
    let { endOffset } = await this.send(-1, []);
    if (this.resumedAt === undefined) await this.resume(endOffset);
    let wasShort = false;
    for (let retry: RetryTimer | undefined; ;) {
      if (endOffset < restoredEnd(plan)) {
        wasShort = true;
        endOffset = await this.writeFrom(endOffset);
        continue;
      }
      const log = await this.send(endOffset, []);
      if (log.endOffset !== endOffset) endOffset = log.endOffset;
      else if (log.openTransactions.length > 0) {
        wasShort = true;
        ({ endOffset } = await this.send(
          endOffset,
          closingMarkers(log.openTransactions, endOffset, this.rules),
        ));
      } else if (max64(log.lowWatermark, 0) < this.startOffset) {
        retry ??= new RetryTimer(this.target.client.runtime, RETRY_MS);
        if (retry.isExpired)
          throw new ToolError(`a follower of the copy of ${plan.name} is behind: see 'odradek why isr'`);
        await retry.pause();
      } else {
        this.endOffset = endOffset;
        return wasShort;
      }
    }
  }

  /** Writes the backup's batches behind the log end `from`, as long as the log follows. Resolves with its end. */
  private async writeFrom(from: Offset): Promise<Offset> {
    const { plan } = this;
    const end = restoredEnd(plan);
    let next = from;
    for await (const run of batchRuns(restoredBatches(this.batchesFrom(from), from, end, this.rules))) {
      next = (await this.send(next, run)).endOffset;
      this.count(run, next);
      // A new leader may have only a part of the run, or may have lost records.
      if (next !== run.at(-1)!.nextOffset) return next;
    }
    if (next === end) return next;
    if (from > plan.logStartOffset)
      throw new ToolError(
        `the backup has lost the records of ${plan.name} from offset ${from} on since the restore began`,
      );
    // A log without any batch starts at its end.
    this.startOffset = end;
    return (await this.send(from, [])).endOffset;
  }

  /** `retention.ms` deletes no records before the first batch has expired. */
  async content(): Promise<RestoredContent> {
    const sizeInBytes = backedUpBytes(this.plan);
    for await (const batch of this.batchesFrom(0))
      if (batch.count > 0 && !batch.isControlBatch)
        return { firstTimestamp: batch.maxTimestamp, sizeInBytes };
    return { firstTimestamp: undefined, sizeInBytes };
  }

  private async resume(offset: Offset): Promise<void> {
    this.resumedAt = offset;
    this.count([], offset);
    if (!this.topic.reader.skipsDamaged || offset === 0) return;
    // The report must also name the corrupt objects that an earlier run has skipped.
    for await (const batch of this.batchesFrom(0)) if (batch.nextOffset >= offset) break;
  }

  private batchesFrom(offset: Offset): AsyncIterable<RecordBatch> {
    const { plan, topic } = this;
    return backedUpBatches(topic.source, topic.reader, plan, max64(offset, plan.logStartOffset));
  }

  private send(fromOffset: Offset, run: readonly RecordBatch[]) {
    const records = Buffer.concat(run.map(({ bytes }) => bytes));
    return this.target.send(this.plan.partition.partition, {
      fromOffset,
      logStartOffset: this.startOffset,
      records,
    });
  }

  private count(run: readonly RecordBatch[], logEnd: Offset): void {
    const from = this.countedTo;
    const endOffset = min64(logEnd, restoredEnd(this.plan));
    if (endOffset <= from) return;
    for (const batch of run) {
      if (batch.isControlBatch || batch.lastOffset < from || batch.lastOffset >= endOffset) continue;
      this.records += recordsFrom(batch, from);
    }
    this.countedTo = endOffset;
    this.onOffsets(diff64(endOffset, from));
  }
}

/** The number of records of `batch` at or above `from`. An unreadable batch counts with its offsets. */
function recordsFrom(batch: RecordBatch, from: Offset): number {
  if (batch.baseOffset >= from) return batch.count;
  try {
    return [...batch.records()].filter(({ offset }) => offset >= from).length;
  } catch (error) {
    if (!(error instanceof UnreadableBatchError)) throw error;
    return diff64(batch.nextOffset, from);
  }
}

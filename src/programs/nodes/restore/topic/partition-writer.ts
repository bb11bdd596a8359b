import { diff64, max64, type Offset } from '../../../../common/base/int64.ts';
import { ToolError } from '../../../../common/base/tool-error.ts';
import { RetryTimer } from '../../../../common/client/cluster/retry-timer.ts';
import type { RecordBatch } from '../../../../common/record/record-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import { backedUpBatches } from './backed-up-batches.ts';
import { batchRuns } from './batch-runs.ts';
import { committedBatches } from './committed-batches.ts';
import type { RestoredContent } from './expiring-records.ts';
import { RETRY_MS, type RestoreTarget } from './restore-target.ts';
import { backedUpBytes, restoredEnd, type TopicPlan } from './topic-plan.ts';

/** Copies one partition from the backup into the new topic. The end of the leader's log is its only record of progress. */
export class PartitionWriter {
  /** The records that this run has written. */
  records = 0;
  /** The end of the log when this run began. */
  resumedAt: Offset | undefined;
  private readonly target: RestoreTarget;
  private readonly topic: TopicPlan;
  private readonly plan: PartitionPlan;
  private readonly onOffsets: (count: number) => void;
  private countedTo: Offset;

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
  }

  /** Resolves when the partition is complete, with whether it lacked anything. */
  async write(): Promise<boolean> {
    const { plan } = this;
    const end = restoredEnd(plan);
    let log = await this.send([]);
    const wasShort = log.endOffset < end;
    if (this.resumedAt === undefined) await this.resume(log.endOffset);
    while (log.endOffset < end) {
      for await (const run of batchRuns(this.batchesFrom(log.endOffset), log.endOffset, end)) {
        log = await this.send(run);
        this.count(run, log.endOffset);
        // A new leader may have only a part of the run, or may have lost records.
        if (log.endOffset !== run.at(-1)!.nextOffset) break;
      }
    }
    if (log.endOffset > end)
      throw new ToolError(
        `${plan.name} ends at offset ${end} in the backup, but its copy ends at ${log.endOffset}`,
      );
    const retry = new RetryTimer(this.target.client.runtime, RETRY_MS);
    while (max64(log.lowWatermark, 0) < plan.logStartOffset && log.endOffset === end) {
      if (retry.isExpired)
        throw new ToolError(`a follower of the copy of ${plan.name} is behind: see 'odradek why isr'`);
      await retry.pause();
      log = await this.send([]);
    }
    return wasShort || log.endOffset < end;
  }

  /** `retention.ms` deletes no records before the first batch has expired. */
  async content(): Promise<RestoredContent> {
    const sizeInBytes = backedUpBytes(this.plan);
    for await (const batch of this.batchesFrom(0))
      if (batch.count > 0) return { firstTimestamp: batch.maxTimestamp, sizeInBytes };
    return { firstTimestamp: undefined, sizeInBytes };
  }

  private async resume(offset: Offset): Promise<void> {
    this.resumedAt = offset;
    this.count([], offset);
    if (!this.topic.reader.skipsDamaged || offset === 0) return;
    // The report must also name the damaged objects that an earlier run has skipped.
    for await (const batch of this.batchesFrom(0)) if (batch.nextOffset >= offset) break;
  }

  private batchesFrom(offset: Offset): AsyncIterable<RecordBatch> {
    const { plan } = this;
    const { source, reader, cut } = this.topic;
    const all = (from: Offset) => backedUpBatches(source, reader, plan, from);
    return committedBatches(all, max64(offset, plan.logStartOffset), cut.partitions.get(plan.name));
  }

  private send(run: readonly RecordBatch[]) {
    const { partition, logStartOffset } = this.plan;
    const records = Buffer.concat(run.map(({ bytes }) => bytes));
    return this.target.send(partition.partition, { logStartOffset, records });
  }

  private count(run: readonly RecordBatch[], endOffset: Offset): void {
    const from = this.countedTo;
    if (endOffset <= from) return;
    for (const batch of run) {
      if (batch.isControlBatch || batch.lastOffset < from || batch.lastOffset >= endOffset) continue;
      this.records +=
        batch.baseOffset >= from
          ? batch.count
          : [...batch.records()].filter(({ offset }) => offset >= from).length;
    }
    this.countedTo = endOffset;
    this.onOffsets(diff64(endOffset, from));
  }
}

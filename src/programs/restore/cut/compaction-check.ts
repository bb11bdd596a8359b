import { entryKey, type PartitionEntry } from '../../../broker/backup/format/backup-format.ts';
import { followsGap } from '../../../broker/backup/upload/offset-gaps.ts';
import { min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { CLOCK_SKEW_MS, type TransactionCut } from './transaction-cut.ts';
import { HISTORY_MS, outcomeOf } from './transaction-history.ts';

/** Compaction may have removed records of a partition for the sake of records that the restore lacks or undoes. */
export interface OverCompaction {
  /** The first record that the restore lacks or undoes. The removed records are below it. */
  readonly undoneFrom: Offset;
  /** Whether an earlier entry of the partition was read before that compaction. */
  isBefore(entry: PartitionEntry): boolean;
}

/** Holds the partitions of a restore against the compaction of their logs. */
export class CompactionCheck {
  private readonly source: RestoreSource;
  private readonly reader: PieceReader;
  private readonly oldestMs: number;
  private readonly cut: TransactionCut;

  constructor(source: RestoreSource, reader: PieceReader, oldestMs: number, cut: TransactionCut) {
    this.source = source;
    this.reader = reader;
    this.oldestMs = oldestMs;
    this.cut = cut;
  }

  /** Resolves with `undefined` if each key has the value that it had in the restored state. */
  async check(plan: PartitionPlan): Promise<OverCompaction | undefined> {
    const cleanedTo = this.source.survey.entries.get(entryKey(plan.partition))?.cleanedTo ?? 0;
    if (plan.coverage !== 'covered' || cleanedTo === 0) return undefined;
    const isTurnedBack = plan.isTransactional || this.unwantedAfterMs(plan) < Infinity;
    if (cleanedTo > 0) {
      const undoneFrom = isTurnedBack ? (await this.scan(plan, true)).undoneFrom : plan.endOffset;
      if (cleanedTo <= undoneFrom || undoneFrom <= plan.baseOffset) return undefined;
      return { undoneFrom, isBefore: entry => entry.cleanedTo <= undoneFrom };
    }
    // The entry does not say how far the log was cleaned. Any gap in the newest pieces may be the cleaner's work.
    if (plan.segments.length > 0 || !(isTurnedBack || this.isCompacted(plan))) return undefined;
    const { undoneFrom, gap } = await this.scan(plan, isTurnedBack);
    if (gap === undefined || gap.offset >= undoneFrom) return undefined;
    if (undoneFrom === plan.endOffset && gap.capturedMs < plan.capturedMs) return undefined;
    return { undoneFrom, isBefore: entry => entry.capturedMs < gap.capturedMs };
  }

  private isCompacted({ partition }: PartitionPlan): boolean {
    // Without a policy of its own, a topic has had the default of the old brokers, which is not in the backup.
    return (
      this.source.image.configs.topic(partition.topic).get('cleanup.policy')?.includes('compact') ?? true
    );
  }

  /** Records outside of transactions from after this time must not have replaced older ones. */
  private unwantedAfterMs({ partition }: PartitionPlan): number {
    if (partition.topic === InternalTopic.CONSUMER_OFFSETS) return this.oldestMs;
    // The cut needs all decisions from that time on.
    return partition.topic === InternalTopic.TRANSACTION_STATE ? this.oldestMs - HISTORY_MS : Infinity;
  }

  /**
   * Finds the first record that the restore undoes, and the first gap. It reads only the newest pieces: older ones were
   * read before the end of any transaction that is undone.
   */
  private async scan(plan: PartitionPlan, isTurnedBack: boolean) {
    const sinceMs = isTurnedBack
      ? Math.min(this.oldestMs - HISTORY_MS - CLOCK_SKEW_MS, plan.capturedMs)
      : plan.capturedMs;
    const unwantedAfterMs = this.unwantedAfterMs(plan);
    const cut = this.cut.partitions.get(plan.name);
    const open = new Map<ProducerId, { readonly firstOffset: Offset; readonly epoch: number }>();
    let undoneFrom = plan.endOffset;
    let gap: { readonly offset: Offset; readonly capturedMs: number } | undefined;
    for (const piece of plan.pieces.filter(({ capturedMs }) => capturedMs >= sinceMs)) {
      let expected = piece.startOffset;
      for (const batch of storedBatchesOf(await this.reader.read(plan.name, piece))) {
        const { producerId, baseOffset } = batch;
        if (followsGap(batch, expected)) gap ??= { offset: expected, capturedMs: piece.capturedMs };
        expected = batch.nextOffset;
        if (batch.count === 0) continue;
        if (outcomeOf(batch) !== undefined) {
          if (cut?.aborts.has(baseOffset))
            undoneFrom = min64(undoneFrom, open.get(producerId)?.firstOffset ?? undoneFrom);
          open.delete(producerId);
        } else if (!batch.isTransactional) {
          if (batch.maxTimestamp > unwantedAfterMs) undoneFrom = min64(undoneFrom, baseOffset);
        } else if (!open.has(producerId))
          open.set(producerId, { firstOffset: baseOffset, epoch: batch.producerEpoch });
      }
    }
    for (const [producerId, { firstOffset, epoch }] of open) {
      if (cut?.commits.get(producerId) !== epoch) undoneFrom = min64(undoneFrom, firstOffset);
    }
    const copiedTo = plan.pieces.at(-1)?.endOffset ?? plan.baseOffset;
    if (copiedTo < plan.endOffset) gap ??= { offset: copiedTo, capturedMs: plan.capturedMs };
    return { undoneFrom, gap };
  }
}

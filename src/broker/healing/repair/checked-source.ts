import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { add64, type LeaderEpoch, max64, type Offset } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { firstOffsetOf, isLegacyMagic, storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { isConsistent } from '../../log/segment/batch-scanner.ts';
import type { Corruption } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import {
  AbsentError,
  type SourceRead,
  type RepairSource,
  UnfitSourceError,
  RepairRefusedError,
} from './repair-source.ts';

export interface CheckedBatches extends SourceRead {
  /** Never empty. */
  readonly batches: readonly RecordBatch[];
}

/** A source that sends corrupt bytes this often in a row has them on its disk. */
const READS_MAX = 6;
export const OTHER_HISTORY = 'it has another history';

/** A source contradicts the recorded leader epoch, and was not allowed to correct it. */
export class OtherEpochError extends Error {}

/**
 * Reads a {@link RepairSource} for one attempt to repair `log`. It returns only batches with the right framing,
 * checksum and order, and with the leader epoch that `log` has at their offset. Two logs with the same epoch at one
 * offset have the same history up to there (R1).
 */
export class CheckedSource {
  readonly name: string;
  private readonly log: UnifiedLog;
  private readonly source: RepairSource;
  private readonly pause: () => Promise<void>;
  /** An unavailable source costs an attempt only one timeout. */
  private unavailable: RepairRefusedError | undefined;

  /** `pause` rejects if the attempt is over. */
  constructor(log: UnifiedLog, source: RepairSource, pause: () => Promise<void>) {
    this.name = source.name;
    this.log = log;
    this.source = source;
    this.pause = pause;
  }

  /** The batches from the one that holds or follows `offset`. Rejects with `RepairRefusedError`. */
  async read(offset: Offset, isLastResort = false, mayCorrect = true): Promise<CheckedBatches> {
    let read = await this.readSound(offset);
    const { bytes } = read.batches[0]!;
    if (!this.fits(read.batches[0]!)) {
      if (!mayCorrect) throw new OtherEpochError();
      // No checksum covers an epoch, so the difference must show twice.
      read = await this.readSound(offset);
      if (!bytes.equals(read.batches[0]!.bytes)) throw new RepairRefusedError('two reads of it differ');
    }
    const first = read.batches[0]!;
    const isCommitted = (batch: RecordBatch): boolean => batch.nextOffset <= (read.highWatermark ?? Infinity);
    await this.confirmEpoch(offset, first, isCommitted(first), isLastResort);
    const batches = leading(
      read.batches,
      each => this.fits(each) && isCommitted(each) === isCommitted(first),
    );
    if (batches.length > 0) return { ...read, batches };
    const { baseOffset, partitionLeaderEpoch: epoch } = first;
    throw new UnfitSourceError(
      `${OTHER_HISTORY}: offset ${baseOffset} has leader epoch ${epoch}, not ${this.epochAt(baseOffset)}`,
    );
  }

  /**
   * If an epoch begins in a corrupt range, the log may not know where. A source that has the epoch of the batch behind
   * the range does know, and its epochs are recorded. Another source must have committed its copy, and cannot
   * overrule a batch with a valid checksum.
   *
   * `isLastResort`: no source has met these rules, and the log would be truncated here. A source that ends in the range
   * may still have acknowledged records, so it only has to continue this log. The same holds for an only replica
   * that has lost the epochs of the range.
   */
  private async confirmEpoch(
    offset: Offset,
    first: RecordBatch,
    isCommitted: boolean,
    isLastResort: boolean,
  ): Promise<void> {
    const { log } = this;
    const [corruption] = log.corruption.overlapping(offset, add64(offset, 1));
    if (corruption === undefined) return;
    const hasLostEpochs = isCommitted && log.manifest.hasLostEpochsOf(corruption);
    if (corruption.endOffset >= log.logEndOffset && !hasLostEpochs) return;
    const epoch = first.partitionLeaderEpoch;
    if (epoch === -1 && this.fits(first)) return;
    // Unreadable bytes can only have hidden the start of an epoch, so a copy cannot lower the recorded one there.
    const lowest = log.epochs.epochForOffset(add64(offset, corruption.kind === 'epoch' ? -1 : 0)) ?? 0;
    const knownFrom = max64(corruption.endOffset, log.epochs.earliest?.startOffset ?? 0);
    const highest = this.epochAt(knownFrom);
    const isTrusted = isCommitted && corruption.kind !== 'epoch';
    if (this.fits(first) ? isTrusted || epoch === highest : epoch < lowest || epoch > highest) return;
    if (epoch !== highest || corruption.kind === 'epoch') {
      const common = hasLostEpochs
        ? await this.readNeighbour(corruption, offset)
        : await this.readSound(knownFrom).catch(error => {
            // The source does have `offset`.
            if (!isLastResort && error instanceof AbsentError) throw new UnfitSourceError(error.message);
            if (!isLastResort || !(error instanceof UnfitSourceError)) throw error;
            return offset > log.logStartOffset ? this.readSound(add64(offset, -1)) : undefined;
          });
      const [batch] = common?.batches ?? [];
      if (batch !== undefined && !this.fits(batch))
        throw new UnfitSourceError(`${OTHER_HISTORY} at offset ${batch.baseOffset}`);
    }
    const startOffset = max64(first.baseOffset, offset);
    if (log.epochs.correct({ epoch, startOffset, endOffset: first.nextOffset }))
      await log.repairs.persistEpochs();
  }

  /** The source's batch behind `corruption`, or else the one before `offset`; `undefined` if it has neither. */
  private async readNeighbour(
    { kind, endOffset }: Corruption,
    offset: Offset,
  ): Promise<CheckedBatches | undefined> {
    const { manifest, epochs } = this.log;
    // Behind a lost end, the offsets of unsynced records are used again.
    const behind = kind === 'missing' && endOffset === manifest.learnedUpTo ? [] : [endOffset];
    for (const at of [...behind, add64(offset, -1)]) {
      try {
        if (epochs.epochForOffset(at) !== undefined) return await this.readSound(at);
      } catch (error) {
        if (!(error instanceof AbsentError)) throw error;
      }
    }
    return undefined;
  }

  private epochAt(offset: Offset): LeaderEpoch {
    return this.log.epochs.epochForOffset(max64(offset, this.log.logStartOffset)) ?? -1;
  }

  private fits({ magic, baseOffset, partitionLeaderEpoch }: RecordBatch): boolean {
    return isLegacyMagic(magic) || partitionLeaderEpoch === this.epochAt(baseOffset);
  }

  private async readSound(offset: Offset): Promise<CheckedBatches> {
    for (let reads = 0; reads < READS_MAX; reads++) {
      if (this.unavailable !== undefined) throw this.unavailable;
      const read = await this.source.read(offset).catch((error: Error) => {
        if (error instanceof RepairRefusedError) throw error;
        this.unavailable = new RepairRefusedError(error.message);
        throw this.unavailable;
      });
      await this.pause();
      if (read.records.length === 0) throw new AbsentError(offset);
      const batches = this.soundBatches(read.records, offset);
      if (batches.length > 0) return { ...read, batches };
    }
    throw new UnfitSourceError(`its copy of offset ${offset} is corrupt`);
  }

  /** The batches from `offset` up to the first corrupt one. */
  private soundBatches(bytes: Buffer, offset: Offset): RecordBatch[] {
    const sound: RecordBatch[] = [];
    const order = new OffsetOrder(0);
    try {
      for (const batch of storedBatchesOf(bytes)) {
        if (batch.baseOffset < order.expected && order.followsGap && (sound.at(-1)?.baseOffset ?? 0) > offset)
          sound.pop();
        if (!order.admit(batch) || !this.isSound(batch)) return sound;
        if (batch.lastOffset >= offset) sound.push(batch);
      }
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
    }
    // Only the next batch can confirm a base offset behind a gap. The next read has both.
    if (sound.length > 1 && order.followsGap) sound.pop();
    return sound;
  }

  private isSound(batch: RecordBatch): boolean {
    return batch.isValid() && isConsistent(batch);
  }
}

/** The batches before the first one for which `holds` is false. It also gets the end offset of the batch before. */
export function leading(
  batches: readonly RecordBatch[],
  holds: (batch: RecordBatch, previousEnd: Offset | undefined) => boolean,
): readonly RecordBatch[] {
  const end = batches.findIndex((batch, slot) => !holds(batch, batches[slot - 1]?.nextOffset));
  return end < 0 ? batches : batches.slice(0, end);
}

/** Whether compaction has removed no record from `offset` up to the end of `batch`. */
export function isWholeFrom(offset: Offset, batch: RecordBatch): boolean {
  return (
    firstOffsetOf(batch) <= offset && (isLegacyMagic(batch.magic) || batch.count > batch.lastOffsetDelta)
  );
}

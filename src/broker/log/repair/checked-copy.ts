import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type LeaderEpoch, max64, type Offset } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { isLegacyMagic, storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { isConsistent } from '../segment/batch-scanner.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';

/** The source has another leader epoch at `offset` than the log has recorded. */
export class OtherEpochError extends RepairRefusedError {
  readonly offset: Offset;

  constructor(offset: Offset, epoch: LeaderEpoch, recorded: LeaderEpoch) {
    super(`its copy is refused: offset ${offset} has leader epoch ${epoch}, not ${recorded}`);
    this.offset = offset;
  }
}

/**
 * Reads a {@link CopySource} forwards, and returns only batches that pass all checks: framing, checksum, order of
 * offsets, and the leader epoch that `log` has at their offset. Two logs with the same epoch at one offset have the same
 * history up to there (R1).
 */
export class CheckedCopy {
  private readonly log: UnifiedLog;
  private readonly source: CopySource;
  private readonly checksEpochs: boolean;
  private batches: RecordBatch[] = [];
  private slot = 0;

  constructor(log: UnifiedLog, source: CopySource, checksEpochs = true) {
    this.log = log;
    this.source = source;
    this.checksEpochs = checksEpochs;
  }

  /** The batch that holds or follows `offset`, which must not be below an earlier one. Rejects with `RepairRefusedError`. */
  async at(offset: Offset): Promise<RecordBatch> {
    while (this.slot < this.batches.length && this.batches[this.slot]!.lastOffset < offset) this.slot++;
    if (this.slot === this.batches.length) {
      const bytes = await this.source.read(offset).catch((error: Error) => {
        throw new RepairRefusedError(error.message);
      });
      this.batches = this.soundBatches(bytes, offset);
      this.slot = 0;
    }
    return this.batches[this.slot]!;
  }

  /** The batches from `offset` up to the first damaged one. Throws if there are none. */
  private soundBatches(bytes: Buffer, offset: Offset): RecordBatch[] {
    const sound: RecordBatch[] = [];
    const order = new OffsetOrder(0);
    let refusal: RepairRefusedError | undefined;
    try {
      for (const batch of storedBatchesOf(bytes)) {
        const { baseOffset } = batch;
        if (baseOffset < order.expected && order.followsGap && (sound.at(-1)?.baseOffset ?? 0) > offset)
          sound.pop();
        if (!order.admit(batch)) throw new MalformedError(`offset ${baseOffset} is out of order`);
        this.check(batch);
        if (batch.lastOffset >= offset) sound.push(batch);
      }
      // Only the next batch can confirm a base offset behind a gap. The next read has both.
      if (sound.length > 1 && order.followsGap) sound.pop();
    } catch (error) {
      if (error instanceof OtherEpochError) refusal = error;
      else if (!(error instanceof MalformedError)) throw error;
      else refusal = new RepairRefusedError(`its copy is refused: ${error.message}`);
    }
    if (sound.length > 0) return sound;
    throw refusal ?? new RepairRefusedError(`it has no committed record at offset ${offset}`);
  }

  private check(batch: RecordBatch): void {
    const { baseOffset, partitionLeaderEpoch } = batch;
    if (!batch.isValid() || !isConsistent(batch))
      throw new MalformedError(`the batch at offset ${baseOffset} is damaged`);
    if (isLegacyMagic(batch.magic) || !this.checksEpochs) return;
    const { leaderEpochCache, logStartOffset } = this.log;
    const offset = max64(baseOffset, logStartOffset);
    const epoch = leaderEpochCache.epochForOffset(offset) ?? -1;
    if (partitionLeaderEpoch !== epoch) throw new OtherEpochError(offset, partitionLeaderEpoch, epoch);
  }
}

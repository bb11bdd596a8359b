import { max64, type Offset } from '../../../common/base/int64.ts';
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LOG_OVERHEAD,
  type RecordBatch,
} from '../../../common/record/record-batch.ts';
import { firstOffsetOf, isLegacyMagic } from '../../../common/record/stored-batch.ts';
import type { Damage } from '../damage/log-damage.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { CheckedCopy } from './checked-copy.ts';
import { CompactedComparison } from './compacted-comparison.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';
import { readBytes } from './local-bytes.ts';
import { PATCH_BYTES_MAX, type Patch } from './patch.ts';

/** The batches that a source has for the offsets of a damage. */
interface Copy {
  readonly batches: readonly RecordBatch[];
  readonly sizeInBytes: number;
  /** The batches and the one behind them follow each other without a gap. */
  readonly isContiguous: boolean;
  /** Why the batches end before the damage does. */
  readonly endsEarly: RepairRefusedError | undefined;
}

/**
 * Finds the patch that one source has for one damage. The first row that applies decides:
 *
 * | the log       | the checked batches of the source                                   | the patch                 |
 * |---------------|---------------------------------------------------------------------|---------------------------|
 * | not compacted | have every offset, and fill the place of the damaged bytes          | all of them               |
 * | not compacted | have the first offsets, and fit into that place                     | a part; the rest is later |
 * | any           | include the damaged batches, as their checksums or records show     | those batches             |
 * | compacted     | are of a replica, have every offset, and are all markers            | all of them               |
 * | compacted     | are of a replica, and change no answer: {@link CompactedComparison} | all of them               |
 */
export class PatchFinder {
  private readonly log: UnifiedLog;
  private readonly damage: Damage;
  private readonly source: CopySource;
  /** Gives the event loop a turn. Rejects if the repair is over. */
  private readonly pause: () => Promise<void>;
  /** The first damaged offset that the log still serves. */
  private readonly startOffset: Offset;

  constructor(log: UnifiedLog, damage: Damage, source: CopySource, pause: () => Promise<void>) {
    this.log = log;
    this.damage = damage;
    this.source = source;
    this.pause = pause;
    this.startOffset = max64(damage.firstOffset, log.logStartOffset);
  }

  /** Rejects with `RepairRefusedError`. */
  async find(): Promise<Patch> {
    const { log, damage, source } = this;
    const copy = await this.readCopy();
    const { batches } = copy;
    const endPosition = this.endOfOriginal(copy);
    if (endPosition !== undefined && copy.endsEarly === undefined) return this.patchOf(batches);
    if (endPosition !== undefined)
      return { ...this.patchOf(batches), endPosition, endOffset: batches.at(-1)!.nextOffset };
    if (copy.endsEarly !== undefined) throw copy.endsEarly;
    const same = await this.sameBatches(batches);
    if (same !== undefined) return this.patchOf(same);
    if (!log.mayBeCompacted || !source.isReplica)
      throw new RepairRefusedError('its batches are not those that were damaged');
    const isWhole = copy.isContiguous && batches.every(hasAllRecords);
    // Compaction changes only the time of a marker that it keeps, and a marker brings back no key.
    if (isWhole && batches.every(batch => batch.isControlBatch)) return this.patchOf(batches);
    await new CompactedComparison(log, damage, new CheckedCopy(log, source), this.pause).run(
      batches,
      isWhole,
    );
    const patch = this.patchOf(batches);
    // A record that is still there has not lost its tombstone during the comparison.
    if (!this.patchOf((await this.readCopy()).batches).records.equals(patch.records))
      throw new RepairRefusedError('it was compacted during the comparison');
    return { ...patch, isCompactedOtherwise: true };
  }

  private patchOf(batches: readonly RecordBatch[]): Patch {
    const { damage, source } = this;
    const records = Buffer.concat(batches.map(batch => batch.bytes));
    const { endPosition, endOffset } = damage;
    return { damage, endPosition, endOffset, records, isCompactedOtherwise: false, source: source.name };
  }

  private async readCopy(): Promise<Copy> {
    const { firstOffset, endOffset } = this.damage;
    const checked = new CheckedCopy(this.log, this.source);
    const batches: RecordBatch[] = [];
    let sizeInBytes = 0;
    let isContiguous = true;
    try {
      for (let offset = this.startOffset; offset < endOffset; ) {
        if (sizeInBytes >= PATCH_BYTES_MAX)
          throw new RepairRefusedError(`its copy has more than ${PATCH_BYTES_MAX} bytes`);
        const batch = await checked.at(offset);
        await this.pause();
        isContiguous &&= firstOffsetOf(batch) <= offset;
        if (batch.baseOffset >= endOffset) break;
        if (batch.baseOffset < (batches.length === 0 ? firstOffset : offset) || batch.lastOffset >= endOffset)
          throw new RepairRefusedError(`its batch at offset ${batch.baseOffset} overlaps another one`);
        batches.push(batch);
        sizeInBytes += batch.sizeInBytes;
        offset = batch.nextOffset;
      }
    } catch (error) {
      if (!(error instanceof RepairRefusedError)) throw error;
      return { batches, sizeInBytes, isContiguous, endsEarly: error };
    }
    return { batches, sizeInBytes, isContiguous, endsEarly: undefined };
  }

  /** The end of the bytes that the copy replaces, if neither it nor the damaged range was compacted. */
  private endOfOriginal({ batches, sizeInBytes, isContiguous, endsEarly }: Copy): number | undefined {
    const { segment, position, endPosition, firstOffset } = this.damage;
    if (!isContiguous || batches.length === 0) return undefined;
    const end = position + sizeInBytes;
    if (this.log.mayBeCompacted) {
      const isDirty = firstOffset >= (this.log.cleanerCheckpoint ?? 0);
      const isSame =
        isDirty && end === endPosition && endsEarly === undefined && batches.every(hasAllRecords);
      return isSame ? end : undefined;
    }
    // The size proves nothing if the copy lacks deleted batches, or if the file has lost or gained bytes at its end.
    const isClipped = this.startOffset > firstOffset;
    const isAtEnd = endPosition === segment.writtenBytes;
    if (endsEarly === undefined) return end === endPosition || isClipped || isAtEnd ? endPosition : undefined;
    if (isClipped && position < endPosition) return undefined;
    // Some damaged bytes must stay: nothing else shows that records are still missing.
    return end < endPosition ? end : isAtEnd ? position : undefined;
  }

  /** The batches that the damaged bytes were, one after the other; `undefined` if some of these bytes match none. */
  private async sameBatches(batches: readonly RecordBatch[]): Promise<RecordBatch[] | undefined> {
    const { segment, position, endPosition } = this.damage;
    if (position === endPosition || endPosition - position > PATCH_BYTES_MAX) return undefined;
    let rest = await readBytes(this.log, segment, position, endPosition);
    const same = batches.filter(({ bytes, magic }) => {
      const isSame = !isLegacyMagic(magic) && isDamagedFormOf(rest.subarray(0, bytes.length), bytes);
      if (isSame) rest = rest.subarray(bytes.length);
      return isSame;
    });
    // A file may have lost further batches at its end.
    const mayLack = endPosition === segment.writtenBytes && same.at(-1) !== batches.at(-1);
    return rest.length === 0 && !mayLack ? same : undefined;
  }
}

function hasAllRecords(batch: RecordBatch): boolean {
  return isLegacyMagic(batch.magic) ? !batch.isCompressed : batch.count === batch.lastOffsetDelta + 1;
}

/** Whether `damaged` still has the offset, length and checksum of `batch`, or all the bytes that the checksum covers. */
function isDamagedFormOf(damaged: Buffer, batch: Buffer): boolean {
  const agree = (from: number, to: number): boolean =>
    damaged.subarray(from, to).equals(batch.subarray(from, to));
  if (damaged.length !== batch.length) return false;
  return (
    (agree(0, LOG_OVERHEAD) && agree(CRC_POSITION, ATTRIBUTES_POSITION)) ||
    agree(ATTRIBUTES_POSITION, batch.length)
  );
}

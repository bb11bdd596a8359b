import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { batchBeforeFlip, CERTAIN_FLIP_BYTES } from '../damage/flipped-bit.ts';
import type { Damage } from '../damage/log-damage.ts';
import type { UnifiedLog } from '../unified-log.ts';
import type { CopySource } from './copy-source.ts';
import { batchWithOddEpoch, fitsNeighbours } from './epoch-witness.ts';
import { readBytes } from './local-bytes.ts';
import { PATCH_BYTES_MAX, type Patch } from './patch.ts';
import { isBorneOut } from './record-witness.ts';

/**
 * The last resort in a compacted log, whose batch may exist nowhere else: the patch that undoes one flipped bit. No
 * source may have another record at one of its offsets. One source must have all of its records if the checksum is no
 * proof: for a large batch, and for a bit in the base offset or the leader epoch.
 */
export async function undoFlip(
  log: UnifiedLog,
  damage: Damage,
  sources: readonly CopySource[],
  pause: () => Promise<void>,
): Promise<Patch | undefined> {
  const { segment, position, endPosition, kind } = damage;
  if (position === endPosition || endPosition - position > PATCH_BYTES_MAX) return undefined;
  const bytes = await readBytes(log, segment, position, endPosition);
  const isInHeader = kind === 'offset' || kind === 'epoch';
  const fitting: RecordBatch[] = [];
  for (const each of isInHeader ? headerFlips(bytes) : [batchBeforeFlip(bytes, undefined)])
    if (each !== undefined && fits(log, damage, each)) fitting.push(new RecordBatch(Buffer.from(each.bytes)));
  const [batch, ...others] = fitting;
  if (batch === undefined || others.length > 0) return undefined;
  const needsCopy = isInHeader || bytes.length > CERTAIN_FLIP_BYTES;
  if (!(await isBorneOut(log, batch, sources, { needsCopy, pause }))) return undefined;
  return patchOf(damage, batch, 'the damaged batch, with one bit turned back');
}

/**
 * The last resort for a batch whose only fault is an epoch that cannot lie between its neighbours: the patch that gives
 * it the recorded one. Such a batch may also be left over from before a truncation. So if the partition has other
 * replicas, a source must have its records.
 */
export async function withRecordedEpoch(
  log: UnifiedLog,
  damage: Damage,
  sources: readonly CopySource[],
  pause: () => Promise<void>,
): Promise<Patch | undefined> {
  const batch = await batchWithOddEpoch(log, damage);
  const epoch = log.damage.epochAt(damage.firstOffset);
  // The epoch of the last batch may be the only sign that the recorded epochs lack their last entry.
  if (batch === undefined || epoch === undefined || damage.endOffset >= log.logEndOffset) return undefined;
  if (fitsNeighbours(log, damage, batch)) return undefined;
  const needsCopy = sources.some(source => source.isReplica);
  if (!(await isBorneOut(log, batch, sources, { needsCopy, pause }))) return undefined;
  batch.setPartitionLeaderEpoch(epoch);
  return patchOf(damage, batch, 'the damaged batch, with the recorded leader epoch');
}

function patchOf(damage: Damage, batch: RecordBatch, source: string): Patch {
  const { endPosition, endOffset } = damage;
  return { damage, endPosition, endOffset, records: batch.bytes, isCompactedOtherwise: false, source };
}

/** Flips each bit of the base offset and of the leader epoch in turn. A batch is valid until the next one. */
function* headerFlips(bytes: Buffer): Generator<RecordBatch> {
  if (bytes[MAGIC_POSITION] !== MAGIC_V2) return;
  for (let bit = 0; bit < MAGIC_POSITION * 8; bit++) {
    const at = bit >>> 3;
    if (at >= BATCH_LENGTH_POSITION && at < LOG_OVERHEAD) continue;
    bytes[at]! ^= 1 << (bit & 7);
    yield new RecordBatch(bytes);
    bytes[at]! ^= 1 << (bit & 7);
  }
}

function fits(log: UnifiedLog, { firstOffset, endOffset }: Damage, batch: RecordBatch): boolean {
  const { baseOffset } = batch;
  if (baseOffset < firstOffset || baseOffset >= endOffset || batch.nextOffset > endOffset) return false;
  const isWhole = batch.sizeInBytes === batch.buffer.length && batch.isValid();
  return isWhole && batch.partitionLeaderEpoch === log.damage.epochAt(batch.lastOffset);
}

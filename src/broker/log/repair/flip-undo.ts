import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { KafkaRecord } from '../../../common/record/record.ts';
import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { batchBeforeFlip, CERTAIN_FLIP_BYTES } from '../damage/flipped-bit.ts';
import type { Damage } from '../damage/log-damage.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { CheckedCopy } from './checked-copy.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';
import { batchesWithOddEpoch, epochBefore } from './epoch-witness.ts';
import { readBytes } from './local-bytes.ts';
import { PATCH_BYTES_MAX, type Patch } from './patch.ts';

const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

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
  const { segment, position, endPosition, endOffset, kind } = damage;
  if (position === endPosition || endPosition - position > PATCH_BYTES_MAX) return undefined;
  const bytes = await readBytes(log, segment, position, endPosition);
  const isInHeader = kind === 'offset' || kind === 'epoch';
  const fitting: RecordBatch[] = [];
  for (const each of isInHeader ? headerFlips(bytes) : [batchBeforeFlip(bytes, undefined)])
    if (each !== undefined && fits(log, damage, each)) fitting.push(new RecordBatch(Buffer.from(each.bytes)));
  const [batch, ...others] = fitting;
  const records = batch && others.length === 0 ? recordsOf(batch) : undefined;
  if (batch === undefined || records === undefined) return undefined;
  let isProven = !isInHeader && bytes.length <= CERTAIN_FLIP_BYTES;
  for (const source of sources) {
    await pause();
    const theirs = await recordsAround(new CheckedCopy(log, source), batch);
    const shared = records.filter(({ offset }) => theirs.has(offset));
    if (!shared.every(record => isSameRecord(record, theirs.get(record.offset)!))) return undefined;
    isProven ||= shared.length > 0 && shared.length === records.length;
  }
  const source = 'the damaged batch, with one bit turned back';
  const patch = { damage, endPosition, endOffset, records: batch.bytes, isCompactedOtherwise: false, source };
  return isProven ? patch : undefined;
}

/** Whether `patch` may have other records in the place of a batch whose only fault is its leader epoch. */
export async function replacesSoundRecords(log: UnifiedLog, patch: Patch): Promise<boolean> {
  const { damage } = patch;
  const odd = await batchesWithOddEpoch(log, damage);
  if (odd.length === 0) return false;
  // A batch whose epoch is below its predecessor's is damaged there, or is left over from before a truncation.
  const lowest = await epochBefore(log, damage);
  const own = odd.filter(batch => batch.partitionLeaderEpoch >= lowest);
  let slot = 0;
  for (const other of own.length === 0 ? [] : storedBatchesOf(patch.records)) {
    while (slot < own.length && own[slot]!.lastOffset < other.baseOffset) slot++;
    for (let at = slot; at < own.length && own[at]!.baseOffset <= other.lastOffset; at++)
      if (other.crc !== own[at]!.crc && !(log.mayBeCompacted && agree(own[at]!, other))) return true;
  }
  return false;
}

/** Whether both batches can be read, and have the same records at the offsets that they share. */
function agree(one: RecordBatch, other: RecordBatch): boolean {
  const records = recordsOf(one);
  if (records === undefined) return false;
  const byOffset = new Map(records.map(record => [record.offset, record]));
  const isSame = (record: KafkaRecord): boolean =>
    isSameRecord(record, byOffset.get(record.offset) ?? record);
  return recordsOf(other)?.every(isSame) === true;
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

function recordsOf(batch: RecordBatch): KafkaRecord[] | undefined {
  try {
    return [...batch.records(DECOMPRESSED_BYTES_MAX)];
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

/** The records that a source has in the place of `batch`; none if it cannot be read there. */
async function recordsAround(copy: CheckedCopy, batch: RecordBatch): Promise<Map<Offset, KafkaRecord>> {
  try {
    return new Map(recordsOf(await copy.at(batch.baseOffset))?.map(record => [record.offset, record]));
  } catch (error) {
    if (error instanceof RepairRefusedError) return new Map();
    throw error;
  }
}

function isSameRecord(one: KafkaRecord, other: KafkaRecord): boolean {
  const fieldsOf = ({ key, value, headers }: KafkaRecord) => [
    key,
    value,
    ...headers.flatMap(header => [Buffer.from(header.key), header.value]),
  ];
  const [mine, theirs] = [fieldsOf(one), fieldsOf(other)];
  const isSame = (field: Buffer | null, at: number): boolean =>
    field === null || theirs[at] === null ? field === theirs[at] : field.equals(theirs[at]!);
  return one.timestamp === other.timestamp && mine.length === theirs.length && mine.every(isSame);
}

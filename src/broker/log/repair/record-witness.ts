import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { KafkaRecord } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { CheckedCopy } from './checked-copy.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';
import { batchesWithOddEpoch, epochBefore } from './epoch-witness.ts';
import type { Patch } from './patch.ts';

const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Whether the sources bear out the records of `batch`, whatever their leader epochs. None may have another record at
 * one of its offsets. With `needsCopy`, one must also have all of its records.
 */
export async function isBorneOut(
  log: UnifiedLog,
  batch: RecordBatch,
  sources: readonly CopySource[],
  { needsCopy, pause }: { readonly needsCopy: boolean; pause(): Promise<void> },
): Promise<boolean> {
  const records = recordsOf(batch);
  let isProven = !needsCopy;
  for (const source of sources) {
    if (records === undefined) return false;
    await pause();
    const theirs = await recordsAround(new CheckedCopy(log, source, false), batch);
    const shared = records.filter(({ offset }) => theirs.has(offset));
    if (!shared.every(record => isSameRecord(record, theirs.get(record.offset)!))) return false;
    isProven ||= shared.length > 0 && shared.length === records.length;
  }
  return isProven;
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

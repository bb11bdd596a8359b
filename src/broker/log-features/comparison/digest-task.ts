import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { add64, diff64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import { prepareCodecs } from '../../../common/compression/codecs.ts';
import { controlRecordTypeId } from '../../../common/record/control-records.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { TaskEffects } from '../../../common/runtime/runtime.ts';
import { type HashSecret, KeyHash } from '../../log/cleaner/key-hash.ts';
import { type ReadEnd, readBatches, type ScanPlace } from '../../log/segment/batch-reader.ts';
import { runNow } from '../../log/segment/read-steps.ts';
import { boundsOf, type SegmentFile } from './batch-samples.ts';

/** The name under which {@link digestRecords} is registered with `Executor.run`. */
export const DIGEST_TASK = 'digest-records';
export const DIGEST_TASK_LOCATION = { module: import.meta.url, export: 'digestRecordsInWorker' } as const;

/** The hash of a null key or value. */
export const NULL_HASH = -1;
export const STEP_BYTES = 1024 * 1024;
/** A step takes no further batch after this many records. */
const STEP_RECORDS = 100_000;
const NUMBERS_PER_RECORD = 3;

export interface RecordDigest {
  readonly offset: Offset;
  /** A hash of 53 bits. For a control record, its `ControlRecordType`. */
  readonly key: number;
  /** The CRC-32C of the value. */
  readonly value: number;
  /** Set for the records and the marker of a transaction. */
  readonly producerId: ProducerId | undefined;
  readonly isControl: boolean;
}

export interface DigestInput {
  readonly secret: HashSecret;
  /** A .log, which is read up to its first bad range, or fetched batches. */
  readonly source: SegmentFile | Uint8Array;
  readonly from: ScanPlace;
}

/** The digests in a form that is quick to send. `next` is `from` if the source has no more batches. */
export interface Digests {
  readonly batches: (Omit<RecordDigest, 'key' | 'value'> & { readonly numbersEnd: number })[];
  /** For each record: its offset relative to its batch, its key and its value. */
  readonly numbers: Float64Array;
  readonly next: ReadEnd;
}

export function* digestsIn({ batches, numbers }: Digests): Generator<RecordDigest> {
  let at = 0;
  for (const { offset, producerId, isControl, numbersEnd } of batches) {
    for (; at < numbersEnd; at += NUMBERS_PER_RECORD)
      yield {
        offset: add64(offset, numbers[at]!),
        key: numbers[at + 1]!,
        value: numbers[at + 2]!,
        producerId,
        isControl,
      };
  }
}

export async function digestRecordsInWorker(input: DigestInput, effects: TaskEffects): Promise<Digests> {
  await prepareCodecs();
  return digestRecords(input, effects);
}

/** Hashes the next records of a source. The codecs must be loaded. Throws `DiskError` and `MalformedError`. */
export function digestRecords({ secret, source, from }: DigestInput, { disk }: TaskEffects): Digests {
  const hash = new KeyHash(secret);
  const batches: Digests['batches'] = [];
  const numbers: number[] = [];
  const take = (batch: RecordBatch): boolean => {
    if (numbers.length >= STEP_RECORDS * NUMBERS_PER_RECORD) return false;
    addNumbers(batch, hash, numbers);
    const producerId = batch.isTransactional ? batch.producerId : undefined;
    batches.push({
      offset: batch.baseOffset,
      producerId,
      isControl: batch.isControlBatch,
      numbersEnd: numbers.length,
    });
    return true;
  };
  let next = from;
  if ('path' in source) {
    const file = disk.openSync(source.path, 'read');
    try {
      const until = from.position + STEP_BYTES;
      const read = { ...boundsOf(source), from, to: file.sizeSync(), until, take, passes: () => false };
      next = runNow(readBatches(file, read));
    } finally {
      file.closeSync();
    }
  } else {
    for (const batch of storedBatchesOf(Buffer.from(source.buffer, source.byteOffset, source.length))) {
      if (!batch.isValid()) throw new MalformedError(`its batch at offset ${batch.baseOffset} is corrupt`);
      if (!take(batch)) break;
      next = { position: batch.end, offset: batch.nextOffset };
    }
  }
  return { batches, numbers: Float64Array.from(numbers), next };
}

function addNumbers(batch: RecordBatch, hash: KeyHash, numbers: number[]): void {
  const { length } = numbers;
  const hashOf = (key: Buffer | null): number => {
    if (batch.isControlBatch) return controlRecordTypeId(key);
    if (key === null) return NULL_HASH;
    hash.hash(key, 0, key.length);
    return hash.first * 2 ** 21 + (hash.second >>> 11);
  };
  try {
    for (const { offset, key, value } of batch.records())
      numbers.push(diff64(offset, batch.baseOffset), hashOf(key), value === null ? NULL_HASH : crc32c(value));
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    // No cleaner can change such a batch, so it counts as one record that nothing replaces.
    numbers.length = length;
    numbers.push(0, NULL_HASH, batch.crc);
  }
}

import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { diff64, type Offset } from '../../common/base/int64.ts';
import { isCompressionType } from '../../common/compression/compression-type.ts';
import { outputBound } from '../../common/compression/output-bound.ts';
import { type HashSecret, KeyHash } from '../log/cleaner/key-hash.ts';
import { RECORD_BATCH_OVERHEAD, RecordBatch } from '../../common/record/record-batch.ts';
import type { Executor } from '../../common/runtime/runtime.ts';
import { type UnreadableBatch, UnreadableBatchError } from '../../common/record/unreadable-batch.ts';
import type { KeyedRecord } from './in-flight-records.ts';
import type { ShareLog } from './share-log.ts';

/** The name under which {@link readKeysOfBatch} is registered with `Executor.run`. */
export const READ_KEYS_TASK = 'read-keys';

/** The location from which a worker imports the task. */
export const READ_KEYS_TASK_LOCATION = { module: import.meta.url, export: 'readKeysOfBatch' } as const;

/** The keys of a batch with more data than this are read in a worker, so that they do not hold up the event loop. */
const LARGE_BYTES = 1024 * 1024;

/** The most records of one batch whose keys are read at a time. */
export const KEYS_MAX = 50_000;

export interface RecordKeys {
  readonly records: readonly KeyedRecord[];
  /** The last offset that `records` covers; `undefined` if that is the last offset of the batch. */
  readonly to: number | undefined;
}

interface ReadKeysInput {
  readonly batch: Uint8Array;
  /** Relative to the base offset of the batch. */
  readonly from: number;
  readonly secret: HashSecret;
  /** The most bytes to which the batch is decompressed. */
  readonly maxBytes: number;
}

/** Two numbers for each record: its offset relative to the base offset, and the hash of its key or -1. */
type FlatKeys = Float64Array;

interface ReadKeysResult {
  readonly flat: FlatKeys;
  readonly unreadable?: UnreadableBatch | undefined;
}

/**
 * Reads hashes of the keys of a batch, from offset `from` on. Offsets in the result are relative to `origin`. Returns a
 * promise if the batch is large. A batch that cannot be read has no keys: its records are delivered in any order, and
 * the consumer finds the corruption.
 */
export function readKeys(
  batch: RecordBatch,
  from: Offset,
  origin: Offset,
  secret: HashSecret,
  executor: Executor,
  log: Pick<ShareLog, 'unreadable'>,
): RecordKeys | Promise<RecordKeys> {
  const start = Math.max(0, diff64(from, batch.baseOffset));
  const base = diff64(batch.baseOffset, origin);
  const last = diff64(batch.lastOffset, origin);
  const finish = ({ flat, unreadable }: ReadKeysResult): RecordKeys => {
    if (unreadable !== undefined) log.unreadable.report(unreadable);
    return keysOf(flat, base, last);
  };
  // The declared size may be false, so the limit applies here too.
  if (plainBytes(batch) <= LARGE_BYTES) return finish(flatKeys(batch, start, secret, LARGE_BYTES));
  const { maxBytes } = log.unreadable;
  // Copied, because a view would send its whole underlying buffer to the worker.
  const input: ReadKeysInput = { batch: new Uint8Array(batch.bytes), from: start, secret, maxBytes };
  return executor.run(READ_KEYS_TASK, input).then(result => finish(result as ReadKeysResult));
}

/** Reads hashes of the keys of one batch. The codecs must be loaded. */
export function readKeysOfBatch({ batch, from, secret, maxBytes }: ReadKeysInput): ReadKeysResult {
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.byteLength);
  return flatKeys(new RecordBatch(bytes), from, secret, maxBytes);
}

/** The size of a batch after decompression, as its headers declare it. */
export function plainBytes(batch: RecordBatch): number {
  const codec = batch.compressionType;
  if (!batch.isCompressed || !isCompressionType(codec)) return batch.sizeInBytes;
  return outputBound(codec, batch.buffer.subarray(batch.position + RECORD_BATCH_OVERHEAD, batch.end));
}

function flatKeys(batch: RecordBatch, from: number, secret: HashSecret, maxBytes: number): ReadKeysResult {
  const hash = new KeyHash(secret);
  const flat: number[] = [];
  try {
    const cursor = batch.cursor(maxBytes);
    while (!cursor.done && flat.length < 2 * KEYS_MAX) {
      cursor.next();
      if (cursor.offsetDelta < from) continue;
      let key = -1;
      if (cursor.keyLength >= 0) {
        hash.hash(cursor.buffer, cursor.keyStart, cursor.keyLength);
        // A JavaScript number holds 53 bits exactly.
        key = (hash.first & 0x1f_ffff) * 0x1_0000_0000 + hash.second;
      }
      flat.push(cursor.offsetDelta, key);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const count = Math.min(KEYS_MAX, batch.lastOffsetDelta + 1 - from);
    return {
      flat: Float64Array.from({ length: 2 * count }, (_, at) => (at % 2 === 0 ? from + at / 2 : -1)),
      unreadable: error instanceof UnreadableBatchError ? error.batch : undefined,
    };
  }
  return { flat: Float64Array.from(flat) };
}

function keysOf(flat: FlatKeys, base: number, last: number): RecordKeys {
  const records: KeyedRecord[] = [];
  for (let at = 0; at < flat.length; at += 2) {
    const key = flat[at + 1]!;
    records.push({ offset: base + flat[at]!, key: key < 0 ? undefined : key });
  }
  const end = records.at(-1)?.offset;
  return { records, to: records.length < KEYS_MAX || end === last ? undefined : end };
}

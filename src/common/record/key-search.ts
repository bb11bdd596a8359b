import { MalformedError } from '../base/bytes/byte-reader.ts';
import { add64, max64, type Offset } from '../base/int64.ts';
import { plainTextOf } from '../base/text/plain-text.ts';
import type { RecordHeader } from './record.ts';
import type { RecordBatch } from './record-batch.ts';
import { inFormatV2, storedBatchAt } from './stored-batch.ts';

/** A larger batch, or one that decompresses to more, counts as unreadable. */
export const SEARCHED_BATCH_MAX_BYTES = 128 * 1024 * 1024;

export interface WantedRecords {
  /** The forms in which the key may be stored. */
  readonly keys: readonly Uint8Array[];
  /** If there are any, only the dead letters of these topics count, also for `hasBinaryKeys`. */
  readonly origins: readonly string[];
}

/** Whether the headers are those of a share group's dead letter that comes from one of `topics`. */
export function isLetterOf(topics: readonly string[], headers: readonly RecordHeader[]): boolean {
  return headers.some(({ key, value }) => key === '__dlq.errors.topic' && topics.includes(String(value)));
}

/** The records of a key in some stored bytes. Aborted and uncommitted records count too. */
export interface KeyHits {
  /** The records with a value or with headers. */
  records: number;
  /** The offset of the last such record; -1 if there is none. */
  lastOffset: Offset;
  /** The records that have only the key. */
  tombstones: number;
  /** Whether the key of any record is not text. */
  hasBinaryKeys: boolean;
  /** Bytes that are no valid batches. They may have the key too. */
  unreadableBytes: number;
}

export function noKeyHits(): KeyHits {
  return { records: 0, lastOffset: -1, tombstones: 0, hasBinaryKeys: false, unreadableBytes: 0 };
}

export function addKeyHits(sum: KeyHits, hits: KeyHits): KeyHits {
  sum.records += hits.records;
  sum.lastOffset = max64(sum.lastOffset, hits.lastOffset);
  sum.tombstones += hits.tombstones;
  sum.hasBinaryKeys ||= hits.hasBinaryKeys;
  sum.unreadableBytes += hits.unreadableBytes;
  return sum;
}

/** Adds the records of `batch` that are `wanted` to `hits`. */
export function searchBatch(batch: RecordBatch, wanted: WantedRecords, hits: KeyHits): void {
  const { keys, origins } = wanted;
  try {
    if (!batch.isValid()) throw new MalformedError('the checksum is wrong');
    if (batch.isControlBatch) return;
    const converted = inFormatV2(batch, undefined, SEARCHED_BATCH_MAX_BYTES);
    const cursor = converted.cursor(SEARCHED_BATCH_MAX_BYTES);
    while (!cursor.done) {
      cursor.next();
      const key = cursor.key();
      if (key === null) continue;
      if (origins.length > 0 && !isLetterOf(origins, cursor.headers())) continue;
      hits.hasBinaryKeys ||= plainTextOf(key) === undefined;
      if (!keys.some(each => key.equals(each))) continue;
      const lastOffset = add64(converted.baseOffset, cursor.offsetDelta);
      if (cursor.valueLength < 0 && cursor.headerCount === 0) hits.tombstones++;
      else addKeyHits(hits, { ...noKeyHits(), records: 1, lastOffset });
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    hits.unreadableBytes += batch.sizeInBytes;
  }
}

/** Searches the whole batches at the start of `bytes`, and returns the position after them. */
export function searchBatches(bytes: Buffer, wanted: WantedRecords, hits: KeyHits): number {
  let end = 0;
  try {
    for (let batch = storedBatchAt(bytes, 0); batch !== undefined; batch = storedBatchAt(bytes, end)) {
      searchBatch(batch, wanted, hits);
      end = batch.end;
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
  }
  return end;
}

/** As {@link searchBatches}, for bytes that should all be batches. */
export function searchAll(bytes: Buffer, wanted: WantedRecords, hits = noKeyHits()): KeyHits {
  const end = searchBatches(bytes, wanted, hits);
  hits.unreadableBytes += bytes.length - end;
  return hits;
}

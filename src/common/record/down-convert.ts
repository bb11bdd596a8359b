import type { Offset } from '../base/int64.ts';
import { CompressionType } from '../compression/compression-type.ts';
import { Errors, KafkaError } from '../protocol/errors.ts';
import type { LegacyMagic } from './message-set.ts';
import { buildMessageSet } from './message-set-builder.ts';
import type { KafkaRecord } from './record.ts';
import type { RecordBatch } from './record-batch.ts';
import { storedBatchesOf } from './stored-batch.ts';

/** 32 MiB: far larger than the batches that are produced for consumers of the old formats. */
const BATCH_MAX_BYTES = 32 * 1024 * 1024;

/**
 * Converts batches to messages of an old format, for an old Fetch. Headers, producer fields and control batches are
 * dropped; a compressed batch becomes a compressed message of the same codec. Records below `firstOffset` are dropped
 * too, unless they are compressed: old clients skip such records themselves.
 *
 * Yields after each batch, and stops when the result reaches `maxBytes`. Each batch may take {@link BATCH_MAX_BYTES}
 * uncompressed, before and after conversion. If the first batch uses zstd, which the old formats lack, it throws
 * UNSUPPORTED_COMPRESSION_TYPE; if it is corrupt or too large, `MalformedError`. A later such batch ends the result.
 */
export function* downConvert(
  slices: readonly Buffer[],
  magic: LegacyMagic,
  firstOffset: Offset,
  maxBytes: number,
): Generator<void, Buffer> {
  const converted: Buffer[] = [];
  let bytes = 0;
  try {
    for (const slice of slices) {
      for (const batch of storedBatchesOf(slice)) {
        if (bytes >= maxBytes) break;
        if (!batch.isControlBatch) {
          const messages = convertBatch(batch, magic, firstOffset);
          converted.push(messages);
          bytes += messages.length;
        }
        yield;
      }
    }
  } catch (error) {
    // The converted records are returned. The next fetch begins with the ones that cannot be converted.
    if (bytes === 0) throw error;
  }
  return Buffer.concat(converted, bytes);
}

function convertBatch(batch: RecordBatch, magic: LegacyMagic, firstOffset: Offset): Buffer {
  if (batch.compressionType === CompressionType.ZSTD) {
    throw new KafkaError(
      Errors.UNSUPPORTED_COMPRESSION_TYPE,
      `the batch at offset ${batch.baseOffset} is compressed with zstd, which message format v${magic} does not know`,
    );
  }
  const all = batch.records(BATCH_MAX_BYTES);
  const kept = batch.isCompressed ? all : recordsFrom(all, firstOffset);
  const { compressionType: compression, timestampType } = batch;
  return buildMessageSet(kept, { magic, compression, timestampType }, BATCH_MAX_BYTES).bytes;
}

function* recordsFrom(
  records: Iterable<KafkaRecord>,
  firstOffset: Offset,
): Generator<KafkaRecord, void, undefined> {
  for (const record of records) if (record.offset >= firstOffset) yield record;
}

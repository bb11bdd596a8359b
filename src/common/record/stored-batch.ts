import { MalformedError } from '../base/bytes/byte-reader.ts';
import type { LeaderEpoch, Offset, ProducerId, Timestamp } from '../base/int64.ts';
import type { CompressionType } from '../compression/compression-type.ts';
import { LegacyMessage, legacyRecords } from './message-set.ts';
import { type KafkaRecord, NO_PRODUCER_ID, NO_SEQUENCE } from './record.ts';
import {
  COMPRESSION_MASK,
  MAGIC_POSITION,
  MAGIC_V0,
  MAGIC_V1,
  RecordBatch,
  TIMESTAMP_TYPE_MASK,
} from './record-batch.ts';
import { RecordBatchBuilder } from './record-batch-builder.ts';

/*
 * The batches in the log of a partition. New ones have the format v2, but a log that Apache Kafka wrote before 4.0 can
 * also hold messages of the formats v0 and v1, anywhere. They are stored, indexed, fetched and replicated unchanged.
 */

/**
 * A message of the format v0 or v1, with the header fields of a batch: no producer, no leader epoch.
 *
 * The header of a compressed message has only the offset of its last record. To spare scans the decompression, a
 * message counts as one record at that offset: `baseOffset` is `lastOffset`, and `count` is 1. {@link records} and
 * {@link firstOffsetOf} are exact. For a cursor, convert it with {@link inFormatV2}.
 */
class LegacyBatch extends RecordBatch {
  private readonly message = new LegacyMessage(this.buffer, this.position);

  override get partitionLeaderEpoch(): LeaderEpoch {
    return -1;
  }

  override get crc(): number {
    return this.message.crc;
  }

  override get attributes(): number {
    return (
      this.message.attributes &
      (this.magic === MAGIC_V0 ? COMPRESSION_MASK : COMPRESSION_MASK | TIMESTAMP_TYPE_MASK)
    );
  }

  override get lastOffsetDelta(): number {
    return 0;
  }

  override get baseTimestamp(): Timestamp {
    return this.message.timestamp;
  }

  override get maxTimestamp(): Timestamp {
    return this.message.timestamp;
  }

  override get producerId(): ProducerId {
    return NO_PRODUCER_ID;
  }

  override get producerEpoch(): number {
    return -1;
  }

  override get baseSequence(): number {
    return NO_SEQUENCE;
  }

  override get count(): number {
    return 1;
  }

  override isValid(): boolean {
    return this.message.isValid();
  }

  override cursor(): never {
    throw new TypeError(`a message of the format v${this.magic} has no cursor`);
  }

  override records(maxDecompressedBytes?: number): Generator<KafkaRecord, void, undefined> {
    return legacyRecords(this.message, maxDecompressedBytes);
  }
}

export function isLegacyMagic(magic: number | undefined): boolean {
  return magic === MAGIC_V0 || magic === MAGIC_V1;
}

/** The batch at `position`, of any format. The caller has checked that it is whole; {@link storedBatchAt} does so. */
export function storedBatch(buffer: Buffer, position: number): RecordBatch {
  return isLegacyMagic(buffer[position + MAGIC_POSITION])
    ? new LegacyBatch(buffer, position)
    : new RecordBatch(buffer, position);
}

/** As {@link RecordBatch.at}, for any format. */
export function storedBatchAt(
  buffer: Buffer,
  position: number,
  end: number = buffer.length,
): RecordBatch | undefined {
  if (!isLegacyMagic(buffer[position + MAGIC_POSITION])) return RecordBatch.at(buffer, position, end);
  const message = LegacyMessage.at(buffer, position, end);
  if (message === undefined) return undefined;
  // Throws unless the lengths of key and value fill the message. They do not in a v2 batch whose magic is corrupt.
  message.value();
  return new LegacyBatch(buffer, position);
}

/** As `batchesOf`, for any format. */
export function* storedBatchesOf(buffer: Buffer): Generator<RecordBatch, void, undefined> {
  for (let batch = storedBatchAt(buffer, 0); batch !== undefined; batch = storedBatchAt(buffer, batch.end))
    yield batch;
}

/**
 * The first offset that a batch covers. Decompresses a message of an old format. If its content cannot be read, returns
 * its last offset: followers copy such a message nevertheless.
 */
export function firstOffsetOf(batch: RecordBatch): Offset {
  if (!(batch instanceof LegacyBatch && batch.isCompressed)) return batch.baseOffset;
  try {
    const [first] = batch.records();
    return first!.offset;
  } catch (error) {
    if (error instanceof MalformedError) return batch.lastOffset;
    throw error;
  }
}

/**
 * Returns a v2 batch itself, and for a message of an old format a new v2 batch with the same records, offsets and
 * timestamps. Throws `MalformedError` if the message is corrupt: the new checksum would hide that.
 */
export function inFormatV2(
  batch: RecordBatch,
  compression?: CompressionType,
  maxDecompressedBytes?: number,
): RecordBatch {
  if (!(batch instanceof LegacyBatch)) return batch;
  if (!batch.isValid())
    throw new MalformedError(`the message at offset ${batch.lastOffset} has a wrong checksum`);
  const records = [...batch.records(maxDecompressedBytes)];
  const builder = new RecordBatchBuilder({
    baseOffset: records[0]!.offset,
    compression: compression ?? batch.compressionType,
    timestampType: batch.timestampType,
    logAppendTime: batch.maxTimestamp,
    partitionLeaderEpoch: batch.partitionLeaderEpoch,
  });
  let previous: Offset = -1;
  for (const record of records) {
    if (record.offset <= previous || record.offset > batch.lastOffset) {
      throw new MalformedError(
        `offset ${record.offset} is out of order in the message at offset ${batch.lastOffset}`,
      );
    }
    previous = record.offset;
    builder.append(record, record.offset);
  }
  return new RecordBatch(builder.build(batch.lastOffset));
}
